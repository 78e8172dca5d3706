"""What the API does about autoscalers on a node that cannot read them, and where no home node knows them."""

from tests.doubles.api import a_workload
from tests.unit.node.world import World
from veil.features.autoscaling.api import kept_count
from veil.model.manifest.autoscalers import KIND
from veil.model.manifest.withheld import WITHHELD


def test_a_node_that_cannot_read_an_autoscaler_keeps_the_number() -> None:
    store, live, new = World().store, a_workload(replicas=7), a_workload()
    del new["spec"]["replicas"]
    autoscaler = {**live, "kind": KIND, "spec": {"scaleTargetRef": {"kind": "Workload", "name": "another"}}}
    store.put(autoscaler)
    assert kept_count(new, live, store) == {}
    store.put({**autoscaler, "metadata": {**live["metadata"], "annotations": {WITHHELD: "spec"}}, "spec": {}})
    assert kept_count(new, live, store) == {"replicas": 7}
