"""What each replica uses, from its Instance and two answers of its node."""

from typing import Any

from veil.base.types import Obj, rfc3339
from veil.features.autoscaling.rules.readings import NODE_LOST, ReplicaLoad, counts_of, loads_of, waiting_of
from veil.model.wire.peers.use import ContainerFigures, InstanceUse
from veil.secrecy.placement import reasons

RUNNING = {"phase": "Running", "ready": True, "restarts": 0, "node": "n", "peer": "p", "startedAt": rfc3339(0)}


def instance(replica: int = 0, generation: int = 1, **status: Any) -> Obj:
    spec = {"workload": "web", "generation": generation, "replica": replica}
    return {"metadata": {"name": f"web-{generation}-{replica}"}, "spec": spec, "status": RUNNING | status}


def used(cpu_ms: int) -> dict[str, InstanceUse]:
    figures = ContainerFigures(name="main", cpu_milli=999, cpu_ms=cpu_ms, memory_bytes=7)
    return {"web-1-0": InstanceUse(object_id=bytes(32), generation=1, replica=0, disk_bytes=None, containers=(figures,))}


def second_look(first: Obj, second: Obj, cpu_ms: int = 2500, now_s: float = 100) -> ReplicaLoad:
    (load,) = loads_of(1, [second], used(cpu_ms), counts_of([first], used(1000), now_s - 15), now_s)
    return load


def test_cpu_is_the_average_between_two_looks_of_one_life() -> None:
    assert loads_of(1, [instance()], used(1000), {}, 0)[0].use == {"cpu": {}, "memory": {"main": 7}}
    assert second_look(instance(), instance()).use["cpu"] == {"main": 100}
    assert second_look(instance(), instance(restarts=1)).use["cpu"] == {}
    assert second_look(instance(), instance(peer="q")).use["cpu"] == {}
    assert second_look(instance(), instance(), cpu_ms=10).use["cpu"] == {}
    assert second_look(instance(), instance(), cpu_ms=0).use["cpu"] == {"main": 999}, "a Kubernetes cluster's own average"


def test_a_start_is_no_load_but_a_replica_that_load_made_unready_is() -> None:
    def unready(since_s: float) -> Obj:
        return instance(ready=False, conditions=[{"type": "Ready", "lastTransitionTime": rfc3339(since_s)}])

    assert not second_look(instance(), instance()).is_warming
    assert second_look(unready(0), instance()).is_warming
    assert second_look(instance(), unready(90)).is_warming
    assert second_look(unready(0), unready(0), now_s=1000).is_warming
    assert not second_look(instance(), unready(900), now_s=1000).is_warming


def test_a_silent_node_s_replica_is_unknown_and_not_idle() -> None:
    waits = {"phase": "Pending", "ready": False, "node": ""}
    instances = [instance(0, reason=reasons.NODE_LOST, **waits), instance(1, reason="NoNodeFits", **waits)]
    assert NODE_LOST == reasons.NODE_LOST
    assert loads_of(3, instances, {}, {}, 0) == [ReplicaLoad(), ReplicaLoad(is_pending=True), ReplicaLoad()]
    assert waiting_of(3, instances) == 3


def test_a_replica_that_stayed_with_a_high_number_counts_and_a_surplus_does_not() -> None:
    assert waiting_of(2, [instance(1), instance(4)]) == 0
    assert len(loads_of(2, [instance(1), instance(4), instance(5)], {}, {}, 0)) == 2


def test_a_rollout_s_surge_does_not_count_as_waiting() -> None:
    assert waiting_of(1, [instance(), instance(generation=2, phase="Pending", node="")]) == 0
