"""The mesh's gate, what a node publishes of itself, and whether it follows the chain; in virtual time."""

import asyncio
from contextlib import suppress
from pathlib import Path
from unittest.mock import Mock

import cbor2
import pytest
from msgspec import structs

from tests.doubles.clocks import LoopClock
from tests.doubles.disk_key import DISK_KEY
from tests.unit.node.world import OPERATOR, World
from veil import __version__
from veil.base.identity import Identity, peer_id_text
from veil.base.monitoring import metrics
from veil.base.types import Digest, Epoch, PeerId
from veil.cluster.mesh.addresses import parse_bootstrap
from veil.errors import ChainUnavailable, ConfigInvalid
from veil.model.store.journal import Journal
from veil.model.store.rows import EpochRow
from veil.model.wire.codec import decode
from veil.model.wire.nodes import NodeInfo
from veil.model.wire.offers import NodeOffers
from veil.model.wire.policy import NEW_CLUSTER, write_policy
from veil.model.wire.presence import PresenceOfOneWhoAgrees, read_presence
from veil.model.wire.signed import Signed, open_signed
from veil.node.chain_follower import CATCH_UP_RETRY_S, SILENCE_MAX_S, ChainFollower
from veil.node.epochs.share_ownership import ShareClaims
from veil.node.membership import REPUBLISH_S, Introduction, Membership, MeshAddresses
from veil.secrecy.placement.liveness import MeshLiveness

pytestmark = pytest.mark.looptime


class Published:
    """Counts what reaches the chain; with ``away`` nothing does."""

    standstill = None

    def __init__(self, world: World) -> None:
        self.cluster = world.chain.cluster
        self.infos: list[NodeInfo] = []
        self.tags: list[str] = []
        self.away = False

    async def publish_node_info(self, peer: PeerId, info: bytes) -> None:
        if self.away:
            raise ChainUnavailable("away")
        self.tags.append(cbor2.loads(decode(info, Signed).body)[0])
        self.infos.append(open_signed(decode(info, Signed), self.cluster, NodeInfo, by=peer))


@pytest.fixture
async def world() -> World:
    return await World().start()


def membership(world: World, tmp_path: Path, **parts: object) -> tuple[Membership, Published, list[str]]:
    chain, addresses = Published(world), ["/ip4/10.0.0.1/tcp/1"]
    journal = Journal(tmp_path / "journal.db", DISK_KEY)
    claims = parts.pop("claims", ShareClaims(world.identity, world.projection, journal.id, lambda: True))
    where = {name: parts.pop(name) for name in ("bootstrap", "local") if name in parts}
    made = Membership(
        identity=world.identity,
        chain=chain,  # type: ignore[arg-type]
        mesh=world.mesh,
        projection=world.projection,
        journal=journal,
        claims=claims,  # type: ignore[arg-type]
        introduction=Introduction(name="node-1", **parts),  # type: ignore[arg-type]
        where=MeshAddresses(addresses=lambda: addresses, **where),  # type: ignore[arg-type]
    )
    return made, chain, addresses


async def test_exactly_the_proven_active_and_cordoned_may_connect(world: World, tmp_path: Path) -> None:
    made, _, _ = membership(world, tmp_path)
    cordoned, pending, unproven = (Identity.generate() for _ in range(3))
    world.register(world.other, name="node-2")
    world.register(cordoned, status="Cordoned")
    world.register(pending, status="Pending")
    world.register(unproven, proven=False)
    await made.sync()
    assert {member.peer for member in world.mesh.members()} == {world.identity.peer_id, world.other.peer_id, cordoned.peer_id}
    assert world.mesh.organisations == dict.fromkeys((world.other.peer_id, cordoned.peer_id), OPERATOR)
    world.register(world.other, name="node-2", status="Gone")
    await made.sync()
    assert not world.mesh.allows(world.other.peer_id)


