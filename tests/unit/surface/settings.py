"""Every VEIL_* setting: its default, its bounds, and which texts it takes."""

import inspect
from collections.abc import Callable
from dataclasses import MISSING
from typing import Any

from tests.unit.surface.entries import Entries, Facts, Name, facts
from veil.base.settings.node import settings_by_variable
from veil.client import kubeconfig
from veil.cluster.chain.transactions.keystore import RAW_KEY

SAMPLES = ("-1", "0", "0.5", "1", "200", "word", "a=b", "a=1,b=2.5", "/a,/b", "http://a,https://b", "10.0.0.0/8")
"""Each kind of value has some that it takes."""

_BOUNDS = {"least": "min", "most": "max", "largest": "max", "words": "choices"}
"""What the parsers of veil.base.settings are made with. One that is made with something else needs its word here."""


def settings() -> Entries:
    found = {
        Name("settings", "client", kubeconfig.VARIABLE): facts(default=str(kubeconfig.DEFAULT_PATH)),
        Name("settings", "client", RAW_KEY): {},
    }
    for variable, (_, item) in settings_by_variable().items():
        needed = item.default is MISSING
        found[Name("settings", "node", variable)] = _meaning(item.metadata["parse"]) | facts(
            required=needed or None, default=None if needed or item.default is None else str(item.default)
        )
    return found


def _meaning(parse: Callable[[str], Any]) -> Facts:
    made_with = inspect.getclosurevars(parse).nonlocals if inspect.isfunction(parse) else {}
    bounds = {_BOUNDS[name]: list(value) if isinstance(value, tuple) else value for name, value in made_with.items()}
    taken = [text for text in SAMPLES if _is_taken(parse, text)]
    return bounds | facts(takes=taken if len(taken) < len(SAMPLES) else None)


def _is_taken(parse: Callable[[str], Any], text: str) -> bool:
    try:
        parse(text)
    except ValueError:
        return False
    return True
