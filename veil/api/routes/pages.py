"""A long list is sent in pages."""

import base64
import binascii
from collections.abc import Mapping

import msgspec

from veil.api.targets import is_number
from veil.base.types import Obj
from veil.errors import InvalidInput
from veil.model.store.objects import Gone


def page_of(items: list[Obj], query: Mapping[str, str], version: str) -> tuple[list[Obj], Obj]:
    """Returns the part of a list that ``limit`` and ``continue`` ask for, and the list's metadata.

    A continue token is the last key sent: a list goes on from there whatever has changed meanwhile. It also has the version of
    the first page, which all pages give: a watch from there reports what has changed between them.
    """
    limit = query.get("limit") or "0"
    if not is_number(limit):
        raise InvalidInput(f"limit: Invalid value: {limit!r}")
    if token := query.get("continue"):
        *after, version = _token(token)
        items = [obj for obj in items if _key(obj) > tuple(after)]
    metadata: Obj = {"resourceVersion": version}
    if not int(limit) or len(items) <= int(limit):
        return items, metadata
    page = items[: int(limit)]
    last = base64.urlsafe_b64encode(msgspec.json.encode((*_key(page[-1]), version))).decode()
    return page, metadata | {"continue": last, "remainingItemCount": len(items) - len(page)}


def _token(text: str) -> tuple[str, str, str]:
    """Returns the last key's namespace and name, and the version, from a continue token. Raises Gone."""
    try:
        return msgspec.json.decode(base64.urlsafe_b64decode(text), type=tuple[str, str, str])
    except (binascii.Error, ValueError, msgspec.DecodeError) as error:
        raise Gone("the continue token is invalid", hint="list again from the start") from error


def _key(obj: Obj) -> tuple[str, str]:
    return obj["metadata"].get("namespace", ""), obj["metadata"]["name"]
