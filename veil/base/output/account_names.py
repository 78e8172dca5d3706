"""Puts the names of organisations beside their accounts in text for people. The account stays, because a name can change."""

import re
from collections.abc import Mapping

_ACCOUNT = re.compile(r"\b0x[0-9a-fA-F]{40}\b")
_COMMAND_OR_ACCOUNT = re.compile(rf"`[^`\n]*`|(?<![./=]){_ACCOUNT.pattern}(?!=)")
_NAME = re.compile(r"[a-z][a-z0-9 .-]{0,79}")


def accounts_in(text: str) -> set[str]:
    """Returns the accounts that ``text`` has, in small letters."""
    return set(map(str.lower, _ACCOUNT.findall(text)))


def with_names(text: str, names: Mapping[str, str]) -> str:
    """Returns ``text`` with ``0x… (lab)`` for each account in ``names``, which has them in small letters.

    What people paste stays as it is: a command between backticks, a label and a setting.
    """

    def add_name(match: re.Match[str]) -> str:
        name = names.get(match[0].lower())
        return f"{match[0]} ({name})" if name else match[0]

    return _COMMAND_OR_ACCOUNT.sub(add_name, text)


def is_plain_name(name: str) -> bool:
    """True if ``name`` can neither pass for an account, nor end its brackets, nor control a terminal."""
    return _NAME.fullmatch(name) is not None and not _ACCOUNT.search(name)
