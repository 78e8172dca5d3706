"""Tokens, certificates, sockets, logs: the listeners of the API."""

import asyncio
import socket
import ssl
from datetime import datetime
from pathlib import Path
from types import NoneType

import aiohttp
import pytest
from aiohttp import web
from cryptography import x509

from tests.doubles.api import FakeNode, a_node, an_instance
from tests.doubles.calls import calls
from tests.doubles.clocks import HandClock
from tests.waiting import ENOUGH_S, until
from veil.api.access import reviews
from veil.api.access.authentication import ensure_token
from veil.api.access.certifying import SERVER_DAYS
from veil.api.access.rights import allowed, check_cordon, check_create, check_update
from veil.api.access.tls import ensure_certificates, server_context
from veil.api.kinds import INSTANCE, NODE, POD
from veil.api.ports import Caller
from veil.api.server import bind_private
from veil.api.status import Rejected
from veil.api.streams import logs as api_logs
from veil.base.types import Address, LogOptions, SystemClock
from veil.client import requests
from veil.client.api import ApiClient
from veil.client.blocking import BlockingClient, token_config
from veil.client.kinds import CORE_NODES, EVENTS, INSTANCES, NODES, PLACEMENTS, PODS, WORKLOADS
from veil.client.requests import Call
from veil.errors import ConfigInvalid, Forbidden, InvalidInput, NodeUnavailable, NotFound, Untrusted, VeilError
from veil.secrecy.access.authorizer import Authorizer


def on_day(days: float) -> HandClock:
    return HandClock(1_800_000_000 + days * 86400)


# certificates


def ends(path: Path) -> datetime:
    return x509.load_pem_x509_certificate(path.read_bytes()).not_valid_after_utc


@pytest.mark.long(in_ci=True)
def test_certificates_are_kept_and_renewed_in_time_under_the_same_authority(tmp_path: Path) -> None:
    files = ensure_certificates(tmp_path, ["node.example"], on_day(0))
    before, authority = files.certificate.read_bytes(), files.ca_pem
    assert ensure_certificates(tmp_path, ["node.example"], on_day(300)).certificate.read_bytes() == before
    renewed = ensure_certificates(tmp_path, ["node.example"], on_day(SERVER_DAYS - 10))
    assert renewed.certificate.read_bytes() != before
    assert (renewed.ca_pem, ends(renewed.certificate) > ends(renewed.ca)) == (authority, False)


@pytest.mark.long(in_ci=True)
def test_another_host_gets_another_certificate(tmp_path: Path) -> None:
    before = ensure_certificates(tmp_path, ["a.example"], on_day(0)).certificate.read_bytes()
    after = ensure_certificates(tmp_path, ["a.example", "10.0.0.7"], on_day(0)).certificate
    assert after.read_bytes() != before
    assert b"CERTIFICATE" in after.read_bytes()


def test_keys_can_be_read_by_their_owner_only(tmp_path: Path) -> None:
    ensure_certificates(tmp_path / "tls", [], on_day(0))
    ensure_token(tmp_path / "token")
    for path in (tmp_path / "tls" / "ca.key", tmp_path / "tls" / "server.key", tmp_path / "token"):
        assert path.stat().st_mode & 0o777 == 0o600


@pytest.mark.long(in_ci=True)
def test_damaged_certificates_are_said_so(tmp_path: Path) -> None:
    files = ensure_certificates(tmp_path, [], on_day(0))
    files.certificate.write_text("nonsense")
    with pytest.raises(ConfigInvalid, match="certificates"):
        ensure_certificates(tmp_path, [], on_day(0))


def test_a_token_stays_and_a_short_one_is_refused(tmp_path: Path) -> None:
    path = tmp_path / "token"
    token = ensure_token(path)
    assert ensure_token(path) == token
    assert token.reveal().decode() not in repr(token)
    path.write_text("short")
    with pytest.raises(ConfigInvalid, match="too short"):
        ensure_token(path)


# TLS and the token


