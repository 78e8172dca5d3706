"""Tells the parts of objects from other stored contents, such as keys and pads. The functions block."""

from contextlib import suppress
from pathlib import Path

from veil.base.types import ObjectId
from veil.errors import VeilError
from veil.model.wire.codec import Message, canonical, decode
from veil.model.wire.objects import Annex, Body, Demand, SealedPart, demand_id

PARTS = (Body, Annex, SealedPart, Demand)

_BY_TAG = {canonical(kind.__struct_config__.tag): kind for kind in PARTS}


def part_kind(path: Path) -> type[Message] | None:
    """Returns which of PARTS a file holds; None for another content, or a file that cannot be read."""
    with suppress(OSError), path.open("rb") as file:
        head = file.read(1 + max(map(len, _BY_TAG)))
        for tag, kind in _BY_TAG.items():
            if head.startswith(tag, 1):
                return kind
    return None


def part_owners(path: Path, kind: type[Message]) -> set[bytes]:
    """Returns the ids of the object and the demand that a part was made for; none for a body, or a damaged file."""
    with suppress(OSError, VeilError):
        part = decode(path.read_bytes(), kind)
        if isinstance(part, Annex):
            return {part.object_id}
        if isinstance(part, SealedPart | Demand):
            return {part.object_id, demand_id(ObjectId(part.object_id), part.epoch)}
    return set()
