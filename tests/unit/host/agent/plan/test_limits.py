"""A request is reserved, and only a limit limits."""

from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from tests.unit.host.agent.host import Host, instance
from veil.base.types import Figures
from veil.host.agent.machine.disk_use import Held, excess, requested_bytes
from veil.host.agent.plan.spec import InstancePlan, LogPaths, Surroundings, plan_instance
from veil.secrecy.objects.split import without_figures

MIB = 1 << 20
FIGURES = {"cpu": "250m", "memory": "64Mi", "ephemeral-storage": "1Mi"}
SHARE = Figures(cpu_milli=4000, memory_bytes=4096 * MIB, disk_bytes=0, gpu_count=0)
NODE = Surroundings(node="n", log_paths=LogPaths(Path("/logs")), volumes_home=Path("/volumes"), network_home=None, share=SHARE)
AS_RELEASED = replace(NODE, requests_are_limits=True)


def container(name: str, resources: Any, **fields: Any) -> dict[str, Any]:
    return {"name": name, "image": "app:1", "resources": resources, **fields}


def planned(main: dict[str, Any], node: Surroundings = NODE, *, is_old: bool = False, **fields: Any) -> InstancePlan:
    template, resources = without_figures({"containers": [main], **fields}, was_reserved_only=is_old)
    return plan_instance(replace(instance(), spec=template, resources=resources), node)


def test_a_request_is_a_weight_and_no_limit() -> None:
    plan = planned(container("main", {"requests": FIGURES}))
    spec = plan.containers[0].spec
    assert (spec.cpu_milli, spec.memory_bytes, spec.cpu_request_milli, spec.memory_request_bytes) == (0, 0, 250, 64 * MIB)
    assert requested_bytes(plan) == MIB
    assert not excess(plan, Held(containers={"main": 9 * MIB}, volumes={}, memory={}))


def test_each_resource_has_its_own_limit() -> None:
    plan = planned(container("main", {"requests": FIGURES, "limits": {"memory": "128Mi", "ephemeral-storage": "2Mi"}}))
    spec = plan.containers[0].spec
    assert (spec.cpu_milli, spec.memory_bytes, spec.cpu_request_milli, spec.memory_request_bytes) == (0, 128 * MIB, 250, 0)
    assert excess(plan, Held(containers={"main": 9 * MIB}, volumes={}, memory={}))


def test_a_workload_that_is_stored_without_its_authors_figures_keeps_its_limits() -> None:
    spec = planned(container("main", {"requests": FIGURES}), is_old=True).containers[0].spec
    assert (spec.cpu_milli, spec.memory_bytes) == (250, 64 * MIB)


@pytest.mark.parametrize(("limits", "limit_bytes"), [({}, 0), ({"memory": "32Mi"}, 64 * MIB), ({"memory": "1Ti"}, 0)])
def test_no_init_container_has_a_limit_below_its_own_or_above_what_is_reserved(limits: Any, limit_bytes: int) -> None:
    plan = planned(container("main", {"limits": FIGURES}), initContainers=[container("first", {"limits": limits})])
    assert plan.inits[0].spec.memory_bytes == limit_bytes


def test_a_program_is_told_the_share_as_its_limit_and_a_running_one_is_not_replaced_for_that() -> None:
    volume = {"name": "about", "secret": {"files": {}, "fields": {"limit": "$(limits.memory/1Mi/main)"}}}
    variables = [{"name": "GOMAXPROCS", "value": "$(limits.cpu/1/)"}]
    main = container("main", {"requests": FIGURES}, env=variables, volumeMounts=[{"name": "about", "mountPath": "/about"}])
    present, released = (planned(main, node, volumes=[volume]) for node in (NODE, AS_RELEASED))
    assert [plan.containers[0].spec.env["GOMAXPROCS"] for plan in (present, released)] == ["4", "1"]
    assert [plan.template["volumes"][0]["secret"]["files"]["limit"] for plan in (present, released)] == ["4096", "64"]
    assert present.containers[0].digest == released.containers[0].digest


@pytest.mark.looptime
@pytest.mark.parametrize(("is_own", "limit_bytes"), [(False, 64 * MIB), (True, 0)])
async def test_docker_has_no_group_for_guests_so_their_requests_are_limits(host: Host, is_own: bool, limit_bytes: int) -> None:
    host.runtime.name = "docker"
    await host.restart_agent()
    template, resources = without_figures({"containers": [container("main", {"requests": FIGURES})]}, was_reserved_only=False)
    host.want(replace(instance(), spec=template, resources=resources, own=is_own))
    await host.until(host.running, 60)
    assert host.machine.records[host.id()].spec.memory_bytes == limit_bytes