@pytest.mark.long(in_ci=True)
async def test_over_tls_the_token_and_the_authority_must_be_right(served: FakeNode, tmp_path: Path) -> None:
    files = ensure_certificates(tmp_path / "tls", [], SystemClock())
    other = ensure_certificates(tmp_path / "other", [], SystemClock())
    token = ensure_token(tmp_path / "token")
    port = await served.server.listen_tls("127.0.0.1", 0, server_context(files), token)
    server = f"https://127.0.0.1:{port}"
    good = token_config(server, files.ca_pem, token.reveal().decode())
    wrong_token = token_config(server, files.ca_pem, "0" * 64)
    wrong_ca = token_config(server, other.ca_pem, token.reveal().decode())
    async with ApiClient(good) as client:
        assert (await client.list(WORKLOADS))["items"] == []
    async with ApiClient(wrong_token) as client:
        for path in ("/version", "/api", "/apis/veil.dev/v1alpha1/workloads", "/openapi/v3"):
            with pytest.raises(Forbidden):
                await client.send(Call(method="GET", path=path))
    async with ApiClient(wrong_ca) as client:
        with pytest.raises(Untrusted, match="certificate"):
            await client.list(WORKLOADS)
    with BlockingClient(wrong_ca) as blocking, pytest.raises(Untrusted, match="certificate"):
        await asyncio.to_thread(blocking.list, WORKLOADS)
    with BlockingClient(good) as blocking:
        assert (await asyncio.to_thread(blocking.list, WORKLOADS))["items"] == []


async def test_health_needs_no_token_and_old_tls_is_refused(served: FakeNode, tmp_path: Path) -> None:
    files = ensure_certificates(tmp_path / "tls", [], SystemClock())
    port = await served.server.listen_tls("127.0.0.1", 0, server_context(files), ensure_token(tmp_path / "token"))
    context = ssl.create_default_context(cafile=str(files.ca))
    reader, writer = await asyncio.open_connection("127.0.0.1", port, ssl=context)
    writer.write(b"GET /healthz HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n")
    assert (await reader.read()).endswith(b"ok")
    writer.close()
    assert server_context(files).minimum_version is ssl.TLSVersion.TLSv1_2


async def test_a_node_that_lacks_something_is_alive_and_not_ready(served: FakeNode, tmp_path: Path) -> None:
    lacks = ["RuntimeReady: Away"]
    served.give(lacks=lambda: lacks)
    await served.server.listen_unix(tmp_path / "s")
    async with aiohttp.ClientSession(connector=aiohttp.UnixConnector(str(tmp_path / "s"))) as session:

        async def ask(path: str) -> tuple[int, str]:
            async with session.get(f"http://node{path}") as response:
                return response.status, await response.text()

        assert await ask("/readyz") == (503, "[-]RuntimeReady: Away\n")
        assert await ask("/livez") == (200, "ok")
        lacks.clear()
        assert await ask("/readyz?verbose") == (200, "ok")


async def test_a_port_in_use_is_a_configuration_error(served: FakeNode, tmp_path: Path) -> None:
    files = ensure_certificates(tmp_path / "tls", [], SystemClock())
    token = ensure_token(tmp_path / "token")
    port = await served.server.listen_tls("127.0.0.1", 0, server_context(files), token)
    with pytest.raises(ConfigInvalid, match="cannot listen"):
        await served.server.listen_tls("127.0.0.1", port, server_context(files), token)


# sockets


def test_a_socket_left_behind_is_replaced_and_a_file_is_not(tmp_path: Path) -> None:
    path = tmp_path / "s"
    bind_private(path).close()
    again = bind_private(path)
    assert path.stat().st_mode & 0o777 == 0o600
    again.close()
    other = tmp_path / "file"
    other.write_text("keep")
    with pytest.raises(ConfigInvalid):
        bind_private(other)
    assert other.read_text() == "keep"


def test_a_path_too_long_for_a_socket_is_said_so(tmp_path: Path) -> None:
    with pytest.raises(ConfigInvalid, match="SOCKET_PATH_MAX_BYTES"):
        bind_private(tmp_path / ("x" * 120))


def test_nobody_gets_in_before_the_mode_is_set(tmp_path: Path) -> None:
    bound = bind_private(tmp_path / "s")
    client = socket.socket(socket.AF_UNIX)
    with pytest.raises(ConnectionRefusedError):
        client.connect(str(tmp_path / "s"))
    client.close()
    bound.close()


async def test_no_listener_takes_the_socket_of_another(served: FakeNode, tmp_path: Path) -> None:
    async def look(namespace: str) -> None:
        await served.server.listen_guest(tmp_path / "g", Address("0x"), lambda obj: obj["metadata"]["namespace"] == namespace)

    outcomes = await asyncio.gather(look("one"), look("other"), return_exceptions=True)
    assert [type(outcome) for outcome in outcomes] == [NoneType, ConfigInvalid]


async def test_closing_removes_the_sockets(served: FakeNode) -> None:
    await served.server.close()
    assert not served.socket.exists()
    async with served.client() as client:
        with pytest.raises(NodeUnavailable, match="does not answer"):
            await client.list(WORKLOADS)


# logs


