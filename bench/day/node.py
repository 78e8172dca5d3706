"""Makes one simulated node: a real Core on the doubles of the placement simulator."""

from collections import defaultdict
from collections.abc import Callable
from dataclasses import dataclass, field, replace
from random import Random

from msgspec import structs

from tests.doubles.fhe import FakeEvaluator
from tests.unit.secrecy.placement.simulator import doubles
from veil.base.types import Address, Clock, Figures, PeerId, ReplicaKey, Shard
from veil.model.wire.nodes import CircuitInfo, KeyEpoch
from veil.secrecy.fhe.circuits.spec import epoch_circuits
from veil.secrecy.placement.core import Core
from veil.secrecy.placement.local import Local
from veil.secrecy.placement.ports import CapacityPort, ClusterView, PlacementJournal
from veil.secrecy.placement.settings import LAN

SETTINGS = replace(LAN, cover_tick_s=0.0)
COMMITTEE, THRESHOLD = 5, 3
CIRCUITS = {spec.name: spec for spec in epoch_circuits(("default",), (4, 8, 16), sealed=True)}


@dataclass(eq=False, slots=True)
class Node:
    """Holds one machine and what the simulation knows of it. Times count from the start of the day."""

    peer: PeerId
    site: Address
    core: Core
    capacity: CapacityPort
    is_member: bool
    is_alive: bool = True
    wakes_s: float = float("inf")
    awake_until_s: float = 0.0
    changes_read: int = -1
    acting: list[Shard] = field(default_factory=list)
    """The shards that it coordinates."""
    said: dict[ReplicaKey, int] = field(default_factory=dict)
    """The last renewal of each replica that a coordinator has got."""
    fetching: set[bytes] = field(default_factory=set)
    cpu_s: dict[str, dict[int, float]] = field(default_factory=lambda: defaultdict(lambda: defaultdict(float)))
    """Its processor time, by cause and minute."""


def key_epoch() -> KeyEpoch:
    """Returns an epoch whose committee are the first nodes."""
    small: KeyEpoch = doubles.key_epoch_of([doubles.identity_of(number).peer_id for number in range(COMMITTEE)], THRESHOLD)
    circuits = tuple(
        CircuitInfo(
            name=name, profile=spec.profile, shape=spec.shape, candidates=spec.candidates, server=bytes(32), client=bytes(32)
        )
        for name, spec in CIRCUITS.items()
    )
    return structs.replace(small, circuits=circuits, max_decryptions=300_000)


@dataclass(frozen=True, slots=True, kw_only=True)
class Surroundings:
    """Holds what all nodes share. ``gone`` are the nodes that the mesh calls gone."""

    view: ClusterView
    clock: Clock
    dice: Random
    gone: set[PeerId]


def make_node(
    number: int, site: Address, size: Figures, around: Surroundings, journal: PlacementJournal, changed: Callable[[], None]
) -> Node:
    identity, epoch = doubles.identity_of(number), around.view.key_epoch()
    assert epoch is not None, "the chain has an epoch"
    parts = doubles.parts_of(epoch, identity.peer_id, random=around.dice.randbytes)
    if isinstance(parts.evaluator, FakeEvaluator):
        parts.evaluator.circuits = dict(CIRCUITS)
    liveness = doubles.Liveness(around.gone)
    liveness.is_gone = around.gone.__contains__
    local = Local(
        identity=identity,
        cluster=doubles.CLUSTER,
        view=around.view,
        clock=around.clock,
        random=doubles.DiceRandom(around.dice),
        liveness=liveness,
        settings=SETTINGS,
        epoch=parts,
    )
    capacity = doubles.SimpleCapacity(around.clock, size)
    core = Core(local, journal, capacity, doubles.Reports(), doubles.MemoryPads(), changed)
    return Node(identity.peer_id, site, core, capacity, is_member=number < COMMITTEE)
