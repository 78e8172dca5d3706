"""A cheat that stops after the pick gets no second chance, and an honest dealer that crashed there comes back."""

from pathlib import Path

import pytest

from tests.unit.secrecy.ceremony.joint.toy import wrong_in
from tests.unit.secrecy.ceremony.joint.world import CommandKilled, DealersTable, SeatedDealer, assert_names
from veil.model.wire.nodes import KeyEpoch
from veil.model.wire.peers.joint_ceremony import StepKind
from veil.secrecy.ceremony.joint.attempt import CeremonyAttempt
from veil.secrecy.ceremony.joint.failures import DealerRefused, DealersMissing
from veil.secrecy.ceremony.joint.files import CeremonyFiles, forget_abandoned
from veil.secrecy.ceremony.joint.lifecycle import give_up
from veil.secrecy.ceremony.joint.steps import COIN
from veil.secrecy.ceremony.joint.transcript import DealerTranscript

pytestmark = pytest.mark.looptime

ATTEMPTS = 4


def kept_run(dealer: SeatedDealer) -> int:
    agreed = dealer.files.hellos()
    assert agreed is not None
    attempt = CeremonyAttempt(dealer.site.cluster, agreed.hellos)
    return attempt.pick_run(DealerTranscript(attempt, dealer.identity, dealer.files).whole(COIN))


def refused_by(dealer: SeatedDealer) -> list[str]:
    return [one.name for one in dealer.table.dealers if dealer.files.stops_of(one.peer, besides=None)]


async def signed_in_attempt(directory: Path, seed: int) -> int | None:
    """Bert deviates in the first of two runs, and opens no seed unless that run is kept. Anna tries again and again."""
    table = DealersTable(directory, 2, seed=seed)
    bert = table.dealers[1]
    bert.mathematics.twist = wrong_in(0, 0)
    for attempt in range(ATTEMPTS):
        bert.stops_at = lambda step: step.kind == "open" and kept_run(bert) != 0
        if isinstance((await table.run())[0], KeyEpoch):
            return attempt
        bert.behave()
        for dealer in table.dealers:
            await give_up(dealer.site)
        for path in (bert.site.directory / "stopped").glob("*"):
            path.unlink()
    return None


@pytest.mark.long(in_ci=True)
@pytest.mark.parametrize("defended", [True, pytest.param(False, marks=pytest.mark.long)])
async def test_no_series_of_attempts_gives_a_cheat_more_than_its_first_chance(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, defended: bool
) -> None:
    if not defended:
        monkeypatch.setattr(CeremonyFiles, "stops_of", lambda self, dealer, besides: [])
    found = {await signed_in_attempt(tmp_path / str(seed), seed) for seed in range(6)}
    assert (found == {0, None}) if defended else (found - {0, None})


@pytest.mark.long(in_ci=True)
@pytest.mark.parametrize("kind", ["coin", "open"])
@pytest.mark.parametrize("end", ["given up", "forgotten"])
async def test_a_new_ceremony_refuses_the_dealer_that_stopped_until_its_record_is_deleted(
    tmp_path: Path, kind: StepKind, end: str
) -> None:
    table = DealersTable(tmp_path)
    anna, bert, cleo = table.dealers
    cleo.stops_at = lambda step: step.kind == kind
    assert_names((await table.run())[0], DealersMissing, cleo, saying="refuses")
    cleo.behave()
    for dealer in table.dealers:
        assert await give_up(dealer.site) if end == "given up" else forget_abandoned(dealer.site.directory, older_than_s=-1)
    for dealer, outcome in zip((anna, bert), await table.run(anna, bert), strict=True):
        assert_names(outcome, DealerRefused, cleo, saying=str(dealer.files.stops_of(cleo.peer, besides=None)[0]))
    for path in tmp_path.glob("*/ceremony/stopped/*"):
        path.unlink()
    await table.finish()


@pytest.mark.parametrize("kind", ["coin", "open"])
async def test_a_dealer_that_crashed_runs_its_command_again_and_leaves_no_record(tmp_path: Path, kind: StepKind) -> None:
    table = DealersTable(tmp_path)
    anna, _, cleo = table.dealers
    cleo.stops_at = lambda step: step.kind == kind
    await table.run()
    assert refused_by(anna) == ["cleo"]
    cleo.behave()
    await table.finish()
    assert not any(map(refused_by, table.dealers))


@pytest.mark.parametrize("kind", ["hash", "checked", "answer"])
async def test_a_stop_before_the_coins_or_after_the_checks_leaves_no_record(tmp_path: Path, kind: StepKind) -> None:
    table = DealersTable(tmp_path, 2)
    anna, bert = table.dealers
    bert.stops_at = lambda step: step.kind == kind
    await table.run()
    await give_up(anna.site)
    assert refused_by(anna) == []


async def test_a_dealer_that_gives_up_before_its_own_checks_refuses_all_others(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A cheat can open its seeds, and then ask the others to start again."""
    table = DealersTable(tmp_path)
    anna = table.dealers[0]

    def interrupted(self: CeremonyFiles) -> int:
        raise CommandKilled

    monkeypatch.setattr(CeremonyFiles, "checked", interrupted)
    await table.run()
    await give_up(anna.site)
    assert refused_by(anna) == ["bert", "cleo"]