async def read(served: FakeNode, resource: object = INSTANCES, **options: object) -> bytes:
    async with served.client() as client:
        return b"".join([piece async for piece in client.logs(resource, "hello-1-0", "default", **options)])  # type: ignore[arg-type]


async def test_logs_of_instances_and_pods(served: FakeNode) -> None:
    served.store.put(an_instance())
    served.logs.lines["hello-1-0"] = [b"one\n", b"two\n", b"three\n"]
    assert await read(served) == await read(served, PODS) == b"one\ntwo\nthree\n"
    assert await read(served, tail_lines=1, since_s=5, container="main") == b"three\n"
    assert await read(served, tail_lines=0) == b""
    await read(served, timestamps=True, previous=True)
    assert served.logs.asked[-1] == ("hello-1-0", LogOptions(timestamps=True, previous=True, for_site=True))
    assert served.logs.asked[2] == ("hello-1-0", LogOptions(container="main", tail_lines=1, since_s=5.0, for_site=True))


async def test_errors_before_the_first_piece_are_errors(served: FakeNode) -> None:
    with pytest.raises(NotFound, match="hello-1-0"):
        await read(served)
    served.store.put(an_instance())
    with pytest.raises(NotFound, match="no log yet"):
        await read(served)


async def test_a_follower_gets_what_comes_and_is_let_go_at_shutdown(served: FakeNode, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(api_logs, "FIRST_PIECE_WAIT_S", 0.01)
    served.store.put(an_instance())
    served.logs.lines["hello-1-0"] = []
    pieces: list[bytes] = []

    async def follow() -> None:
        async with served.client() as client:
            async for piece in client.logs(INSTANCES, "hello-1-0", "default", follow=True):
                pieces.append(piece)

    begun = calls(monkeypatch, web.StreamResponse, "prepare")
    following = asyncio.create_task(follow())
    await until(lambda: begun)
    served.logs.lines["hello-1-0"].append(b"late\n")
    served.logs.more.set()
    await until(lambda: pieces)
    async with asyncio.timeout(ENOUGH_S):
        await served.server.close()
        await following
    assert pieces == [b"late\n"]


@pytest.mark.parametrize("query", [{"tailLines": "x"}, {"tailLines": "9" * 5000}, {"sinceTime": "yesterday"}])
async def test_log_options_that_cannot_be_are_refused(served: FakeNode, query: dict[str, str]) -> None:
    served.store.put(an_instance())
    async with served.client() as client:
        with pytest.raises(InvalidInput):
            await client.send(Call(method="GET", path=INSTANCES.path("default", "hello-1-0", "log"), query=query))


# nodes


async def test_a_node_is_cordoned_under_either_name(served: FakeNode) -> None:
    served.store.put(a_node())
    async with served.client() as client:
        await client.patch(NODES, "node-1", {"spec": {"unschedulable": True}})
        assert (await client.get(CORE_NODES, "node-1"))["spec"] == {
            "unschedulable": True,
            "taints": [{"key": "dedicated", "value": "gpu", "effect": "NoSchedule"}],
        }
        shown = await client.patch(CORE_NODES, "node-1", {"spec": {"unschedulable": None}})
        assert "unschedulable" not in shown["spec"]
        await client.patch(NODES, "node-1", {"spec": {"unschedulable": False}})
        with pytest.raises(Forbidden):
            await client.patch(NODES, "node-1", {"spec": {"taints": None}})
        with pytest.raises(Forbidden):
            await client.patch(CORE_NODES, "node-1", {"metadata": {"labels": {"disk": "ssd"}}})
    assert served.writer.cordoned == [("node-1", True), ("node-1", False)], "what is so already costs no transaction"


async def test_events_are_added_by_controllers_only(served: FakeNode) -> None:
    event = {"metadata": {"generateName": "site."}, "reason": "Applied", "involvedObject": {"kind": "GitSource", "name": "site"}}
    async with served.client() as client, served.client(controllers=True) as controllers:
        made = await controllers.create(EVENTS, event, "default")
        assert (await client.get(EVENTS, made["metadata"]["name"], "default"))["reason"] == "Applied"
        with pytest.raises(VeilError, match="cannot be written"):
            await client.create(EVENTS, event, "default")
        with pytest.raises(VeilError, match="cannot be written"):
            await controllers.delete(EVENTS, made["metadata"]["name"], "default")


async def test_a_node_is_drained_by_people_only(served: FakeNode) -> None:
    served.store.put(a_node(cordoned=True))
    served.drainer.left.append([{"namespace": "default", "name": "hello-1-0", "state": "Moving", "reason": ""}])
    asked = requests.subresource(NODES, "node-1", "drain")
    async with served.client() as client, served.client(controllers=True) as controllers:
        assert (await client.send(asked))["left"][0]["name"] == "hello-1-0"
        with pytest.raises(Forbidden):
            await controllers.send(asked)
        with pytest.raises(NotFound):
            await client.send(requests.subresource(NODES, "node-9", "drain"))
        with pytest.raises(VeilError, match="does not allow this method"):
            await client.send(Call(method="GET", path=NODES.path("", "node-1", "drain")))
    assert served.drainer.asked == ["node-1"]


async def test_an_instance_is_evicted_by_people_only(served: FakeNode) -> None:
    """The node need not show it."""
    served.drainer.here = {"hello-1-0", "hello-1-1"}
    asked = [requests.subresource(INSTANCES, f"hello-1-{replica}", "evict", "default", now=replica == 1) for replica in (0, 1)]
    async with served.client() as client, served.client(controllers=True) as controllers:
        with pytest.raises(Forbidden):
            await controllers.send(asked[0])
        assert [(await client.send(one))["name"] for one in asked] == ["hello-1-0", "hello-1-1"]
        with pytest.raises(NotFound):
            await client.send(asked[0])
        with pytest.raises(VeilError, match="does not allow this method"):
            await client.send(Call(method="GET", path=INSTANCES.path("default", "hello-1-0", "evict")))
    assert served.drainer.evicted == [("default", "hello-1-0", False), ("default", "hello-1-1", True)]


# rights


def test_a_refused_write_says_what_to_do_for_that_kind() -> None:
    with pytest.raises(Forbidden) as written:
        check_update(Caller(name="users"), NODE, status=True)
    assert "controllers" in written.value.message
    with pytest.raises(Forbidden) as labelled:
        check_cordon(a_node(), {**a_node(), "metadata": {"name": "n1", "labels": {"disk": "ssd"}}})
    assert "unschedulable" in labelled.value.hint
    with pytest.raises(Forbidden) as replica:
        check_update(Caller(name="users"), INSTANCE, status=False)
    assert "change the Workload" in replica.value.hint
    with pytest.raises(Rejected) as view:
        check_create(Caller(name="users"), POD)
    assert "belongs to a workload" in view.value.hint


def test_who_may_speak_with_containers() -> None:
    people, controllers = Caller(name="users"), Caller(name="controllers", controllers=True)
    for subresource in ("exec", "attach", "portforward", "restart", "uplink"):
        assert allowed(people, POD, "create", subresource)
        assert not allowed(controllers, POD, "create", subresource)
    listed = {rule["resources"][0]: rule["verbs"] for rule in reviews.rules(people, Authorizer(), {})["status"]["resourceRules"]}
    assert (listed["pods/exec"], listed["pods"]) == (["create", "get"], listed["deployments"])


@pytest.mark.parametrize(
    ("group", "resource", "verb", "users", "controllers"),
    [
        ("veil.dev", "workloads", "create", True, True),
        ("veil.dev", "instances", "create", False, True),
        ("veil.dev", "instances", "get", True, True),
        ("veil.dev", "nodes", "delete", False, False),
        ("", "pods", "delete", True, False),
        ("", "namespaces", "create", True, True),
        ("", "widgets", "get", False, False),
        ("*", "*", "*", False, False),
    ],
)
def test_access_reviews_say_what_the_verbs_do(group: str, resource: str, verb: str, users: bool, controllers: bool) -> None:
    asked = {"spec": {"resourceAttributes": {"group": group, "resource": resource, "verb": verb}}}
    answers = [
        reviews.access(caller, Authorizer(), asked)["status"]["allowed"]
        for caller in (Caller(name="users"), Caller(name="controllers", controllers=True))
    ]
    assert answers == [users, controllers]


async def test_reports_and_transcripts_are_for_people_and_not_for_controllers(tmp_path: Path) -> None:
    node = FakeNode(tmp_path)
    node.auditor.reports["3-7-0"] = {"verdict": "agreed"}
    node.auditor.transcripts["3-7-0"] = {"transcripts": []}
    await node.start()
    try:
        async with node.client() as people, node.client(controllers=True) as controllers:
            for subresource, said in (("audit", {"verdict": "agreed"}), ("transcript", {"transcripts": []})):
                call = requests.get(PLACEMENTS, "3-7-0", subresource=subresource)
                assert await people.send(call) == said
                with pytest.raises(Forbidden):
                    await controllers.send(call)
                with pytest.raises(NotFound):
                    await people.send(requests.get(PLACEMENTS, "3-8-0", subresource=subresource))
                with pytest.raises(NotFound):
                    await people.send(requests.get(WORKLOADS, "hello", "default", subresource=subresource))
    finally:
        await node.close()
