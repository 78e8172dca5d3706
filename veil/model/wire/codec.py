"""Encodes and decodes the canonical bytes of every message that leaves a process.

A message is a frozen struct, written as CBOR in deterministic encoding (RFC 8949, section 4.2). Its tag names the type and its
version (``veil/open.1``). Decoding refuses whatever would not be encoded to the same bytes again: one value has one digest.

* A :class:`Message` is an array ``[tag, field, …]``: a change of fields needs a new tag.
* An :class:`ExtensibleMessage` is ``[tag, {name: value}]``: it can get new fields without a new tag.
"""

import hashlib
import io
from functools import cache
from ipaddress import IPv4Network
from typing import Any, ClassVar, NamedTuple, TypeVar

import cbor2
import msgspec

from veil import __version__
from veil.base.types import Digest
from veil.errors import LimitExceeded, WireInvalid

MESSAGE_MAX_BYTES = 4 * 1024 * 1024
"""How large a message may be. Larger contents travel as blobs."""

MUST_UNDERSTAND = "!"
"""No reader may ignore a field whose name begins with this character."""

Fields = dict[str, Any]
"""Holds the fields of an :class:`ExtensibleMessage` by name, as CBOR has them."""

_MALFORMED = (msgspec.ValidationError, cbor2.CBORError, ValueError, TypeError, OverflowError, RecursionError)


class Message(msgspec.Struct, frozen=True, array_like=True, forbid_unknown_fields=True, kw_only=True):
    """Every message derives from this class. Subclasses set ``tag="veil/<name>.<version>"``."""


class ReleasedForm(Message, frozen=True):
    """Describes an earlier release's form of what is an :class:`ExtensibleMessage` today (:mod:`veil.model.released`)."""

    def present_fields(self) -> Fields:
        """Returns what this form says, by the names of today's fields."""
        raise NotImplementedError


class ExtensibleMessage(Message, frozen=True, array_like=False, kw_only=True):
    """A message of this class writes its fields by name, so that a new field needs no new tag (docs/internals/add-a-field.md).

    A field that has its default is left out: a default never changes. A reader keeps the fields that it does not know and writes
    them again, but refuses the message if such a name begins with MUST_UNDERSTAND. A subclass without a tag is a group of fields
    inside another message, with the same rules.
    """

    RELEASED: ClassVar[tuple[type[ReleasedForm], ...]] = ()
    """:func:`decode` also reads these forms as this message."""

    unknown: dict[str, bytes] = {}
    """Keeps the fields of later versions by name, each as its canonical bytes."""


M = TypeVar("M", bound=Message)


def encode(message: Message) -> bytes:
    """Returns the canonical bytes of ``message``. Raises LimitExceeded past MESSAGE_MAX_BYTES."""
    extensible = isinstance(message, ExtensibleMessage)
    data = canonical([message.__struct_config__.tag, _fields(message)] if extensible else _builtins(message))
    if len(data) > MESSAGE_MAX_BYTES:
        raise LimitExceeded(f"a {type(message).__name__} of {len(data)} bytes is over MESSAGE_MAX_BYTES={MESSAGE_MAX_BYTES}")
    return data


def decode(data: bytes, kind: type[M], *, max_bytes: int = MESSAGE_MAX_BYTES) -> M:
    """Returns the ``kind`` that ``data`` encodes. Raises WireInvalid for anything that is not exactly its canonical bytes.

    An :class:`ExtensibleMessage` is also read from the canonical bytes of each of its released forms.
    """
    if len(data) > max_bytes:
        raise WireInvalid(f"{kind.__name__}: {len(data)} bytes, at most {max_bytes} are allowed")
    try:
        value: Any = cbor2.load(io.BytesIO(data))
        if not issubclass(kind, ExtensibleMessage):
            return _convert_canonical(data, value, kind)
        if (form := _released_form(value, kind)) is not None:
            return _converted(_convert_canonical(data, value, form).present_fields(), kind)
        return _convert_canonical(data, _separate_unknown(_tagged_fields(data, value, kind), kind), kind)
    except _MALFORMED as error:
        raise WireInvalid(f"{kind.__name__}: {error}") from error


def decode_one_of(data: bytes, usual: type[M], *others: type[M]) -> M:
    """Returns one of ``others`` if ``data`` begins with its tag, and else what :func:`decode` makes of it as a ``usual``."""
    # The head of an array of up to 23 items is one byte.
    return decode(data, next((kind for kind in others if data.startswith(canonical(kind.__struct_config__.tag), 1)), usual))


def fields_of(data: bytes, kind: type[ExtensibleMessage]) -> Fields:
    """Returns the fields that ``data`` has by name, without checking what they hold. Raises WireInvalid.

    Every version gets the same answer, also one that refuses the message for a field. So this is what readers go by where all
    of them have to agree.
    """
    try:
        value: Any = cbor2.load(io.BytesIO(data))
        return _fields(decode(data, kind)) if _released_form(value, kind) else _tagged_fields(data, value, kind)
    except _MALFORMED as error:
        raise WireInvalid(f"{kind.__name__}: {error}") from error


