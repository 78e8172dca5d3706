"""Makes the TLS contexts with which Veil checks servers."""

import ssl
from functools import cache
from pathlib import Path
from typing import Literal


def trusting(*, cafile: Path | str | None = None, cadata: str | None = None) -> ssl.SSLContext:
    """Returns a context for these authorities, or without any for the system's. Raises ssl.SSLError, ValueError, OSError.

    Python's default also asks for extensions that many private authorities lack, and that neither kubectl nor curl asks for.
    """
    context = ssl.create_default_context(cafile=cafile, cadata=cadata)  # noqa: TID251 - the one place
    context.verify_flags &= ~ssl.VERIFY_X509_STRICT
    return context


def trust_for(url: str) -> ssl.SSLContext | Literal[True]:
    """Returns aiohttp's ``ssl`` for the system's authorities. They take a megabyte, so only a URL with TLS loads them."""
    return _system_trust() if url.lower().startswith(("https:", "wss:")) else True


@cache
def _system_trust() -> ssl.SSLContext:
    return trusting()
