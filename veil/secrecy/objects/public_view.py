"""Reads a written object as a member without any key does, and returns that as JSON values. Pure."""

from collections.abc import Mapping
from typing import Any

from msgspec import Struct, structs

from veil.base.types import Digest, Obj
from veil.model.wire.codec import decode
from veil.model.wire.objects import BODY_MAX_BYTES, Annex, Body, Envelope
from veil.secrecy.access.public_fields import PUBLIC_FIELDS, Occasion
from veil.secrecy.access.table import Party

_SEALED = {
    "sealed_name": "name and labels",
    "notes": "annotations",
    "template": "template",
    "resources": "resources",
    "size": "size",
    "sealed_key": "the key to the names",
}
"""Maps each sealed field to what it stands for. The fields' values are ciphertexts, or digests of ciphertexts."""

_MEANINGLESS = ("uid", "object_id", "salt", "body", "annex", "name_key")
"""The view leaves these fields out: they are random, or digests of what it shows anyway."""

_ON_CHAIN = {
    name for row in PUBLIC_FIELDS if (row.readers, row.occasion) == (Party.READER, Occasion.ALWAYS) for name in row.stored
}


def read_public(data: bytes, contents: Mapping[Digest, bytes]) -> Obj:
    """Returns what the ``chain`` shows of an envelope's object, what ``members`` read besides, and which parts are ``sealed``."""
    envelope = decode(data, Envelope)
    chain_fields = _non_default_fields(envelope)
    chain_fields |= _non_default_fields(chain_fields.pop("steering")) if "steering" in chain_fields else {}
    member_fields = _non_default_fields(decode(contents[Digest(envelope.annex)], Annex)) if envelope.annex else {}
    if envelope.body:
        member_fields |= decode(contents[Digest(envelope.body)], Body, max_bytes=BODY_MAX_BYTES).spec
    descriptions = _SEALED if envelope.kind == "Workload" else _SEALED | {"template": "contents", "resources": "applied objects"}
    if envelope.kind == "Namespace":  # the registry gets its home nodes and rights by transactions of their own
        chain_fields |= {name: member_fields.pop(name) for name in list(member_fields) if name in _ON_CHAIN - {"labels"}}
        descriptions |= {"sealed_name": "labels"}
    sealed = [description for name, description in descriptions.items() if chain_fields.pop(name, None)]
    return {"chain": _fields_as_json(chain_fields), "members": _fields_as_json(member_fields), "sealed": sealed}


def shown_name(field: str) -> str:
    """Returns a stored field's name in the style of manifests: ``minReadySeconds`` for ``min_ready_s``."""
    first, *rest = field.split("_")
    return first + "".join("Seconds" if word == "s" else word.title() for word in rest)


def _non_default_fields(message: Struct) -> Obj:
    values = ((field, getattr(message, field.name)) for field in structs.fields(message))
    return {field.name: value for field, value in values if value not in (field.default, {}, "")}


def _fields_as_json(fields: Obj) -> Obj:
    return {shown_name(name): _as_json(value) for name, value in fields.items() if name not in _MEANINGLESS}


def _as_json(value: Any) -> Any:
    if isinstance(value, Struct):
        return _fields_as_json(_non_default_fields(value))
    if isinstance(value, dict):
        return {key: _as_json(item) for key, item in value.items()}
    if isinstance(value, tuple | list):
        return [_as_json(item) for item in value]
    return f"0x{value.hex()}" if isinstance(value, bytes) else value
