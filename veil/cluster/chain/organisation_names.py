"""Converts the names of organisations to and from the 32-byte words in which the registry stores them."""

import re

from veil.errors import InvalidInput
from veil.model.wire.names import LABEL

NAME_MAX_BYTES = 32


def name_word(name: str) -> bytes:
    """Returns ``name`` as the registry stores it. Raises InvalidInput. A name begins with a letter, unlike an account."""
    if len(name) > NAME_MAX_BYTES or not re.match(LABEL, name) or not name[0].isalpha():
        raise InvalidInput(
            f"{name!r} cannot be the name of an organisation",
            hint=f"use up to {NAME_MAX_BYTES} lower-case letters, digits and inner hyphens, and begin with a letter",
        )
    return name.encode().ljust(NAME_MAX_BYTES, b"\0")


def name_in(word: bytes) -> str:
    """Returns the name in a word of the chain; empty if it holds no DNS label."""
    text = word.rstrip(b"\0").decode("ascii", "replace")
    return text if re.match(LABEL, text) else ""
