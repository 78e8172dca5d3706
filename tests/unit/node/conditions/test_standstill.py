"""A node notices by itself that its chain stands, sends nothing meanwhile, and says what that means. In virtual time."""

import asyncio
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any
from unittest.mock import AsyncMock, Mock

import pytest

from tests.doubles.clocks import LoopClock
from tests.unit.cluster.chain.transactions.pool import GethPool, Pooled
from tests.unit.node.world import OPERATOR, World
from veil.cluster.chain.client import RegistryChain
from veil.cluster.chain.missing_blocks import MissingBlocks
from veil.cluster.chain.standstill import Standstill
from veil.cluster.chain.transactions.signer import LocalSigner
from veil.cluster.mesh.ports import PeerState
from veil.errors import ChainStands, ChainUnavailable, DeadlineExceeded
from veil.model.wire.policy import ClusterPolicy, write_policy
from veil.node.conditions import standstill
from veil.node.conditions.health import ConditionVerdict
from veil.node.conditions.readiness import Readiness
from veil.node.conditions.standstill import STANDSTILL_KEPT_S, THE_VOTE, StandstillWatch, blocks_come
from veil.node.loop import LevelLoop
from veil.secrecy.objects.outcomes import while_sending

pytestmark = pytest.mark.looptime


class DatedChain(GethPool):
    """Remembers its blocks, and writes each into a projection."""

    def __init__(self, *, on_demand: bool = False) -> None:
        super().__init__()
        self.world, self.on_demand, self.is_away, self.calls = World(), on_demand, False, 0
        self._blocks: dict[str, dict[str, str]] = {}

    async def mine(self, count: int, gap_s: float, *, busy: bool = False) -> None:
        for _ in range(count):
            await asyncio.sleep(gap_s)
            self._mine(busy=busy)

    def _mine(self, *, busy: bool = False) -> None:
        used = hex(len(self.kept) + busy)
        super()._mine()
        self._blocks[hex(self.block)] = {"number": hex(self.block), "timestamp": hex(int(LoopClock().now_s())), "gasUsed": used}
        self.world.write(lambda writer: None)

    def _add(self, new: Pooled) -> str:
        super()._add(new)
        if self.on_demand:
            self._mine()
        return new.hash

    def _result(self, method: str, *params: Any) -> Any:
        self.calls += 1
        if self.is_away:
            raise ConnectionRefusedError
        is_past = method == "eth_getBlockByNumber" and params[0] != "latest"
        return self._blocks[params[0]] if is_past else super()._result(method, *params)


@asynccontextmanager
async def watching(
    pool: DatedChain, directory: Path, changed: Callable[[], None] = lambda: None
) -> AsyncIterator[tuple[RegistryChain, StandstillWatch]]:
    clock, world = LoopClock(), pool.world
    chain = RegistryChain("http://pool.invalid", OPERATOR, LocalSigner.generate(), clock=clock)
    chain.endpoints.current()._exchange = pool.exchange  # type: ignore[method-assign]
    blocks = MissingBlocks(chain.sender, clock)
    watch = StandstillWatch(
        directory=directory, blocks=blocks, projection=world.projection, mesh=world.mesh, clock=clock, on_change=changed
    )
    chain.set_standstill_source(watch.standstill)
    task = asyncio.create_task(watch.run())
    try:
        yield chain, watch
        assert not task.done()
    finally:
        task.cancel()
        await asyncio.wait([task])
        await chain.close()


@pytest.mark.parametrize(("gap_s", "busy", "within_s"), [(1, False, 13), (1, True, 13), (12, True, 67)])
async def test_a_node_that_sent_nothing_notices_and_refuses(tmp_path: Path, gap_s: int, busy: bool, within_s: int) -> None:
    pool, changed = DatedChain(), Mock()
    await pool.mine(35, gap_s, busy=busy)
    async with watching(pool, tmp_path, changed) as (chain, watch):
        await pool.mine(1, gap_s, busy=busy)
        pool.calls = 0
        await pool.mine(4, 3 * gap_s, busy=busy)
        assert (pool.calls, changed.call_count) == (0, 0), "blocks that are a little late cost nothing"
        await asyncio.sleep(within_s)
        assert (chain.standstill, changed.call_count, watch.is_live()) == (Standstill(40), 1, False)
        with pytest.raises(ChainStands, match="needs a block, and the chain stands at block 40"):
            await chain.set_policy(b"vote")
        await asyncio.sleep(120)
        await pool.mine(1, 0)
        assert (watch.standstill(), [mined.data for mined in pool.mined]) == (None, [b""])
        await asyncio.sleep(4)
        assert changed.call_count == 2


