"""Explains what keeps clients from a service."""

from veil.client.command_line.causes import Cause

SERVICES: dict[str, tuple[Cause, str, str]] = {
    "NoneReady": (
        Cause.CONTAINER,
        "No replica behind its name is ready. Connections wait for a while, and are then reset.",
        "Run `veil why NAME` for the workload that should answer.",
    ),
    "NoneSelected": (
        Cause.SERVICE,
        "No pod in its namespace has the labels that it selects.",
        "Compare spec.selector with `kubectl get pods --show-labels`, correct one of them, and apply it again.",
    ),
    "PortNotListed": (
        Cause.SERVICE,
        "One of its ports leads to a port that the containers do not list, so some or all clients cannot reach it.",
        "Correct its targetPort, or add the port to the container's ports, and apply it again.",
    ),
    "EntranceTaken": (
        Cause.SERVICE,
        "Outside clients cannot reach it at this node, because another Service or program uses the port.",
        "Use another port, or stop the other program. The node opens the port once it is free.",
    ),
    "HomeDialsOut": (
        Cause.SERVICE,
        "Outside clients cannot reach it at this home node, which is a Kubernetes cluster and accepts no connections.",
        "Add a machine of the owner to the namespace's homePeers.",
    ),
    "HomesSilent": (
        Cause.NODE_LOST,
        "No home node of its namespace answers this node. Names work while the key committee answers, and an hour longer.",
        "Start a home node. `veil get namespace NAME -o yaml` names them, and `veil get nodes` shows which are reachable.",
    ),
}
