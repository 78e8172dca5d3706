"""Derives the aliases under which the chain has the objects of a namespace with hidden names.

An alias is a valid name of every kind, so the registry, coordinators and the committee treat it as any other. It is its own
alias: a node without the key can still address the object by it.

A *host*, the node that runs a replica, gets no key, only :data:`Aliases`. Scaling a StatefulSet adds claims and seals nothing
again, so an alias is derived in two steps: the key gives a secret for the name without its final number, and that secret gives
the alias of each number.
"""

import hmac
import re
from base64 import b32encode
from collections.abc import Mapping
from dataclasses import dataclass

from msgspec import ValidationError, convert

from veil.base.types import Secret
from veil.errors import WireInvalid
from veil.model.wire.codec import decode
from veil.model.wire.names import ALIAS_CHARS, is_label
from veil.model.wire.objects import Body, Resources

FINGERPRINT_BYTES = 16

Aliases = Mapping[str, str]
"""Holds what the node of a replica gets: aliases by ``Kind/name``, and secrets for numbered names by ``Kind/stem-*``.

It is empty for public names.
"""

_ALIAS = re.compile(r"x-[a-z2-7]{26}")
_NUMBER = re.compile(r"-[0-9]+\Z")


@dataclass(frozen=True, slots=True)
class NameKey:
    """Holds the key to the names of one namespace."""

    secret: Secret

    @property
    def fingerprint(self) -> bytes:
        """Returns the key's fingerprint. The Namespace's envelope has it, so that no node can pass off another key."""
        return self._derive("fingerprint")[:FINGERPRINT_BYTES]

    @property
    def content_key(self) -> Secret:
        """Returns the key that seals the names and labels of the namespace's objects."""
        return Secret(self._derive("contents"))

    def alias(self, kind: str, name: str) -> str:
        stem, number = _split(name)
        return name if is_alias(name) else _alias(self._derive(f"{kind}/{stem}"), number)

    def tell(self, kind: str, name: str) -> dict[str, str]:
        """Returns the entry by which a host finds this one object."""
        return {f"{kind}/{name}": self.alias(kind, name)}

    def tell_numbered(self, kind: str, name: str) -> dict[str, str]:
        """Returns the entry by which a host finds all objects whose names differ from ``name`` only in the final number."""
        stem, _ = _split(name)
        return {f"{kind}/{stem}-*": self._derive(f"{kind}/{stem}").hex()}

    def _derive(self, purpose: str) -> bytes:
        return hmac.digest(self.secret.reveal(), f"veil/names.1 {purpose}".encode(), "sha256")


def is_alias(name: str) -> bool:
    return _ALIAS.fullmatch(name) is not None


def aliases_in(template: bytes, resources: bytes) -> Aliases:
    """Returns the aliases in a replica's opened parts; none if their writer has put something else there."""
    try:
        return decode(resources, Resources).aliases or convert(decode(template, Body).spec.get("aliases", {}), dict[str, str])
    except WireInvalid, ValidationError:
        return {}


def public_name_in(aliases: Aliases, kind: str, name: str) -> str:
    """Returns what the chain calls an object that a host's template refers to."""
    stem, number = _split(name)
    secret = aliases.get(f"{kind}/{stem}-*", "")
    if re.fullmatch("[0-9a-f]{64}", secret):
        return _alias(bytes.fromhex(secret), number)
    alias = aliases.get(f"{kind}/{name}", "")
    return alias if is_alias(alias) else name


def workload_in(aliases: Aliases, public_name: str) -> str:
    """Returns the name of the workload that the chain calls ``public_name``."""
    names = (entry.removeprefix("Workload/") for entry, alias in aliases.items() if alias == public_name and is_alias(alias))
    return next(filter(is_label, names), public_name)


def _split(name: str) -> tuple[str, str]:
    stem = _NUMBER.sub("", name)
    return stem, name[len(stem) :]


def _alias(secret: bytes, number: str) -> str:
    return ("x-" + b32encode(hmac.digest(secret, number.encode(), "sha256")).decode().lower())[:ALIAS_CHARS]
