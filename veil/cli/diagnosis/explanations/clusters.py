"""Explains the conditions of a node that runs in a Kubernetes cluster. Only that node shows them."""

from collections.abc import Iterator

from veil.base.types import Obj
from veil.cli.diagnosis.explanations.causes import WAIT
from veil.model.manifest.values.conditions import conditions_of

CLUSTERS: dict[str, tuple[str, str]] = {
    "RightMissing": (
        "The node's Role in its Kubernetes namespace lacks a right that the node needs. The message says which.",
        "Have an administrator add the right, or run `helm upgrade` with the chart of the node's version.",
    ),
    "GuardAway": (
        "No guard runs in the node's Kubernetes namespace. If the node falls silent, its replicas run twice until it is back.",
        "See `kubectl describe deployment veil-guard`. `helm upgrade` makes the guard again.",
    ),
    "NotHeld": (
        "The node has no quota, cannot start placeholders or does not reach its API server, so it offers less or nothing.",
        "Run `veil doctor` in the node's pod.",
    ),
    "Trying": ("The node is trying whether its cluster enforces NetworkPolicies. Meanwhile it accepts only its own work.", WAIT),
    "NotEnforced": (
        "The node's cluster does not enforce NetworkPolicies, so the node runs only its operator's own namespaces.",
        "To run others' work too, have the administrators install a network plugin that enforces them.",
    ),
    "ClusterReachable": (
        "Instances would reach the cluster's pods, machines or API server, so the node runs only its operator's own namespaces.",
        "Name these networks in the chart's value network.closed.",
    ),
    "GateImageUnusable": (
        "A pod without pull secrets cannot run the gate's image, so the node accepts only its operator's own namespaces.",
        "Name a public image with Python in the chart's value gateImage.",
    ),
    "TrialNotFinished": (
        "The pods that try NetworkPolicies did not finish, so the node accepts only its operator's own namespaces.",
        "See the node's log. The node tries again by itself.",
    ),
}


def cluster_notes(nodes: list[Obj]) -> Iterator[str]:
    """Yields why the node that answered refuses replicas that its quota has room for. A missing guard refuses none."""
    for node in nodes:
        for entry in conditions_of(node):
            if entry["status"] == "False" and entry.get("reason") in CLUSTERS.keys() - {"GuardAway"}:
                yield f"{node['metadata']['name']}: {entry['type']} is False ({entry['reason']}): {entry.get('message', '')}"
