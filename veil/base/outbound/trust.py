"""Makes the TLS contexts with which Veil checks servers."""

import ssl
from functools import cache
from pathlib import Path
from typing import Literal


def trusting(*, cafile: Path | str | None = None, capath: str | None = None, cadata: str | None = None) -> ssl.SSLContext:
    """Returns a context for these authorities, or without any for the system's. Raises ssl.SSLError, ValueError, OSError.

    Python's default also asks for extensions that many private authorities lack, and that neither kubectl nor curl asks for.
    """
    context = ssl.create_default_context(cafile=cafile, capath=capath, cadata=cadata)  # noqa: TID251 - the one place
    context.verify_flags &= ~ssl.VERIFY_X509_STRICT
    return context


def trust_for(url: str, proxy: object = None) -> ssl.SSLContext | Literal[True]:
    """Returns aiohttp's ``ssl`` for the system's authorities. They take a megabyte, so only TLS loads them."""
    has_tls = any(str(place).lower().startswith(("https:", "wss:")) for place in (url, proxy))
    return _system_trust() if has_tls else True


@cache
def _system_trust() -> ssl.SSLContext:
    context = trusting()
    context.set_alpn_protocols(["http/1.1"])  # as aiohttp's own context does
    return context
