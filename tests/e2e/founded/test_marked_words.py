"""Clinic uses objects with a marked word in each field. City reads only the public fields, and lab also what it runs.

City hosts nothing, and coordinates and sits in the committee as every founder does.
"""

import json
import secrets
from collections import defaultdict
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path
from typing import Any

import pytest
import yaml

from tests.e2e.cluster.dev_cluster import PATIENCE_S, Cluster
from tests.e2e.cluster.knowledge import Knowledge, client_of
from tests.e2e.cluster.names import HOME, SECOND, THIRD
from tests.e2e.cluster.permissions import Permission
from tests.integration.gitops.git_servers import Work
from tests.unit.secrecy.objects.marked.every_field import manifests, resource_of
from tests.unit.secrecy.objects.marked.words import WORD, MarkedWords, WordSearch
from tests.waiting import blocking_until, eventually
from veil.base.identity import cluster_id
from veil.base.types import Obj
from veil.client.kinds import CLAIMS, CONFIGMAPS, INSTANCES, PODS, STATEFULSETS, WORKLOADS
from veil.errors import Conflict, NotFound
from veil.model.manifest.schemas import API_VERSION
from veil.secrecy.access.public_fields import Occasion

pytestmark = [pytest.mark.e2e, pytest.mark.founded, pytest.mark.timeout(400)]

OBJECTS = yaml.safe_load(Path(__file__).with_name("marked_words.yaml").read_text())


