"""Parses durations as Kubernetes writes them: numbers, each with its unit, such as 1m or 1h30m."""

import json
import re

from veil.errors import InvalidInput

_SECONDS = {"d": 86400.0, "h": 3600.0, "m": 60.0, "s": 1.0, "": 1.0, "ms": 1e-3, "us": 1e-6}
_PIECE = re.compile(r"(\d+(?:\.\d+)?)([a-z]*)", re.ASCII)
UNITS = ("h", "m", "s", "ms")
"""Manifests have these. Options and compose files have more."""
DURATION_MAX_CHARS = 32


def parse_duration(text: str | float, *, units: tuple[str, ...] = UNITS) -> float:
    """Returns the duration in seconds. Raises InvalidInput."""
    pieces = _PIECE.findall(str(text)) if len(str(text)) <= DURATION_MAX_CHARS else []
    if not pieces or "".join(number + unit for number, unit in pieces if unit in units) != text:
        shown = json.dumps(text, ensure_ascii=False)[:DURATION_MAX_CHARS]
        raise InvalidInput(f"{shown} is not a duration: its units are {', '.join(units)}, for example 30s, 1m or 1h30m")
    return sum(float(number) * _SECONDS[unit] for number, unit in pieces)