async def test_addresses_are_published_once_and_again_when_they_change(world: World, tmp_path: Path) -> None:
    made, chain, addresses = membership(world, tmp_path)
    await made.sync()
    assert chain.infos == [], "who is not registered has nothing to say"
    world.register(world.identity)
    await made.sync()
    await made.sync()
    assert [(info.name, info.addresses) for info in chain.infos] == [("node-1", ("/ip4/10.0.0.1/tcp/1",))]
    world.register(world.identity, name="node-1")
    await asyncio.sleep(2 * REPUBLISH_S)
    await made.sync()
    assert len(chain.infos) == 1, "the chain says so already"
    addresses[0] = "/ip4/10.0.0.1/tcp/2"
    await made.sync()
    assert chain.infos[-1].addresses == ("/ip4/10.0.0.1/tcp/2",)
    assert chain.infos[-1].sequence > chain.infos[0].sequence


async def test_what_a_reorg_dropped_is_published_again(world: World, tmp_path: Path) -> None:
    made, chain, _ = membership(world, tmp_path)
    world.register(world.identity)
    await made.sync()
    await asyncio.sleep(REPUBLISH_S - 1)
    await made.sync()
    assert len(chain.infos) == 1
    await asyncio.sleep(2)
    await made.sync()
    assert [info.sequence for info in chain.infos] == [1, 2]


async def test_what_did_not_reach_the_chain_is_published_at_the_next_attempt(world: World, tmp_path: Path) -> None:
    made, chain, _ = membership(world, tmp_path)
    world.register(world.identity)
    world.register(world.other)
    chain.away = True
    with pytest.raises(ChainUnavailable):
        await made.sync()
    assert world.mesh.allows(world.other.peer_id), "the gate does not wait for the chain"
    chain.away = False
    await made.sync()
    assert len(chain.infos) == 1


async def test_a_node_without_addresses_and_one_with_too_many(world: World, tmp_path: Path) -> None:
    made, chain, addresses = membership(world, tmp_path)
    world.register(world.identity)
    addresses.clear()
    await made.sync()
    assert chain.infos[0].addresses == (), "its name, labels and journals count, and it dials the others"
    addresses.extend(f"/ip4/10.0.0.{n}/tcp/1" for n in range(12))
    await made.sync()
    assert len(chain.infos[1].addresses) == 8


async def test_bootstrap_says_where_a_registered_peer_is_and_lets_nobody_in(world: World, tmp_path: Path) -> None:
    stranger = Identity.generate()
    texts = [f"/ip4/10.9.9.9/tcp/1/p2p/{peer_id_text(peer)}" for peer in (world.other.peer_id, stranger.peer_id)]
    made, _, _ = membership(world, tmp_path, bootstrap=parse_bootstrap(texts))
    allowed: dict[PeerId, object] = {}
    world.mesh.allow = lambda peers, *_: allowed.update(peers)  # type: ignore[method-assign,assignment]
    world.register(world.other, name="node-2")
    await made.sync()
    assert allowed == {world.other.peer_id: ("/ip4/10.0.0.1/tcp/1", "/ip4/10.9.9.9/tcp/1")}


@pytest.mark.parametrize("local", [False, True])
async def test_an_address_of_the_own_machine_is_a_peers_on_a_dev_chain_alone(world: World, tmp_path: Path, local: bool) -> None:
    made, _, _ = membership(world, tmp_path, local=local)
    allowed: dict[PeerId, object] = {}
    world.mesh.allow = lambda peers, *_: allowed.update(peers)  # type: ignore[method-assign,assignment]
    world.register(world.other, name="node-2", addresses=("/ip4/127.0.0.1/tcp/1", "/ip4/10.0.0.1/tcp/1"))
    await made.sync()
    assert allowed == {world.other.peer_id: ("/ip4/127.0.0.1/tcp/1", "/ip4/10.0.0.1/tcp/1")[not local :]}


# following the chain


