"""Writes the ``resources`` of Veil's own containers. Pure.

They name their limits: a quota on limits refuses a container without them, and a LimitRange's default may be below the request.
"""

from collections.abc import Mapping

from veil.kube_rules.quantity import parse_cpu
from veil.types import Obj


def with_limits(requests: Mapping[str, str], *, least: Mapping[str, str]) -> Obj:
    """Returns ``requests`` with equal limits, raised to the ``least`` with which the program starts. No limit is 0."""
    limits = {name: max(asked, least.get(name, "0"), key=parse_cpu) for name, asked in requests.items()}
    return {"requests": dict(requests), "limits": {name: limit for name, limit in limits.items() if parse_cpu(limit)}}