@pytest.mark.parametrize("busy", [True, False])
async def test_an_idle_chain_that_mines_on_demand_never_stands(tmp_path: Path, busy: bool) -> None:
    pool, changed = DatedChain(on_demand=True), Mock()
    await pool.mine(40, 1, busy=busy)
    async with watching(pool, tmp_path, changed):
        await asyncio.sleep(300)
    assert (changed.call_count, len(pool.mined)) == (0, 1)


async def test_a_sent_transaction_ends_as_unknown_once_the_chain_stands(tmp_path: Path) -> None:
    pool = DatedChain()
    await pool.mine(3, 0, busy=True)
    async with watching(pool, tmp_path) as (chain, _):
        await asyncio.sleep(100)
        assert not pool.offered
        async with asyncio.timeout(15):
            with pytest.raises(DeadlineExceeded, match="was sent, and the chain stands") as caught:
                await chain.set_policy(b"vote")
        assert "outcome is unknown" in caught.value.hint


async def test_a_write_that_a_shutdown_cuts_off_is_not_called_failed(tmp_path: Path) -> None:
    async with watching(DatedChain(), tmp_path) as (chain, _):
        write = asyncio.create_task(chain.set_policy(b"vote"))
        await asyncio.sleep(1)
    with pytest.raises(DeadlineExceeded, match="whether it is stored is not known"), while_sending("it"):
        await write


async def test_a_node_that_restarts_on_day_three_knows_it_until_its_endpoint_fails(tmp_path: Path) -> None:
    pool = DatedChain()
    await pool.mine(5, 1)
    for _ in range(3):
        await asyncio.sleep(86400)
        async with watching(pool, tmp_path) as (_, watch):
            await asyncio.sleep(13)
            assert (watch.standstill(), len(pool.kept)) == (Standstill(5), 1)
            pool.is_away = True
            await asyncio.sleep(STANDSTILL_KEPT_S)
            assert watch.standstill() is None
        pool.is_away = False


async def test_on_the_members_chain_the_own_service_decides(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "chain").mkdir()
    (tmp_path / "chain/genesis").touch()
    status = Mock(height=2, is_stopped=False, catching_up=False, needed=1, validators=[Mock(is_connected=True)], silent=["lab"])
    monkeypatch.setattr(standstill, "chain_status", service := AsyncMock(return_value=status))
    pool = DatedChain()
    await pool.mine(2, 1)
    async with watching(pool, tmp_path) as (_, watch):

        async def after(wait_s: float) -> tuple[Standstill | None, bool]:
            await asyncio.sleep(wait_s)
            return watch.standstill(), watch.is_live()

        assert await after(100) == (None, True)
        status.height, status.is_stopped = 3, True
        assert await after(4) == (None, False), "the projection lacks the last block"
        await pool.mine(1, 0)
        service.side_effect = ChainUnavailable("it restarts")
        assert await after(5) == (Standstill(3, ("lab",)), False)
        assert await after(STANDSTILL_KEPT_S) == (None, False)
    assert pool.calls == 0


@pytest.mark.parametrize(
    ("has_channel", "heard", "words", "lacks"),
    [(True, 2, "Workloads go on", 0), (False, 2, THE_VOTE, 1), (True, 1, "reaches no majority", 1)],
)
def test_the_condition_and_readiness_say_whether_workloads_go_on(has_channel: bool, heard: int, words: str, lacks: int) -> None:
    policy = write_policy(ClusterPolicy(channel=b"c" * 20, channel_standby=True, least_version=(0, 9, 0))) if has_channel else b""
    nodes = {number: Mock(peer=number, organisation=number, state=PeerState.ALIVE, is_small=False) for number in range(3)}
    projection, mesh = (
        Mock(members=lambda: nodes, policy=lambda: policy),
        Mock(peer_id=0, members=lambda: [*nodes.values()][:heard]),
    )
    projection.organisations.return_value = [Mock(seat=number) for number in nodes]
    verdict = blocks_come(Standstill(7, ("lab",)), projection, mesh)
    assert isinstance(verdict, ConditionVerdict)
    assert (verdict.is_ok, "lab is silent" in verdict.message, words in verdict.message) == (False, True, True)
    assert Readiness(lambda: {"BlocksCome": verdict}).lacks() == ["BlocksCome: WorkloadsWait"] * lacks


async def test_a_loop_whose_write_waits_stays_quick_and_quiet(caplog: pytest.LogCaptureFixture) -> None:
    work = AsyncMock(side_effect=Standstill(7).refusal())
    loop = LevelLoop("anchors", work)
    task = asyncio.create_task(loop.run())
    await asyncio.sleep(20)
    loop.poke()
    await asyncio.sleep(0.01)
    task.cancel()
    await asyncio.wait([task])
    assert (work.await_count, caplog.text) == (2, "")
