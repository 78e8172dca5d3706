"""A command is killed, or its machine is slow or changes. The same command then ends with the same epoch."""

import asyncio
import errno
import itertools
import os
from pathlib import Path

import pytest

from tests.unit.secrecy.ceremony.joint.toy import wrong_in
from tests.unit.secrecy.ceremony.joint.world import (
    DRAWING_WRITES,
    DealersTable,
    assert_convicted,
    assert_names,
    restarted,
)
from veil.errors import ConfigInvalid, InternalError, StorageUnavailable
from veil.secrecy.ceremony.joint.failures import DealersMissing

pytestmark = pytest.mark.looptime

SLICES = 4


@pytest.mark.parametrize("first", range(SLICES))
@pytest.mark.long
async def test_a_kill_at_any_write_loses_nothing(tmp_path: Path, first: int) -> None:
    undisturbed = await DealersTable(tmp_path / "whole", 2).finish()
    for write in itertools.count(1 + first, SLICES):
        table = DealersTable(tmp_path / str(write), 2)
        anna, bert = table.dealers
        bert.draws_anew = write > DRAWING_WRITES  # a command that draws again by mistake would make another epoch
        outcomes = await asyncio.gather(anna.command(), restarted(bert, write))
        if outcomes[1] is None:
            break
        table.assert_finished(undisturbed, *outcomes)
    assert write > 100


@pytest.mark.long(in_ci=True)
async def test_a_kill_at_any_write_of_a_verdict_loses_neither_it_nor_the_accusation(tmp_path: Path) -> None:
    def cheated(name: str) -> DealersTable:
        table = DealersTable(tmp_path / name, 2)
        table.dealers[1].mathematics.twist, table.dealers[1].confesses = wrong_in(None, "partial"), False
        return table

    await (whole := cheated("whole")).run()
    for write in itertools.count(whole.dealers[0].writes - 24):
        anna, bert = cheated(str(write)).dealers
        outcome, _ = await asyncio.gather(restarted(anna, write), bert.command())
        if outcome is None:
            break
        await assert_convicted(outcome, anna, bert)
        assert anna.post_named("accusation")


@pytest.mark.long(in_ci=True)
async def test_all_dealers_go_on_after_their_nodes_have_lost_every_post(tmp_path: Path) -> None:
    undisturbed = await DealersTable(tmp_path / "whole").finish()
    table = DealersTable(tmp_path / "stopped")
    for kind, turn in [("play", 1), ("digest", 0), ("coin", 0), ("again", 1), ("answer", 0), ("sign", 0)]:
        table.dealers[1].stops_at = lambda step, at=(kind, turn): (step.kind, step.turn) == at
        await table.run()
        for dealer in table.dealers:
            dealer.behave()
            dealer.posts.clear()
    assert await table.finish() == undisturbed


async def test_finished_runs_and_checks_are_not_computed_again(tmp_path: Path) -> None:
    table = DealersTable(tmp_path, 2, runs=4)
    anna, bert = table.dealers
    bert.stops_at = lambda step: step.kind == "checked"
    await table.run()
    bert.behave()
    anna.mathematics.runs.clear()
    await table.finish()
    assert len(anna.mathematics.runs) == 1


@pytest.mark.parametrize("kind", ["play", "checked"])
async def test_a_dealer_never_sends_two_answers_from_one_seed(tmp_path: Path, kind: str) -> None:
    """Neither when it resumes a run, nor when it plays the kept one again."""
    table = DealersTable(tmp_path, 2)
    anna, bert = table.dealers
    bert.stops_at = lambda step: step.kind == kind
    await table.run()
    bert.behave()
    anna.mathematics.twist = wrong_in(None, 0, b"changed".ljust(32))
    refusal, waiting = await table.run()
    assert type(refusal) is InternalError
    assert_names(waiting, DealersMissing, anna)
    assert not any(content.startswith(b"changed") for content, _ in anna.posts.values())


@pytest.mark.long(in_ci=True)
async def test_a_slow_dealer_gets_the_patience_for_each_run_that_it_checks(tmp_path: Path) -> None:
    table = DealersTable(tmp_path, runs=6)
    for dealer in table.dealers:
        dealer.patience_s = 20
    table.dealers[2].mathematics.turn_s = 2.5  # a check takes 15 s, and all of them 75 s
    await table.finish()
    assert "waiting for cleo: report that it has checked the opened runs" in table.dealers[0].lines


async def test_a_node_that_is_away_for_a_while_costs_nothing(tmp_path: Path) -> None:
    table = DealersTable(tmp_path)

    async def flap() -> None:
        for down in itertools.cycle([True, False]):
            table.dealers[1].down = down
            await asyncio.sleep(0.37)

    flapping = asyncio.create_task(flap())
    await table.finish()
    flapping.cancel()


async def test_a_full_disk_is_said_and_loses_nothing(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    table = DealersTable(tmp_path, 2)
    syncs = itertools.count()

    def sync(descriptor: int) -> None:
        if next(syncs) > 50:
            raise OSError(errno.ENOSPC, "No space left on device")

    with monkeypatch.context() as patch:
        patch.setattr(os, "fsync", sync)
        assert [type(outcome) for outcome in await table.run()] == [StorageUnavailable] * 2
    await table.finish()


@pytest.mark.parametrize("damage", [Path.unlink, lambda path: path.write_bytes(b"?")], ids=["lost", "changed"])
async def test_a_dealer_with_a_damaged_transcript_signs_nothing(tmp_path: Path, damage) -> None:
    table = DealersTable(tmp_path, 2)
    anna, bert = table.dealers
    bert.stops_at = lambda step: step.kind == "head"
    await table.run()
    damage(anna.site.directory / "attempt" / "step-1")
    (refusal,) = await table.run(anna)
    assert type(refusal) is ConfigInvalid
    assert "step-1 is damaged or lost" in refusal.message
