"""The service calls the chain stopped only when a wanted block stays away, and sees a full disk coming."""

import asyncio
import shutil
from dataclasses import replace
from pathlib import Path
from unittest.mock import AsyncMock, Mock

import pytest

from veil.base.concurrency.task_set import cancel_and_wait
from veil.cluster.members_chain.files import ChainFiles
from veil.cluster.members_chain.programs.comet import PRECOMMIT, PREVOTE, CometPeer, VotingState, VotingStep
from veil.cluster.members_chain.programs.comet_setup import comet_id
from veil.cluster.members_chain.registry import ValidatorSeat
from veil.cluster.members_chain.rules.allowance import FULL_GWEI, AccountState
from veil.cluster.members_chain.status import willing_voters
from veil.cluster.members_chain.validator import is_majority
from veil.cluster.members_chain.watch import blocks
from veil.cluster.members_chain.watch.blocks import LOOK_S, PROVING_BLOCKS, REST_AFTER_S, REST_PAUSES, BlockWatch
from veil.cluster.members_chain.watch.disk import DAY_S, disk_forecast, note_free_space
from veil.cluster.members_chain.watch.empty_blocks import EmptyBlocks
from veil.cluster.members_chain.watch.probes import LONG_CUT_PROBES, PROBE_S, ProbeResults
from veil.cluster.members_chain.watch.verdict import read_verdict

A, B, C = KEYS = (b"a", b"b", b"c")
RESTING = VotingState(VotingStep(1, 0), dict.fromkeys(KEYS, 60), {}, {})


class WatchedChain:
    """Has three validators, and the watch runs beside the first."""

    def __init__(self, path: Path) -> None:
        self.path, self.now_s, self.head = path, 0, Mock(number=0, time_s=0)
        self.comet, self.geth, self.registry = AsyncMock(), AsyncMock(), AsyncMock()
        self.comet.voting.return_value, self.comet.is_catching_up.return_value = RESTING, False
        self.comet.peers.return_value = [CometPeer(key.hex(), "", comet_id(key)) for key in (B, C)]
        self.geth.account.return_value = AccountState(FULL_GWEI, 1)
        self.registry.least_version.return_value, self.registry.turns_end_s.return_value = (0, 9, 0), 0
        self.registry.membership.return_value = Mock(accounts=[A])
        clock = Mock(now_s=lambda: self.now_s, monotonic_s=lambda: self.now_s)
        self.application = Mock(head=self.head, peer_ahead_s=0, offered_s=0)
        self.watch = BlockWatch(path, A, self.application, self.comet, EmptyBlocks(self.geth, self.registry, A), clock)

    async def is_stopped_after(self, seconds: int, *, step_s: int = 1, makes_blocks: bool = False) -> bool:
        for _ in range(0, seconds, step_s):
            self.now_s += step_s
            if makes_blocks and self.comet.broadcast.called:
                self.comet.broadcast.reset_mock()
                self.head.number, self.head.time_s = self.head.number + 1, self.now_s
            await self.watch.look()
        return read_verdict(self.path).stopped_at is not None


@pytest.fixture
async def chain(tmp_path: Path) -> WatchedChain:
    chain = WatchedChain(tmp_path / "verdict")
    await chain.is_stopped_after(5, makes_blocks=True)
    return chain


async def test_the_verdict_reports_a_slow_clock_until_it_is_set(chain: WatchedChain) -> None:
    chain.application.peer_ahead_s = 298
    await chain.watch.look()
    assert "298 s ahead" in read_verdict(chain.path).clock_problem
    chain.application.peer_ahead_s = 0
    await chain.watch.look()
    assert read_verdict(chain.path).clock_problem == ""


async def test_an_idle_chain_rests_until_the_next_term(chain: WatchedChain) -> None:
    assert not await chain.is_stopped_after(3500, step_s=100)
    assert not chain.comet.broadcast.called
    await chain.is_stopped_after(900, step_s=100, makes_blocks=True)
    assert chain.head.number == PROVING_BLOCKS + 1


@pytest.mark.looptime
@pytest.mark.parametrize("event", ["none", "transaction", "cut"])
async def test_looks_and_probes_are_rarer_only_at_rest(chain: WatchedChain, monkeypatch, event: str) -> None:
    monkeypatch.setattr(blocks, "answers", probe := AsyncMock(return_value=True))
    chain.comet.peers.return_value = [peer._replace(quiet_s=60) for peer in chain.comet.peers.return_value]
    chain.now_s += REST_AFTER_S
    loops = [asyncio.create_task(loop) for loop in (chain.watch.run(), chain.watch.until_a_connection_blocks())]
    await asyncio.sleep(0.5)
    if event == "transaction":
        chain.application.offered_s = chain.now_s
    probe.return_value = event != "cut"
    await asyncio.sleep(REST_PAUSES * PROBE_S)
    probe.reset_mock()
    chain.comet.voting.reset_mock()
    await asyncio.sleep(60)
    await cancel_and_wait(*loops)
    pauses = 60 / (REST_PAUSES if event == "none" else 1)
    assert (chain.comet.voting.call_count, probe.call_count) == (pauses / LOOK_S, 2 * pauses / PROBE_S)


