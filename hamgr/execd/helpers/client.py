"""The program behind every helper command: passes its arguments to the executor and prints the answer.

Its text is copied into each command, so it must not import hamgr. Agents call it often, so it imports little.
"""

import os
import socket
import sys
import time

_NOT_CONNECTED = 102  # Pacemaker's CRM_EX_DISCONNECT
_RESTART_S = 10.0


def forward(path: str) -> int:
    name = os.path.basename(sys.argv[0])
    words = [name, os.environ.get("OCF_RESOURCE_INSTANCE", ""), *sys.argv[1:]]
    deadline = time.monotonic() + _RESTART_S
    while True:
        try:
            with socket.socket(socket.AF_UNIX) as connection:
                connection.connect(path)
                connection.sendall(os.fsencode("\0".join(words)))
                connection.shutdown(socket.SHUT_WR)
                code, out, err = connection.makefile("rb").read().split(b"\0", 2)
            break
        except (OSError, ValueError) as error:
            if isinstance(error, PermissionError) or time.monotonic() > deadline:
                print(f"{name}: hamgr-execd does not answer: {error}", file=sys.stderr)
                return _NOT_CONNECTED
            time.sleep(0.1)
    sys.stdout.buffer.write(out)
    sys.stderr.buffer.write(err)
    return int(code)
