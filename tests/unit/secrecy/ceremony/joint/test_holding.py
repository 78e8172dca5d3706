"""What a joint ceremony refuses before it posts anything, and when its dealers are twins."""

from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from tests.unit.secrecy.ceremony.joint.world import COMMITTEE, IDENTITIES, DealersTable
from veil.base.types import Epoch
from veil.errors import InvalidInput
from veil.model.wire.dealers import TWIN_RUNS
from veil.secrecy.ceremony.joint.holding import JointRequest, hold_jointly, runs_of
from veil.secrecy.ceremony.joint.limits import RUNS_DEFAULT, RUNS_MAX
from veil.secrecy.ceremony.keyplan import KeyPlan

PEERS = [identity.peer_id for identity in IDENTITIES]
PLAN = KeyPlan(threshold=2, parameters="plain", candidates=(2,))
OF_MEMBERS = JointRequest(plan=PLAN, committee=COMMITTEE, epoch=Epoch(1), dealers=dict.fromkeys(PEERS[:3], "one"))


@pytest.mark.parametrize(
    ("change", "words"),
    [
        ({"runs": 1}, "RUNS_MIN=2"),
        ({"runs": RUNS_MAX + 1}, "RUNS_MAX=64 runs, not 65"),
        ({"dealers": {PEERS[0]: "anna"}}, "DEALERS_MIN=2"),
        ({"dealers": dict.fromkeys([*PEERS, bytes(32)], "one")}, "DEALERS_MAX=5 dealers, not 6"),
        ({"dealers": {PEERS[1]: "bert", PEERS[2]: "cleo"}}, "not one of the dealers bert, cleo"),
        ({"plan": replace(PLAN, seals_marks=False)}, "only epochs that seal their marks"),
        ({}, "no one-time key for epoch 1"),
    ],
)
async def test_an_impossible_request_is_refused(tmp_path: Path, change: dict[str, Any], words: str) -> None:
    anna = DealersTable(tmp_path, 2).dealers[0]
    request = JointRequest(plan=PLAN, committee=COMMITTEE, epoch=Epoch(1), dealers={PEERS[0]: "anna", PEERS[1]: "bert"})
    with pytest.raises(InvalidInput, match=words):
        await hold_jointly(replace(request, **change), anna.site, out=anna.out)
    assert not anna.posts
    assert not anna.site.directory.exists()


@pytest.mark.parametrize(
    ("change", "runs"),
    [
        ({}, TWIN_RUNS),
        ({"runs": 4}, 4),
        ({"all_read_twins": False}, RUNS_DEFAULT),
        ({"dealers": dict.fromkeys(PEERS[:2], "one")}, RUNS_DEFAULT),
        ({"dealers": dict.fromkeys(PEERS[1:4], "one")}, RUNS_DEFAULT),
    ],
)
def test_dealers_are_twins_where_they_may(tmp_path: Path, change: dict[str, Any], runs: int) -> None:
    assert runs_of(replace(OF_MEMBERS, **change), tmp_path) == runs


@pytest.mark.looptime
@pytest.mark.parametrize("runs", [TWIN_RUNS, RUNS_DEFAULT])
async def test_an_unfinished_ceremony_stays_what_it_is(tmp_path: Path, runs: int) -> None:
    table = DealersTable(tmp_path, runs=runs)
    table.dealers[1].stops_at = lambda step: True
    await table.run()
    assert runs_of(replace(OF_MEMBERS, all_read_twins=runs != TWIN_RUNS), table.dealers[0].site.directory) == runs
