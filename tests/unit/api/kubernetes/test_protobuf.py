"""A protobuf body says what the same client's JSON says. Kubernetes' own code has encoded the examples (`make protobuf`)."""

import base64
import json
from contextlib import suppress
from pathlib import Path
from typing import Any

import aiohttp
import pytest
from hypothesis import given
from hypothesis import strategies as st

from tests.doubles.api import FakeNode
from veil.api.access import rights
from veil.api.kinds import KINDS
from veil.api.kubernetes import protobuf
from veil.api.ports import Caller
from veil.errors import InvalidInput

EXAMPLES = json.loads(Path(__file__).with_name("protobuf_examples.json").read_text())
CORE, APPS, BATCH = (f"/{group}/namespaces/default" for group in ("api/v1", "apis/apps/v1", "apis/batch/v1"))


def varint(value: int) -> bytes:
    return bytes([value]) if value < 128 else bytes([value & 127 | 128]) + varint(value >> 7)


def field(number: int, *parts: int | str | bytes) -> bytes:
    """A number, or texts and fields."""
    if parts and isinstance(parts[0], int):
        return varint(number << 3) + varint(parts[0])
    content = b"".join(part.encode() if isinstance(part, str) else part for part in parts)
    return varint(number << 3 | 2) + varint(len(content)) + content


def entry(number: int, key: str, value: str) -> bytes:
    return field(number, field(1, key), field(2, value))


def body(version: str, kind: str, *fields: bytes) -> bytes:
    return protobuf.MAGIC + field(1, field(1, version), field(2, kind)) + field(2, *fields) + field(3) + field(4)


def said(value: Any, name: str = "") -> Any:
    """Leaves out what Go writes into JSON for a struct that is not set."""
    if isinstance(value, list):
        return [said(one) for one in value]
    if value == {"": None}:  # a map's empty bytes
        return {"": ""}
    if isinstance(value, dict):
        return {key: found for key, one in value.items() if (found := said(one, key)) not in (None, {})}
    return None if (name, value) in (("targetPort", 0), ("divisor", "0")) else value


@pytest.mark.parametrize("name", EXAMPLES)
def test_every_field_is_decoded(name: str) -> None:
    version, kind, *_ = name.split()
    decoded = protobuf.decode(body(version, kind, base64.b64decode(EXAMPLES[name]["protobuf"])))
    expected = {**EXAMPLES[name]["json"], "apiVersion": version, "kind": kind}
    assert json.dumps(said(decoded), sort_keys=True) == json.dumps(said(expected), sort_keys=True)


def test_every_kind_that_can_be_created_has_an_example() -> None:
    made = [kind.resource for kind in KINDS if rights.allowed(Caller(name="users"), kind, "create", "")]
    custom = ("veil.dev/", "gateway.networking.k8s.io/")  # clients send these as JSON
    names = {f"{one.api_version} {one.kind}" for one in made if not one.api_version.startswith(custom)}
    assert len(names) > 10
    assert not names - EXAMPLES.keys(), "add them in packaging/protobuf/main.go"


def test_what_is_not_set_is_left_out_and_an_empty_choice_is_kept() -> None:
    metadata = field(1, field(1, "team"), field(2), entry(11, "a", "b"), field(7, 0), field(8))
    assert protobuf.decode(body("v1", "Namespace", metadata, field(2), field(3, field(1)))) == {
        "apiVersion": "v1",
        "kind": "Namespace",
        "metadata": {"name": "team", "labels": {"a": "b"}},
    }
    volume = field(1, field(1, "scratch"), field(2, field(2, field(1))))
    assert protobuf.decode(body("v1", "Pod", field(2, volume)))["spec"] == {"volumes": [{"name": "scratch", "emptyDir": {}}]}


def test_a_field_of_a_later_kubernetes_is_refused_if_it_is_set() -> None:
    assert "spec" not in protobuf.decode(body("v1", "Service", field(2, field(999), field(998, 0))))
    with pytest.raises(InvalidInput, match=r"Service\.spec has the protobuf field 999"):
        protobuf.decode(body("v1", "Service", field(2, field(999, "192.0.2.0/24"))))


