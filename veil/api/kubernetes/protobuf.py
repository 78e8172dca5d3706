"""Decodes the protobuf bodies that kubectl and client-go send into the JSON that they would have sent instead.

Every field is decoded, so the same checks apply to it as to JSON. :mod:`veil.model.manifest.fates.messages` has the numbers,
names and types of the fields. Replies are JSON, which these clients accept.
"""

import base64
from collections.abc import Iterator
from datetime import UTC, datetime
from functools import cache
from typing import Any

import msgspec

from veil.base.types import Obj
from veil.errors import InvalidInput
from veil.model.manifest.fates.messages import MessageField, MessageTable, table

MEDIA_TYPE = "application/vnd.kubernetes.protobuf"
MAGIC = b"k8s\x00"

_SEND_JSON = "send application/json"


_Fields = dict[int, MessageField]

_WRAPPERS: dict[str, _Fields] = {
    "envelope": {1: MessageField("type", "type"), 2: MessageField("raw", "raw")},
    "type": {1: MessageField("apiVersion", "text"), 2: MessageField("kind", "text")},
    "quantity": {1: MessageField("text", "text")},
    "number or text": {1: MessageField("is text", "flag"), 2: MessageField("number", "number"), 3: MessageField("text", "text")},
    "time": {1: MessageField("seconds", "number"), 2: MessageField("nanoseconds", "number")},
    "json": {1: MessageField("raw", "raw")},
}
"""Describes the messages that have no object of their own in JSON."""


@cache
def _table() -> MessageTable:
    return MessageTable(table().kinds, table().messages | _WRAPPERS)


def decode(data: bytes) -> Obj:
    """Returns the object in its JSON form. Raises InvalidInput for what is malformed, or of a kind that Veil does not accept."""
    if not data.startswith(MAGIC):
        raise InvalidInput("the body is not Kubernetes protobuf", hint=_SEND_JSON)
    envelope = _value(data[len(MAGIC) :], "envelope", "the envelope")
    version, kind = (envelope.get("type", {}).get(name, "") for name in ("apiVersion", "kind"))
    # Clients send the options of a deletion under the version of what they delete.
    message = _table().kinds.get(f"{'v1' if kind == 'DeleteOptions' else version} {kind}")
    if message is None:
        raise InvalidInput(f"{kind or 'this kind'} is not accepted as protobuf", hint=_SEND_JSON)
    return {"apiVersion": version, "kind": kind, **_value(envelope.get("raw", b""), message, kind)}


def _message(data: bytes, fields: _Fields, path: str) -> Obj:
    """Decodes one message. It refuses a field of a later Kubernetes unless that is zero, as clients send an unset field."""
    decoded_fields: Obj = {}
    for number, content in _records(data):
        if (field := fields.get(number)) is None:
            if content:
                raise InvalidInput(f"{path} has the protobuf field {number}, which this release does not know", hint=_SEND_JSON)
            continue
        where = f"{path}.{field.name}".rstrip(".")
        if field.form == "map":
            entry = _message(
                _bytes(content, where), {1: MessageField("key", "text"), 2: MessageField("value", field.type)}, where
            )
            decoded_fields.setdefault(field.name, {})[entry.get("key", "")] = entry.get("value", "")
            continue
        value = _value(content, field.type, where)
        if field.form == "list":
            decoded_fields.setdefault(field.name, []).append(value)
        elif field.form == "inline":
            decoded_fields |= value
        elif value is not None and (field.form == "one" or not _is_zero(value, field.type)):
            decoded_fields[field.name] = value
    return decoded_fields


def _is_zero(value: Any, kind: str) -> bool:
    return not value or (kind, value) == ("quantity", "0")


def _value(content: bytes | int, kind: str, path: str) -> Any:
    if kind in ("number", "flag"):
        if not isinstance(content, int):
            raise InvalidInput(f"{path} is no number in the protobuf body")
        return bool(content) if kind == "flag" else content
    data = _bytes(content, path)
    try:
        match kind:
            case "raw":
                return data
            case "bytes":
                return base64.b64encode(data).decode()
            case "text":
                return data.decode()
        return _unwrapped(_message(data, _table().messages[kind], path), kind)
    except (ValueError, OverflowError, OSError, RecursionError) as error:
        raise InvalidInput(f"{path} is no valid {kind} in the protobuf body") from error


def _unwrapped(parts: Obj, kind: str) -> Any:
    match kind:
        case "quantity":
            return parts.get("text", "0")
        case "number or text":
            return parts.get("text", "") if parts.get("is text") else parts.get("number", 0)
        case "time":
            return datetime.fromtimestamp(parts.get("seconds", 0), UTC).strftime("%Y-%m-%dT%H:%M:%SZ") if parts else None
        case "json":
            return msgspec.json.decode(parts["raw"]) if parts.get("raw") else None
    return parts


def _bytes(content: bytes | int, path: str) -> bytes:
    if isinstance(content, int):
        raise InvalidInput(f"{path} is a number in the protobuf body")
    return content


def _records(data: bytes) -> Iterator[tuple[int, bytes | int]]:
    """Yields field numbers and contents. Kubernetes has only signed numbers, and contents with a length."""
    offset = 0
    while offset < len(data):
        tag, offset = _varint(data, offset)
        number = tag >> 3
        form = tag & 7
        if form not in (0, 2):
            raise InvalidInput(f"the protobuf body has a field of wire type {form}")
        value, offset = _varint(data, offset)
        if form == 0:
            yield number, value - (1 << 64) if value >> 63 else value
            continue
        if value > len(data) - offset:
            raise InvalidInput("the protobuf body ends early")
        yield number, data[offset : offset + value]
        offset += value


def _varint(data: bytes, offset: int) -> tuple[int, int]:
    value = 0
    for shift in range(0, 70, 7):
        if offset >= len(data):
            break
        byte = data[offset]
        offset = offset + 1
        value |= (byte & 0x7F) << shift
        if byte < 0x80:
            return value % (1 << 64), offset
    raise InvalidInput("the protobuf body has a number that does not end")
