"""Each label that a Pod shows works as the selector of a Service, which then leads to just the pods that have it."""

import pytest

from tests.doubles.clocks import HandClock
from tests.doubles.holders import admitted
from tests.unit.api.verbs.home_node import HomeNode
from veil.base.types import Obj
from veil.client.kinds import ENDPOINTS, PODS
from veil.model.manifest.network.network_policies import remarks
from veil.model.manifest.network.service_faults import NONE_SELECTED
from veil.model.manifest.pod_labels import JOB_INDEX, POD_INDEX, POD_NAME
from veil.model.rollout.instance import new_instance
from veil.model.rollout.names import instance_name
from veil.model.store.names import object_of
from veil.model.wire.objects import namespace_id
from veil.model.wire.peers.services import AliasedWorkload
from veil.model.wire.placement.rounds import Bound, InstanceStatus, Leaf
from veil.node.instances.reports import InstanceReports
from veil.node.peers.names import LISTED_S, KnownNames
from veil.secrecy.objects import revisions

SHOP = namespace_id("shop")


class Shop:
    """A namespace with hidden names, and what its home node answers about its Service."""

    def __init__(self, home: HomeNode) -> None:
        self.home = home
        self.clock = HandClock()
        node = home.world.first
        self.store = node.store
        self.reports = InstanceReports(node.store, node.projection, self.clock)
        self.names = KnownNames(node.store, node.projection, self.reports.holders, self.clock)

    async def apply(self, kind: str, name: str, version: str = "one") -> None:
        labels = {"app": name, "version": version}
        pod: Obj = {"containers": [{"name": "main", "image": "busybox"}]} | ({"restartPolicy": "Never"} if kind == "Job" else {})
        spec: Obj = {"template": {"metadata": {"labels": labels}, "spec": pod}}
        spec |= {"completions": 2, "completionMode": "Indexed"} if kind == "Job" else {"selector": {"matchLabels": {"app": name}}}
        spec |= {"replicas": 2} if kind in ("Deployment", "StatefulSet") else {}
        api_version = "batch/v1" if kind == "Job" else "apps/v1"
        await self.home.apply(
            {
                "apiVersion": api_version,
                "kind": kind,
                "metadata": {"name": name, "namespace": "shop", "labels": {"chart": version}},
                "spec": spec,
            }
        )

    def run(self, name: str, generation: int, replica: int) -> None:
        workload = self.store.get("Workload", "shop", name)
        place = {"object_id": object_of(workload), "generation": generation, "replica": replica, "epoch": 1, "checked": True}
        leaf = Leaf(salt=bytes(32), round=bytes(16), transcript=bytes(32), peer=bytes(32), **place)
        bound = Bound(leaf=leaf, shard=0, sequence=1, root=bytes(32), proof=())
        self.reports.report_held(admitted(bound), InstanceStatus(phase="Running", ready=True))
        self.store.put(new_instance(workload, generation, replica) | {"status": {"phase": "Running", "ready": True}})

    def select(self, selector: Obj) -> None:
        spec = {"selector": selector, "ports": [{"port": 80}]}
        self.store.put({"kind": "Service", "metadata": {"name": "front", "namespace": "shop"}, "spec": spec})

    def reached(self) -> set[str]:
        self.clock.time_s += LISTED_S
        (service,) = (service for service in self.names.answer(SHOP).services if service.name == "front")
        reached = set()
        for backend in service.workloads:
            assert isinstance(backend, AliasedWorkload)
            reached |= {instance_name(backend.called, ready.generation, ready.replica) for ready in backend.ready}
        return reached


@pytest.fixture
async def shop(home: HomeNode) -> Shop:
    await home.apply({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "shop"}})
    return Shop(home)


@pytest.mark.parametrize("kind", ["Deployment", "StatefulSet", "DaemonSet", "Job"])
async def test_each_label_leads_to_the_pods_that_show_it_during_a_rollout(shop: Shop, kind: str) -> None:
    await shop.apply("StatefulSet", "other")
    shop.run("other", 1, 0)
    for replica, version in enumerate(("one", "two")):
        await shop.apply(kind, "db", version)
        shop.run("db", replica + 1, replica)
    pods = {pod["metadata"]["name"]: pod["metadata"]["labels"] for pod in (await shop.home.client.list(PODS, "shop"))["items"]}
    assert len(pods) == 3
    for selector in [*pods.values(), *({key: value} for labels in pods.values() for key, value in labels.items())]:
        shop.select(selector)
        having = {name for name, labels in pods.items() if selector.items() <= labels.items()}
        (subset,) = (await shop.home.client.get(ENDPOINTS, "front", "shop"))["subsets"]
        assert shop.reached() == {address["targetRef"]["name"] for address in subset["addresses"]} == having, selector
        assert shop.names.fault(SHOP, "front") is None


@pytest.mark.parametrize(
    "selector", [{POD_NAME: "db-2"}, {POD_NAME: "db-01"}, {POD_NAME: "db"}, {POD_NAME: "db-0", POD_INDEX: "1"}, {JOB_INDEX: "0"}]
)
async def test_labels_that_no_pod_has_select_nothing_and_the_node_says_so(shop: Shop, selector: Obj) -> None:
    await shop.apply("StatefulSet", "db")
    shop.run("db", 1, 0)
    shop.run("db", 1, 1)
    shop.select(selector)
    assert shop.reached() == set()
    assert (fault := shop.names.fault(SHOP, "front")) is not None
    assert fault.reason == NONE_SELECTED


async def test_an_older_template_counts_from_the_report_of_its_replica(shop: Shop) -> None:
    for version in ("one", "two"):
        await shop.apply("Deployment", "web", version)
    shop.select({"version": "one"})
    assert shop.reached() == set()
    shop.run("web", 1, 0)
    assert shop.reached() == {"web-1-0"}


def test_a_policy_for_one_completion_index_gets_a_warning() -> None:
    one_pod = {"podSelector": {"matchLabels": {JOB_INDEX: "0"}}}
    policy = {"spec": {"podSelector": {}, "ingress": [{"from": [one_pod]}]}}
    assert [path for path, _ in remarks(policy)] == [("spec", "ingress", 0, "from", 0, "podSelector")]


async def test_a_hash_counts_once_its_revision_is_kept(shop: Shop) -> None:
    await shop.apply("Deployment", "web")
    shop.run("web", 1, 0)
    shop.select({"pod-template-hash": "1"})
    revisions.forget(shop.store, "shop", "web")
    assert shop.reached() == set()
    revisions.keep(shop.store, shop.store.get("Workload", "shop", "web"))
    assert shop.reached() == {"web-1-0"}


async def test_a_replica_keeps_its_labels_through_many_updates(shop: Shop) -> None:
    await shop.apply("Deployment", "web")
    shop.run("web", 1, 0)
    for number in range(revisions.REVISIONS_KEPT + 1):
        await shop.apply("Deployment", "web", f"later-{number}")
    shop.select({"version": "one"})
    assert shop.reached() == {"web-1-0"}
    assert len(revisions.of_workload(shop.store, "shop", "web")) == revisions.REVISIONS_KEPT + 1
