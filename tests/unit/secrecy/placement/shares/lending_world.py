"""A simulated cluster in which each node is an organisation, and keeps its room by the product's own account."""

from dataclasses import dataclass, field, replace
from pathlib import Path

from msgspec import structs

from tests.unit.secrecy.placement.simulator.doubles import GIB, node_row
from tests.unit.secrecy.placement.takeovers.succession import SuccessionWorld
from veil.base.types import NOTHING, Figures, namespace_of
from veil.host.agent.machine.capacity import CapacityLimits, MeasuredCapacity
from veil.model.wire.objects import namespace_id
from veil.model.wire.offers import NodeOffers
from veil.model.wire.placement.rounds import Open
from veil.secrecy.placement.core import Core
from veil.secrecy.placement.ports import Asker
from veil.secrecy.placement.rules.policies import OWNER, LentShare, Traits

MACHINE = Figures(cpu_milli=4000, memory_bytes=16 * GIB, disk_bytes=64 * GIB, gpu_count=2)
HALF = Figures(cpu_milli=2000, memory_bytes=8 * GIB, disk_bytes=32 * GIB, gpu_count=1)
INSTANCES_MAX = 16

ACCOUNTS = {namespace_id(f"team-{number}"): f"operator-{number}" for number in range(32)}
"""The namespace ``team-N`` belongs to the operator of node N."""

NO_SHARES = (None,) * 3
AS_BEFORE = {"own_first": False}


def use_up_allowance(world, replicas=8):
    for node in world.nodes:
        node.journal.question_counts.taken = [None] * replicas


@dataclass
class Machine:
    """Holds what a test can change about one machine."""

    share: Figures | None
    quotas: dict = field(default_factory=dict)
    disk_taken_bytes: int = 0
    has_pressure: bool = False

    def lent(self):
        return self.share and LentShare(size=self.share, instances_max=INSTANCES_MAX)


class LendingWorld(SuccessionWorld):
    """``shares`` has each node's; ``policy`` has attributes of the nodes' views."""

    def __init__(self, shares=(HALF,) * 3, *, seed=1, policy=None, **more):
        self.machines = [Machine(share) for share in shares]
        self.policy = {"own_first": True, "fewest": 8, "hourly": 8} | (policy or {})
        super().__init__(seed, nodes=len(shares), **more)

    def prepare(self, node):
        machine, local = self.machines[node.number], node.core.local
        vars(node.view).update(self.policy)
        node.view.asker = lambda workload: Asker(frozenset({ACCOUNTS[namespace_of(workload)]}))
        node.view.node_rows = [self.row_of(number) for number in range(len(self.peers))]

        def borrower(workload):
            account = ACCOUNTS[namespace_of(workload)]
            return OWNER if account == f"operator-{node.number}" else account

        local.traits = Traits(share=machine.lent, borrower=borrower, quota_of=machine.quotas.get)
        node.capacity = MeasuredCapacity(
            self.clock,
            Path(),
            limits=CapacityLimits(reserve=NOTHING, instances_max=INSTANCES_MAX),
            measure=lambda _: MACHINE,
            closed=lambda: machine.has_pressure,
            disk_taken=lambda: machine.disk_taken_bytes,
        )
        node.core = Core(local, node.journal, node.capacity, node.reports, node.pads, node.changed)
        super().prepare(node)

    def row_of(self, number):
        row, has_share = node_row(number, self.peers[number]), self.machines[number].share is not None
        info = structs.replace(row.info, offers=NodeOffers(share=has_share, ask_freely=has_share))
        return replace(row, info=info, labels={"node": str(number), "side": "left" if number < 2 else "right"})

    def submit(self, team, name, replicas, *figures, **more):
        """Anchors a workload of the organisation ``team``."""
        workload = self.anchor(name, replicas, *figures, namespace=f"team-{team}", **more)
        self.rows[workload.id] = [replace(row, owner=f"operator-{team}") for row in self.rows[workload.id]]
        for node in self.nodes:
            self.let_read(node)
        return workload

    def delete(self, workload):
        self.rows[workload.id] = [replace(row, deleting=True) for row in self.rows[workload.id]]
        self.desired.pop(workload.id, None)
        self.phases = {key: phase for key, phase in self.phases.items() if key.object_id != workload.id}
        for node in self.nodes:
            self.let_read(node)

    def nodes_of(self, workload):
        return sorted(number for number, _ in self.places(workload).values())

    def asked_about(self, workload):
        """Returns the candidates of each of the workload's rounds."""
        rounds = {opened.round: opened for _, opened in self.heard(Open) if opened.object_id == workload.id}
        return [sorted(map(self.peers.index, opened.candidates)) for opened in rounds.values()]

    def reasons_of(self, workload):
        """Returns why its replicas without a node wait."""
        shown = self.coordinator_of(workload).reports.shown
        return {status.reason for key, (status, bound) in shown.items() if key[0] == workload.id and bound is None}
