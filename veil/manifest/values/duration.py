"""Parses durations as Kubernetes writes them: numbers, each with its unit, such as 1m or 1h30m."""

import json
import re

from veil.errors import InvalidInput

_UNITS = {"h": 3600.0, "m": 60.0, "s": 1.0, "ms": 0.001}
_PIECE = re.compile(r"(\d+(?:\.\d+)?)(ms|h|m|s)", re.ASCII)
DURATION_MAX_CHARS = 32


def parse_duration(text: str | float) -> float:
    """Returns the duration in seconds. Raises InvalidInput."""
    pieces = _PIECE.findall(str(text)) if len(str(text)) <= DURATION_MAX_CHARS else []
    if not pieces or "".join(number + unit for number, unit in pieces) != text:
        shown = json.dumps(text, ensure_ascii=False)[:DURATION_MAX_CHARS]
        raise InvalidInput(f"{shown} is not a duration: its units are {', '.join(_UNITS)}, for example 30s, 1m or 1h30m")
    return sum(float(number) * _UNITS[unit] for number, unit in pieces)
