"""Adds to `veil why` what keeps a node that is a Kubernetes cluster from giving its room."""

from collections.abc import Iterator

from veil.base.types import Obj
from veil.features.kubernetes_member.explanations import REASONS
from veil.model.manifest.values.conditions import conditions_of


def room_notes(nodes: list[Obj]) -> Iterator[str]:
    """Yields why the node that answered refuses replicas that its quota has room for. A missing guard refuses none."""
    for node in nodes:
        for entry in conditions_of(node):
            if entry["status"] == "False" and entry.get("reason") in REASONS.keys() - {"GuardAway"}:
                yield f"{node['metadata']['name']}: {entry['type']} is False ({entry['reason']}): {entry.get('message', '')}"
