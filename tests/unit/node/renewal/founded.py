"""A founded cluster in virtual time, whose registry acts on the votes of more than half of the organisations."""

from collections import defaultdict
from dataclasses import dataclass
from pathlib import Path

from tests.unit.node.renewal.cluster import RenewingCluster, RenewingNode, peers, row_of
from veil.base.types import Address, PeerId
from veil.model.store.rows import OrganisationRow
from veil.model.wire.codec import digest
from veil.model.wire.nodes import KeyEpoch
from veil.node.renewal.plan import seats_in


class FoundedCluster(RenewingCluster):
    """An organisation has the letter of its seat, and they join in the order of the alphabet."""

    def __init__(self, directory: Path) -> None:
        super().__init__(directory)
        self.founders = 3
        self.counts_votes = True
        self.votes: dict[tuple[str, object], set[PeerId]] = defaultdict(set)
        self.world.write(lambda writer: writer.put_council(Address("council")))

    async def admit(self, names: str) -> list[RenewingNode]:
        for name in names:
            self.record(name, ord(name))
        return [await self.join(name, name) for name in names]

    async def join(self, name: str, organisation: str) -> RenewingNode:
        self.world.write(lambda writer: writer.put_node(row_of(name, organisation)))
        node = self.nodes[name] = RenewingNode(self, name)
        node.consents.follow_members("small", self.founders)
        await node.start()
        return node

    async def expel(self, name: str) -> None:
        self.record(name, 0)
        await self.remove(name)

    def record(self, name: str, joined: int, *, witness: bool = False) -> None:
        row = OrganisationRow(id=Address(name), key=Address(name), seat=peers(name)[0], joined=joined, witness=witness)
        self.world.write(lambda writer: writer.put_organisation_record(row))

    def writes_of(self, node: RenewingNode) -> SeatVotes:
        return SeatVotes(self, node.peer)


@dataclass
class SeatVotes:
    cluster: FoundedCluster
    peer: PeerId

    def writers(self) -> list[PeerId]:
        return list(seats_in(self.cluster.projection))

    async def publish(self, epoch: KeyEpoch) -> None:
        if self._carries("publish", digest(epoch)) and epoch.epoch not in self.cluster.epochs:
            await self.cluster.publish(epoch)

    async def activate(self, epoch: int) -> None:
        if self._carries("activate", epoch):
            await self.cluster.activate(epoch)

    async def withdraw(self, epoch: int) -> None:
        if self._carries("retire", epoch):
            self.cluster.retire(epoch)

    def _carries(self, verb: str, what: object) -> bool:
        assert self.peer in self.writers()
        (votes := self.cluster.votes[verb, what]).add(self.peer)
        return self.cluster.counts_votes and 2 * len(votes.intersection(self.writers())) > len(self.writers())
