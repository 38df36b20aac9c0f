"""Makes the self-signed certificate with which a pair's pods copy their data. Python's `ssl` cannot make one."""

from __future__ import annotations

import base64
import hashlib
import secrets
import textwrap

OPENSSL_COMMAND = "openssl req -x509 -newkey rsa:2048 -nodes -days 36500 -subj /CN=hamgr -keyout /dev/stdout"
"""Prints an equivalent, for those who create the Secret themselves."""

Point = tuple[int, int]

# The curve P-256 (FIPS 186-4, D.1.2.3).
_PRIME = 2**256 - 2**224 + 2**192 + 2**96 - 1
_ORDER = 0xFFFFFFFF00000000FFFFFFFFFFFFFFFFBCE6FAADA7179E84F3B9CAC2FC632551
_BASE = (
    0x6B17D1F2E12C4247F8BCE6E563A440F277037D812DEB33A0F4A13945D898C296,
    0x4FE342E2FE1A7F9B8EE7EB4A7C0F9E162BCE33576B315ECECBB6406837BF51F5,
)
_INTEGER, _BITS, _OCTETS, _TEXT, _UTC_TIME, _TIME, _SEQUENCE, _SET, _FIRST_OPTION = 2, 3, 4, 12, 23, 24, 48, 49, 160
_EC_KEY = bytes.fromhex("06072a8648ce3d0201")  # these four are encoded object identifiers
_CURVE = bytes.fromhex("06082a8648ce3d030107")
_ECDSA_SHA256 = bytes.fromhex("06082a8648ce3d040302")
_COMMON_NAME = bytes.fromhex("0603550403")


def make_certificate() -> str:
    """Return a certificate and its new key, as PEM. Its last day is the one by which RFC 5280 means "never"."""
    key = _choose_scalar()
    x, y = _multiply(key)
    key_kind, signature_kind = _encode(_SEQUENCE, _EC_KEY, _CURVE), _encode(_SEQUENCE, _ECDSA_SHA256)
    name = _encode(_SEQUENCE, _encode(_SET, _encode(_SEQUENCE, _COMMON_NAME, _encode(_TEXT, b"hamgr"))))
    validity = _encode(_SEQUENCE, _encode(_UTC_TIME, b"000101000000Z"), _encode(_TIME, b"99991231235959Z"))
    public = _encode(_SEQUENCE, key_kind, _encode(_BITS, b"\0\4", x.to_bytes(32), y.to_bytes(32)))
    version, serial = _encode(_FIRST_OPTION, _encode_integer(2)), _encode_integer(1 + secrets.randbits(120))
    body = _encode(_SEQUENCE, version, serial, signature_kind, name, validity, name, public)
    certificate = _encode(_SEQUENCE, body, signature_kind, _encode(_BITS, b"\0", _sign(body, key)))
    private = _encode(_SEQUENCE, _encode_integer(1), _encode(_OCTETS, key.to_bytes(32)))
    wrapped = _encode(_SEQUENCE, _encode_integer(0), key_kind, _encode(_OCTETS, private))
    return _format_pem("CERTIFICATE", certificate) + _format_pem("PRIVATE KEY", wrapped)


def _choose_scalar() -> int:
    return 1 + secrets.randbelow(_ORDER - 1)


def _sign(message: bytes, key: int) -> bytes:
    """ECDSA. It does not run in constant time, which is acceptable for one signature on the user's own machine."""
    nonce = _choose_scalar()
    r = _multiply(nonce)[0] % _ORDER
    s = (int.from_bytes(hashlib.sha256(message).digest()) + r * key) * pow(nonce, -1, _ORDER) % _ORDER
    return _encode(_SEQUENCE, _encode_integer(r), _encode_integer(s))


def _multiply(scalar: int) -> Point:
    """Return that multiple of the base point."""
    point = _BASE
    for bit in f"{scalar:b}"[1:]:
        point = _add(point, point)
        if bit == "1":
            point = _add(point, _BASE)
    return point


def _add(first: Point, second: Point) -> Point:
    (x1, y1), (x2, y2) = first, second
    rise, run = (3 * x1 * x1 - 3, 2 * y1) if first == second else (y2 - y1, x2 - x1)
    slope = rise * pow(run, -1, _PRIME)
    x = (slope * slope - x1 - x2) % _PRIME
    return x, (slope * (x1 - x) - y1) % _PRIME


def _encode(tag: int, *parts: bytes) -> bytes:
    """Return a value in DER."""
    content = b"".join(parts)
    size = len(content).to_bytes(1 if len(content) < 256 else 2)
    return bytes([tag]) + (size if len(content) < 128 else bytes([128 + len(size)]) + size) + content


def _encode_integer(number: int) -> bytes:
    return _encode(_INTEGER, number.to_bytes(number.bit_length() // 8 + 1))


def _format_pem(label: str, value: bytes) -> str:
    return f"-----BEGIN {label}-----\n{textwrap.fill(base64.b64encode(value).decode(), 64)}\n-----END {label}-----\n"
