"""What the API does about autoscalers on a node that cannot read them, and where no home node knows them."""

from tests.doubles.api import a_workload
from tests.unit.node.world import World
from veil.cluster.channel.remarks import remarks_heard
from veil.features.autoscaling.api import kept_count, warn_of_homes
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


def test_a_namespace_with_only_older_home_nodes_is_warned_of() -> None:
    store = World().store
    store.put({"kind": "Namespace", "metadata": {"name": "shop"}, "spec": {"homePeers": ["a", "b"]}})
    store.put({"kind": "Node", "metadata": {"name": "a"}, "status": {"peerID": "a", "version": "0.5.0"}})
    for version, warnings in (("0.6.0", 0), ("0.5.1", 1)):
        store.put({"kind": "Node", "metadata": {"name": "b"}, "status": {"peerID": "b", "version": version}})
        with remarks_heard() as heard:
            warn_of_homes("shop", store)
        assert len(heard) == warnings
