"""Sets up TLS between nodes without any authority: each end's key is its peer ID, which the registry has.

A node shows a certificate that it has signed itself. Nothing in it counts but the key, of which TLS proves that the other end has
it. Who connects says who it is afterwards, in a signed message (:mod:`veil.services.tickets`). Source: RFC 8446, RFC 8410.
"""

import asyncio
import datetime
import os
import ssl

from cryptography import x509
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey, Ed25519PublicKey
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat, PublicFormat

from veil.identity import Identity
from veil.types import PeerId

BEGIN, END = datetime.datetime(2020, 1, 1), datetime.datetime(2100, 1, 1)
"""A certificate needs dates, but no node checks them."""


def server_context(identity: Identity) -> ssl.SSLContext:
    """Returns the context for the end that accepts connections. The key is in memory alone."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.minimum_version = ssl.TLSVersion.TLSv1_3
    key = Ed25519PrivateKey.from_private_bytes(identity.seed.reveal())
    pem = key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()) + _certificate(key)
    file = os.memfd_create("key")
    try:
        os.write(file, pem)
        context.load_cert_chain(f"/proc/self/fd/{file}")  # ssl takes files only
    finally:
        os.close(file)
    return context


def client_context() -> ssl.SSLContext:
    """Returns the context for the end that connects, which then checks :func:`peer_of`."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.minimum_version = ssl.TLSVersion.TLSv1_3
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    return context


def peer_of(writer: asyncio.StreamWriter) -> PeerId | None:
    """Returns the node whose key the other end has; None where it is no Ed25519 key."""
    shown = writer.get_extra_info("ssl_object").getpeercert(binary_form=True)
    key = x509.load_der_x509_certificate(shown).public_key() if shown else None
    return PeerId(key.public_bytes(Encoding.Raw, PublicFormat.Raw)) if isinstance(key, Ed25519PublicKey) else None


def _certificate(key: Ed25519PrivateKey) -> bytes:
    nobody = x509.Name([])
    builder = x509.CertificateBuilder(nobody, nobody, key.public_key(), 1, BEGIN, END)
    return builder.sign(key, None).public_bytes(Encoding.PEM)
