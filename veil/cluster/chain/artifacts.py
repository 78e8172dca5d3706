"""Loads the compiled contracts from the wheel, or from ``contracts/artifacts`` of a checkout."""

import functools
import json
from dataclasses import dataclass
from importlib import resources
from importlib.resources.abc import Traversable
from pathlib import Path
from typing import Any

from veil.errors import ConfigInvalid


@dataclass(frozen=True)
class Artifact:
    """Holds one contract's ABI (JSON) and the code that deploys it."""

    name: str
    abi: list[dict[str, Any]]
    bytecode: bytes


@functools.cache
def load(name: str) -> Artifact:
    """Returns the artifact ``name`` (``VeilRegistry``, ``ERC1967Proxy``). Raises ConfigInvalid if it is missing."""
    return _load("artifacts", name)


@functools.cache
def function_abi(artifact: str, function: str) -> Any:
    """Returns the ABI's entry for a function. Veil calls no function that is overloaded."""
    (entry,) = (item for item in load(artifact).abi if item["type"] == "function" and item["name"] == function)
    return entry


def load_released(name: str, release: str) -> Artifact:
    """Returns the code of ``name`` that an earlier release deployed, without its ABI. Raises ConfigInvalid."""
    return _load("released", f"{name}-{release}")


def _load(folder: str, name: str) -> Artifact:
    places: list[Traversable] = [resources.files("veil"), Path(__file__).parents[3]]
    for place in places:
        file = place / "contracts" / folder / f"{name}.json"
        if file.is_file():
            value = json.loads(file.read_text())
            return Artifact(name, value["abi"], bytes.fromhex(value["bytecode"][2:]))
    raise ConfigInvalid(f"the contract artifact {name}.json is missing", hint="`make contracts` writes it")
