"""The controller's question for one Workload's Instances is answered without reading the others."""

from unittest.mock import patch

from tests.doubles.api import FakeNode, an_instance
from veil.api.kinds import INSTANCE
from veil.api.ports import Caller
from veil.api.targets import RequestTarget
from veil.api.verbs.listing import select


async def test_only_that_workloads_instances_are_read(served: FakeNode) -> None:
    elsewhere = an_instance("web-1-2")
    elsewhere["metadata"]["namespace"] = "other"
    for instance in (*map(an_instance, ("web-1-0", "web-1-1", "db-1-0")), elsewhere):
        served.store.put(instance)

    def names(labels: str) -> list[str]:
        caller = Caller(name="controllers", controllers=True)
        items = select(served.store, caller, RequestTarget(kind=INSTANCE, namespace="default"), {"labelSelector": labels})
        return [obj["metadata"]["name"] for obj in items]

    assert names("veil.dev/workload in (web)") == ["web-1-0", "web-1-1"]
    with patch.object(served.store, "list", wraps=served.store.list) as listed:
        assert names("veil.dev/workload=web") == ["web-1-0", "web-1-1"]
        served.store.delete("Instance", "default", "web-1-0")
        assert names("veil.dev/workload=web") == ["web-1-1"]
    assert not listed.called
