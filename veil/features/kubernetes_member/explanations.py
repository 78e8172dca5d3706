"""Explains the conditions of a node that runs in a Kubernetes cluster. Only that node shows them."""

from veil.client.command_line.causes import WAIT, Cause

SUBJECT = "A member that is a Kubernetes cluster"

REASONS: dict[str, tuple[Cause, str, str]] = {
    "RightMissing": (
        Cause.RUNTIME,
        "The node's Role in its Kubernetes namespace lacks a right that the node needs. The message says which.",
        "Have an administrator add the right, or run `helm upgrade` with the chart of the node's version.",
    ),
    "GuardAway": (
        Cause.RUNTIME,
        "No guard runs in the node's Kubernetes namespace. If the node falls silent, its replicas run twice until it is back.",
        "See `kubectl describe deployment veil-guard`. `helm upgrade` makes the guard again.",
    ),
    "NotHeld": (
        Cause.RUNTIME,
        "The node has no quota, cannot start placeholders or does not reach its API server, so it offers less or nothing.",
        "Run `veil doctor` in the node's pod.",
    ),
    "Trying": (
        Cause.RUNTIME,
        "The node is trying whether its cluster enforces NetworkPolicies. Meanwhile it accepts only its own work.",
        WAIT,
    ),
    "NotEnforced": (
        Cause.RUNTIME,
        "The node's cluster does not enforce NetworkPolicies, so the node runs only its operator's own namespaces.",
        "To run others' work too, have the administrators install a network plugin that enforces them.",
    ),
    "ClusterReachable": (
        Cause.RUNTIME,
        "Instances would reach the cluster's pods, machines or API server, so the node runs only its operator's own namespaces.",
        "Name these networks in the chart's value network.closed.",
    ),
    "GateImageUnusable": (
        Cause.RUNTIME,
        "A pod without pull secrets cannot run the gate's image, so the node accepts only its operator's own namespaces.",
        "Name a public image with Python in the chart's value gateImage.",
    ),
    "TrialNotFinished": (
        Cause.RUNTIME,
        "The pods that try NetworkPolicies did not finish, so the node accepts only its operator's own namespaces.",
        "See the node's log. The node tries again by itself.",
    ),
}
