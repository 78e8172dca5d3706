"""Policies that follow each change are those that a fresh table reads, at a cost that other workloads do not raise."""

from random import Random

import pytest

from tests.doubles.lines import lines_counted
from tests.seeds import SEED
from veil.base.types import Obj
from veil.model.manifest.network.network_policies import PolicyTable


def workload(name: str, labels: Obj, port: int = 80) -> Obj:
    container = {"name": "main", "image": "busybox", "ports": [{"name": "http", "containerPort": port}]}
    return {"metadata": {"namespace": "a", "name": name, "labels": labels}, "spec": {"template": {"containers": [container]}}}


def some_labels(dice: Random) -> Obj:
    return {key: dice.choice("xy") for key in dice.sample(["app", "tier"], dice.randint(0, 2))}


def some_pods(dice: Random) -> Obj:
    expression = {"key": "app", "operator": dice.choice(["In", "NotIn", "Exists", "DoesNotExist"]), "values": ["x"]}
    return {"podSelector": {"matchLabels": some_labels(dice), "matchExpressions": [expression] * (dice.random() < 0.2)}}


def some_policy(dice: Random) -> Obj:
    direction, end = dice.choice([("ingress", "from"), ("egress", "to")])
    rule = {end: [some_pods(dice) for _ in range(dice.randrange(3))], "ports": [{"port": dice.choice([80, "http"])}]}
    return {"spec": some_pods(dice) | {direction: [rule]}}


def test_a_table_that_follows_changes_is_a_fresh_one(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("veil.model.manifest.network.network_policies.POLICIES_MAX", 3)
    dice, table = Random(SEED), PolicyTable("a", lambda _: ())
    workloads: dict[str, Obj | None] = {}
    policies: dict[str, Obj | None] = {}
    for _ in range(400):
        name, stays, unread = dice.choice("abcd"), dice.random() < 0.8, int(dice.random() < 0.1)
        if dice.random() < 0.7:
            workloads[name] = workload(name, some_labels(dice), dice.choice([80, 81])) if stays else None
            found = table.update({name: workloads[name]}, {}, unread=unread)
        else:
            policies[name] = some_policy(dice) if stays else None
            found = table.update({}, {name: policies[name]}, unread=unread)
        assert found == PolicyTable("a", lambda _: ()).update(workloads, policies, unread=unread), f"seed {SEED}"


def test_a_policy_and_its_workload_cost_the_same_among_many_workloads() -> None:
    def lines(count: int) -> float:
        table = PolicyTable("a", lambda _: ())
        table.update({f"w{at}": workload(f"w{at}", {"tier": "x"}) for at in range(count)}, {}, unread=0)
        with lines_counted() as meter:
            began, labels = meter(), {"tier": "x", "app": "new"}
            table.update({}, {"new": {"spec": {"podSelector": {"matchLabels": labels}}}}, unread=0)
            table.update({"new": workload("new", labels)}, {}, unread=0)
            return meter() - began

    assert lines(200) < 1.1 * lines(5)
