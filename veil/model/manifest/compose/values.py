"""Parses the small notations of compose files: ports, durations, sizes, names.

Source: the Compose specification.
"""

import math
import re
import shlex
from collections.abc import Iterator
from typing import Any, NamedTuple

from veil.base.types import Obj
from veil.errors import InvalidInput
from veil.model.kube_rules import duration
from veil.model.kube_rules.quantity import format_bytes

_SIZE = re.compile(r"([0-9]+(?:\.[0-9]+)?)\s*(b|kb?|mb?|gb?)?\Z", re.IGNORECASE)
_UNITS = {"b": 1, "k": 2**10, "m": 2**20, "g": 2**30}
_REFERENCE = re.compile(r"\$\((?=[A-Za-z_]\w*\))", re.ASCII)
_PORT = re.compile(
    r"(?:(?P<ip>\[[^\]]*\]|[0-9]+(?:\.[0-9]+){3}):)?(?:(?P<host>[0-9-]*):)?(?P<inside>[0-9-]+)(?:/(?P<protocol>tcp|udp))?\Z"
)


def words(value: Any) -> list[str]:
    """Returns the words of a command that is a list, or splits a text as a shell would."""
    return shlex.split(value) if isinstance(value, str) else [text(word) for word in value]


def as_it_is(value: str) -> str:
    """Escapes ``value`` so that nothing in it is taken for a variable: manifests write those as ``$(NAME)``."""
    return _REFERENCE.sub("$$(", value)


def text(value: Any) -> str:
    """Returns a single YAML value as text: ``true`` for True, empty for None. Raises ValueError for a list or a mapping."""
    if isinstance(value, dict | list):
        raise ValueError("a list or a mapping, where one value should be")
    return str(value).lower() if isinstance(value, bool) else "" if value is None else str(value)


def is_true(value: Any) -> bool:
    """True if the value means yes, also as the text of a variable."""
    return text(value).lower() in ("true", "yes", "on", "y", "1")


def pairs(value: Any) -> Iterator[tuple[str, str | None]]:
    """Yields names and values of a mapping, or of a list of ``NAME=VALUE``. A name alone has the value None."""
    if isinstance(value, dict):
        for name, entry in value.items():
            yield name, None if entry is None else text(entry)
        return
    for entry in value:
        name, equals, rest = text(entry).partition("=")
        yield name, rest if equals else None


def quantity(value: Any) -> str:
    """Returns a size as manifests have it. Raises ValueError."""
    match = _SIZE.match(text(value))
    if match is None:
        raise ValueError(f"{value!r} is not a size: for example 512m")
    return format_bytes(math.ceil(float(match[1]) * _UNITS[(match[2] or "b")[0].lower()]))


def seconds(value: Any) -> int:
    """Returns a duration, in whole seconds, one at least. Raises ValueError."""
    try:
        return max(1, math.ceil(duration.parse_duration(text(value), units=(*duration.UNITS, "us"))))
    except InvalidInput:
        raise ValueError(f"{value!r} is not a duration: for example 1m30s") from None


class Port(NamedTuple):
    """Describes one port that is published."""

    inside: int
    outside: int
    """With 0, Docker takes any port that is free."""
    protocol: str
    address: str
    """The port is open at this address of the machine alone; empty for all."""


def ports_of(value: Any) -> list[Port]:
    """Returns the ports of one entry. Where any port of a range will do, it takes the first. Raises ValueError."""
    if isinstance(value, dict):
        protocol = text(value.get("protocol", "tcp"))
        address = text(value.get("host_ip"))
        outside = text(value.get("published"))
        inside = text(value["target"])
    else:
        match = _PORT.match(text(value))
        if match is None:
            raise ValueError(f"{value!r} is not a port: for example 8080:80")
        protocol = match["protocol"] or "tcp"
        address = match["ip"] or ""
        outside = match["host"] or ""
        inside = match["inside"]
    inside_ports = _range(inside)
    outside_ports = _range(outside) if outside else []
    if outside_ports and len(inside_ports) > 1 and len(outside_ports) != len(inside_ports):
        raise ValueError(f"{value!r}: the outside and inside ranges must have the same length")
    return [
        Port(port, outside_ports[index] if outside_ports else 0, protocol.upper(), address.strip("[]"))
        for index, port in enumerate(inside_ports)
    ]


def _range(value: str) -> list[int]:
    first, _, last = value.partition("-")
    return list(range(int(first), int(last or first) + 1))


def dns_name(name: str) -> str:
    """Returns ``name`` in the form that names of objects must have."""
    return re.sub(r"[^a-z0-9]+", "-", name.lower()).strip("-")[:63].rstrip("-") or "x"


def extra_hosts(value: Any) -> dict[str, list[str]]:
    """Returns host names by their address; each entry is written as ``NAME=ADDRESS`` or ``NAME:ADDRESS``."""
    entries = value.items() if isinstance(value, dict) else (re.split("[=:]", text(entry), maxsplit=1) for entry in value)
    names_by_address: dict[str, list[str]] = {}
    for name, address in entries:
        names_by_address.setdefault(text(address).strip("[]"), []).append(name)
    return names_by_address


def dns_options(value: Any) -> list[Obj]:
    """Converts ``dns_opt``, whose entries are ``NAME`` or ``NAME:VALUE``."""
    options = (text(option).partition(":") for option in value)
    return [{"name": name, **({"value": option_value} if colon else {})} for name, colon, option_value in options]
