"""What Instances use, from a cluster's metrics server."""

from typing import Any, cast

from tests.unit.features.kubernetes_member.instances.seen import pod, running, view
from tests.unit.features.kubernetes_member.objects.instances import instance_of, workload
from veil.base.types import Obj
from veil.features.kubernetes_member.instances.use import PodMeter
from veil.features.kubernetes_member.namespace import NamespaceObjects
from veil.host.agent.machine.use import Used

WEB = instance_of(workload({}))


class _MetricsServer:
    async def list(self, *arguments: Any, **options: Any) -> Obj:
        containers = [{"name": name, "usage": {"cpu": "12600000n", "memory": "2048Ki"}} for name in ("main", "injected")]
        return {"items": [{"metadata": {"name": name}, "containers": containers} for name in ("pod-a", "pod-of-another")]}


async def test_only_the_templates_containers_of_the_asked_workloads_are_reported() -> None:
    meter = PodMeter(cast(NamespaceObjects, _MetricsServer()), lambda: {WEB.key: WEB}, lambda key: view(pod(running())))
    assert await meter.used({WEB.key.object_id}) == [Used(WEB.key, "main", 13, 2 << 20, 0)]
    assert await meter.used(set()) == []