async def test_it_catches_up_says_so_and_notices_silence(world: World) -> None:
    await world.chain.register_node(world.identity.peer_id, OPERATOR)
    follower = ChainFollower(world.chain, world.projection, LoopClock())
    assert follower.problem == "reading the chain"
    task = asyncio.create_task(follower.run())
    await follower.catch_up()
    assert (follower.caught_up, follower.problem) == (True, "")
    assert world.projection.node(world.identity.peer_id) is not None
    tip = world.projection.tip()
    assert tip is not None
    assert metrics.REGISTRY.get_sample_value("veil_chain_applied_block_timestamp_seconds") == tip.timestamp_s
    await asyncio.sleep(SILENCE_MAX_S + 1)
    assert "RPC endpoint" in follower.problem
    world.ledger.mine()
    await asyncio.sleep(1)
    assert follower.problem == ""
    await asyncio.sleep(SILENCE_MAX_S + 1)
    world.chain.looked_s = asyncio.get_running_loop().time()
    assert follower.problem == "", "a chain that makes no blocks is read all the same"
    task.cancel()
    with suppress(asyncio.CancelledError):
        await task


@pytest.mark.parametrize(
    ("ahead_s", "said"), [(0, ""), (-100, ""), (100, ""), (121, "clock is behind"), (-121, "clock is ahead")]
)
async def test_a_clock_that_differs_from_the_chains_is_noticed(world: World, ahead_s: int, said: str) -> None:
    clock = LoopClock(start_s=1 - ahead_s - asyncio.get_running_loop().time())
    follower = ChainFollower(world.chain, world.projection, clock)
    assert follower.clock_problem == "", "nothing was heard yet"
    task = asyncio.create_task(follower.run())
    await world.chain.register_node(world.identity.peer_id, OPERATOR)
    await follower.catch_up()
    assert follower.clock_problem == "" or ahead_s > 0, "what was there before may be old"
    for number in range(12):
        await asyncio.sleep(1)
        assert follower.clock_problem == "" or ahead_s > 0 or number > 5, "so may blocks that are fetched after an absence"
        world.ledger.mine()
    assert said in follower.clock_problem
    assert bool(said) == bool(follower.clock_problem)
    await asyncio.sleep(SILENCE_MAX_S + 1)
    assert follower.clock_problem == "", "a chain that is silent says nothing about clocks"
    task.cancel()
    with suppress(asyncio.CancelledError):
        await task


async def test_a_chain_that_is_away_at_the_start_is_waited_for(world: World) -> None:
    world.ledger.away = True
    follower = ChainFollower(world.chain, world.projection, LoopClock())
    task = asyncio.create_task(follower.catch_up())
    await asyncio.sleep(10 * CATCH_UP_RETRY_S)
    assert not task.done()
    world.ledger.away = False
    await asyncio.sleep(CATCH_UP_RETRY_S)
    assert task.done()


async def test_a_chain_that_lies_stays_a_problem_until_it_is_right_again(world: World) -> None:
    await world.chain.register_node(world.identity.peer_id, OPERATOR)
    world.ledger.hide(1)
    follower = ChainFollower(world.chain, world.projection, LoopClock())
    task = asyncio.create_task(follower.run())
    for _ in range(8):
        await asyncio.sleep(0.7)
        assert follower.problem.startswith("HeadMismatch"), "also between two attempts"
    world.ledger._hidden.clear()
    world.ledger.wake()
    await follower.catch_up()
    assert follower.problem == ""
    task.cancel()
    with suppress(asyncio.CancelledError):
        await task


async def test_a_claim_is_published_and_a_lost_one_is_handed_on(world: World, tmp_path: Path) -> None:
    caught_up = [False]
    claims = ShareClaims(world.identity, world.projection, b"this journal....", lambda: caught_up[0])
    made, chain, addresses = membership(world, tmp_path, claims=claims)
    for number in (1, 2, 3):
        row = EpochRow(epoch=Epoch(number), digest=Digest(bytes([number]) * 32), active=number > 1)
        world.write(lambda writer, row=row: writer.put_epoch(row))
    world.register(world.identity, name="node-1", journals=((1, b"1" * 16), (2, b"another journal.")))
    for epoch in (2, 3):
        claims.claim(Epoch(epoch))
    await made.sync()
    assert chain.infos == [], "the registry's newest word is not known yet"
    caught_up[0] = True
    await made.sync()
    await made.sync()
    assert [info.journals for info in chain.infos] == [((2, b"another journal."), (3, b"this journal...."))]
    addresses[:] = ["/ip4/10.0.0.2/tcp/1"]
    world.register(world.identity, name="node-1", journals=chain.infos[-1].journals)
    await made.sync()
    assert chain.infos[-1].journals == chain.infos[0].journals


