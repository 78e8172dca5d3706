"""Says what nodes of an earlier release do not know of a Workload, and which nodes those are. Pure.

They take part in placement as all others do: the chain alone decides which nodes a round asks, and it has no node's version.
"""

from collections.abc import Iterable, Iterator

from veil.base.types import Obj
from veil.model.manifest.steering import has_data

_WITHOUT = {
    "everyNode": "do not count nodes",
    "ordered": "replace its replicas without an order",
    "parallelism": "start all of its replicas at once, without their numbers, and again when their node leaves",
}
"""Maps each field of a spec that nodes of an earlier release do not know to what those nodes do instead."""


def misread(spec: Obj) -> Iterator[str]:
    """Yields what nodes of an earlier release would do wrong with a Workload."""
    yield from (why for name, why in _WITHOUT.items() if spec.get(name))
    if has_data(spec):
        yield "do not find its data"


def earlier(nodes: Iterable[Obj]) -> list[str]:
    """Returns the names of reachable, active members that report no version: only the first release reports none."""
    names = []
    for node in nodes:
        status = node.get("status") or {}
        is_reachable = any(
            condition["type"] == "Reachable" and condition["status"] == "True" for condition in status.get("conditions") or ()
        )
        if is_reachable and status.get("phase") == "Active" and not status.get("version"):
            names.append(str(node["metadata"]["name"]))
    return sorted(names)


def warning(spec: Obj, nodes: Iterable[Obj]) -> str:
    """Returns a warning for a Workload that some of ``nodes`` would misread; empty otherwise."""
    mistakes = list(misread(spec))
    names = earlier(nodes)
    if not mistakes or not names:
        return ""
    name_list = ", ".join(names[:3]) + (f" and {len(names) - 3} more" if len(names) > 3 else "")
    return f"{name_list} run an earlier release, whose nodes {'; '.join(mistakes)}: update or cordon them first"
