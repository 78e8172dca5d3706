"""Checks for the node's conditions that its rights are given and its guard runs."""

from veil.errors import Forbidden
from veil.pods.kinds import DEPLOYMENTS
from veil.pods.marks import GUARD_NAME
from veil.pods.namespace import NamespaceObjects
from veil.pods.rights import missing_rights

PERIOD_S = 15.0
"""A look takes two requests. Administrators who have mended something see it this soon."""


async def guard_problem(namespace: NamespaceObjects) -> str:
    """Returns in words that no guard runs; empty if one does. How many run would hint at how many machines there are."""
    try:
        guard = await namespace.find(DEPLOYMENTS, GUARD_NAME)
    except Forbidden:
        return f"the node may not read the Deployment {GUARD_NAME}"
    if guard is not None and (guard.get("status") or {}).get("readyReplicas"):
        return ""
    return f"no pod of the Deployment {GUARD_NAME} runs: if this node falls silent, its replicas run twice until it is back"


class InstallationCheck:
    """Holds what the last look at the namespace ``name`` found wrong, in words; empty for nothing."""

    def __init__(self, namespace: NamespaceObjects, name: str) -> None:
        self._namespace = namespace
        self._name = name
        self.rights_problem = ""
        self.guard_problem = ""

    async def sync(self) -> None:
        """Looks again. Raises RuntimeUnavailable, and then keeps what it found before."""
        missing = [right.text for right in await missing_rights(self._namespace, self._name) if not right.optional]
        self.rights_problem = f"the node may not {'; '.join(missing)}" if missing else ""
        self.guard_problem = await guard_problem(self._namespace)
