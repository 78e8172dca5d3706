"""Tells a program what its container asked for (``resourceFieldRef``): rounded up, in the unit that it names.

Where the container has no limit, the answer is what the machine has, as in Kubernetes. For a guest it is the share.
"""

import os
import re
from collections.abc import Iterable, Mapping

from veil.base.types import Figures, Obj
from veil.model.kube_rules.quantity import parse_bytes, parse_cpu
from veil.model.wire.needs import ContainerResources

_ASKED = re.compile(r"\$\(((?:limits|requests)\.(cpu|memory|ephemeral-storage)/([^/)]*)/([^/)]*))\)")


def reference(given: Obj) -> str:
    """Returns what stands for a ``resourceFieldRef`` in a variable until the container is planned."""
    unit = str(given.get("divisor") or 1).replace("0", "1")  # Kubernetes writes 0 for none
    return f"$({given['resource']}/{unit}/{given.get('containerName', '')})"


def resolve(
    values: Iterable[str],
    own: str,
    figures: Mapping[str, ContainerResources],
    share: Figures | None = None,
    written: Obj | None = None,
    *,
    limits: Mapping[str, ContainerResources],
) -> dict[str, str]:
    """Returns the answers to all references in ``values``, by their names. ``own`` is the container that has them.

    A request that is ``written`` for a container counts in place of what is reserved.

    Raises InvalidInput for an invalid unit.
    """
    machine = share or Figures(
        cpu_milli=1000 * len(os.sched_getaffinity(0)),
        memory_bytes=os.sysconf("SC_PAGE_SIZE") * os.sysconf("SC_PHYS_PAGES"),
        disk_bytes=0,
        gpu_count=0,
    )
    answers = {}
    for name, resource, divisor, container in (match for value in values for match in _ASKED.findall(value)):
        reserved = (limits if name.startswith("limits.") else figures).get(container or own, ContainerResources())
        if resource == "cpu":
            amount = reserved.cpu_milli or machine.cpu_milli
            unit = parse_cpu(divisor)
        elif resource == "memory":
            amount = reserved.memory_bytes or machine.memory_bytes
            unit = parse_bytes(divisor)
        else:
            amount = reserved.disk_bytes or machine.disk_bytes
            unit = parse_bytes(divisor)
        if name.startswith("requests.") and (resources := (written or {}).get(container or own)) is not None:
            requested = {**resources.get("limits", {}), **resources.get("requests", {})}.get(resource, "0")
            amount = parse_cpu(requested) if resource == "cpu" else parse_bytes(requested)
        answers[name] = str(-(-amount // max(1, unit)))
    return answers
