"""How the bench shares processor time out between the steps of a placement."""

from bench.cost import CpuSample, by_step, with_command_first


def test_a_step_that_ends_twice_gets_the_time_before_both_ends() -> None:
    samples = [CpuSample(10.0, {"node": 5.0}), CpuSample(12.0, {"node": 6.0}), CpuSample(14.0, {"node": 10.0})]
    costs = by_step(samples, [(11.0, "evaluated"), (12.0, "decided"), (13.0, "evaluated"), (14.0, "running")])
    assert costs["evaluated"] == {"elapsed": 2.0, "node": 2.5}
    assert costs["opened"] == {"elapsed": 0.0, "node": 0.0}
    assert sum(one["node"] for one in costs.values()) == 5.0


def test_a_command_that_ends_late_counts_for_the_first_step() -> None:
    costs = {"admitted": {"command": 0.0, "other": 3.0}, "opened": {"command": 2.0, "other": -2.0}}
    assert with_command_first(costs) == {"admitted": {"command": 2.0, "other": 1.0}, "opened": {"command": 0.0, "other": 0.0}}
