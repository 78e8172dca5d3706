"""What home nodes write of a DaemonSet: how many replicas are on every node."""

from typing import Any

import pytest

from tests.unit.node.world import World
from veil.base.identity import Identity, peer_id_text
from veil.base.types import Obj
from veil.node.records.daemonset_replicas import ReplicaCounts

pytestmark = pytest.mark.looptime


async def test_the_number_follows_the_nodes() -> None:
    world = await World().start()
    third, counted = Identity.generate(), list[int]()

    async def apply(wanted: Any, live: Obj | None) -> Obj:
        counted.append(wanted.parts.replicas)
        return world.store.put({**world.store.get("Workload", "default", "hello"), "spec": wanted.spec})

    for number, identity in enumerate((world.identity, world.other), 1):
        world.register(identity, name=f"node-{number}", rv=number)
    await world.namespace(world.identity.peer_id)
    await world.workload(replicas=1)
    await world.reader.sync()
    live = world.store.get("Workload", "default", "hello")
    world.store.put({**live, "spec": {**live["spec"], "everyNode": True}})
    mine = [False]
    replica_counts = ReplicaCounts(world.store, world.view, acts=lambda of: mine[0], apply=apply)
    await replica_counts.sync()
    assert counted == [], "another home node acts"
    mine[0] = True
    await replica_counts.sync()
    await replica_counts.sync()
    assert counted == [2]
    world.register(third, name="node-3", rv=3)
    await replica_counts.sync()
    assert counted == [2, 3]
    instance = {"metadata": {"name": "hello-1-0", "namespace": "default"}, "kind": "Instance", "apiVersion": "veil.dev/v1alpha1"}
    instance |= {"spec": {"workload": "hello", "generation": 1, "replica": 0}, "status": {"peer": peer_id_text(third.peer_id)}}
    world.store.put(instance)
    world.register(third, name="node-3", status="Cordoned", rv=3)
    await replica_counts.sync()
    assert counted == [2, 3], "it runs on there, so its replica is not free for another node"
    world.register(third, name="node-3", status="Gone", rv=3)
    await replica_counts.sync()
    assert counted == [2, 3, 2]
