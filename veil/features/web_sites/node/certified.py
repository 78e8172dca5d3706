"""These functions read certificates with their keys, as Secrets of type kubernetes.io/tls have them."""

import base64
from collections.abc import Sequence
from datetime import UTC, datetime
from pathlib import Path
from typing import NamedTuple

from veil.base.types import Obj
from veil.errors import InvalidInput
from veil.host.services.certificate_files import load_error, read_pem

CERTIFICATE = "tls.crt"
KEY = "tls.key"
TLS = "kubernetes.io/tls"


class Span(NamedTuple):
    """Says from when until when a certificate is valid."""

    begin_s: float
    end_s: float


def pem_of(secret: Obj) -> str:
    """Returns the Secret's chain and key as one PEM text. Raises InvalidInput for what no server of TLS would take."""
    if missing := [name for name in (CERTIFICATE, KEY) if not text_of(secret, name)]:
        raise InvalidInput(f"it has no {' and no '.join(missing)}")
    pem = "\n".join(text_of(secret, name).strip() for name in (CERTIFICATE, KEY)) + "\n"
    if why := load_error(pem):
        raise InvalidInput(why)
    return pem


def pem_in(files: Sequence[Path]) -> str:
    """Returns the node's own chain and key, which are in one file or several. Raises InvalidInput."""
    if not files:
        raise InvalidInput("it names no Secret, and its home node has no certificate of its own (VEIL_SITE_CERTIFICATE)")
    try:
        return read_pem(files)
    except InvalidInput as error:
        raise InvalidInput(f"VEIL_SITE_CERTIFICATE of its home node: {error.message}") from error


def text_of(secret: Obj | None, name: str) -> str:
    """Returns the Secret's content ``name``; empty for none, also where it was not written by Veil."""
    try:
        return base64.b64decode((secret or {})["spec"]["data"][name]).decode("ascii", "replace")
    except KeyError, TypeError, ValueError:
        return ""


def span_of(pem: str) -> Span:
    """Returns when the first certificate in ``pem`` is valid. Raises ValueError."""
    from cryptography import x509  # only nodes with web sites need it

    certificate = x509.load_pem_x509_certificate(pem.encode())
    return Span(certificate.not_valid_before_utc.timestamp(), certificate.not_valid_after_utc.timestamp())


def names_in(pem: str) -> set[str]:
    """Returns the host names that the first certificate is for. Raises ValueError."""
    from cryptography import x509

    certificate = x509.load_pem_x509_certificate(pem.encode())
    try:
        names = certificate.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
    except x509.ExtensionNotFound:
        return set()
    return {name.lower() for name in names.get_values_for_type(x509.DNSName)}


def end_of(pem: str, now_s: float) -> str:
    """Returns the day on which the certificate ended; empty while it is good."""
    end_s = span_of(pem).end_s
    return datetime.fromtimestamp(end_s, UTC).date().isoformat() if end_s < now_s else ""
