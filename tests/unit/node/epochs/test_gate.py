"""Nodes follow a rotation to which the committees consent, and nothing less."""

from pathlib import Path

import pytest
from msgspec.structs import replace

from tests.doubles.mesh.network import FakeNetwork
from tests.doubles.mesh.serving import unchecked
from tests.unit.node.epochs.published import others, published
from tests.unit.node.world import World
from veil.base.identity import Identity
from veil.base.types import Address, ClusterId, Epoch, PeerId
from veil.errors import StorageUnavailable
from veil.model.store.rows import EpochRow, NodeRow
from veil.model.wire.codec import digest, encode
from veil.model.wire.peers.consents import ConsentsAnswer, EpochConsent, OperatorConsent
from veil.model.wire.signed import sign
from veil.node.epochs.consent_files import ConsentFiles
from veil.node.epochs.gate import EPOCH_CONSENTS, EPOCHS_ASKED_MAX, EpochGate

pytestmark = pytest.mark.looptime

BLANK, _ = published(*others())
NAMES = "abcdefx"


class Cluster:
    """Has the nodes a to f and x, each its own organisation. They read one chain."""

    def __init__(self, directory: Path) -> None:
        self.world, self.network, self.directory = World(), FakeNetwork(), directory
        self.identities = {name: Identity.generate() for name in NAMES}
        self.meshes = {name: self.network.mesh(one.peer_id) for name, one in self.identities.items()}
        self.gates: dict[str, EpochGate] = {}
        self.caught_up = True
        for name in NAMES:
            self.register(name, name)

    def register(self, name: str, organisation: str, status: str = "Active") -> None:
        row = NodeRow(peer=self.identities[name].peer_id, operator=Address(organisation), status=status, proven=True)
        self.world.write(lambda writer: writer.put_node(row))

    async def start(self, names: str, *, accepts_any: bool = False) -> None:
        for name in names:
            await self.meshes[name].start()
            self.meshes[name].allow({one.peer_id: () for other, one in self.identities.items() if other != name})
            self.gates[name] = EpochGate(
                identity=self.identities[name],
                projection=self.world.projection,
                mesh=self.meshes[name],
                files=self.files(name),
                caught_up=lambda: self.caught_up,
                accepts_any=accepts_any,
                on_accepted=lambda: None,
            )
            await self.gates[name].sync()

    async def stop(self, names: str) -> None:
        for name in names:
            await self.meshes[name].close()
            del self.gates[name]

    def files(self, name: str) -> ConsentFiles:
        (self.directory / name).mkdir(exist_ok=True)
        return ConsentFiles(self.directory / name)

    async def publish(self, committee: str, threshold: int = 2) -> EpochRow:
        number = Epoch(len(self.world.projection.epochs()) + 1)
        epoch = replace(
            BLANK, epoch=number, threshold=threshold, committee=tuple(self.identities[one].peer_id for one in committee)
        )
        for mesh in self.meshes.values():
            await mesh.put(encode(epoch))
        row = EpochRow(epoch=number, digest=digest(epoch), active=True)
        self.world.write(lambda writer: writer.put_epoch(row))
        return row

    def retire(self, row: EpochRow) -> None:
        self.world.write(lambda writer: writer.put_epoch(EpochRow(epoch=row.epoch, digest=row.digest, active=False)))

    def consent(self, names: str, row: EpochRow, *, alone: bool = False) -> None:
        for name in names:
            self.files(name).put_consent(row.epoch, OperatorConsent(digest=row.digest, alone=alone))

    async def admitting(self, row: EpochRow) -> str:
        for gate in [*self.gates.values()] * 3:
            await gate.sync()
        return "".join(sorted(name for name, gate in self.gates.items() if gate.admits(row)))


@pytest.fixture
def cluster(tmp_path: Path) -> Cluster:
    return Cluster(tmp_path)


@pytest.fixture
async def first(cluster: Cluster) -> EpochRow:
    """Returns the epoch of a, b and c, which was active when all nodes were updated."""
    row = await cluster.publish("abc")
    await cluster.start(NAMES)
    return row


async def test_an_update_accepts_the_active_epoch_and_no_other(cluster: Cluster) -> None:
    old, active, prepared = [await cluster.publish("abc") for _ in range(3)]
    cluster.caught_up = False
    await cluster.start("a")
    assert await cluster.admitting(old) == "", "a node that reads the chain from its start passes old epochs"
    cluster.retire(old)
    cluster.caught_up = True
    assert [await cluster.admitting(row) for row in (old, active, prepared)] == ["", "a", ""]
    cluster.retire(active)
    await cluster.start("a")
    assert await cluster.admitting(prepared) == "", "only the first start counts"


async def test_a_new_node_whose_operator_named_an_epoch_accepts_no_other(cluster: Cluster) -> None:
    honest, false = await cluster.publish("abc"), await cluster.publish("xef")
    cluster.consent("d", honest, alone=True)
    cluster.retire(honest)
    await cluster.start("d")
    assert await cluster.admitting(false) == ""


