"""The first home node that is alive acts, and alive has one meaning."""

from dataclasses import replace

import pytest

from tests.doubles.api import a_gitsource
from tests.doubles.clocks import HandClock
from tests.unit.node.world import World
from veil.base.identity import Identity
from veil.base.types import PeerId, Secret
from veil.cluster.mesh.ports import PeerState
from veil.model.manifest.withheld import WITHHELD
from veil.model.wire.codec import encode
from veil.model.wire.objects import object_id
from veil.model.wire.presence import Presence
from veil.secrecy.homes.acting import ActingHome

SPACE = object_id("default", "")[:16]
IDENTITIES = [Identity(Secret(bytes([number]) * 32)) for number in (1, 2, 3)]
FIRST, HERE, THIRD = (one.peer_id for one in IDENTITIES)
NAMES = {FIRST: "first", HERE: "here", THIRD: "third"}


class SecondHome:
    """The second of three home nodes, which has just started and has heard nobody."""

    def __init__(self) -> None:
        self.world, self.clock, self.changes = World(IDENTITIES[1], IDENTITIES[0]), HandClock(), 0
        self.acting = ActingHome(self.world.mesh, self.world.projection, self.clock, self._changed)
        self.world.mesh.allow({FIRST: (), THIRD: ()})

    def _changed(self) -> None:
        self.changes += 1

    def hears(self, peer: PeerId, state: PeerState = PeerState.ALIVE, version: str = "0.7.0") -> None:
        said = encode(Presence(version=version, dialled="ByPeers")) if version else b""
        self.world.mesh.see(peer, state, incarnation=1, metadata=said)

    async def after(self, seconds: float) -> PeerId | None:
        """Returns the node that acts so long after a look."""
        await self.acting.sync()
        self.clock.time_s += seconds
        return self.acting.of(SPACE)


@pytest.fixture
async def home() -> SecondHome:
    made = SecondHome()
    await made.world.namespace(FIRST, HERE, THIRD)
    return made


@pytest.mark.parametrize(
    ("state", "acting"),
    [(PeerState.ALIVE, FIRST), (PeerState.SUSPECT, FIRST), (PeerState.DEAD, HERE), (PeerState.LEFT, HERE)],
    ids=NAMES.get,
)
async def test_a_suspect_keeps_its_work_and_a_dead_node_loses_it(home: SecondHome, state: PeerState, acting: PeerId) -> None:
    home.hears(THIRD)
    home.hears(FIRST, state)
    assert await home.after(600) == acting
    assert home.acting.acts("default") is (acting == HERE)


def test_the_order_is_that_of_the_registry(home: SecondHome) -> None:
    home.world.homes(THIRD, FIRST)
    assert (home.acting.of(SPACE), home.acting.among([HERE, FIRST])) == (THIRD, HERE)
    home.world.homes()
    assert home.acting.of(SPACE) is None


def test_a_node_that_starts_takes_nothing_over(home: SecondHome) -> None:
    assert home.acting.of(SPACE) == FIRST
    home.world.mesh.allow({})
    assert home.acting.of(SPACE) == FIRST


@pytest.mark.parametrize(
    ("status", "proven", "acting"),
    [("Cordoned", True, HERE), ("Gone", True, THIRD), ("Pending", True, THIRD), ("Active", False, THIRD)],
    ids=NAMES.get,
)
def test_only_members_act_and_this_node_is_no_exception(home: SecondHome, status: str, proven: bool, acting: PeerId) -> None:
    home.hears(FIRST)
    for peer, changes in ((FIRST, {"status": "Gone"}), (HERE, {"status": status, "proven": proven})):
        row = replace(home.world.projection.node(peer), **changes)  # type: ignore[type-var]
        home.world.write(lambda writer, row=row: writer.put_node(row))
    assert home.acting.of(SPACE) == acting


async def test_since_when_a_node_acts_is_the_first_look_that_saw_it(home: SecondHome) -> None:
    home.hears(FIRST)
    began_s = home.clock.time_s
    assert home.acting.since_s(SPACE) is None
    await home.after(5)
    await home.after(5)
    assert home.acting.since_s(SPACE) == began_s
    home.hears(FIRST, PeerState.DEAD)
    assert home.acting.since_s(SPACE) is None
    await home.after(5)
    assert home.acting.since_s(SPACE) == began_s + 10


async def test_a_node_acts_on_what_it_can_read_once_it_has_reported_the_change(home: SecondHome) -> None:
    source = a_gitsource()
    await home.after(1)
    home.hears(FIRST, PeerState.DEAD)
    assert (home.acting.acts_on(source), home.changes) == (False, 0)
    await home.after(1)
    await home.after(1)
    assert (home.acting.acts_on(source), home.changes) == (True, 1)
    assert not home.acting.acts_on({**source, "metadata": {**source["metadata"], "annotations": {WITHHELD: "spec"}}})
    home.hears(FIRST)
    assert (home.acting.acts_on(source), home.changes) == (False, 1)
    await home.after(1)
    assert (home.acting.acts_on(source), home.changes) == (False, 2)
