"""Says what an operator has to know of a finished drain, in the same words for `veil node drain` and `kubectl drain`."""

from collections.abc import Iterator

from veil.base.types import Obj


def drain_warnings(node: str, drain: Obj) -> Iterator[str]:
    """Yields the warnings for a node's last answer about its drain.

    A node before 0.9.0 sends no ``stopped``, and lets replicas with data keep running.
    """
    if validator := drain.get("validator"):
        yield (
            f"{node} stays a validator, so the members' chain may stop while it is off: {validator['reason']}. "
            "See `veil chain status`"
        )
    if stopped := drain.get("stopped"):
        yield f"these replicas have their data on {node}, and are stopped until you uncordon it: {', '.join(stopped)}"
    if staying := drain.get("staying"):
        why = "belong to a DaemonSet" if "stopped" in drain else f"have their data on {node} or belong to a DaemonSet"
        yield f"these replicas {why}, and stay: {', '.join(staying)}"
