"""Takes credentials out of what a program or a server said."""

import base64
import re
from collections.abc import Iterator
from urllib.parse import quote, quote_plus

from veil.features.gitops.fetch.address import Credentials

MASK = "***"


def redacted(text: str, credentials: Credentials) -> str:
    """Returns ``text`` without the password and the private key, however they are written: raw, quoted or in base64."""
    forms = sorted(set(_forms(credentials)), key=len, reverse=True)  # a short form may be a part of a longer one
    return re.sub("|".join(map(re.escape, forms)), MASK, text, flags=re.IGNORECASE) if forms else text


def _forms(credentials: Credentials) -> Iterator[str]:
    if login := credentials.login():
        username, password = login
        if password:
            text = password.decode(errors="replace")
            yield from (text, quote(text), quote(text, safe=""), quote_plus(text), repr(text)[1:-1])
            yield from (_base64(password), _base64(f"{username}:".encode() + password))
    for line in (credentials.key_file() or b"").splitlines():
        if line and not line.startswith(b"-----"):
            yield line.decode(errors="replace")


def _base64(data: bytes) -> str:
    return base64.b64encode(data).decode().rstrip("=")
