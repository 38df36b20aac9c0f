"""The certificate that `hamgr replicate` makes."""

from cryptography import x509
from cryptography.hazmat.primitives.serialization import load_pem_private_key

from hamgr.resources.adoption.certificate import make_certificate


def test_each_certificate_has_a_new_key_is_signed_by_it_and_never_expires():
    made = [make_certificate().encode() for _ in range(10)]
    for pem in made:
        certificate = x509.load_pem_x509_certificate(pem)
        certificate.verify_directly_issued_by(certificate)
        assert load_pem_private_key(pem, None).public_key() == certificate.public_key()
        assert certificate.not_valid_after_utc.year == 9999
    assert len({pem.partition(b"PRIVATE KEY")[2] for pem in made}) == len(made)
