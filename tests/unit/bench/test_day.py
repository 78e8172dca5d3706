"""The shortest simulated day has every event of the long one, and its checks can fail."""

import json

import pytest

from bench.day.__main__ import main
from bench.day.replicas import Replicas
from bench.day.timeline import Timeline
from veil.base.types import Generation, ObjectId, PeerId, ReplicaKey


@pytest.mark.long
def test_the_shortest_day_places_all_that_fits_once(capsys: pytest.CaptureFixture[str]) -> None:
    """The day of this seed spreads 50 replicas, so the lost site has some whichever nodes win the ties."""
    assert main(["--nodes", "20", "--workloads", "6", "--hours", "0.15", "--seed", "3", "--json"]) == 0
    found = json.loads(capsys.readouterr().out)
    assert found["unplaced"] == {"nowhere": 2}
    assert {"arrival", "burst", "daemonset", "one node", "lost site"} <= found["waiting_s"].keys()
    assert found["waiting_s"]["lost site"]["median"] > 25, "no replica is given away before its lease has ended"
    assert found["busiest_member"]["cores_in_that_minute"]["evaluator"] > 0


def test_a_replica_that_starts_beside_its_holder_is_counted() -> None:
    replicas, key = Replicas(Timeline()), ReplicaKey(ObjectId(bytes(32)), Generation(1), 0)
    for holder in (b"one", b"another"):
        replicas.started(key, PeerId(holder))
    assert replicas.twice == [key]