async def test_members_are_told_the_version_and_whether_the_node_is_dialled(world: World, tmp_path: Path) -> None:
    made, _, _ = membership(world, tmp_path)
    await made.sync()
    own = world.mesh.own()
    assert decode(own.metadata, PresenceOfOneWhoAgrees) == PresenceOfOneWhoAgrees(version=__version__, dialled="NotPublished")
    await made.sync()
    assert world.mesh.own() == own, "nothing is said twice"


async def test_a_committee_member_that_can_check_nothing_says_so(world: World, tmp_path: Path) -> None:
    made, _, _ = membership(world, tmp_path)
    made._abstains = lambda: 3
    await made.sync()
    liveness = MeshLiveness(world.mesh, LoopClock())
    assert (liveness.abstains(world.identity.peer_id), liveness.abstains(world.other.peer_id)) == (3, 0)
    said = read_presence(world.mesh.own().metadata)
    assert isinstance(said, PresenceOfOneWhoAgrees)
    assert said.version == __version__


SIXTEEN = dict.fromkeys("abcdefghijklmnop", "x")


async def test_a_node_writes_the_released_form_until_all_nodes_read_the_present_one(world: World, tmp_path: Path) -> None:
    made, chain, addresses = membership(world, tmp_path, offers=lambda: NodeOffers(ports=((80, 80),)))
    world.register(world.identity)
    await made.sync()
    world.write(lambda writer: writer.put_policy(write_policy(NEW_CLUSTER)))
    addresses[0] = "/ip4/10.0.0.1/tcp/2"
    await made.sync()
    assert chain.tags == ["veil/node-info.3", "veil/node-info.4"]
    assert [info.all_labels for info in chain.infos] == [{"kubernetes.io/hostname": "node-1", "veil.dev/host-port.80": "yes"}] * 2


async def test_a_node_says_its_architecture_once_all_nodes_go_by_it(world: World, tmp_path: Path) -> None:
    made, chain, _ = membership(world, tmp_path, labels=SIXTEEN, offers=lambda: NodeOffers(architecture="arm64"))
    world.register(world.identity)
    for least in ((0, 5, 0), (0, 6, 0)):
        policy = write_policy(structs.replace(NEW_CLUSTER, least_version=least))
        world.write(lambda writer: writer.put_policy(policy))  # noqa: B023
        await made.sync()
    assert [(info.offers.architecture, info.labels) for info in chain.infos] == [("", SIXTEEN), ("arm64", SIXTEEN)]


async def test_sixteen_labels_wait_for_the_least_version_and_the_node_says_so(world: World, tmp_path: Path) -> None:
    made, chain, _ = membership(world, tmp_path, labels=SIXTEEN)
    world.register(world.identity)
    with pytest.raises(ConfigInvalid, match=r"17 labels.*VEIL_NODE_LABELS.*veil policy set --least-version 0\.4\.0"):
        await made.sync()
    world.write(lambda writer: writer.put_policy(write_policy(NEW_CLUSTER)))
    await made.sync()
    assert [info.labels for info in chain.infos] == [SIXTEEN]


async def test_a_node_with_seventeen_labels_does_not_start(world: World, tmp_path: Path) -> None:
    with pytest.raises(ConfigInvalid, match="LABELS_MAX is 16"):
        membership(world, tmp_path, labels=SIXTEEN | {"q": "x"})


async def test_what_agrees_with_the_registry_is_not_encoded_again_until_either_changes(
    world: World, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    made, chain, addresses = membership(world, tmp_path)
    world.register(world.identity, name="node-1")
    forms = Mock(wraps=made._to_cluster_format)
    monkeypatch.setattr(made, "_to_cluster_format", forms)
    for _ in range(3):
        await made.sync()
    assert (forms.call_count, chain.infos) == (1, [])
    addresses.append("/ip4/10.0.0.2/tcp/1")
    await made.sync()
    assert len(chain.infos) == 1
