"""Checks the installation of a Kubernetes member: a node that runs its replicas as pods in a Kubernetes cluster.

The node needs its rights in that cluster, and its *guard*: a Deployment that stops the replicas if the node falls silent, because
other members then take them over (:mod:`veil.features.kubernetes_member.guard`). The node shows the result in its conditions.
"""

from veil.errors import Forbidden
from veil.features.kubernetes_member.kinds import DEPLOYMENTS
from veil.features.kubernetes_member.marks import GUARD_NAME
from veil.features.kubernetes_member.namespace import NamespaceObjects
from veil.features.kubernetes_member.rights import missing_rights

PERIOD_S = 15.0
"""How often the check runs, and so how soon administrators see the effect of a repair. One check takes two requests."""


async def guard_problem(namespace: NamespaceObjects) -> str:
    """Returns a message if no guard runs, or "". It gives no number of guards, which would hint at the number of machines."""
    try:
        guard = await namespace.find(DEPLOYMENTS, GUARD_NAME)
    except Forbidden:
        return f"the node may not read the Deployment {GUARD_NAME}"
    if guard is not None and (guard.get("status") or {}).get("readyReplicas"):
        return ""
    return f"no pod of the Deployment {GUARD_NAME} runs: if this node falls silent, its replicas run twice until it is back"


class InstallationCheck:
    """Holds the problems that the last check of the namespace ``name`` found, as messages. An empty one means no problem."""

    def __init__(self, namespace: NamespaceObjects, name: str) -> None:
        self._namespace = namespace
        self._name = name
        self.rights_problem = ""
        self.guard_problem = ""

    async def sync(self) -> None:
        """Checks again. Raises RuntimeUnavailable, and then keeps what it found before."""
        missing = [right.text for right in await missing_rights(self._namespace, self._name) if not right.optional]
        self.rights_problem = f"the node may not {'; '.join(missing)}" if missing else ""
        self.guard_problem = await guard_problem(self._namespace)
