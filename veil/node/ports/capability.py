"""A capability is work that a node does beside placing and running replicas, such as backups or GitOps.

It only describes what it has: the node runs its loops, serves its protocols and reports its conditions. The node refuses to
start if two loops or two conditions have one name, or if two capabilities claim one protocol. It calls ``close`` after the API
has closed. :mod:`veil.features` says how a feature adds one, and :mod:`veil.node.parts.assembly` lists those of the core.
"""

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from typing import Protocol

from veil.api.extension import ApiExtension
from veil.api.sources import ApiSources
from veil.cluster.mesh.serving import CheckedHandler
from veil.node.conditions.health import Condition
from veil.node.loop import Periodic


class Capability(Protocol):
    """Describes what one capability adds to a node. A class that inherits from this one defines only what it has."""

    def loops(self) -> Sequence[Periodic]:
        """Returns its loops, each with what wakes it."""
        return ()

    def protocols(self) -> Mapping[str, CheckedHandler]:
        """Returns what it answers other members, by protocol: each handler with its check.

        The node refuses to start unless each has its readers in :data:`veil.secrecy.access.table.REQUESTS`.
        """
        return {}

    def conditions(self) -> Sequence[Condition]:
        """Returns its conditions of the node. Each needs its line in docs/reference/conditions.md."""
        return ()

    def api(self) -> ApiExtension:
        """Returns what it adds to the API. Each route needs its line in :data:`veil.secrecy.access.table.ROUTES`."""
        return ApiExtension()

    def extend_api(self, sources: ApiSources) -> ApiSources:
        """Returns ``sources`` with those that it provides. No feature has this method, because the sources reach every Secret."""
        return sources

    async def close(self) -> None:
        """Ends the tasks that it has started. Its loops have ended or never ran, and no request of the API is open."""
        return


def refuse_repeats(what: str, names: Iterable[str]) -> None:
    """Raises ValueError if a name occurs twice: one of its owners would silently take the other's place."""
    if repeated := sorted(name for name, count in Counter(names).items() if count > 1):
        raise ValueError(f"two parts of the node claim the {what} {', '.join(repeated)}: rename one")
