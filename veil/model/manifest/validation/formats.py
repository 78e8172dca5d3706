"""Says what the schemas' own formats and patterns mean."""

import base64
import re
from collections.abc import Callable
from functools import cache
from ipaddress import ip_address, ip_network
from typing import Any

from veil.errors import InvalidInput
from veil.model.kube_rules.duration import parse_duration
from veil.model.kube_rules.quantity import parse_bytes, parse_count, parse_cpu


def _git_url(value: Any) -> object:
    from veil.model.manifest.git_sources import check_url

    check_url(value)
    return value


def _version_range(value: object) -> object:
    from veil.model.manifest.values.versions import VersionRange

    return VersionRange(str(value))


def _schedule(value: object) -> object:
    from veil.model.manifest.values.cron import CronSchedule

    return CronSchedule(str(value))


def _time_zone(value: object) -> object:
    from veil.model.manifest.values.cron import time_zone

    return time_zone(str(value))


def _cidr(value: object) -> object:
    try:
        return ip_network(str(value), strict=False)
    except ValueError as error:
        raise InvalidInput("is not a network: write it as 203.0.113.0/24") from error


def _base64(value: object) -> object:
    try:
        return base64.b64decode("".join(str(value).split()), validate=True)
    except ValueError as error:
        raise InvalidInput("is not base64: write a text into stringData, or a file by `kubectl create secret`") from error


def _peer_id(value: object) -> object:
    from veil.base.identity import parse_peer_id  # with a cryptographic library, which most objects do not need

    return parse_peer_id(str(value))


def _address(value: object) -> object:
    try:
        return ip_address(str(value))
    except ValueError as error:
        raise InvalidInput("must be an IP address") from error


FORMATS: dict[str, Callable[[Any], object]] = {
    "address": _address,
    "base64": _base64,
    "cpu": parse_cpu,
    "bytes": parse_bytes,
    "cidr": _cidr,
    "count": parse_count,
    "cron": _schedule,
    "duration": parse_duration,
    "git-url": _git_url,
    "peer-id": _peer_id,
    "time-zone": _time_zone,
    "version-range": _version_range,
}
"""Maps the name of each format to its parser. Each raises InvalidInput for a value that is not of its format."""


@cache
def pattern(text: str) -> re.Pattern[str]:
    """Compiles a schema's pattern, whose $ is the end of the string: Python's would also accept a newline before it."""
    return re.compile(re.sub(r"\$$", r"\\Z", text))
