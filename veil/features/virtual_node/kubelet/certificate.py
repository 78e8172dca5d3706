"""Gets and renews the certificate of the kubelet's port, by a CertificateSigningRequest.

Until the cluster has signed one, the port has a self-signed certificate, as a kubelet's has by default.
"""

import asyncio
import base64
import logging
import ssl
import tempfile
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from ipaddress import ip_address

from cryptography import x509
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat

from veil.base.concurrency.loops import Backoff
from veil.base.types import Obj
from veil.errors import NotFound, VeilError
from veil.features.virtual_node.cluster import OwnKubernetes
from veil.features.virtual_node.kinds import COMPONENT, SIGNING_REQUESTS
from veil.features.virtual_node.settings import VirtualNodeSettings

log = logging.getLogger(__name__)

RENEW_AFTER = 2 / 3
"""The share of a certificate's remaining life after which the next one is requested."""

RETRY_S = 60.0

SIGNING_S = 30.0
"""A signer that has not signed an approved request within this time is taken to ignore it."""

NO_END = datetime(9999, 12, 31, 23, 59, 59, tzinfo=UTC)
"""The expiry of the self-signed certificate, which stays if the cluster signs none (RFC 5280, 4.1.2.5)."""

_WAITING = "Requested", "the virtual node has asked the cluster for a certificate"


class ServingCertificate:
    """Keeps the newest certificate in ``context``. Its key lasts as long as this process."""

    def __init__(self, settings: VirtualNodeSettings, cluster: OwnKubernetes, context: ssl.SSLContext) -> None:
        self._values = settings.certificate
        self._client = cluster.client
        self._clock = cluster.clock
        self._context = context
        self._key = ec.generate_private_key(ec.SECP256R1())
        self._subject = x509.Name.from_rfc4514_string(f"CN=system:node:{settings.node_name},O=system:nodes")
        self._names = x509.SubjectAlternativeName([x509.IPAddress(ip_address(settings.address))])
        self._use(self._self_signed())
        self.problem: tuple[str, str] | None = _WAITING
        """The reason and the message why the port has no valid certificate of the cluster."""
        self._valid_until_s = 0.0

    async def run(self) -> None:
        """Renews until it is cancelled."""
        while True:
            try:
                chain = await self._signed()
            except VeilError as error:
                self._note(error.reason, f"the cluster has signed no certificate: {error.message}")
                await asyncio.sleep(RETRY_S)
                continue
            self._use(chain)
            self._valid_until_s = x509.load_pem_x509_certificate(chain).not_valid_after_utc.timestamp()
            self.problem = None
            await asyncio.sleep(max(RETRY_S, (self._valid_until_s - self._clock.now_s()) * RENEW_AFTER))

    def _note(self, reason: str, message: str) -> None:
        if self._valid_until_s <= self._clock.now_s() and self.problem != (reason, message):
            self.problem = reason, message
            log.warning("if the API server verifies kubelets, logs and exec fail: %s", message)

    async def _signed(self) -> bytes:
        """Waits for the signature. Raises NotFound when Kubernetes has discarded the request."""
        with suppress(NotFound):
            await self._client.delete(SIGNING_REQUESTS, COMPONENT)
        request = await self._client.create(SIGNING_REQUESTS, self._request())
        if self._values.approve:
            approval = {"conditions": [{"type": "Approved", "status": "True", "reason": "ApprovedByChart"}]}
            await self._client.update(SIGNING_REQUESTS, request | {"status": approval}, subresource="approval")
        elif self.problem is None:
            log.info("the next certificate waits for: kubectl certificate approve %s", COMPONENT)
        backoff = Backoff()
        unapproved_s = self._clock.monotonic_s()
        while not (chain := request.get("status", {}).get("certificate")):
            verdicts = {condition["type"]: condition for condition in request.get("status", {}).get("conditions", ())}
            if refusal := verdicts.get("Denied") or verdicts.get("Failed"):
                self._note(
                    refusal["type"], f"the cluster has refused the request: {refusal.get('message', 'it gives no reason')}"
                )
            elif "Approved" not in verdicts and not self._values.approve:
                unapproved_s = self._clock.monotonic_s()
                self._note("NotApproved", f"run: kubectl certificate approve {COMPONENT}")
            elif self._clock.monotonic_s() - unapproved_s >= SIGNING_S:
                self._note("NotSigned", f"{self._values.signer} ignores the request: set the chart's value certificate.signer")
            await asyncio.sleep(backoff.failed())
            request = await self._client.get(SIGNING_REQUESTS, COMPONENT)
        return base64.b64decode(chain)

    def _request(self) -> Obj:
        builder = x509.CertificateSigningRequestBuilder(self._subject).add_extension(self._names, critical=False)
        text = base64.b64encode(builder.sign(self._key, SHA256()).public_bytes(Encoding.PEM)).decode()
        spec = {"request": text, "signerName": self._values.signer, "usages": ["digital signature", "server auth"]}
        return {"metadata": {"name": COMPONENT}, "spec": spec}

    def _self_signed(self) -> bytes:
        now = datetime.fromtimestamp(self._clock.now_s(), UTC)
        builder = x509.CertificateBuilder(self._subject, self._subject, self._key.public_key(), x509.random_serial_number())
        builder = builder.not_valid_before(now - timedelta(hours=1)).not_valid_after(NO_END)
        return builder.add_extension(self._names, critical=False).sign(self._key, SHA256()).public_bytes(Encoding.PEM)

    def _use(self, chain: bytes) -> None:
        """Loads the key and ``chain`` through a temporary file, because `ssl` reads only files. The pod's /tmp is in memory."""
        with tempfile.NamedTemporaryFile(buffering=0) as file:
            file.write(self._key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()) + chain)
            self._context.load_cert_chain(file.name)
