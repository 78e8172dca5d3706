"""Lists every message type, reads the fixed vectors, and makes an example of any type."""

import hashlib
import importlib
import json
import pkgutil
from ipaddress import IPv4Network
from pathlib import Path
from typing import Any

from msgspec import inspect

import veil.model.wire
from veil.features import modules_named
from veil.model.wire.codec import Message

FOLDER = Path(__file__).with_name("vectors")
FILES = {path: json.loads(path.read_text()) for path in sorted(FOLDER.glob("*.json"))}
VECTORS: dict[str, Any] = {
    part: {name: value for file in FILES.values() for name, value in file.get(part, {}).items()}
    for part in ("messages", "derived")
}


def message_types() -> dict[str, type[Message]]:
    """Every message of veil.model.wire and of the features by its tag."""
    for module in pkgutil.walk_packages(veil.model.wire.__path__, "veil.model.wire."):
        importlib.import_module(module.name)
    places = ("veil.model.wire.", "veil.model.released.", *(module.__name__ for module in modules_named("messages")))
    found: dict[str, type[Message]] = {}
    waiting = [Message]
    while waiting:
        kind = waiting.pop()
        waiting += kind.__subclasses__()
        if kind.__struct_config__.tag is not None and kind.__module__.startswith(places):
            tag = str(kind.__struct_config__.tag)
            assert tag not in found, f"{kind.__name__} and {found.get(tag)} have one tag"
            found[tag] = kind
    return found


TYPES = message_types()


def example(kind: inspect.Type, numbers: Any) -> Any:
    """A value that fits ``kind`` and has no two parts alike, as far as the type allows."""
    number = next(numbers)
    match kind:
        case inspect.Metadata(type=inner):
            return example(inner, numbers)
        case inspect.StructType(cls=cls, fields=fields):
            return cls(**{field.name: example(field.type, numbers) for field in fields if field.name != "unknown"})
        case inspect.BytesType(min_length=least, max_length=most):
            return (hashlib.sha512(bytes([number % 256])).digest() * 2)[: least or min(most or 40, 40)]
        case inspect.StrType():
            return f"text-{number}"
        case inspect.LiteralType(values=values):
            free = [value for value in values if value != "top"]  # a circuit of that shape needs a name that says its marks
            return free[number % len(free)]
        case inspect.BoolType():
            return True
        case inspect.IntType(ge=least, le=most, lt=under):
            largest = min(bound for bound in (most, under - 1 if under is not None else None, 2**40) if bound is not None)
            return max(least or 0, min(largest, number * 7 + (1000 if largest > 10_000 else 0)))
        case inspect.VarTupleType(item_type=item):
            return tuple(example(item, numbers) for _ in range(2))
        case inspect.TupleType(item_types=items):
            return tuple(example(item, numbers) for item in items)
        case inspect.DictType(value_type=inner):
            return {f"key-{next(numbers)}": example(inner, numbers) for _ in range(2)}
        case inspect.UnionType(types=types):
            return example(next(t for t in types if not isinstance(t, inspect.NoneType)), numbers)
        case inspect.CustomType(cls=cls) if cls is IPv4Network:
            return IPv4Network((number << 8, 24))
        case inspect.AnyType():
            return {"nested": [number, "text", None, True, 1.5]}
    raise AssertionError(f"no example for {kind}")
