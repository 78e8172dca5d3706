"""A Pod's status follows its remote Pod's, and only forward."""

from tests.unit.features.virtual_node.bound_pods import UID, bound_pod, reported
from veil.base.types import Obj
from veil.features.virtual_node.kinds import remote_name
from veil.features.virtual_node.kubelet.metrics import UseCounters
from veil.features.virtual_node.pods.status import StatusDraft, condition, holds, started_containers

RUNNING = reported("Running", {"running": {"startedAt": "1970-01-01T00:01:40Z"}}, restarts=2)


def after(pod: Obj, status: Obj, *, is_reachable: bool = True, now: str = "then") -> Obj:
    draft = StatusDraft(pod, "192.0.2.1", now)
    draft.follow({"status": status}, is_reachable=is_reachable)
    return draft.pod()


def test_the_same_report_writes_nothing() -> None:
    pod = after(bound_pod(), RUNNING)
    assert after(pod, RUNNING, now="later") == pod


def test_a_home_node_that_knows_less_takes_only_readiness_back() -> None:
    pod = after(after(bound_pod(), RUNNING), reported("Pending", {"waiting": {"reason": "ContainerCreating"}}))
    assert (pod["status"]["phase"], pod["status"]["containerStatuses"][0]["restartCount"], holds(pod, "Ready")) == (
        "Running",
        2,
        False,
    )


def test_a_container_that_ends_without_a_run_has_not_started() -> None:
    assert started_containers(after(bound_pod(), RUNNING)) == {bound_pod()["spec"]["containers"][0]["name"]}
    assert not started_containers(after(bound_pod(), {"phase": "Failed", "reason": "NodeLost"}))


def test_readiness_waits_for_the_network_and_outlasts_a_gap() -> None:
    assert not holds(after(bound_pod(), RUNNING, is_reachable=False), "Ready")
    assert holds(after(after(bound_pod(), RUNNING), RUNNING, is_reachable=False), "Ready")


def test_a_readiness_gate_is_another_partys_condition() -> None:
    pod = after(bound_pod(readinessGates=[{"conditionType": "example.org/open"}]), RUNNING)
    assert condition(pod, "Ready")["reason"] == "ReadinessGatesNotReady"
    pod["status"]["conditions"].append({"type": "example.org/open", "status": "True"})
    assert holds(after(pod, RUNNING), "Ready")


def test_a_lost_host_is_a_disruption_that_no_report_undoes() -> None:
    pod = after(after(after(bound_pod(), RUNNING), {"phase": "Failed", "reason": "NodeLost"}), RUNNING)
    assert (pod["status"]["phase"], [*pod["status"]["containerStatuses"][0]["state"]]) == ("Failed", ["terminated"])
    assert holds(pod, "DisruptionTarget")


def test_counters_grow_by_the_use_and_the_nodes_never_falls() -> None:
    used = [{"metadata": {"name": remote_name(UID)}, "containers": [{"name": "main", "usage": {"cpu": "500m", "memory": "2Ki"}}]}]
    counters, pods = UseCounters(100), [after(bound_pod(), RUNNING)]
    counter = 'container_cpu_usage_seconds_total{container="main",namespace="shop",pod="web"}'
    assert f"{counter} 5.0 110000\n" in counters.exposition(pods, used, 110)
    assert f"{counter} 15.0 130000\n" in counters.exposition(pods, used, 130)
    assert counters.exposition([], used, 140).startswith("node_cpu_usage_seconds_total 15.00")