@pytest.mark.parametrize("need", ["release", "turn", "gas"])
async def test_what_counts_on_the_chains_time_keeps_the_short_pause(chain: WatchedChain, need: str) -> None:
    asked, answer = {
        "release": (chain.registry.least_version, (0, 8, 0)),
        "turn": (chain.registry.turns_end_s, 120),
        "gas": (chain.geth.account, AccountState(0, 1)),
    }[need]
    asked.return_value = answer
    await chain.is_stopped_after(65, makes_blocks=True)
    assert chain.head.number == PROVING_BLOCKS + 3


async def test_a_lost_connection_stops_the_chain_only_while_no_block_comes(chain: WatchedChain) -> None:
    chain.comet.peers.return_value.pop()
    assert [await chain.is_stopped_after(2) for _ in range(2)] == [False, True]
    assert not await chain.is_stopped_after(5, makes_blocks=True)
    assert not await chain.is_stopped_after(60), "the votes come through another machine"


@pytest.mark.parametrize(("power", "is_stopped"), [(30, False), (60, True)])
async def test_a_lost_connection_counts_by_its_power(chain: WatchedChain, power: int, is_stopped: bool) -> None:
    chain.comet.voting.return_value = replace(RESTING, validators={A: 60, B: 60, C: power})
    chain.comet.peers.return_value.pop()
    assert await chain.is_stopped_after(5) == is_stopped


async def test_a_withheld_vote_stops_the_chain_and_this_machines_own_pause_does_not(chain: WatchedChain) -> None:
    chain.comet.voting.return_value = replace(RESTING, has_begun=True)
    assert not await chain.is_stopped_after(120, step_s=60)
    assert await chain.is_stopped_after(8)


async def test_slow_votes_get_more_time_but_not_for_ever(chain: WatchedChain) -> None:
    for number in range(4):
        chain.comet.voting.return_value = replace(RESTING, has_begun=True, votes={B: VotingStep(1, number)})
        assert await chain.is_stopped_after(6) == (number == 3)


def test_the_validator_that_holds_a_block_up_is_named() -> None:
    prevote, precommit = VotingStep(1, 3, PREVOTE), VotingStep(1, 3, PRECOMMIT)
    behind = replace(RESTING, votes={A: precommit, B: precommit, C: prevote})
    against = replace(RESTING, at=prevote, votes=dict.fromkeys(KEYS, prevote), in_favour=frozenset({A, B}))
    assert willing_voters(behind) == willing_voters(against) == {A, B}


def test_only_a_quiet_machine_that_has_answered_before_is_cut_off() -> None:
    peers, probes = [CometPeer("cut", "", "", 9), CometPeer("nat", "", "", 9), CometPeer("busy", "", "", 0)], ProbeResults()
    usual = {"cut": True, "nat": False, "busy": True}
    assert not probes.note(peers, usual)
    for _ in range(LONG_CUT_PROBES):
        assert not probes.note(peers, dict.fromkeys(usual, False))
        assert probes.cut_off == {"cut"}
    assert probes.note(peers, usual)
    assert not probes.cut_off


def test_a_majority_counts_neither_witnesses_nor_copied_keys() -> None:
    seats = [ValidatorSeat(b"", "", key) for key in (A, A, B)] + [ValidatorSeat(b"", "", C, is_witness=True)]
    assert [is_majority(keys, seats) for keys in ({A, B}, {A}, {B, C})] == [True, False, False]
    assert not is_majority({A}, seats[1:])


@pytest.mark.parametrize(
    ("free_gib", "warning"),
    [((33, 32, 31, 30), "about 30 days"), ((93, 92, 91, 90), ""), ((90, 90, 5, 5), ""), ((0.5,), "512 MiB free")],
)
def test_a_disk_that_fills_warns_weeks_ahead(tmp_path: Path, monkeypatch, free_gib: tuple[float, ...], warning: str) -> None:
    files = ChainFiles(tmp_path)
    for day, gib in enumerate(free_gib):
        monkeypatch.setattr(shutil, "disk_usage", Mock(return_value=Mock(free=int(gib * 2**30))))
        for second in range(2):
            note_free_space(files, day * DAY_S + second)
    shown = disk_forecast(files).warning
    assert shown.endswith(warning) if warning else not shown
