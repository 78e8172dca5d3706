"""The registry's functions, events and errors, from the ABI that callers are compiled against."""

from typing import Any

from eth_hash.auto import keccak

from tests.unit.surface.entries import Entries, Name, facts
from veil.cluster.chain.artifacts import load

CONTRACTS = ("VeilRegistry", "TimelockController")


def contract() -> Entries:
    """By signature. ``id``: a function's or an error's selector, an event's first topic."""
    found: Entries = {}
    for name in CONTRACTS:
        for item in load(name).abi:
            if item["type"] not in ("function", "event", "error"):
                continue
            signature = f"{item['name']}({','.join(_type(part) for part in item['inputs'])})"
            hashed = keccak(signature.encode())
            found[Name("contract", f"{name} {item['type']}", signature)] = facts(
                id=(hashed if item["type"] == "event" else hashed[:4]).hex(),
                parameters=[part["name"] for part in item["inputs"]],
                indexed=[part["name"] for part in item["inputs"] if part.get("indexed")],
                gives=[f"{_type(part)} {part['name']}".strip() for part in item.get("outputs", ())],
                mutability=item.get("stateMutability"),
            )
    return found


def _type(part: dict[str, Any]) -> str:
    if not part["type"].startswith("tuple"):
        return str(part["type"])
    return f"({','.join(map(_type, part['components']))}){part['type'].removeprefix('tuple')}"
