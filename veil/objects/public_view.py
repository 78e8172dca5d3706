"""Reads a written object as a member without any key does, and returns that as JSON values. Pure."""

from collections.abc import Mapping
from typing import Any

from msgspec import Struct, structs

from veil.access.public_fields import PUBLIC_FIELDS, Occasion
from veil.access.table import Party
from veil.types import Digest, Obj
from veil.wire.codec import decode
from veil.wire.objects import BODY_MAX_BYTES, Annex, Body, Envelope

_SEALED = {
    "sealed_name": "name and labels",
    "notes": "annotations",
    "template": "template",
    "resources": "resources",
    "size": "size",
    "sealed_key": "the key to the names",
}
"""What these fields stand for. Their values are ciphertexts, or digests of ciphertexts."""

_MEANINGLESS = ("uid", "object_id", "salt", "body", "annex", "name_key")
"""These are random, or digests of what the view shows."""

_ON_CHAIN = {
    name for row in PUBLIC_FIELDS if (row.readers, row.occasion) == (Party.READER, Occasion.ALWAYS) for name in row.stored
}


def read_public(data: bytes, contents: Mapping[Digest, bytes]) -> Obj:
    """Returns what the ``chain`` shows of an envelope's object, what ``members`` read besides, and which parts are ``sealed``."""
    envelope = decode(data, Envelope)
    chain = _given_fields(envelope)
    chain |= _given_fields(chain.pop("steering")) if "steering" in chain else {}
    members = _given_fields(decode(contents[Digest(envelope.annex)], Annex)) if envelope.annex else {}
    if envelope.body:
        members |= decode(contents[Digest(envelope.body)], Body, max_bytes=BODY_MAX_BYTES).spec
    words = _SEALED if envelope.kind == "Workload" else _SEALED | {"template": "contents", "resources": "applied objects"}
    if envelope.kind == "Namespace":  # the registry gets its home nodes and rights by transactions of their own
        chain |= {name: members.pop(name) for name in list(members) if name in _ON_CHAIN - {"labels"}}
        words |= {"sealed_name": "labels"}
    sealed = [word for name, word in words.items() if chain.pop(name, None)]
    return {"chain": _shown_fields(chain), "members": _shown_fields(members), "sealed": sealed}


def shown_name(field: str) -> str:
    """Returns a stored field's name in the style of manifests: ``minReadySeconds`` for ``min_ready_s``."""
    first, *rest = field.split("_")
    return first + "".join("Seconds" if word == "s" else word.title() for word in rest)


def _given_fields(message: Struct) -> Obj:
    values = ((field, getattr(message, field.name)) for field in structs.fields(message))
    return {field.name: value for field, value in values if value not in (field.default, {}, "")}


def _shown_fields(fields: Obj) -> Obj:
    return {shown_name(name): _as_json(value) for name, value in fields.items() if name not in _MEANINGLESS}


def _as_json(value: Any) -> Any:
    if isinstance(value, Struct):
        return _shown_fields(_given_fields(value))
    if isinstance(value, dict):
        return {key: _as_json(item) for key, item in value.items()}
    if isinstance(value, tuple | list):
        return [_as_json(item) for item in value]
    return f"0x{value.hex()}" if isinstance(value, bytes) else value
