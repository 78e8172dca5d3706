"""After a reset, a home node cannot tell which replicas it has let run. So it takes each template of that time as run.

That concerns the templates that are sealed to home nodes alone, and whose replicas run at most once. They are listed by name: a
block's number would not do, because a state channel writes many templates at one block, and the chain records them later.
"""

from collections.abc import Awaitable, Callable

from veil.base.types import NamespaceId, ObjectId, PeerId, namespace_of
from veil.model.store.envelopes import envelope_of
from veil.model.store.journal.counters import Counters
from veil.model.store.projection import Projection
from veil.model.wire.objects import KINDS
from veil.node.rollback.reset import RESET_COUNTER

_LISTED_RESET = "reset-listed"
_TEMPLATES = "forgotten-runs/"


class ForgottenRuns:
    """Keeps the list among the journal's counters. Its methods raise StorageUnavailable."""

    def __init__(self, peer: PeerId, counters: Counters, projection: Projection) -> None:
        self._peer = peer
        self._counters = counters
        self._projection = projection
        self._is_listed = counters.value(_LISTED_RESET) == counters.value(RESET_COUNTER)

    def has(self, object_id: ObjectId, generation: int) -> bool:
        """True if the template may be older than the last reset. Until the list is made, every template may be."""
        return not self._is_listed or bool(self._counters.value(_TEMPLATES + _name(object_id, generation)))

    async def make_list(self, complete_view: Callable[[NamespaceId], Awaitable[bool]], owns: Callable[[ObjectId], bool]) -> None:
        """Lists the templates once after a reset, when the view has all writes to the own namespaces whose home this node is.

        It waits for no other namespace, because any owner can name this node beside a home node that never answers.
        """
        if self._is_listed:
            return
        for row in self._projection.objects(KINDS["Namespace"]):
            namespace = namespace_of(row.object_id)
            is_home = owns(row.object_id) and self._peer in self._projection.namespace(namespace).homes
            if is_home and not await complete_view(namespace):
                return
        for name in self._templates():
            self._counters.raise_to(_TEMPLATES + name, 1)
        self._counters.raise_to(_LISTED_RESET, self._counters.value(RESET_COUNTER))
        self._is_listed = True

    def sweep(self) -> None:
        """Forgets the templates that are gone. The view must be complete."""
        for name in self._counters.under(_TEMPLATES).keys() - self._templates():
            self._counters.remove(_TEMPLATES + name)

    def _templates(self) -> set[str]:
        names = set()
        for row in self._projection.objects(KINDS["Workload"]):
            envelope = envelope_of(row)
            if envelope is not None and envelope.unshared and envelope.steering.once:
                names.add(_name(row.object_id, row.template_generation))
        return names


def _name(object_id: ObjectId, generation: int) -> str:
    return f"{object_id.hex()}/{generation}"
