"""Parses durations as Kubernetes writes them: numbers, each with its unit, such as 1m or 1h30m."""

import json
import re

from veil.errors import InvalidInput

_MICRO = ("us", "\N{MICRO SIGN}s", "\N{GREEK SMALL LETTER MU}s")
_SECONDS = {"d": 86400.0, "h": 3600.0, "m": 60.0, "s": 1.0, "": 1.0, "ms": 1e-3, "ns": 1e-9} | dict.fromkeys(_MICRO, 1e-6)
_PIECE = re.compile(r"([0-9]+(?:\.[0-9]+)?)([^0-9.]*)")
_GO_PIECE = re.compile(r"([0-9]+\.?[0-9]*|\.[0-9]+)([^0-9.]*)")
UNITS = ("h", "m", "s", "ms")
"""Manifests allow these units. Command-line options and compose files allow more."""
DURATION_MAX_CHARS = 32


def parse_duration(text: str | float, *, units: tuple[str, ...] = UNITS) -> float:
    """Returns the seconds of a duration in a manifest. Raises InvalidInput.

    It accepts less than :func:`parse_go_duration`, because Flux and nodes before 0.9.0 read no more.
    """
    if (seconds := _seconds(text, _PIECE, units)) is None:
        raise _no_duration(text, units)
    return seconds


def parse_go_duration(text: str, *, more_units: tuple[str, ...] = ()) -> float:
    """Returns the seconds of a duration as kubectl's options have it, if it is not negative. Raises InvalidInput."""
    unsigned = text[1:] if text.startswith(("+", "-")) else text
    seconds = 0.0 if unsigned == "0" else _seconds(unsigned, _GO_PIECE, (*UNITS, *_MICRO, "ns", *more_units))
    if seconds is None or (seconds and text.startswith("-")):
        raise _no_duration(text, UNITS)
    return seconds


def _seconds(text: str | float, piece: re.Pattern[str], units: tuple[str, ...]) -> float | None:
    pieces = piece.findall(str(text)) if len(str(text)) <= DURATION_MAX_CHARS else []
    if not pieces or "".join(number + unit for number, unit in pieces if unit in units) != text:
        return None
    return sum(float(number) * _SECONDS[unit] for number, unit in pieces)


def _no_duration(text: str | float, units: tuple[str, ...]) -> InvalidInput:
    quoted = json.dumps(text, ensure_ascii=False)[:DURATION_MAX_CHARS]
    return InvalidInput(f"{quoted} is not a duration: its units are {', '.join(units)}, for example 30s, 1m or 1h30m")
