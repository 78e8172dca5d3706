"""Finds what SOPS has encrypted. If ciphertext were used as a password, every reader of the files would know it."""

import base64
import re
from collections.abc import Iterator
from typing import NamedTuple

from veil.model.manifest.values.located import Path

_ENCRYPTED = re.compile(r"ENC\[AES256_GCM,data:[\w+/=]*,iv:[\w+/=]+,tag:[\w+/=]+,type:\w+\]")


class Ciphertext(NamedTuple):
    """Locates a text that contains ciphertext.

    ``is_whole`` is true if it is one encrypted value, and not a file that holds some.
    """

    path: Path
    is_whole: bool


def ciphertexts(value: object, path: Path = ()) -> Iterator[Ciphertext]:
    """Yields the texts of a document that have ciphertext, also behind the base64 of a Secret or ConfigMap."""
    if isinstance(value, dict | list):
        for step, below in value.items() if isinstance(value, dict) else enumerate(value):
            yield from ciphertexts(below, (*path, step))
    elif isinstance(value, str):
        text = _decoded(value) if path[-2:-1] in (("data",), ("binaryData",)) else value
        if match := _ENCRYPTED.search(text):
            yield Ciphertext(path, is_whole=match[0] == text.strip())


def _decoded(text: str) -> str:
    try:
        return base64.b64decode("".join(text.split()), validate=True).decode("latin-1")
    except ValueError:
        return text
