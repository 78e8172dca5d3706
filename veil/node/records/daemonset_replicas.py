"""A home node records how many replicas a Workload has that is to run on every node.

The first home node that is alive counts the nodes that may run one and writes the number, as a user does who scales. Rounds see
to the rest: at most one replica is on a node. A node that runs one counts also when it takes nothing new any more, or a node that
joins would be left without a replica. A site that has the workload's datasets counts also before it has approved the owner, so
that a replica waits for it and says why.

Work that ends by itself, such as a Job, waits for every site. So its number includes nodes that are down or cordoned, and only
grows while its template stays: a site whose rules have an error for a minute must not complete the work by its absence.
"""

from collections.abc import Awaitable, Callable

from veil.base.identity import parse_peer_id
from veil.base.types import Obj, PeerId
from veil.model.rollout.instance import desired_of, observed_of
from veil.model.store.names import object_of
from veil.model.store.objects import ObjectStore
from veil.model.wire.objects import REPLICAS_MAX
from veil.node.instances.replicas import instances_of
from veil.node.records.batch import reconcile_each
from veil.secrecy.objects.canonical import Admitted
from veil.secrecy.placement.ports import ClusterView
from veil.secrecy.placement.rules.eligibility import find_workload, selected_members, selected_nodes


class ReplicaCounts:
    """Writes the replica counts. ``acts`` says whether this node is in charge of a workload; ``apply`` writes to the chain."""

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
        workloads = list(filter(self._acts, self._store.grouped("Workload", _runs_everywhere).of(True)))
        await reconcile_each(workloads, self._reconcile, for_what="how many nodes should run it")

    def is_counted(self, workload: Obj) -> bool:
        """True if the workload's number of replicas is up to date with its nodes, or if it does not run on every node."""
        spec = workload["spec"]
        return not spec.get("everyNode") or (not _is_new_work(workload) and self._count(workload) == spec["replicas"])

    async def _reconcile(self, workload: Obj) -> None:
        if desired_of(workload).is_over or self.is_counted(workload):
            return
        if (count := self._count(workload)) is not None:
            await self._apply(Admitted.of({**workload, "spec": {**workload["spec"], "replicas": count}}), workload)

    def _count(self, workload: Obj) -> int | None:
        """Returns the number of replicas; None while the chain has no such workload here."""
        on_chain = find_workload(self._view, object_of(workload))
        if on_chain is None:
            return None
        if not desired_of(workload).ends:
            return min(REPLICAS_MAX, len(selected_nodes(self._view, on_chain.envelope) | self._holders(workload)))
        least: int = 1 if _is_new_work(workload) else workload["spec"]["replicas"]
        return min(REPLICAS_MAX, max(least, len(selected_members(self._view, on_chain.envelope) | self._holders(workload))))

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


def _is_new_work(workload: Obj) -> bool:
    """True for work that ends by itself and was not written since its template changed.

    Its number of replicas is then still its author's, or an earlier template's.
    """
    desired = desired_of(workload)
    return desired.ends and desired.generation == workload["metadata"]["generation"]


def _runs_everywhere(workload: Obj) -> bool:
    return bool(workload["spec"].get("everyNode"))
