"""Makes Ingresses, the objects that they name, and certificates."""

from datetime import UTC, datetime, timedelta

from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat

from veil.base.types import Obj

BEGIN = datetime(2026, 1, 1, tzinfo=UTC)


def a_certificate(*names: str, begin: datetime = BEGIN) -> tuple[str, str]:
    """For 90 days, signed by itself; and its key."""
    key, nobody = ec.generate_private_key(ec.SECP256R1()), x509.Name([])
    builder = x509.CertificateBuilder(nobody, nobody, key.public_key(), 1, begin, begin + timedelta(days=90))
    builder = builder.add_extension(x509.SubjectAlternativeName([x509.DNSName(name) for name in names]), critical=True)
    private = key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())
    return builder.sign(key, hashes.SHA256()).public_bytes(Encoding.PEM).decode(), private.decode()


def an_ingress(name: str, host: str = "", namespace: str = "shop", since: str = "2026-01-01T00:00:00Z", **spec: object) -> Obj:
    rule: Obj = {"http": {"paths": [{"path": "/", "backend": backend("web", number=80)}]}}
    rules = [{**rule, "host": host} if host else rule]
    return {
        "kind": "Ingress",
        "metadata": {"name": name, "namespace": namespace, "creationTimestamp": since},
        "spec": {"rules": rules, **spec},
    }


def backend(service: str, **port: object) -> Obj:
    return {"service": {"name": service, "port": port}}


OBJECTS: dict[tuple[str, str, str], Obj] = {
    ("Service", "shop", "web"): {"spec": {"ports": [{"port": 80, "name": "http"}, {"port": 81}]}},
    ("Service", "other", "web"): {"spec": {"ports": [{"port": 80}]}},
    ("Workload", "shop", "api"): {"spec": {"template": {"containers": [{"ports": [{"containerPort": 8080, "name": "rest"}]}]}}},
}