class Tenant:
    """Is clinic's user in one new namespace, and keeps what the other organisations have read of it."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster, self.client, self.knowledge = cluster, client_of(cluster, HOME), Knowledge(cluster)
        self.words = MarkedWords(secrets.token_hex())
        self.namespace = self.words.word("namespace", "Namespace.metadata.name")
        self.read: dict[str, dict[str, set[str]]] = defaultdict(lambda: defaultdict(set))
        """The sources of each word, by the node that has it."""
        self._written: list[Obj] = []
        self._names: set[str] = set()

    def create_namespace(self, *hosts: str, **spec: Any) -> None:
        spec["organisations"] = [self.cluster.members[host]["operator"] for host in hosts]
        self.apply(self.words.mark({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "§namespace"}, "spec": spec}))

    def marked(self, group: str) -> list[Obj]:
        return [self.words.mark(obj) for obj in OBJECTS[group]]

    def apply(self, *objects: Obj) -> None:
        """Adds a label and an annotation, which no host may read. A single Pod gets none, because its program can read them."""
        for obj in objects:
            notes = {"labels": {"§": "§"}, "annotations": {"§": "§"}} if obj["kind"] != "Pod" else {}
            where = {"namespace": self.namespace} if resource_of(obj).namespaced else {}
            placed = self.words.mark(obj | {"metadata": notes | obj["metadata"] | where})
            self.client.apply(resource_of(obj), placed, manager="test")
            self._written.append(placed)

    def await_pods(self, name: str, state: str, count: int = 1) -> None:
        def is_reached() -> bool:
            pods = self.client.list(PODS, self.namespace)["items"]
            states = [json.dumps(pod["status"]) for pod in pods if pod["metadata"]["name"].startswith(self.words.word(name))]
            return sum(state in text for text in states) >= count

        blocking_until(is_reached, PATIENCE_S, what=f"{count} of {name}: {state}", every_s=0.5)

    def search(self, *nodes: str) -> None:
        """Searches for the words, and for the names that Veil has made of them."""
        for resource in (WORKLOADS, INSTANCES, CLAIMS, PODS):
            names = (obj["metadata"]["name"] for obj in self.client.list(resource, self.namespace)["items"])
            self._names.update(filter(WORD.search, names))
        salt = cluster_id(int(self.cluster.ask_chain("eth_chainId"), 16), self.cluster.chain["contract"])
        search = WordSearch({*self.words.fields, *self._names}, salt)
        for node in nodes:
            for source, data in self.knowledge.of(node):
                for word in search.words_in(data):
                    self.read[node][word].add(source)

    def leaks(self, node: str, allowed: set[str]) -> str:
        leaked = self.read[node].keys() - allowed
        return "\n".join(
            f"{node}: {word} of {self.words.fields_of({word})} in {sorted(self.read[node][word])}" for word in leaked
        )

    def delete_all(self) -> None:
        """Deletes what was written, then what Veil has made of it, and then the namespace."""
        with ThreadPoolExecutor(32) as pool:
            list(pool.map(self._delete, self._written[1:]))
            for resource in (WORKLOADS, CLAIMS, CONFIGMAPS):
                list(pool.map(self._delete, self.client.list(resource, self.namespace)["items"]))
            list(pool.map(self._delete, self._written[:1]))
        self._written = []

    def _delete(self, obj: Obj) -> None:
        resource, metadata = resource_of(obj), obj["metadata"]
        name, namespace = metadata["name"], metadata.get("namespace", "")
        with client_of(self.cluster, HOME) as client, suppress(NotFound):
            if any(finalizer.startswith("example.org/") for finalizer in metadata.get("finalizers", ())):
                client.patch(resource, name, {"metadata": {"finalizers": None}}, namespace)
            blocking_until(lambda: client.delete(resource, name, namespace), PATIENCE_S, despite=(Conflict,))
            blocking_until(lambda: not client.find(resource, name, namespace), PATIENCE_S, what=f"{resource.kind} is gone")


@pytest.fixture
def tenant(cluster: Cluster) -> Iterator[Tenant]:
    user = Tenant(cluster)
    with user.client:
        yield user
        user.delete_all()


def follow_repository(tenant: Tenant, work: Work) -> None:
    folder = tenant.words.word("folder", "GitSource.spec.path")
    work.text(f"{folder}/{tenant.words.word('file', 'a file in Git')}.yaml", yaml.safe_dump_all(tenant.marked("in_git")))
    work.push()
    spec = {"url": f"file://{work.bare}", "ref": {"branch": "main"}, "path": folder}
    tenant.apply(tenant.words.mark({"apiVersion": API_VERSION, "kind": "GitSource", "metadata": {"name": "§"}, "spec": spec}))


def use(tenant: Tenant) -> None:
    word, namespace, client = tenant.words.word, tenant.namespace, tenant.client
    tenant.await_pods("db", '"Running"')
    client.patch(STATEFULSETS, word("db"), {"spec": {"replicas": 2}}, namespace, subresource="scale")
    assert client.fits(tenant.marked("asked"), namespace)["items"]
    ends = {"failing": '"Failed"', "broken": "Error", "imageless": "Image", "task": '"Succeeded"', "job": '"Succeeded"'}
    for name, state in (ends | {"pod": '"Running"'}).items():
        tenant.await_pods(name, state)
    for name in ("web", "db"):
        tenant.await_pods(name, '"Running"', 2)
    web = f"deployment/{word('web')}"
    assert word("logged") in tenant.cluster.veil("logs", web, "-n", namespace).stdout
    line = f"until nc {word('service')} 8080 </dev/null; do sleep 0.5; done; echo ${word('variable')}"
    assert word("password") in tenant.cluster.veil("exec", web, "-n", namespace, "--", "sh", "-c", line).stdout
    eventually(lambda: client.find(CONFIGMAPS, word("synced"), namespace), what="the commit is applied")
    tenant.await_pods("cron", '"Succeeded"')


@pytest.mark.own_node
@pytest.mark.permitted(Permission.GIT_FOLDERS)
def test_a_stranger_reads_the_public_fields_and_a_host_what_it_runs(tenant: Tenant, tmp_path: Path) -> None:
    tenant.create_namespace(HOME, SECOND)
    lent = tenant.marked("lent")
    tenant.apply(*lent, *tenant.marked("kept"))
    follow_repository(tenant, Work(tmp_path))
    use(tenant)
    tenant.search(SECOND, THIRD)
    tenant.delete_all()
    tenant.search(SECOND, THIRD)
    public = tenant.words.public()
    leaks = [tenant.leaks(THIRD, public), tenant.leaks(SECOND, public | set(WORD.findall(json.dumps(lent))))]
    assert not any(leaks), "\n".join(leaks)
    assert tenant.read[THIRD].keys() == public
    assert {tenant.words.word(name) for name in ("web", "logged")} <= tenant.read[SECOND].keys()


def test_the_search_finds_public_names_and_a_public_template(tenant: Tenant) -> None:
    tenant.create_namespace(HOME, names="Public")
    (workload,) = tenant.marked("public")
    tenant.apply(workload)
    name = workload["metadata"]["name"]
    with client_of(tenant.cluster, THIRD) as stranger:
        eventually(lambda: "containers" in str(stranger.find(WORKLOADS, name, tenant.namespace)), what="city has the template")
    tenant.search(THIRD)
    assert tenant.read[THIRD].keys() == tenant.words.public(*Occasion)
    sources = {source for word in tenant.read[THIRD].keys() - tenant.words.public() for source in tenant.read[THIRD][word]}
    assert {source.split()[0] for source in sources} == {"chain", "file", "api", "message"}


def test_no_other_field_of_any_kind_reaches_a_stranger(tenant: Tenant) -> None:
    """Nothing runs, because the only permitted node is cordoned. Without an issuer, no node asks for a certificate."""
    tenant.create_namespace(HOME)
    objects = [tenant.words.mark(manifest, str(number)) for number, manifest in enumerate(manifests())]
    for obj in objects:
        obj.get("spec", {}).pop("issuer", None)
    tenant.apply(*objects)
    tenant.search(SECOND, THIRD)
    tenant.delete_all()
    tenant.search(SECOND, THIRD)
    for node in (SECOND, THIRD):
        assert not (leaks := tenant.leaks(node, tenant.words.public())), leaks
        assert tenant.read[node].keys() >= tenant.words.public() - tenant.words.at("CronJob")
