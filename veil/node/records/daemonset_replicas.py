"""A home node records how many replicas a Workload has that is to run on every node.

The first home node that is alive counts the nodes that may run one and writes the number, as a user does who scales. Rounds see
to the rest: at most one replica is on a node. A node that runs one counts also when it takes nothing new any more, or a node that
joins would be left without a replica. A site that has the workload's datasets counts also before it has approved the owner, so
that a replica waits for it and says why.
"""

from collections.abc import Awaitable, Callable

from veil.identity import parse_peer_id
from veil.node.instances.replicas import instances_of
from veil.node.records.batch import reconcile_each
from veil.objects.canonical import Admitted
from veil.placement.ports import ClusterView
from veil.placement.rules.eligibility import find_workload, selected_nodes
from veil.rollout.instance import desired_of, observed_of
from veil.store.names import object_of
from veil.store.objects import ObjectStore
from veil.types import Obj, PeerId
from veil.wire.objects import REPLICAS_MAX


class ReplicaCounts:
    """Writes the counts. ``acts`` says whether this node is in charge of a workload; ``apply`` is the writer's."""

    def __init__(
        self,
        store: ObjectStore,
        view: ClusterView,
        *,
        acts: Callable[[Obj], bool],
        apply: Callable[[Admitted, Obj | None], Awaitable[Obj]],
    ) -> None:
        self._store = store
        self._view = view
        self._acts = acts
        self._apply = apply

    async def sync(self) -> None:
        """Updates the number of replicas of each workload with ``everyNode``."""
        workloads = [obj for obj in self._store.list("Workload") if obj["spec"].get("everyNode") and self._acts(obj)]
        await reconcile_each(workloads, self._reconcile, for_what="how many nodes should run it")

    async def _reconcile(self, workload: Obj) -> None:
        count = self._count(workload)
        if count not in (None, workload["spec"]["replicas"]):
            await self._apply(Admitted.of({**workload, "spec": {**workload["spec"], "replicas": count}}), workload)

    def _count(self, workload: Obj) -> int | None:
        """Returns the number of replicas; None while the chain has no such workload here."""
        on_chain = find_workload(self._view, object_of(workload))
        return (
            None
            if on_chain is None
            else min(REPLICAS_MAX, len(selected_nodes(self._view, on_chain.envelope) | self._holders(workload)))
        )

    def _holders(self, workload: Obj) -> set[PeerId]:
        """Returns the members that run a replica of the present template."""
        generation = desired_of(workload).generation
        members = {
            row.peer for row in self._view.nodes() if row.status in ("Active", "Cordoned") and row.down_incarnation is None
        }
        holders = set()
        for instance in instances_of(self._store, object_of(workload)):
            peer = (instance.get("status") or {}).get("peer")
            if peer and observed_of(instance).generation == generation:
                holders.add(parse_peer_id(peer))
        return holders & members
