"""Says what nodes of an earlier release do not know of a Workload, and which nodes those are. Pure.

They take part in placement as all others do: whom a round asks follows from the chain alone, where no node's version stands.
"""

from collections.abc import Iterable, Iterator

from veil.manifest.steering import has_data
from veil.types import Obj

_WITHOUT = {
    "everyNode": "do not count nodes",
    "ordered": "replace its replicas without an order",
    "parallelism": "start all of its replicas at once, without their numbers, and again when their node leaves",
}
"""The fields of a spec that nodes of an earlier release do not know, and what those nodes do instead."""


def misread(spec: Obj) -> Iterator[str]:
    """Yields what nodes of an earlier release would do wrong with a Workload."""
    yield from (why for name, why in _WITHOUT.items() if spec.get(name))
    if has_data(spec):
        yield "do not find its data"


def earlier(nodes: Iterable[Obj]) -> list[str]:
    """Returns the names of members that are there and report no version: only the first release reports none."""
    found = []
    for node in nodes:
        status = node.get("status") or {}
        reached = any(one["type"] == "Reachable" and one["status"] == "True" for one in status.get("conditions") or ())
        if reached and status.get("phase") == "Active" and not status.get("version"):
            found.append(str(node["metadata"]["name"]))
    return sorted(found)


def warning(spec: Obj, nodes: Iterable[Obj]) -> str:
    """Returns a warning for a Workload that some of ``nodes`` would misread; empty otherwise."""
    wrong, names = list(misread(spec)), earlier(nodes)
    if not wrong or not names:
        return ""
    shown = ", ".join(names[:3]) + (f" and {len(names) - 3} more" if len(names) > 3 else "")
    return f"{shown} run an earlier release, whose nodes {'; '.join(wrong)}: update or cordon them first"
