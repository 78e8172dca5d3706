"""A double of placement holds the bindings that a drain moves."""

from dataclasses import dataclass, field, replace
from pathlib import Path

from veil.base.types import Clock, ClusterId, Generation, ObjectId, ReplicaKey
from veil.host.lending.guest_book import GuestBook
from veil.host.lending.stored import Lending
from veil.model.store.journal import Binding
from veil.model.store.projection import Projection
from veil.model.wire.placement.rounds import InstanceStatus
from veil.node.guests import Guests
from veil.secrecy.access.access import Access


@dataclass
class FakePlaced:
    held: list[Binding]
    moving: frozenset[ReplicaKey] = frozenset()
    evicted: list[tuple[int, bool]] = field(default_factory=list)
    hindrances: dict[ReplicaKey, str] = field(default_factory=dict)
    statuses: dict[ReplicaKey, InstanceStatus] = field(default_factory=dict)

    def bindings(self) -> list[Binding]:
        return self.held

    def move(self, keys: frozenset[ReplicaKey]) -> None:
        self.moving = keys

    def evict(self, key: ReplicaKey, *, at_once: bool) -> None:
        self.evicted.append((key.replica, at_once))

    def reclaim(self, key: ReplicaKey) -> None:
        self.held = [replace(held, state="superseded") if held.key == key else held for held in self.held]

    def hindrance(self, key: ReplicaKey) -> str:
        return self.hindrances.get(key, "")

    def status_of(self, key: ReplicaKey) -> InstanceStatus | None:
        return self.statuses.get(key)


def binding(replica: int, state: str = "bound") -> Binding:
    return Binding(
        object_id=ObjectId(bytes(32)),
        generation=Generation(1),
        replica=replica,
        state=state,  # type: ignore[arg-type]
        leaf=b"",
        resources=b"",
        expires_s=0,
        workload="web",
        namespace="team",
    )


def guests_in(directory: Path, clock: Clock, projection: Projection | None = None) -> Guests:
    """Returns the guests of a node that owns no workload."""
    projection = projection or Projection(None, ClusterId(bytes(32)))
    lending, book = Lending(directory), GuestBook(directory)
    return Guests(lending=lending, book=book, projection=projection, access=Access(projection), owns=lambda _: False, clock=clock)
