"""The certificates, keys and kubeconfigs of one Kubernetes cluster, as files in its directory.

Source: Kubernetes' manual, "PKI certificates and requirements".
"""

import json
from collections.abc import Sequence
from datetime import UTC, datetime, timedelta
from ipaddress import IPv4Address
from pathlib import Path

from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat
from cryptography.x509.oid import ExtendedKeyUsageOID

VALID = timedelta(days=30)
_BOTH_ENDS = x509.ExtendedKeyUsage([ExtendedKeyUsageOID.SERVER_AUTH, ExtendedKeyUsageOID.CLIENT_AUTH])


class ClusterAuthority:
    """Writes ``ca.crt``, ``ca.key`` and ``accounts.key``, which signs the tokens of service accounts."""

    def __init__(self, directory: Path, server: str) -> None:
        self._directory = directory
        self._server = server
        self._name = x509.Name.from_rfc4514_string("CN=kubernetes")
        self._key = self._new_key("ca")
        self._new_key("accounts")
        self._sign("ca", self._name, self._key, [x509.BasicConstraints(ca=True, path_length=None)])

    def issue(self, name: str, subject: str, hosts: Sequence[str | IPv4Address] = ()) -> None:
        """Writes ``NAME.crt``, ``NAME.key`` and the kubeconfig ``NAME.conf``. In ``subject``, CN is the user and O its group."""
        names = [x509.DNSName(host) if isinstance(host, str) else x509.IPAddress(host) for host in hosts]
        extensions = [_BOTH_ENDS, x509.SubjectAlternativeName(names)] if names else [_BOTH_ENDS]
        self._sign(name, x509.Name.from_rfc4514_string(subject), self._new_key(name), extensions)
        own = self._directory / name
        cluster = {"server": self._server, "certificate-authority": str(self._directory / "ca.crt")}
        kubeconfig = {
            "apiVersion": "v1",
            "kind": "Config",
            "current-context": name,
            "contexts": [{"name": name, "context": {"cluster": "kubernetes", "user": name}}],
            "clusters": [{"name": "kubernetes", "cluster": cluster}],
            "users": [{"name": name, "user": {"client-certificate": f"{own}.crt", "client-key": f"{own}.key"}}],
        }
        own.with_suffix(".conf").write_text(json.dumps(kubeconfig))

    def _new_key(self, name: str) -> ec.EllipticCurvePrivateKey:
        key = ec.generate_private_key(ec.SECP256R1())
        pem = key.private_bytes(Encoding.PEM, PrivateFormat.TraditionalOpenSSL, NoEncryption())
        (self._directory / f"{name}.key").write_bytes(pem)
        return key

    def _sign(
        self, name: str, subject: x509.Name, key: ec.EllipticCurvePrivateKey, extensions: Sequence[x509.ExtensionType]
    ) -> None:
        begin = datetime.now(UTC) - timedelta(minutes=1)
        builder = x509.CertificateBuilder(
            self._name, subject, key.public_key(), x509.random_serial_number(), begin, begin + VALID
        )
        for extension in extensions:
            builder = builder.add_extension(extension, critical=False)
        (self._directory / f"{name}.crt").write_bytes(builder.sign(self._key, hashes.SHA256()).public_bytes(Encoding.PEM))
