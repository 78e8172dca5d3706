"""The small notations of compose files: ports, durations, sizes, names.

Source: the Compose specification.
"""

import math
import re
import shlex
from collections.abc import Iterator
from typing import Any, NamedTuple

from veil.types import Obj

_SIZE = re.compile(r"([0-9]+(?:\.[0-9]+)?)\s*(b|kb?|mb?|gb?)?\Z", re.IGNORECASE)
_UNITS = {"b": 1, "k": 2**10, "m": 2**20, "g": 2**30}
_DURATION = re.compile(r"([0-9]+(?:\.[0-9]+)?)(us|ms|s|m|h)")
_SECONDS = {"us": 1e-6, "ms": 1e-3, "s": 1.0, "m": 60.0, "h": 3600.0}
_REFERENCE = re.compile(r"\$\((?=[A-Za-z_]\w*\))", re.ASCII)
_PORT = re.compile(
    r"(?:(?P<ip>\[[^\]]*\]|[0-9]+(?:\.[0-9]+){3}):)?(?:(?P<host>[0-9-]*):)?(?P<inside>[0-9-]+)(?:/(?P<protocol>tcp|udp))?\Z"
)


def words(value: Any) -> list[str]:
    """A command, as a list or as a shell would split it."""
    return shlex.split(value) if isinstance(value, str) else [text(one) for one in value]


def as_it_is(value: str) -> str:
    """So written that no reference to a variable is seen in it: manifests have them as ``$(NAME)``."""
    return _REFERENCE.sub("$$(", value)


def text(value: Any) -> str:
    """A plain value as it was meant."""
    if isinstance(value, dict | list):
        raise ValueError("a list or a mapping, where one value should be")
    return str(value).lower() if isinstance(value, bool) else "" if value is None else str(value)


def is_true(value: Any) -> bool:
    """A yes or no, also as the text of a variable."""
    return text(value).lower() in ("true", "yes", "on", "y", "1")


def pairs(value: Any) -> Iterator[tuple[str, str | None]]:
    """What is written as a mapping, or as a list of ``NAME=VALUE``. None: a name alone."""
    if isinstance(value, dict):
        for name, one in value.items():
            yield name, None if one is None else text(one)
        return
    for one in value:
        name, equals, rest = text(one).partition("=")
        yield name, rest if equals else None


def quantity(value: Any) -> str:
    """A size as manifests have it. Raises ValueError."""
    match = _SIZE.match(text(value))
    if match is None:
        raise ValueError(f"{value!r} is no size: for example 512m")
    size = math.ceil(float(match[1]) * _UNITS[(match[2] or "b")[0].lower()])
    return next(
        (f"{size // unit}{name}" for name, unit in (("Gi", 2**30), ("Mi", 2**20), ("Ki", 2**10)) if size % unit == 0), str(size)
    )


def seconds(value: Any) -> int:
    """A duration, in whole seconds, one at least. Raises ValueError."""
    pieces = _DURATION.findall(text(value))
    if "".join(number + unit for number, unit in pieces) != text(value) or not pieces:
        raise ValueError(f"{value!r} is no duration: for example 1m30s")
    return max(1, math.ceil(sum(float(number) * _SECONDS[unit] for number, unit in pieces)))


class Port(NamedTuple):
    """One port that is published."""

    inside: int
    outside: int
    """0: Docker takes any that is free."""
    protocol: str
    address: str
    """Empty, or the only one of the machine at which it is open."""


def ports_of(value: Any) -> list[Port]:
    """Of one entry. Where any port of a range will do, it is the first. Raises ValueError."""
    if isinstance(value, dict):
        protocol, address = text(value.get("protocol", "tcp")), text(value.get("host_ip"))
        outside, inside = text(value.get("published")), text(value["target"])
    else:
        match = _PORT.match(text(value))
        if match is None:
            raise ValueError(f"{value!r} is no port: for example 8080:80")
        protocol, address, outside, inside = match["protocol"] or "tcp", match["ip"] or "", match["host"] or "", match["inside"]
    within, without = _range(inside), _range(outside) if outside else []
    if without and len(within) > 1 and len(without) != len(within):
        raise ValueError(f"{value!r}: as many ports outside as inside")
    return [
        Port(port, without[index] if without else 0, protocol.upper(), address.strip("[]")) for index, port in enumerate(within)
    ]


def _range(value: str) -> list[int]:
    first, _, last = value.partition("-")
    return list(range(int(first), int(last or first) + 1))


def dns_name(name: str) -> str:
    """As names of objects have to be."""
    return re.sub(r"[^a-z0-9]+", "-", name.lower()).strip("-")[:63].rstrip("-") or "x"


def extra_hosts(value: Any) -> dict[str, list[str]]:
    """Names by their address, each written as ``NAME=ADDRESS`` or ``NAME:ADDRESS``."""
    given = value.items() if isinstance(value, dict) else (re.split("[=:]", text(one), maxsplit=1) for one in value)
    found: dict[str, list[str]] = {}
    for name, address in given:
        found.setdefault(text(address).strip("[]"), []).append(name)
    return found


def dns_options(value: Any) -> list[Obj]:
    """``dns_opt``: each ``NAME`` or ``NAME:VALUE``."""
    parted = (text(one).partition(":") for one in value)
    return [{"name": name, **({"value": said} if colon else {})} for name, colon, said in parted]
