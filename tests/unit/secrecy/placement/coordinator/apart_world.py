"""A simulated cluster whose nodes belong to organisations and regions, with one workload that keeps its replicas apart."""

from collections import Counter
from dataclasses import dataclass, replace

from msgspec import structs

from tests.unit.secrecy.placement.coordinator.placing_world import PlacingWorld
from tests.unit.secrecy.placement.simulator.doubles import Workload, identity_of
from tests.unit.secrecy.placement.simulator.nodes import SMALL
from veil.base.types import ReplicaKey
from veil.model.wire.codec import encode
from veil.model.wire.objects import read_envelope
from veil.model.wire.steering import Steering
from veil.secrecy.placement.ports import Asker
from veil.secrecy.placement.rules.apart import REGION_LABEL


@dataclass
class WorkloadApart(Workload):
    rules: tuple = ()
    places: tuple = ()

    def rows(self, *arguments, **more):
        row, demand = super().rows(*arguments, **more)
        envelope = structs.replace(read_envelope(row.envelope), apart=self.rules, steering=Steering(places=self.places))
        return [replace(row, envelope=encode(envelope)), demand]


def workload_apart(replicas, *rules, **more):
    committee = [identity_of(number).peer_id for number in range(3)]
    return WorkloadApart("web", replicas, SMALL, committee, 2, rules=rules, **more)


def assign(node, organisations, regions=""):
    """Each letter is one node's organisation, or its region; a dash is none."""
    for number, row in enumerate(node.view.node_rows):
        region = regions[number : number + 1].strip("-")
        labels = {REGION_LABEL: region} if region else {}
        node.view.node_rows[number] = replace(row, origin=organisations[number], labels=labels)


class ApartWorld(PlacingWorld):
    """``fewest`` is the cluster's ``minCandidates``, and ``free`` says that the owner may ask any node alone."""

    def __init__(self, organisations, workload, *, rooms=None, regions="", fewest=8, free=True, **more):
        self.organisations, self.regions, self.fewest, self.free = organisations, regions, fewest, free
        self.workload = workload
        super().__init__(rooms or [40] * len(organisations), workload.replicas, workloads=[workload], **more)

    def set_up(self, node):
        super().set_up(node)
        assign(node, self.organisations, self.regions)
        node.view.fewest, node.view.of = self.fewest, Asker(free=self.free)

    def by(self, letters):
        """How many replicas each of the domains holds."""
        return dict(Counter(letters[number] for number, held in enumerate(self.held) for _ in range(held)))

    def scale(self, replicas):
        self.workload.replicas = replicas
        self.keys = [ReplicaKey(self.workload.id, 1, index) for index in range(replicas)]
        for node in self.nodes:
            node.view.add(*self.workload.rows())

    def wait(self, seconds):
        self.run(until_s=self.now - self.began + seconds, settled_s=1e9, must_settle=False)

    @property
    def asked(self):
        """The organisations of the candidates of each decision."""
        return [
            "".join(sorted(self.organisations[self.peers.index(peer)] for peer in one.candidates))
            for one in self.decisions.values()
        ]