@pytest.mark.parametrize(
    ("metadata", "where"),
    [
        (field(1, 7), "name is a number"),
        (field(1, b"\xff"), "name is no valid text"),
        (field(7, "one"), "generation is no number"),
        (field(11, 7), "labels is a number"),
        (field(8, field(1, 2**62)), "creationTimestamp is no valid time"),
        (field(17, field(7, field(1, "{"))), "managedFields.fieldsV1 is no valid json"),
    ],
)
def test_a_malformed_field_is_named(metadata: bytes, where: str) -> None:
    with pytest.raises(InvalidInput, match=f"Namespace.metadata.{where}"):
        protobuf.decode(body("v1", "Namespace", field(1, metadata)))


@given(st.binary(max_size=64))
def test_any_other_bytes_are_refused(data: bytes) -> None:
    for one in (data, protobuf.MAGIC + data, body("v1", "Namespace", data), body("v1", "Pod", field(2, data))):
        with suppress(InvalidInput):
            assert isinstance(protobuf.decode(one), dict)


async def send(served: FakeNode, method: str, path: str, data: bytes) -> tuple[int, Any]:
    async with (
        aiohttp.ClientSession(connector=aiohttp.UnixConnector(str(served.socket))) as session,
        session.request(method, f"http://node{path}", data=data, headers={"Content-Type": protobuf.MEDIA_TYPE}) as answer,
    ):
        return answer.status, await answer.json()


def config_map(value: str, *metadata: bytes) -> bytes:
    return body("v1", "ConfigMap", field(1, field(1, "conf"), *metadata), entry(2, "a", value))


POD = field(2, field(1, "main"), field(2, "busybox"))


@pytest.mark.parametrize(("value", "code"), [("All", 200), ("all", 400)])
async def test_a_dry_run_deletes_nothing(served: FakeNode, value: str, code: int) -> None:
    await send(served, "POST", f"{CORE}/configmaps", config_map("1"))
    assert (await send(served, "DELETE", f"{CORE}/configmaps/conf", body("v1", "DeleteOptions", field(5, value))))[0] == code
    assert served.store.find("ConfigMap", "default", "conf")


async def test_a_kind_that_is_only_shown_is_refused_for_that_reason(served: FakeNode) -> None:
    code, status = await send(served, "POST", f"{APPS}/replicasets", body("apps/v1", "ReplicaSet", field(1, field(1, "web"))))
    assert (code, "cannot be written" in status["message"]) == (405, True)


async def test_a_write_on_an_old_version_is_a_conflict(served: FakeNode) -> None:
    _, made = await send(served, "POST", f"{CORE}/configmaps", config_map("1"))
    old = field(6, made["metadata"]["resourceVersion"])
    codes = [(await send(served, "PUT", f"{CORE}/configmaps/conf", config_map(value, old)))[0] for value in "23"]
    assert codes == [200, 409]


async def test_a_job_is_deleted_with_options_of_its_own_version(served: FakeNode) -> None:
    job = body("batch/v1", "Job", field(1, field(1, "once")), field(2, field(6, field(2, POD, field(3, "Never")))))
    assert (await send(served, "POST", f"{BATCH}/jobs", job))[0] == 201
    assert (await send(served, "DELETE", f"{BATCH}/jobs/once", body("batch/v1", "DeleteOptions", field(4, "Background"))))[
        0
    ] == 200
    assert not served.store.find("Workload", "default", "once")


async def test_the_source_ranges_of_a_load_balancer_are_not_dropped(served: FakeNode) -> None:
    spec = field(2, field(1, field(3, 8080)), entry(2, "app", "web"), field(4, "LoadBalancer"), field(9, "192.0.2.0/24"))
    code, status = await send(served, "POST", f"{CORE}/services", body("v1", "Service", field(1, field(1, "web")), spec))
    assert (code, "loadBalancerSourceRanges" in status["message"]) == (422, True)


async def test_a_pod_keeps_its_container_and_a_deployment_its_strategy(served: FakeNode) -> None:
    _, pod = await send(
        served, "POST", f"{CORE}/pods", body("v1", "Pod", field(1, field(1, "one")), field(2, POD, field(3, "Never")))
    )
    assert [one["image"] for one in pod["spec"]["containers"]] == ["busybox"]
    template = field(3, field(1, entry(11, "app", "db")), field(2, POD))
    spec = field(2, field(2, entry(1, "app", "db")), template, field(4, field(1, "Recreate")))
    _, made = await send(served, "POST", f"{APPS}/deployments", body("apps/v1", "Deployment", field(1, field(1, "db")), spec))
    assert made["spec"]["strategy"]["type"] == "Recreate"
