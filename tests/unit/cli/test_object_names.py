"""How commands find the object that a person names, and what they say when it is missing."""

import asyncio
import json

import pytest

from tests.doubles.api import FakeNode, a_workload, an_instance
from tests.unit.cli.invocation import Veil
from veil.base.types import Digest
from veil.cli.instances.pick_instance import running_instance
from veil.client.command_line.connection import NodeConnection
from veil.model.wire.policy import ClusterPolicy, policy_fields, write_policy
from veil.secrecy.objects.agreed import cluster_policy, key_epoch


@pytest.fixture
async def hello(veil: Veil) -> None:
    assert (await veil("apply", "-f", "manifests/hello.yaml")).code == 0


@pytest.mark.usefixtures("hello")
@pytest.mark.parametrize(
    ("line", "said"),
    [
        ("describe hello", "Workload (veil.dev"),
        ("describe hello-1-0", "Instance (veil.dev"),
        ("scale hello --replicas 3", "workload.veil.dev/hello scaled"),
        ("label hello tier=front", "workload.veil.dev/hello labeled"),
        ("rollout pause hello", "workload.veil.dev/hello paused"),
        ("wait hello --for jsonpath={.metadata.name}=hello", "condition met"),
    ],
)
async def test_a_name_alone_is_enough(veil: Veil, served: FakeNode, line: str, said: str) -> None:
    served.store.put(an_instance())
    ran = await veil(*line.split())
    assert (ran.code, said in ran.out) == (0, True), ran


@pytest.mark.usefixtures("hello")
@pytest.mark.parametrize("line", ["get hello", "delete hello", "wait hello --for delete"])
async def test_some_commands_need_the_kind_and_say_so(veil: Veil, line: str) -> None:
    ran = await veil(*line.split())
    assert (ran.code, "write workload/hello" in ran.err) == (1, True)
    assert (await veil("get", "workload/hello")).code == 0


@pytest.mark.usefixtures("hello")
async def test_exec_takes_a_workload_s_name(veil: Veil) -> None:
    assert "no Pod of hello runs" in (await veil("exec", "hello", "--", "sh")).err


@pytest.mark.parametrize("target", ["db-0", "pod/db-0"])
async def test_a_pod_of_a_statefulset_is_found_by_its_number(veil: Veil, served: FakeNode, target: str) -> None:
    served.store.put(a_workload("db", ordered=True))
    served.store.put(an_instance("db-3-0"))
    assert "Pod db-3-0" in (await veil("why", target)).out
    assert "db-3-0 has no log yet" in (await veil("logs", target)).err
    assert (await veil("restart", target)).out == "instance.veil.dev/db-3-0 is restarting\n"
    assert await asyncio.to_thread(running_instance, NodeConnection(None, ""), target, "default") == "db-3-0"


async def test_a_workloads_name_comes_before_that_of_a_pod(veil: Veil, served: FakeNode) -> None:
    for one in (a_workload("db", ordered=True), an_instance("db-3-0"), a_workload("db-0"), an_instance("db-0-1-0")):
        served.store.put(one)
    assert "db-0-1-0 has no log yet" in (await veil("logs", "db-0")).err


@pytest.mark.parametrize(
    ("line", "missing", "listing"),
    [
        ("get wl nope", "workload nope in namespace default", "workloads -n default"),
        ("describe nope -n default", "workload nope in namespace default", "workloads -n default"),
        ("delete pod/nope", "pod nope in namespace default", "pods -n default"),
        ("exec instance/nope -- sh", "instance nope in namespace default", "instances -n default"),
        ("get node/nope", "node nope", "nodes"),
    ],
)
async def test_a_missing_object_is_reported_in_one_style(veil: Veil, line: str, missing: str, listing: str) -> None:
    assert await veil(*line.split()) == (1, "", f"error: there is no {missing}\nhint: `veil get {listing}` lists them\n")


async def test_a_label_without_a_value_shows_the_form(veil: Veil) -> None:
    assert "say KEY=VALUE, or KEY- to remove it" in (await veil("label", "workload/hello", "a")).err


async def test_why_explains_an_ingress_and_names_its_kinds(veil: Veil, served: FakeNode) -> None:
    status = {"conditions": [{"type": "Ready", "status": "False", "reason": "HostTaken"}]}
    served.store.put({"kind": "Ingress", "metadata": {"name": "shop", "namespace": "default"}, "spec": {}, "status": status})
    out = (await veil("why", "ingress/shop")).out
    assert "Ingress shop (namespace default), condition Ready:" in out
    assert "(HostTaken)" in out
    assert "service/NAME, ingress/NAME or gitsource/NAME" in (await veil("why", "secret/x")).err


async def test_policy_and_keys_are_read_from_the_node_without_a_directory(
    veil: Veil, served: FakeNode, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.delenv("VEIL_DIR", raising=False)
    assert "has not read the policy" in (await veil("policy", "get")).err
    served.store.put(cluster_policy(write_policy(ClusterPolicy()), None, Digest(bytes(32))))
    assert json.loads((await veil("policy", "get", "-o", "json")).out) == policy_fields(ClusterPolicy())
    for number, phase in ((10, "Next"), (9, "Active")):
        served.store.put(key_epoch(number, phase, None))
    assert (await veil("key", "list")).out.split() == ["EPOCH", "STATE", "9", "Active", "10", "Prepared"]


async def test_why_names_the_kind_that_kubectl_shows(veil: Veil, served: FakeNode) -> None:
    served.store.put(a_workload("web"))
    for target, kind in (("web", "Deployment"), ("deployment/web", "Deployment"), ("workload/web", "Workload")):
        assert (await veil("why", target)).out.startswith(f"{kind} web (namespace default)")
    assert '"kind": "Workload"' in (await veil("why", "web", "-o", "json")).out
