"""Derives secrets and certificate authorities from the chart's key, so that they outlast a restart without being stored."""

import hmac
from collections.abc import Iterable
from datetime import UTC, datetime
from ipaddress import ip_address

from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat
from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID

_AUTHORITY = "Veil virtual node"


def link_secret(key: bytes, uid: str) -> str:
    """Returns what the stand-in of the Pod ``uid`` shows to the virtual node."""
    return hmac.digest(key, f"stand-in {uid}".encode(), "sha256").hex()


class DerivedAuthority:
    """Signs for one ``purpose``. Each ``pem`` of the same key and purpose verifies what any of them has signed."""

    def __init__(self, key: bytes, purpose: str) -> None:
        number = int.from_bytes(hmac.digest(key, f"authority {purpose}".encode(), "sha256")[:31]) + 1  # below the curve's order
        self._key = ec.derive_private_key(number, ec.SECP256R1())
        signs_certificates = x509.KeyUsage(False, False, False, False, False, True, False, False, False)
        self.pem = self._signed(_AUTHORITY, self._key, x509.BasicConstraints(ca=True, path_length=0), signs_certificates)

    def issue(self, names: Iterable[str], addresses: Iterable[str] = ()) -> str:
        """Returns a server's new key and its certificate, in PEM."""
        key = ec.generate_private_key(ec.SECP256R1())
        alternative_names = x509.SubjectAlternativeName(
            [*map(x509.DNSName, names), *(x509.IPAddress(ip_address(address)) for address in addresses)]
        )
        certificate = self._signed("server", key, alternative_names, x509.ExtendedKeyUsage([ExtendedKeyUsageOID.SERVER_AUTH]))
        return key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()).decode() + certificate

    def _signed(self, name: str, key: ec.EllipticCurvePrivateKey, *extensions: x509.ExtensionType) -> str:
        issuer, subject = (x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, extension)]) for extension in (_AUTHORITY, name))
        draft = x509.CertificateBuilder(issuer, subject, key.public_key(), x509.random_serial_number())
        draft = draft.not_valid_before(datetime(2020, 1, 1, tzinfo=UTC)).not_valid_after(datetime(2100, 1, 1, tzinfo=UTC))
        for common_name in (
            x509.SubjectKeyIdentifier.from_public_key(key.public_key()),
            x509.AuthorityKeyIdentifier.from_issuer_public_key(self._key.public_key()),
            *extensions,
        ):
            draft = draft.add_extension(common_name, critical=isinstance(common_name, x509.BasicConstraints | x509.KeyUsage))
        return draft.sign(self._key, hashes.SHA256()).public_bytes(Encoding.PEM).decode()
