"""Sigstore's three services, as far as cosign needs them to sign: a certificate authority, a log and a time stamp authority."""

import base64
import hashlib
import json
import subprocess
import time
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat, PublicFormat, load_pem_public_key
from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID

CALLER = x509.ObjectIdentifier("1.3.6.1.4.1.57264.1.5")
OIDC_ISSUER = x509.ObjectIdentifier("1.3.6.1.4.1.57264.1.1")
JSON = {"Content-Type": "application/json"}
STAMPS = """\
[tsa]
default_tsa = own
[own]
serial = serial
signer_cert = stamps.crt
signer_key = stamps.key
signer_digest = sha256
default_policy = 1.2.3.4
digests = sha256
ess_cert_id_alg = sha256
"""


def _b64(data: bytes) -> str:
    return base64.b64encode(data).decode()


def _canonical(value: Any) -> bytes:
    return json.dumps(value, sort_keys=True, separators=(",", ":")).encode()


def _usage(*, signs_certificates: bool) -> x509.KeyUsage:
    return x509.KeyUsage(not signs_certificates, False, False, False, False, signs_certificates, False, False, False)


class Authorities:
    """Writes authority.pem, stamps.pem and log.pub into ``folder``, for a trusted root."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self._key, self._log, stamps = (ec.generate_private_key(ec.SECP256R1()) for _ in range(3))
        self._name = x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, "authority of a test")])
        is_authority = x509.BasicConstraints(ca=True, path_length=None)
        self._root = self._issue(self._name, self._key.public_key(), is_authority, _usage(signs_certificates=True))
        name = x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, "time stamps of a test")])
        purpose = x509.ExtendedKeyUsage([ExtendedKeyUsageOID.TIME_STAMPING])
        stamping = self._issue(name, stamps.public_key(), purpose, _usage(signs_certificates=False))
        files = {
            "authority.pem": self._root,
            "stamps.crt": stamping,
            "stamps.pem": stamping + self._root,
            "stamps.key": stamps.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()).decode(),
            "log.pub": self._log.public_key().public_bytes(Encoding.PEM, PublicFormat.SubjectPublicKeyInfo).decode(),
            "stamps.cnf": STAMPS,
            "serial": "01\n",
        }
        for file, text in files.items():
            (folder / file).write_text(text)

    def answer(self, path: str, authorization: str, body: bytes) -> tuple[int, dict[str, str], bytes]:
        if path == "/api/v1/timestamp":
            (self._folder / "query").write_bytes(body)
            command = ["openssl", "ts", "-reply", "-config", "stamps.cnf", "-queryfile", "query"]
            stamp = subprocess.run(command, cwd=self._folder, capture_output=True, check=True).stdout
            return 200, {"Content-Type": "application/timestamp-reply"}, stamp
        request = json.loads(body)
        if path == "/api/v1/log/entries":
            return 201, JSON | {"ETag": "entry", "Location": "/entry"}, _canonical({"entry": self._entry(request)})
        if path == "/api/v1/signingCert":
            leaf = self._leaf(authorization, base64.b64decode(request["publicKey"]["content"]))
            return 201, {}, (leaf + self._root).encode()
        leaf = self._leaf(authorization, request["publicKeyRequest"]["publicKey"]["content"].encode())
        return 200, JSON, _canonical({"signedCertificateEmbeddedSct": {"chain": {"certificates": [leaf, self._root]}}})

    def _leaf(self, authorization: str, key: bytes) -> str:
        claims = json.loads(base64.urlsafe_b64decode(authorization.split(".")[1] + "=="))
        caller = claims["repository"]
        return self._issue(
            x509.Name([]),
            load_pem_public_key(key),
            x509.SubjectAlternativeName([(x509.UniformResourceIdentifier if caller else x509.RFC822Name)(claims["email"])]),
            x509.ExtendedKeyUsage([ExtendedKeyUsageOID.CODE_SIGNING]),
            _usage(signs_certificates=False),
            x509.UnrecognizedExtension(OIDC_ISSUER, claims["iss"].encode()),
            *([x509.UnrecognizedExtension(CALLER, caller.encode())] if caller else []),
        )

    def _issue(self, name: x509.Name, key: Any, *extensions: x509.ExtensionType) -> str:
        now, day = datetime.now(UTC), timedelta(days=1)
        builder = x509.CertificateBuilder(self._name, name, key, x509.random_serial_number(), now - day, now + day)
        for one in extensions:
            builder = builder.add_extension(one, critical=not isinstance(one, x509.UnrecognizedExtension))
        return builder.sign(self._key, hashes.SHA256()).public_bytes(Encoding.PEM).decode()

    def _entry(self, request: dict[str, Any]) -> dict[str, Any]:
        """Returns the entry of a log that has only this one, with the promise and the proof of Rekor 1."""
        if proposed := request["spec"].get("proposedContent"):
            envelope = json.loads(proposed["envelope"])
            hashed = {"envelopeHash": proposed["envelope"].encode(), "payloadHash": base64.b64decode(envelope["payload"])}
            request["spec"] = {
                **{name: {"algorithm": "sha256", "value": hashlib.sha256(data).hexdigest()} for name, data in hashed.items()},
                "signatures": [{"signature": envelope["signatures"][0]["sig"], "verifier": proposed["verifiers"][0]}],
            }
        body, how = _canonical(request), ec.ECDSA(hashes.SHA256())
        log_id = hashlib.sha256(self._log.public_key().public_bytes(Encoding.DER, PublicFormat.SubjectPublicKeyInfo)).digest()
        entry = {"body": _b64(body), "integratedTime": int(time.time()), "logID": log_id.hex(), "logIndex": 0}
        root = hashlib.sha256(b"\0" + body).digest()
        note = f"log - 1\n1\n{_b64(root)}\n"
        checkpoint = f"{note}\n— log {_b64(log_id[:4] + self._log.sign(note.encode(), how))}\n"
        proof = {"checkpoint": checkpoint, "hashes": [], "logIndex": 0, "rootHash": root.hex(), "treeSize": 1}
        promise = _b64(self._log.sign(_canonical(entry), how))
        return entry | {"verification": {"inclusionProof": proof, "signedEntryTimestamp": promise}}
