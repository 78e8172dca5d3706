"""A simulated cluster of three organisations, in which the clinic has several machines and workloads that stay on them."""

from dataclasses import replace

from msgspec import structs

from tests.doubles.fhe import FakeEncryptor
from tests.unit.secrecy.placement.shares.lending_world import HALF, LendingWorld
from tests.unit.secrecy.placement.simulator.doubles import Workload
from tests.unit.secrecy.placement.simulator.nodes import SMALL
from veil.base.types import ReplicaKey, namespace_of
from veil.model.rollout.state import Desired
from veil.model.rollout.strategy import Strategy
from veil.model.wire import compatibility
from veil.model.wire.needs import ContainerResources
from veil.model.wire.objects import Resources, encode_envelope, namespace_id, object_id, read_envelope
from veil.model.wire.placement.rounds import ContentKeyShare, Open
from veil.model.wire.sealed import new_content_key
from veil.secrecy.objects.sealing import Homes, demand_of, seal_piece
from veil.secrecy.placement.ports import Asker
from veil.secrecy.placement.rules.policies import OWNER
from veil.secrecy.placement.rules.ranking import shard_of

CLINIC, LAB, CITY = (bytes([number]) * 20 for number in (0xC1, 0x1A, 0xC7))
NAMESPACE = "team-0"
NOW = compatibility.WORK_AT_HOME.since


def account(organisation):
    return f"0x{organisation.hex()}"


class UnsharedWorkload(Workload):
    """Its parts are sealed by the product, for its home nodes alone. Its demand is blank."""

    def __post_init__(self):
        super().__post_init__()
        blank = Resources(containers={"": ContainerResources()})
        self.ask(demand_of(blank, self.id, FakeEncryptor(self.epoch), self.resources, new_content_key()))

    def _seal(self, piece, plain, key):
        return self._keep(seal_piece(plain, piece, self.id, None, Homes(self.homes, b""), key))


class HomeWorld(LendingWorld):
    """Nodes 0 to 2 are the committee: clinic, lab and city. Further nodes are the clinic's, which owns the namespace.

    ``owners`` are the numbers of the nodes whose operators own it, ``homes`` those of its home nodes.
    """

    def __init__(self, machines=1, *, homes=(0,), has_keys=True, least=NOW, **more):
        self.organisations = [CLINIC, LAB, CITY, *[CLINIC] * (machines - 1)]
        self.owners = {0, *range(3, 2 + machines)}
        self.owner_in_lists = CLINIC
        self.homes, self.has_keys = homes, has_keys
        super().__init__((HALF,) * len(self.organisations), least=least, **more)

    def prepare(self, node):
        super().prepare(node)
        local = node.core.local
        node.view.asker = self.asker
        local.traits = replace(local.traits, borrower=lambda workload: OWNER if node.number in self.owners else "clinic")
        if not self.has_keys:
            node.parts, local.epoch, node.view.epoch = local.epoch, None, None
            node.watch_decryptor = lambda local: None

    def asker(self, workload):
        assert namespace_of(workload) == namespace_id(NAMESPACE)
        named = frozenset({account(self.owner_in_lists)} if self.owners else ())
        return Asker(frozenset(f"operator-{number}" for number in self.owners), organisations=named, in_lists=named)

    def row_of(self, number):
        return replace(super().row_of(number), origin=account(self.organisations[number]))

    def let_read(self, node):
        super().let_read(node)
        node.view.home_peers = dict.fromkeys(self.rows, tuple(self.peers[number] for number in self.homes))

    # what a test does

    def apply(self, name, replicas, figures=SMALL, *, listed=(CLINIC,), unshared=True, steering=None, fields=None, **more):
        """Anchors a workload, or its next template. It has a demand only where the product writes one."""
        kind = UnsharedWorkload if unshared else Workload
        homes = tuple(self.peers[number] for number in self.homes)
        workload = kind(name, replicas, figures, self.peers[:3], 2, namespace=NAMESPACE, homes=homes, confidential=True, **more)
        generation = self.desired[workload.id].generation + 1 if workload.id in self.desired else 1
        row, demand = workload.rows(generation, block=self.chain.number, owner="operator-0")
        envelope = structs.replace(read_envelope(row.envelope), organisations=listed, unshared=unshared, **(fields or {}))
        envelope = structs.replace(envelope, steering=structs.replace(envelope.steering, **(steering or {})))
        row = replace(row, envelope=encode_envelope(envelope))
        has_demand = self.has_keys and (not unshared or len(self.owners) > 1)
        self.blobs |= workload.blobs
        self.desired[workload.id] = Desired(generation=generation, replicas=replicas, strategy=Strategy())
        self.write(workload, row, *[demand] * has_demand)
        return workload

    def write(self, workload, *rows):
        self.rows[workload.id] = rows
        for node in self.nodes:
            self.let_read(node)

    def widen(self, workload, listed):
        """Widens the workload's own list, and adds the shares as its home node does."""
        row = self.rows[workload.id][0]
        envelope = read_envelope(row.envelope)
        envelope = structs.replace(envelope, steering=structs.replace(envelope.steering, organisations=listed))
        demand = workload.demand_in(self.key_epoch)
        self.blobs |= workload.blobs
        self.write(workload, replace(row, envelope=encode_envelope(envelope), generation=row.generation + 1), demand)

    def make_keys(self):
        self.has_keys = True
        for node in self.nodes:
            del node.watch_decryptor
            node.core.local.epoch, node.view.epoch = node.parts, self.key_epoch
            node.watch_decryptor(node.core.local)

    def hand_over(self, number, organisation):
        """Another organisation operates the machine from now on."""
        self.owners.discard(number)
        self.organisations[number] = organisation
        for node in self.nodes:
            node.view.node_rows = [self.row_of(one) for one in range(len(self.peers))]

    def name_for(self, coordinator):
        """Returns the name of a workload whose shard that node coordinates."""
        ranking = self.nodes[0].core.local.ranking
        for name in (f"w{number}" for number in range(200)):
            workload_id = object_id(NAMESPACE, name)
            if (
                workload_id not in self.rows
                and ranking.ranks(shard_of(workload_id), ranking.term())[0] == self.peers[coordinator]
            ):
                return name
        raise AssertionError(f"node {coordinator} coordinates no shard")

    # what is seen

    def nodes_of(self, workload):
        return sorted(number for key, numbers in self.running().items() if key.object_id == workload.id for number in numbers)

    def reason_of(self, workload, replica):
        key = ReplicaKey(workload.id, self.desired[workload.id].generation, replica)
        return self.coordinator_of(workload).core.coordinator.waiting_reason(key)

    @property
    def rounds(self):
        return len({opened.round for _, opened in self.heard(Open)})

    def got_keys(self, since=0):
        """Returns the numbers of the nodes that were sent a key, or a share of one."""
        return {self.by_peer[receiver].number for receiver, _ in self.heard(ContentKeyShare, since)}
