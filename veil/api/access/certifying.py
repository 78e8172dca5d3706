"""Makes and renews the API's certificates: ``python -m veil.api.access.certifying DIRECTORY NOW_S HOST…``.

It is a process of its own, so that the node never holds the CA's key, nor 4 MB of a library that it needs once.
"""

import ipaddress
import os
import sys
from collections.abc import Sequence
from datetime import UTC, datetime, timedelta
from pathlib import Path

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID

from veil.api.access.tls import ApiCertificates
from veil.base import presence
from veil.base.durable import replacing

CA_VALIDITY = datetime(1970, 1, 1, tzinfo=UTC), datetime(9999, 12, 31, 23, 59, 59, tzinfo=UTC)
"""The CA never expires (RFC 5280, 4.1.2.5), because the node cannot renew its copies in kubeconfigs."""

CA_RENEW_BEFORE_DAYS = 5 * 365
"""A CA of release 0.8.0 expires after ten years. Its successor has the same key and name, so both vouch for the server."""

SERVER_DAYS = 365
RENEW_BEFORE_DAYS = 30
CLOCK_SKEW = timedelta(hours=1)


def main() -> None:
    """Makes each certificate that is missing, expires soon or is for other hosts. On failure it prints why, and exits with 1."""
    directory, now_s, *hosts = sys.argv[1:]
    files = ApiCertificates.of(Path(directory))
    ca_key_path = Path(directory, "ca.key")
    now = datetime.fromtimestamp(float(now_s), UTC)
    try:
        if not (presence.exists(files.ca) and presence.exists(ca_key_path)):
            files.ca.unlink(missing_ok=True)
            _write_key(ca_key_path, ec.generate_private_key(ec.SECP256R1()))
            _make_ca(files.ca, ca_key_path, x509.Name.from_rfc4514_string(f"CN=veil node CA {os.urandom(4).hex()}"))
        if not _lasts(ca := x509.load_pem_x509_certificate(files.ca.read_bytes()), now, CA_RENEW_BEFORE_DAYS):
            _make_ca(files.ca, ca_key_path, ca.subject)
        if not _is_server_certificate_usable(files, hosts, now):
            _make_server(files, ca_key_path, hosts, now)
    except (OSError, ValueError, TypeError) as error:
        sys.exit(" ".join(str(error).split()))


def _is_server_certificate_usable(files: ApiCertificates, hosts: Sequence[str], now: datetime) -> bool:
    if not (presence.exists(files.certificate) and presence.exists(files.key)):
        return False
    certificate = x509.load_pem_x509_certificate(files.certificate.read_bytes())
    ca = x509.load_pem_x509_certificate(files.ca.read_bytes())
    names = certificate.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
    key = serialization.load_pem_private_key(files.key.read_bytes(), None)
    if certificate.public_key() != key.public_key():  # a renewal was interrupted between the two files
        return False
    return _lasts(certificate, now, RENEW_BEFORE_DAYS) and set(_names(hosts)) <= set(names) and certificate.issuer == ca.subject


def _lasts(certificate: x509.Certificate, now: datetime, days: int) -> bool:
    return certificate.not_valid_before_utc <= now < certificate.not_valid_after_utc - timedelta(days=days)


def _names(hosts: Sequence[str]) -> list[x509.GeneralName]:
    names: list[x509.GeneralName] = []
    for host in dict.fromkeys((*hosts, "localhost", "127.0.0.1", "::1")):
        try:
            names.append(x509.IPAddress(ipaddress.ip_address(host)))
        except ValueError:
            names.append(x509.DNSName(host))
    return names


def _make_ca(path: Path, key_path: Path, name: x509.Name) -> None:
    key = _read_key(key_path)
    usage = x509.KeyUsage(
        digital_signature=True,
        key_cert_sign=True,
        crl_sign=True,
        content_commitment=False,
        key_encipherment=False,
        data_encipherment=False,
        key_agreement=False,
        encipher_only=False,
        decipher_only=False,
    )
    certificate = (
        _builder(name, name, key, *CA_VALIDITY)
        .add_extension(x509.BasicConstraints(ca=True, path_length=0), critical=True)
        .add_extension(usage, critical=True)
        .add_extension(x509.SubjectKeyIdentifier.from_public_key(key.public_key()), critical=False)
        .sign(key, hashes.SHA256())
    )
    _write(path, certificate.public_bytes(serialization.Encoding.PEM))


def _make_server(files: ApiCertificates, ca_key_path: Path, hosts: Sequence[str], now: datetime) -> None:
    ca = x509.load_pem_x509_certificate(files.ca.read_bytes())
    ca_key = _read_key(ca_key_path)
    key = ec.generate_private_key(ec.SECP256R1())
    name = x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, "veil node API")])
    certificate = (
        _builder(name, ca.subject, key, now - CLOCK_SKEW, now + timedelta(days=SERVER_DAYS))
        .add_extension(x509.BasicConstraints(ca=False, path_length=None), critical=True)
        .add_extension(x509.SubjectAlternativeName(_names(hosts)), critical=False)
        .add_extension(x509.ExtendedKeyUsage([ExtendedKeyUsageOID.SERVER_AUTH]), critical=False)
        .add_extension(x509.AuthorityKeyIdentifier.from_issuer_public_key(ca_key.public_key()), critical=False)
        .sign(ca_key, hashes.SHA256())
    )
    _write_key(files.key, key)
    _write(files.certificate, certificate.public_bytes(serialization.Encoding.PEM))


def _builder(
    subject: x509.Name, issuer: x509.Name, key: ec.EllipticCurvePrivateKey, start: datetime, end: datetime
) -> x509.CertificateBuilder:
    return (
        x509.CertificateBuilder()
        .subject_name(subject)
        .issuer_name(issuer)
        .public_key(key.public_key())
        .serial_number(x509.random_serial_number())
        .not_valid_before(start)
        .not_valid_after(end)
    )


def _read_key(path: Path) -> ec.EllipticCurvePrivateKey:
    key = serialization.load_pem_private_key(path.read_bytes(), None)
    if not isinstance(key, ec.EllipticCurvePrivateKey):
        raise ValueError(f"{path.name} is not an elliptic curve key")
    return key


def _write_key(path: Path, key: ec.EllipticCurvePrivateKey) -> None:
    _write(
        path,
        key.private_bytes(serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()),
    )


def _write(path: Path, data: bytes) -> None:
    with replacing(path, draft=path.with_name(f".{path.name}.{os.getpid()}")) as file:
        file.write(data)
        file.flush()
        os.fsync(file.fileno())


if __name__ == "__main__":
    main()