def canonical(value: Any) -> bytes:
    """Returns the deterministic CBOR of plain values."""
    data: bytes = cbor2.dumps(value, canonical=True)
    return data


def sha256(data: bytes) -> Digest:
    """Returns the digest of a content."""
    return Digest(hashlib.sha256(data).digest())


def digest(message: Message) -> Digest:
    """Returns the SHA-256 of the message's canonical bytes."""
    return sha256(encode(message))


def _convert_canonical(data: bytes, value: Any, kind: type[M]) -> M:
    message = _converted(value, kind)
    if encode(message) != data:
        raise ValueError("not in canonical encoding")
    return message


def _converted(value: Any, kind: type[M]) -> M:
    return msgspec.convert(value, kind, builtin_types=(bytes,), strict=True, dec_hook=_read)


def _builtins(value: object) -> Any:
    return msgspec.to_builtins(value, builtin_types=(bytes,), enc_hook=_encode_as_text)


def _encode_as_text(value: object) -> str:
    """Returns the text that stands in a message for a value which CBOR does not have."""
    if isinstance(value, IPv4Network):
        return str(value)
    raise TypeError(f"{type(value).__name__} cannot be part of a message")


def _read(kind: type, value: object) -> object:
    """Returns the value that a text stands for. Raises ValueError for a text that stands for none."""
    if kind is IPv4Network and isinstance(value, str):
        return IPv4Network(value)
    raise TypeError(f"{type(value).__name__} is not a {kind.__name__}")


class _Field(NamedTuple):
    attribute: str
    default: object


@cache
def _fields_by_wire_name(kind: type[Message]) -> dict[str, _Field]:
    """Returns the fields of an ExtensibleMessage by the names under which they are written."""
    return {
        field.encode_name: _Field(
            field.name, field.default if field.default_factory is msgspec.NODEFAULT else field.default_factory()
        )
        for field in msgspec.structs.fields(kind)
        if field.name != "unknown"
    }


def _fields(message: Any) -> Fields:
    fields = {name: cbor2.loads(value) for name, value in message.unknown.items()}
    kind: type = type(message)
    for name, field in _fields_by_wire_name(kind).items():
        if (value := getattr(message, field.attribute)) != field.default:
            fields[name] = _fields(value) if isinstance(value, ExtensibleMessage) else _builtins(value)
    return fields


def _released_form(value: Any, kind: type[ExtensibleMessage]) -> type[ReleasedForm] | None:
    tag = value[0] if isinstance(value, list) and value else None
    return next((form for form in kind.RELEASED if form.__struct_config__.tag == tag), None)


def _tagged_fields(data: bytes, value: Any, kind: type[ExtensibleMessage]) -> Fields:
    """Returns the map in ``value``, which ``data`` encodes. Raises ValueError unless that is canonical, and plain throughout."""
    tag = kind.__struct_config__.tag
    if not (isinstance(value, list) and len(value) == 2 and value[0] == tag and isinstance(value[1], dict)):
        raise ValueError(f"not a {tag}")
    _require_plain(value, most=len(data))
    if canonical(value) != data:
        raise ValueError("not in canonical encoding")
    fields: Fields = value[1]
    return fields


def _require_plain(value: Any, *, most: int) -> None:
    """Raises ValueError for anything but null, booleans, integers, texts, bytes, arrays, and maps with texts as keys.

    No type checks the fields of later versions. CBOR's shared references let a few bytes stand for billions of values, so the
    walk ends after ``most``: every value that is written out takes a byte.
    """
    queue = [value]
    for item in queue:
        if isinstance(item, dict) and all(isinstance(key, str) for key in item):
            queue += item.values()
        elif isinstance(item, list):
            queue += item
        elif not (item is None or isinstance(item, (int, str, bytes))):
            raise ValueError(f"this {type(item).__name__} cannot be part of a message")
        if len(queue) > most:
            raise ValueError("not in canonical encoding")


def _separate_unknown(fields: Fields, kind: type[ExtensibleMessage]) -> Fields:
    """Returns ``fields`` with those that ``kind`` lacks under ``unknown``. Raises WireInvalid for one that must be understood."""
    known = _fields_by_wire_name(kind)
    sorted_fields: Fields = {"unknown": {}}
    for name, value in fields.items():
        if name in known:
            group = known[name].default
            if isinstance(group, ExtensibleMessage) and isinstance(value, dict):
                value = _separate_unknown(value, type(group))
            sorted_fields[name] = value
        elif name.startswith(MUST_UNDERSTAND):
            raise WireInvalid(
                f"{kind.__name__}: veil {__version__} must not ignore the unknown field {name[1:64]!r}: update Veil here",
                hint="`veil policy get` on an updated node shows the oldest version that the cluster allows",
            )
        else:
            sorted_fields["unknown"][name] = canonical(value)
    return sorted_fields
