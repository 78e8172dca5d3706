"""Puts the names of organisations beside their accounts in text for people. The account stays, because a name can change."""

import re
from collections.abc import Mapping

_ACCOUNT = re.compile(r"\b0x[0-9a-fA-F]{40}\b")


def accounts_in(text: str) -> set[str]:
    """Returns the accounts that ``text`` has, in small letters."""
    return set(map(str.lower, _ACCOUNT.findall(text)))


def with_names(text: str, names: Mapping[str, str]) -> str:
    """Returns ``text`` with ``0x… (lab)`` for each account in ``names``, which has them in small letters."""
    return _ACCOUNT.sub(lambda match: f"{match[0]} ({name})" if (name := names.get(match[0].lower())) else match[0], text)
