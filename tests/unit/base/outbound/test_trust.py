"""A private authority as `openssl req -x509` makes it is trusted, and only for its own servers' names."""

import ssl
from contextlib import suppress
from datetime import datetime
from pathlib import Path

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat

from veil.base.outbound.trust import trusting

NAME = "git.example.org"


def plain_certificates(folder: Path) -> tuple[str, ssl.SSLContext]:
    """Returns an authority without a key usage, and the context of its server, which names no authority's key."""
    signer, key = (ec.generate_private_key(ec.SECP256R1()) for _ in range(2))

    def signed(name: str, owner: ec.EllipticCurvePrivateKey, extension: x509.ExtensionType) -> bytes:
        names = map(x509.Name.from_rfc4514_string, ("CN=authority", f"CN={name}"))
        builder = x509.CertificateBuilder(*names, owner.public_key(), 1, datetime(2020, 1, 1), datetime(2120, 1, 1))
        return builder.add_extension(extension, critical=False).sign(signer, hashes.SHA256()).public_bytes(Encoding.PEM)

    certificate = signed(NAME, key, x509.SubjectAlternativeName([x509.DNSName(NAME)]))
    (file := folder / "server.pem").write_bytes(
        certificate + key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())
    )
    server = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    server.load_cert_chain(file)
    return signed("authority", signer, x509.BasicConstraints(ca=True, path_length=None)).decode(), server


def shake_hands(client: ssl.SSLContext, server: ssl.SSLContext, name: str = NAME) -> str | None:
    up, down = ssl.MemoryBIO(), ssl.MemoryBIO()
    ends = client.wrap_bio(down, up, server_hostname=name), server.wrap_bio(up, down, server_side=True)
    for end in ends * 2:
        with suppress(ssl.SSLWantReadError):
            end.do_handshake()
    return ends[0].version()


def test_it_is_trusted_although_pythons_default_refuses_it(tmp_path: Path) -> None:
    authority, server = plain_certificates(tmp_path)
    assert shake_hands(trusting(cadata=authority), server) == "TLSv1.3"
    with pytest.raises(ssl.SSLCertVerificationError):
        shake_hands(ssl.create_default_context(cadata=authority), server)


def test_another_name_or_authority_is_refused(tmp_path: Path) -> None:
    authority, server = plain_certificates(tmp_path)
    with pytest.raises(ssl.SSLCertVerificationError, match="Hostname mismatch"):
        shake_hands(trusting(cadata=authority), server, "other.example.org")
    with pytest.raises(ssl.SSLCertVerificationError):
        shake_hands(trusting(cadata=plain_certificates(tmp_path)[0]), server)
