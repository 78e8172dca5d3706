"""What runs an Instance: the class that it asks for, or what its node gives to all. In virtual time, on the fake runtime."""

from typing import Any

import pytest

from veil.host.agent.plan.runtime_classes import RuntimeClasses
from veil.host.runtime.classes import RuntimeClass
from veil.model.wire.needs import ContainerResources
from veil.model.wire.objects import Resources

pytestmark = pytest.mark.looptime

RUNC = RuntimeClass()
GVISOR = RuntimeClass(name="gvisor", program="/runsc", overhead_bytes=32 << 20, own_kernel=True)
BOTH = RuntimeClasses((RUNC, GVISOR))
FLOOR = RuntimeClasses((GVISOR,))


async def restarted_with(host: Any, classes: RuntimeClasses) -> None:
    host.classes = classes
    await host.restart_agent()


def class_of(host: Any, number: int = 1) -> str:
    return str(host.machine.records[host.id(number)].spec.runtime_class)


@pytest.mark.parametrize(
    ("offered", "template", "given"),
    [
        (RuntimeClasses(), {}, ""),
        (BOTH, {}, ""),
        (BOTH, {"runtimeClass": "runc"}, ""),
        (BOTH, {"runtimeClass": "gvisor"}, "gvisor"),
        (BOTH, {"runtimeClassName": "gvisor"}, "gvisor"),
        (FLOOR, {}, "gvisor"),
    ],
)
async def test_who_asks_gets_it_and_others_what_the_node_gives_to_all(
    host: Any, offered: RuntimeClasses, template: dict[str, str], given: str
) -> None:
    await restarted_with(host, offered)
    host.want(host.instance(**template))
    await host.until(lambda: host.status().phase == "Running")
    assert class_of(host) == given


async def test_what_the_node_does_not_offer_is_said(host: Any) -> None:
    await restarted_with(host, FLOOR)
    host.want(host.instance(runtimeClass="runc"))
    await host.until(lambda: host.status().reason == "RuntimeClassUnavailable")
    assert "runc" in host.status().message
    assert host.count("create") == 0


async def test_a_higher_floor_counts_for_what_runs_but_no_job_runs_twice(host: Any) -> None:
    job = host.instance(2, restartPolicy="Never")
    host.want(host.instance(), job)
    await host.until(lambda: len(host.running()) == 2)
    host.machine.finish(host.id(2), 0)
    await host.until(lambda: host.status(2).phase == "Succeeded")
    await restarted_with(host, FLOOR)
    host.want(host.instance(), job)
    await host.until(lambda: host.status().phase == "Running" and class_of(host) == "gvisor", 60)
    assert host.status(2).phase == "Succeeded"
    assert class_of(host, 2) == ""


def test_what_is_offered_is_a_label_and_its_overhead_is_reserved() -> None:
    asks = {"veil.dev/runtime.gvisor": "yes", "disk": "ssd"}
    found = [one.overhead_bytes(selector) for one in (RuntimeClasses(), BOTH, FLOOR) for selector in ({}, asks)]
    assert found == [0, 0, 0, 32 << 20, 32 << 20, 32 << 20]
    two = Resources(containers={"a": ContainerResources(memory_bytes=1 << 20), "b": ContainerResources(memory_bytes=1 << 20)})
    assert two.total(overhead_bytes=32 << 20).memory_bytes == 66 << 20
