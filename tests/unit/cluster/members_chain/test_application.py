"""A validator votes only for a proposal that keeps every rule, and its validators and peers follow the registry."""

import hashlib
from pathlib import Path
from unittest.mock import AsyncMock

import msgspec
import pytest
from msgspec.structs import replace

from tests.doubles.clocks import HandClock, LoopClock
from veil.base.types import Clock
from veil.cluster.chain.transactions.signer import LocalSigner
from veil.cluster.members_chain import application
from veil.cluster.members_chain.application import ChainApplication
from veil.cluster.members_chain.files import ChainFiles
from veil.cluster.members_chain.founding import prepare
from veil.cluster.members_chain.mempool import HELD_BLOCKS, TransactionCarrier, block_request
from veil.cluster.members_chain.programs.comet_setup import BlockPace, comet_id
from veil.cluster.members_chain.programs.geth import GethClient, from_hex
from veil.cluster.members_chain.recovery import ValidatorRecovery
from veil.cluster.members_chain.registry import RegistryReader
from veil.cluster.members_chain.rules.allowance import AccountState
from veil.cluster.members_chain.rules.blocks import (
    AHEAD_MAX_S,
    LEAD_S,
    PRICE_LEAST_WEI,
    TIP_WEI,
    BlockProposal,
    EvmBlock,
    proposal_in,
)
from veil.cluster.members_chain.rules.genesis import ConsensusStart, Genesis, ValidatorBars
from veil.cluster.members_chain.rules.membership import TAKES_BLOCKS, ChainMembership
from veil.cluster.members_chain.rules.removals import ChainParty, SignedRemoval
from veil.errors import ChainUnavailable, Conflict, Forbidden

A, B, C = (letter * 32 for letter in (b"a", b"b", b"c"))
GENESIS = Genesis("test", 5, 0, "0x" + "11" * 20, (), ConsensusStart((A, B)))
FIRST = EvmBlock(0, A, A, 0, A, A, bytes(256), A, b"", 0, 7, (), ())
SEAT, KEY, SECOND, THIRD, STRANGER = (LocalSigner.generate() for _ in range(5))
PARTIES = [
    ChainParty(name, frozenset(from_hex(one.address) for one in signers))
    for name, signers in {"alpha": (SEAT, KEY), "beta": (SECOND,), "gamma": (THIRD,)}.items()
]


class FakeGeth:
    def __init__(self) -> None:
        self.blocks = [FIRST]
        self.call, self.account = AsyncMock(return_value="0x"), AsyncMock(return_value=AccountState(0, 0))

    async def block(self, number: int = -1) -> EvmBlock:
        return self.blocks[number]

    async def build(self, parent: EvmBlock, time_s: int, grants) -> EvmBlock:
        hashes = {"block_hash": hashlib.sha256(parent.block_hash).digest(), "parent_hash": parent.block_hash}
        return replace(FIRST, number=parent.number + 1, time_s=time_s, grants=grants, **hashes)

    async def execute(self, block: EvmBlock) -> str:
        return "" if block.state_root == A else "another root"

    async def make_final(self, block: EvmBlock) -> None:
        self.blocks[block.number :] = [block]


@pytest.fixture(autouse=True)
def registry(monkeypatch: pytest.MonkeyPatch) -> AsyncMock:
    monkeypatch.setattr(RegistryReader, "parties", AsyncMock(return_value=PARTIES))
    monkeypatch.setattr(RegistryReader, "membership", membership := AsyncMock(return_value=None))
    return membership


async def started(directory: Path, geth: FakeGeth, genesis: Genesis = GENESIS, clock: Clock | None = None) -> ChainApplication:
    """Blocks have no pace unless the test gives a clock."""
    prepare(directory, genesis, "localhost")
    carrier, pace = TransactionCarrier(geth, AsyncMock()), BlockPace() if clock else BlockPace(busy_s=0)
    app = ChainApplication(ChainFiles(directory), genesis, geth, carrier, clock or HandClock(), pace, lambda id: id)
    await app.resume()
    return app


@pytest.fixture
async def app(tmp_path: Path) -> ChainApplication:
    return await started(tmp_path, FakeGeth())