async def test_the_first_epoch_of_a_cluster_needs_each_operators_own_consent(cluster: Cluster) -> None:
    await cluster.start("abcd")
    row = await cluster.publish("abc")
    assert await cluster.admitting(row) == ""
    cluster.consent("abc", row)
    assert await cluster.admitting(row) == "abc"
    assert f"veil key accept {row.digest.hex()}" in cluster.gates["d"].next_step(row)


@pytest.mark.parametrize(
    ("committee", "consenting", "follows"),
    [
        ("abc", "abc", True),
        ("abd", "abd", True),
        ("def", "abdef", True),
        ("def", "def", False),
        ("def", "adefx", False),
        ("abd", "abc", False),
    ],
)
async def test_all_new_members_and_a_threshold_of_the_old_ones_consent(
    cluster: Cluster, first: EpochRow, committee: str, consenting: str, follows: bool
) -> None:
    row = await cluster.publish(committee)
    cluster.consent(consenting, row)
    assert await cluster.admitting(row) == NAMES * follows


async def test_one_organisation_with_a_threshold_of_seats_does_not_decide_alone(cluster: Cluster, first: EpochRow) -> None:
    cluster.register("b", "a")
    row = await cluster.publish("abx")
    cluster.consent("abx", row)
    assert await cluster.admitting(row) == ""
    cluster.consent("c", row)
    assert await cluster.admitting(row) == NAMES


async def test_removing_members_does_not_lower_the_number(cluster: Cluster, first: EpochRow) -> None:
    for name in "bc":
        cluster.register(name, name, "Gone")
    row = await cluster.publish("ax")
    cluster.consent("ax", row)
    assert await cluster.admitting(row) == ""


async def test_consents_to_another_epoch_or_cluster_and_forged_ones_do_not_count(cluster: Cluster, first: EpochRow) -> None:
    row, here, liar = await cluster.publish("ax"), cluster.world.projection.cluster, cluster.identities["x"]
    cluster.consent("a", row)
    wanted, b = EpochConsent(digest=row.digest), cluster.identities["b"]
    false = (
        sign(liar, here, wanted),
        sign(b, here, EpochConsent(digest=first.digest)),
        sign(b, ClusterId(b"o" * 32), wanted),
        replace(sign(liar, here, wanted), signer=b.peer_id),
    )

    async def answer(peer: PeerId, payload: bytes) -> bytes:
        return encode(ConsentsAnswer(consents=false))

    cluster.meshes["x"].serve(EPOCH_CONSENTS, unchecked(answer))
    assert await cluster.admitting(row) == ""
    cluster.consent("b", row)
    assert "d" in await cluster.admitting(row), "and they do not keep the true one out"


async def test_a_replaced_committee_has_no_say(cluster: Cluster, first: EpochRow) -> None:
    second = await cluster.publish("def")
    cluster.consent("abdef", second)
    cluster.retire(first)
    assert await cluster.admitting(second) == NAMES
    await cluster.start(NAMES)
    third = await cluster.publish("abc")
    cluster.consent("abc", third)
    assert await cluster.admitting(third) == ""


async def test_a_withdrawn_epoch_takes_nothing_from_the_active_committee(cluster: Cluster, first: EpochRow) -> None:
    second = await cluster.publish("def")
    cluster.consent("abdef", second)
    assert await cluster.admitting(second) == NAMES
    cluster.retire(second)
    third = await cluster.publish("abc")
    cluster.consent("abc", third)
    assert await cluster.admitting(third) == NAMES


@pytest.mark.long(in_ci=True)
async def test_a_node_that_was_away_follows_epochs_whose_signers_have_left(cluster: Cluster, first: EpochRow) -> None:
    await cluster.stop("x")
    last = first
    for committee in ("abd", "ade", "def"):
        for _ in range(EPOCHS_ASKED_MAX):  # an administrator's litter
            cluster.retire(await cluster.publish("xa"))
        row = await cluster.publish(committee)
        cluster.consent(committee, row)
        cluster.retire(last)
        assert await cluster.admitting(row) == "abcdef"
        last = row
    await cluster.stop("abc")
    await cluster.start("defx")
    await cluster.admitting(last)
    await cluster.admitting(last)
    assert await cluster.admitting(last) == "defx"


async def test_after_a_lost_committee_each_operator_accepts_for_its_own_node(cluster: Cluster, first: EpochRow) -> None:
    await cluster.stop("abc")
    row = await cluster.publish("def")
    cluster.consent("def", row, alone=True)
    assert await cluster.admitting(row) == "def"


async def test_nodes_that_accept_any_epoch_need_no_command_and_consent_for_others(cluster: Cluster) -> None:
    await cluster.publish("abc")
    await cluster.start("abc", accepts_any=True)
    await cluster.start("d")
    assert await cluster.admitting(await cluster.publish("abc")) == "abcd"


async def test_a_damaged_record_is_an_error_and_no_new_beginning(cluster: Cluster, first: EpochRow) -> None:
    (cluster.directory / "a" / "consents" / "1.accepted").write_bytes(b"\0")
    with pytest.raises(StorageUnavailable, match=r"1\.accepted cannot be read"):
        await cluster.start("a")
