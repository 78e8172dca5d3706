"""Writes the ``resources`` of Veil's own containers. Pure.

They always have limits: a quota on limits refuses a container without them, and a LimitRange's default may be below the request.
"""

from collections.abc import Mapping

from veil.base.types import Obj
from veil.model.kube_rules.quantity import parse_cpu


def with_limits(requests: Mapping[str, str], *, least: Mapping[str, str]) -> Obj:
    """Returns ``requests`` with equal limits, raised to the ``least`` with which the program starts. A limit of 0 is left out."""
    limits = {name: max(request, least.get(name, "0"), key=parse_cpu) for name, request in requests.items()}
    return {"requests": dict(requests), "limits": {name: limit for name, limit in limits.items() if parse_cpu(limit)}}