async def proposed(app: ChainApplication, removal: SignedRemoval | None = None, **changes) -> list[bytes]:
    return [BlockProposal((replace(proposal_in(await app.propose([])).blocks[0], **changes),), removal).to_bytes()]


async def decide(app: ChainApplication, removal: SignedRemoval | None = None):
    return await app.finalise(app.head.number + 1, await proposed(app, removal, transactions=(b"any",)))


async def signed(*signers: LocalSigner, **changes) -> SignedRemoval:
    removal = replace(SignedRemoval(GENESIS.digest, (B,), None), **changes)
    return replace(removal, signatures=tuple([await one.sign_typed(removal.message) for one in signers]))


@pytest.mark.parametrize(
    "change",
    [
        {"number": 2},
        {"parent_hash": B},
        {"time_s": 0},
        {"time_s": int(HandClock().now_s()) + AHEAD_MAX_S + 1},
        {"grants": ((bytes(20), 1),)},
        {"state_root": B},
        {"bloom": b""},
        {"transactions": (b"",)},
        {"transactions": (b"\x02\xc4\xc0\xc0\xc1\xc0",)},
    ],
    ids=lambda change: next(iter(change)),
)
async def test_a_block_that_breaks_a_rule_gets_no_vote(app: ChainApplication, change) -> None:
    assert await app.accepts(await proposed(app))
    assert not await app.accepts(await proposed(app, **change))


@pytest.mark.looptime
async def test_a_few_blocks_follow_at_once_and_many_do_not_outrun_the_clock(tmp_path: Path) -> None:
    clock, decided_s = LoopClock(), []
    app = await started(tmp_path, FakeGeth(), clock=clock)
    for _ in range(2 * AHEAD_MAX_S):
        await decide(app)
        decided_s.append(clock.monotonic_s())
        assert app.head.time_s <= clock.now_s() + LEAD_S
    assert decided_s[: LEAD_S + 3] == [0] * (LEAD_S + 1) + [1, 2]


@pytest.mark.looptime
async def test_a_proposer_waits_only_until_its_block_is_within_the_lead(tmp_path: Path) -> None:
    clock = LoopClock()
    app = await started(tmp_path, FakeGeth(), clock=clock)
    for _ in range(LEAD_S + 1):
        await decide(app)
    clock.start_s += 0.75
    await decide(app)
    assert clock.monotonic_s() == 0.25


@pytest.mark.looptime
async def test_a_proposer_whose_clock_is_behind_waits_no_longer_than_one_pause(tmp_path: Path) -> None:
    clock = LoopClock()
    app = await started(tmp_path, FakeGeth(), clock=clock)
    await decide(app)
    clock.start_s -= AHEAD_MAX_S
    await decide(app)
    assert clock.monotonic_s() == BlockPace().busy_s


async def test_a_slow_clock_is_noticed_by_another_validators_proposal(tmp_path: Path) -> None:
    clock = HandClock()
    slow = await started(tmp_path / "slow", FakeGeth(), clock=clock)
    right_s = int(clock.now_s()) + 300
    others = await proposed(slow, time_s=right_s, block_hash=C)
    assert not await slow.accepts(others)
    assert await slow.accepts(await slow.propose([]))
    assert slow.peer_ahead_s == 300, "its own proposal says nothing about its clock"
    clock.time_s = right_s - AHEAD_MAX_S
    assert await slow.accepts(others)
    assert slow.peer_ahead_s == 0


async def test_only_one_block_in_its_shortest_form_gets_a_vote(app: ChainApplication) -> None:
    (good,) = await proposed(app)
    padded = msgspec.msgpack.encode([*msgspec.msgpack.decode(good), bytes(1000)])
    for bad in ([], [b""], [good, good], [padded], [BlockProposal(proposal_in([good]).blocks * 2).to_bytes()]):
        assert not await app.accepts(bad)


@pytest.mark.parametrize("less", [0, 1])
async def test_a_proposer_cannot_include_transactions_below_the_price(app: ChainApplication, less: int) -> None:
    for fees in (
        {"gasPrice": TIP_WEI + 7 - less},
        {"maxFeePerGas": TIP_WEI + 7 - less, "maxPriorityFeePerGas": TIP_WEI},
        {"maxFeePerGas": 2 * TIP_WEI, "maxPriorityFeePerGas": TIP_WEI - less},
    ):
        raw = await SEAT.sign_transaction({"chainId": 5, "nonce": 0, "gas": 21_000, "value": 0, "data": b""} | fees)
        assert await app.accepts(await proposed(app, transactions=(raw,))) == (not less)


