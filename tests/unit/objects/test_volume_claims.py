"""What `kubectl get pvc` shows: the data of each replica, by what its Workload says."""

from typing import Any

from tests.doubles.api import a_workload
from tests.unit.objects.world import cluster, valid
from veil.manifest.kubernetes.volume_claims import KIND
from veil.objects.contents import Contents
from veil.objects.reader import ChainReader
from veil.objects.volume_claims import keep, placed, shown
from veil.store.objects import ObjectStore
from veil.types import Obj


def workload(name: str = "db", replicas: int = 2, places: tuple[str, ...] = ()) -> Obj:
    obj = a_workload(name, replicas=replicas, ordered=True)
    obj["spec"]["template"]["volumes"] = [{"name": "data", "claim": {"size": "1Gi"}}, {"name": "tmp", "emptyDir": {}}]
    return {**obj, "status": {"data": list(places)}}


def known(store: ObjectStore) -> dict[str, str]:
    return {one["metadata"]["name"]: "".join(one["status"]["data"]) for one in store.list(KIND)}


def test_a_replica_that_is_not_wanted_any_more_has_its_data_still() -> None:
    store = ObjectStore(None, reserve_rv=lambda count: 1)
    keep(store, workload("other", 1))
    keep(store, workload(replicas=3, places=("0a", "0b")))
    assert known(store) == {"data-other-0": "", "data-db-0": "0a", "data-db-1": "0b", "data-db-2": ""}
    keep(store, workload(replicas=1, places=("0a", "0b")))
    assert known(store) == {"data-other-0": "", "data-db-0": "0a", "data-db-1": "0b"}
    claim = shown(store.get(KIND, "default", "data-db-1"), store)
    assert (claim["status"]["phase"], claim["status"]["veilNode"]) == ("Bound", ""), "its node has left"
    withheld = workload(replicas=1)
    del withheld["spec"]["template"]
    keep(store, withheld)
    assert known(store) == {"data-other-0": ""}, "this node cannot read it any more"


def test_a_new_workload_goes_where_the_claim_is_that_it_names() -> None:
    store = ObjectStore(None, reserve_rv=lambda count: 1)
    metadata = {"name": "files", "namespace": "default", "generation": 1}
    claim: Obj = {"kind": KIND, "metadata": metadata, "spec": {"resources": {"requests": {"storage": "1Gi"}}}}
    web = a_workload("web")
    web["spec"]["template"]["volumes"] = [{"name": "files", "persistentVolumeClaim": {"claimName": "files"}}]
    store.put(claim)
    assert placed(web, store) == web
    assert shown(claim, store)["status"] == {"phase": "Pending"}
    store.put({**claim, "status": {"data": ["0a"]}})
    assert placed(web, store)["status"] == {"data": ["0a"]}
    assert placed(a_workload("other"), store) == a_workload("other")


async def test_they_come_and_go_with_their_workload() -> None:
    async with cluster() as world:
        node: Any = world.first
        reader = ChainReader(node.store, node.projection, Contents(node.mesh, node.identity), node.mesh)
        made = await node.writer.apply(valid(workload("hello")), None)
        await reader.sync()
        assert known(node.store) == {"data-hello-0": "", "data-hello-1": ""}
        await node.writer.delete(made)
        await reader.sync()
        assert known(node.store) == {}
