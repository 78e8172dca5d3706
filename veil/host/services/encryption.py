"""Sets up TLS between nodes without any authority: each end's key is its peer ID, which the registry has.

A node shows a certificate that it has signed itself. Only the key in it counts, and TLS proves that the other end has that key.
The connecting node identifies itself afterwards, in a signed message (:mod:`veil.host.services.tickets`).

All certificates have the same bytes around key and signature, so none is parsed: a library for X.509 would take a sixth of this
process's memory. Source: RFC 8446, RFC 8410, RFC 5280.
"""

import asyncio
import base64
import os
import ssl

from veil.base.identity import Identity
from veil.base.processes import libc
from veil.base.types import PeerId

_ED25519 = "3005 06032b6570"
_CERTIFICATE = bytes.fromhex("3081ad")
_SIGNED = bytes.fromhex(
    "3061 a003020102 020101"  # version 3, serial number 1
    f"{_ED25519} 3000"  # no issuer
    f"3020 170d{b'200101000000Z'.hex()} 180f{b'21000101000000Z'.hex()}"  # dates are required, but no node checks them
    f"3000 302a {_ED25519} 032100"  # no subject; the key follows
)
_SIGNATURE = bytes.fromhex(f"{_ED25519} 034100")
_PRIVATE_KEY = bytes.fromhex(f"302e 020100 {_ED25519} 0422 0420")
_KEY_BYTES = 32
_SIGNATURE_BYTES = 64

_WITH_SOURCES = "veil-sources"
"""If both ends name this protocol (RFC 7301), four bytes with the client's address come before each request. 0.9.0 names none."""


def server_context(identity: Identity) -> ssl.SSLContext:
    """Returns the context for the end that accepts connections. The key is in memory alone."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.minimum_version = ssl.TLSVersion.TLSv1_3
    context.set_alpn_protocols([_WITH_SOURCES])
    pem = _pem("PRIVATE KEY", _PRIVATE_KEY + identity.seed.reveal()) + _pem("CERTIFICATE", certificate_of(identity))
    file = libc.memfd_create("key")
    try:
        os.write(file, pem)
        context.load_cert_chain(f"/proc/self/fd/{file}")  # ssl takes files only
    finally:
        os.close(file)
    return context


def client_context(*, with_sources: bool = False) -> ssl.SSLContext:
    """Returns the context for the end that connects, which then checks :func:`peer_of`."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.minimum_version = ssl.TLSVersion.TLSv1_3
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    if with_sources:
        context.set_alpn_protocols([_WITH_SOURCES])
    return context


def has_sources(writer: asyncio.StreamWriter) -> bool:
    """True if the client's address comes before each request on this connection."""
    tls = writer.get_extra_info("ssl_object")
    return tls is not None and tls.selected_alpn_protocol() == _WITH_SOURCES


def peer_of(writer: asyncio.StreamWriter) -> PeerId | None:
    """Returns the node whose key the other end has; None where it shows no node's certificate."""
    return peer_in(writer.get_extra_info("ssl_object").getpeercert(binary_form=True) or b"")


def certificate_of(identity: Identity) -> bytes:
    """Returns a node's certificate, in DER."""
    signed = _SIGNED + identity.peer_id
    return _CERTIFICATE + signed + _SIGNATURE + identity.sign(signed)


def peer_in(certificate: bytes) -> PeerId | None:
    """Returns the key of a certificate in DER; None unless all but its key and its signature is as in every node's."""
    before = _CERTIFICATE + _SIGNED
    key = certificate[len(before) :][:_KEY_BYTES]
    return PeerId(key) if certificate[:-_SIGNATURE_BYTES] == before + key + _SIGNATURE else None


def _pem(kind: str, der: bytes) -> bytes:
    return f"-----BEGIN {kind}-----\n{base64.encodebytes(der).decode()}-----END {kind}-----\n".encode()
