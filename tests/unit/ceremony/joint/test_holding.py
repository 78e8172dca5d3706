"""What a joint ceremony refuses before it posts anything."""

from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from tests.unit.ceremony.joint.world import COMMITTEE, IDENTITIES, DealersTable
from veil.ceremony.joint.holding import JointRequest, hold_jointly
from veil.ceremony.joint.limits import RUNS_MAX
from veil.ceremony.keyplan import KeyPlan
from veil.errors import InvalidInput
from veil.fhe.evaluation.probe import Reachable
from veil.types import Digest, Epoch

PEERS = [identity.peer_id for identity in IDENTITIES]
PLAN = KeyPlan(threshold=2, parameters="plain", candidates=(2,))
CLASS = Digest(bytes(32))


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
    reachable = Reachable(parameters="plain", inputs=CLASS, classes=(CLASS,), pinned=True)
    with pytest.raises(InvalidInput, match=words):
        await hold_jointly(replace(request, **change), anna.site, reachable=reachable, out=anna.out)
    assert not anna.posts
    assert not anna.site.directory.exists()
