"""A template gets no more than it has requested, also one that no API has checked."""

import pytest

from tests.unit.host.agent.plan.full_template import asked
from veil.host.agent.machine.disk_use import Held, excess
from veil.host.runtime.isolation import VISIBLE_GPUS

MAIN = {"name": "main", "image": "busybox"}


@pytest.mark.parametrize("names", [[], [VISIBLE_GPUS], [VISIBLE_GPUS, f"{VISIBLE_GPUS}=all,"]])
def test_no_variable_gives_a_gpu(names: list[str]) -> None:
    container = MAIN | {"env": [{"name": name, "value": "all"} for name in names]}
    plan = asked({"containers": [container], "initContainers": [container | {"name": "first"}]})
    for planned in plan.everything:
        assert [value for name, value in planned.spec.env.items() if VISIBLE_GPUS in name] == ["void"]


@pytest.mark.parametrize("own", [True, False])
def test_a_claim_of_size_zero_gives_a_stranger_no_room(own: bool) -> None:
    container = MAIN | {"volumeMounts": [{"name": "data", "mountPath": "/data"}]}
    plan = asked({"containers": [container], "volumes": [{"name": "data", "claim": {"size": 0}}]}, own=own)
    assert bool(excess(plan, Held(containers={}, volumes={}, memory={}, claims={"data": 1 << 20}))) is not own