async def test_a_decided_block_that_geth_refuses_stops_the_machine(app: ChainApplication) -> None:
    with pytest.raises(ChainUnavailable, match="another root"):
        await app.finalise(1, await proposed(app, state_root=B))


async def test_validators_follow_the_registry_and_never_run_out(app: ChainApplication, registry: AsyncMock) -> None:
    for named, powers in (((), []), ((B, C, C), [(A, 0), (C, 10)]), ((), [])):
        registry.return_value = ChainMembership(named)
        assert (await decide(app))[0] == powers
    assert app.membership.validators == (B, C)


async def test_a_leaver_connects_while_its_vote_counts_and_then_the_chain_rests(app: ChainApplication, registry) -> None:
    registry.return_value = ChainMembership((A, B), peers=(A, B))
    await decide(app)
    registry.return_value = ChainMembership((A,), peers=(A,))
    seen = [((await decide(app))[1], app.admits(comet_id(B))) for _ in range(5)]
    assert [admitted for _, admitted in seen] == [True, True, True, False, False]
    assert len({digest for digest, _ in seen}) == TAKES_BLOCKS + 1
    assert not app.admits(comet_id(C))


async def test_a_crash_within_a_block_loses_no_change_of_validators(tmp_path: Path, registry: AsyncMock) -> None:
    app = await started(tmp_path, geth := FakeGeth())
    _, digest = await decide(app)
    block, registry.side_effect = await proposed(app, transactions=(b"any",)), ChainUnavailable("killed")
    with pytest.raises(ChainUnavailable):
        await app.finalise(2, block)
    registry.side_effect, registry.return_value = None, ChainMembership((A,))
    for _ in range(2):
        app = await started(tmp_path, geth)
        assert await app.resume() == (1, digest)
        assert (await app.finalise(2, block))[0] == [(B, 0)]


async def test_a_removal_needs_a_majority_of_organisations_and_lasts(app: ChainApplication, registry: AsyncMock) -> None:
    good = await signed(KEY, THIRD)
    for bad in (
        await signed(SEAT, KEY, STRANGER),
        await signed(SEAT, SECOND, genesis=C),
        await signed(SEAT, SECOND, lost=(A, B)),
        await signed(SEAT, SECOND, restart=GENESIS.start),
        replace(good, lost=(A,)),
        replace(good, signatures=(bytes(65), b"\xff" * 65)),
    ):
        assert not await app.accepts(await proposed(app, bad))
        assert not await app.holds(msgspec.json.encode(bad), again=False)
    assert await app.accepts(await proposed(app, good))
    registry.return_value = ChainMembership((A, B))
    assert [(await decide(app, one))[0] for one in (good, None)] == [[(B, 0)], []]
    assert not await app.holds(msgspec.json.encode(good), again=True)
    assert not app.is_retired(B), "its machine keeps the key while the chain may wait for it"
    await decide(app)
    assert app.is_retired(B)


