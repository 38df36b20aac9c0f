"""The cut-over of docs/modes/migration.md, from a running Pacemaker pair."""

import re

from fixtures.local_examples import MARKS, PATIENCE_S
from hamgr_sandbox.classic.audit import Audit
from hamgr_sandbox.classic.database import DatabasePair
from hamgr_sandbox.classic.harness import PAIR
from hamgr_sandbox.classic.pacemaker import add_pacemaker, configure_pacemaker

pytestmark = MARKS

STOP_PACEMAKER = """for name in pacemakerd corosync; do
    pid=$(pidof $name); kill $pid; tail --pid $pid -f /dev/null
done; rm /etc/corosync/corosync.conf"""


def test_hamgr_takes_over_without_a_restart_and_then_survives_a_crash(tmp_path):
    cib, file, wait = tmp_path / "cib.xml", str(tmp_path / "shop.yaml"), f"--wait={PATIENCE_S}s"
    with DatabasePair(tmp_path, add_pacemaker(PAIR, tmp_path)) as pair, Audit(pair) as audit:
        configure_pacemaker(pair, "token: 10000")
        with pair.start_writer() as writer:
            (active,) = pair.list_address_holders()
            pair.run(active, "crm_resource --wait; crm_attribute --name maintenance-mode --update true")
            cib.write_text(pair.run(active, "crm_resource --wait; cibadmin --query"))
            pair.hamgr("import", str(cib), "--as", "2.1.5", "--cluster", "sandbox", "-o", file)
            pair.hamgr("verify", "--ask-agents", file)
            with pair.connect(30) as session:
                for node in pair.nodes:
                    pair.run(node, STOP_PACEMAKER)
                pair.hamgr("apply", "-f", file)
                pair.wait(lambda: pair.find_active() == active, "the probes", PATIENCE_S)
                print(pair.hamgr("status", check=False))
                pair.hamgr("maintenance", "off", wait)
                assert pair.await_rest() == active
                session.ping(reconnect=False)
            for node in pair.nodes:
                log = (pair.hosts[node].logs / "hamgr-execd.log").read_text()
                assert set(re.findall(r'"task": ?"(\w+)"', log)) == {"monitor"}

            pair.sandbox.crash(active)
            other = pair.get_other(active)
            pair.wait(lambda: writer.acknowledged()[-1].server.startswith(other), "the failover", PATIENCE_S)
            assert pair.count_lost_rows(writer) == 0
    assert not audit.findings