async def test_a_restart_needs_a_majority_and_undoes_no_block(app, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(GethClient, "block", AsyncMock(return_value=replace(FIRST, number=9)))
    recovery, start = ValidatorRecovery(tmp_path), ConsensusStart((A,), (B,), 9, A)
    with pytest.raises(Conflict, match="other validators"):
        await recovery.sign(await signed(restart=replace(start, validators=(C,))), SEAT)
    with pytest.raises(Forbidden, match="no organisation"):
        await recovery.sign(await signed(restart=start), STRANGER)
    with pytest.raises(Forbidden, match="1 of 2"):
        await recovery.apply(await signed(SEAT, KEY, restart=start))
    with pytest.raises(Conflict, match="undo"):
        await recovery.apply(await signed(SEAT, SECOND, restart=replace(start, number=8)))
    await recovery.apply(await recovery.sign(await signed(SECOND, restart=start), SEAT))
    assert ChainFiles(tmp_path).read_genesis().start == start


@pytest.mark.parametrize(("limit", "value"), [("REPEATED_BLOCKS", 2), ("REPEATED_BYTES", 600)])
async def test_a_restarted_chain_brings_a_newcomer_all_blocks(tmp_path: Path, monkeypatch, limit: str, value: int) -> None:
    monkeypatch.setattr(application, limit, value)
    app = await started(tmp_path, old := FakeGeth())
    for _ in range(5):
        await decide(app)
    genesis = replace(GENESIS, start=ConsensusStart((A,), (B,), 5, app.head.block_hash))
    app, newcomer = await started(tmp_path / "a", old, genesis), await started(tmp_path / "b", new := FakeGeth(), genesis)
    assert not await app.accepts(await proposed(app, time_s=1))
    digests = {}
    for height in range(1, 6):
        block = await app.propose([])
        assert await app.accepts(block)
        _, digests[height] = await app.finalise(height, block)
        assert await newcomer.finalise(height, block) == ([], digests[height])
    assert (new.blocks, app.head.number) == (old.blocks, 7)
    assert await (await started(tmp_path / "b", new, genesis)).resume() == (4, digests[4])


async def test_the_mempool_drops_what_is_mined_and_what_never_is(app: ChainApplication) -> None:
    fields = {"chainId": 5, "gas": 21_000, "value": 0, "data": b""}
    mined, stuck, cheap = [
        await SEAT.sign_transaction(fields | {"nonce": nonce, "gasPrice": PRICE_LEAST_WEI - less})
        for nonce, less in ((0, 0), (5, 0), (1, 1))
    ]
    assert [await app.holds(raw, again=False) for raw in (mined, stuck, cheap)] == [True, True, False]
    for left in reversed(range(HELD_BLOCKS)):
        await app.finalise(app.head.number + 1, await proposed(app, transactions=(mined,)))
        assert [await app.holds(raw, again=True) for raw in (mined, stuck)] == [False, left > 0]


async def test_a_request_wakes_the_validators_only_until_its_block_comes(app: ChainApplication) -> None:
    await decide(app)
    assert [await app.holds(block_request(head), again=True) for head in range(4)] == [False, True, True, False]
    assert await app.propose([block_request(1)]) == await app.propose([])


async def test_each_decision_about_bars_is_signed_and_counts_once(app: ChainApplication, registry: AsyncMock) -> None:
    out = await signed(SEAT, SECOND, bars=ValidatorBars(1, (b"o" * 20,)))
    back = await signed(SEAT, SECOND, lost=(), bars=ValidatorBars(2))
    for bad in (back, replace(out, bars=msgspec.UNSET), replace(out, bars=ValidatorBars(1)), await signed(SEAT, SECOND, lost=())):
        assert not await app.accepts(await proposed(app, bad))
    for removal in (out, back):
        assert await app.accepts(await proposed(app, removal))
        await decide(app, removal)
        await decide(app)
        registry.assert_awaited_with(removal.bars.organisations)
        assert not await app.accepts(await proposed(app, out))


async def test_a_proposer_cannot_leave_out_its_removal_for_long(app: ChainApplication) -> None:
    removal = await signed(SEAT, SECOND, bars=ValidatorBars(1, (b"o" * 20,)))
    assert await app.holds(msgspec.json.encode(removal), again=False)
    for _ in range(application.REMOVAL_WAITS_BLOCKS):
        assert await app.accepts(await proposed(app))
        await decide(app)
    assert not await app.accepts(await proposed(app))
    assert await app.accepts(await proposed(app, removal))
    await decide(app, removal)
    assert await app.accepts(await proposed(app))


def test_without_bars_a_genesis_and_a_removal_have_the_bytes_of_release_0_8_0() -> None:
    assert GENESIS.to_bytes() == msgspec.msgpack.encode(
        ["veil/genesis.1", "test", 5, 0, GENESIS.registry, [], [[A, B], [], 0, b""]]
    )
    released = {"type": "veil/validator-removal.1", "genesis": A, "lost": [B], "restart": None, "signatures": []}
    assert msgspec.msgpack.encode(SignedRemoval(A, (B,), None)) == msgspec.msgpack.encode(released)
