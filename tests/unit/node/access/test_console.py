"""The node's own console: who gets in over TLS, and what an account with a right sees and does."""

import json
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import pytest
from eth_account import Account
from eth_account.messages import encode_defunct

from tests.doubles.api import a_workload
from tests.unit.api.console.tab import Tab
from tests.unit.node.access.console_listener import OTHER, VIEWER, Scene, opened
from tests.unit.node.world import OPERATOR
from veil.api.console.guards import KEY_HEADER
from veil.api.console.live import PROTOCOL
from veil.api.console.signing_texts import TEXT_S, SigningTexts
from veil.base.settings.loading import load_settings
from veil.base.types import Address, SystemClock, SystemRandom
from veil.client.kinds import CLUSTERPOLICIES, INSTANCES, NODES, PODS, SECRETS, WORKLOADS
from veil.cluster.chain.records import Right
from veil.errors import ConfigInvalid


@pytest.fixture
async def scene(tmp_path: Path) -> AsyncIterator[Scene]:
    async with opened(tmp_path) as scene:
        yield scene


@pytest.fixture
async def tab(scene: Scene) -> AsyncIterator[Tab]:
    async with Tab(await scene.listener.open(), scene.trusted) as tab:
        yield tab


async def signed(tab: Tab, account: Any = VIEWER, by: Any = None) -> dict[str, str]:
    asked = await (await tab.enter({"account": account.address.lower()})).json()
    signature = (by or account).sign_message(encode_defunct(text=asked["text"])).signature
    return {"nonce": asked["nonce"], "signature": "0x" + signature.hex().removeprefix("0x")}


async def names(tab: Tab, path: str) -> list[str]:
    return [item["metadata"]["name"] for item in (await (await tab.ask(path)).json())["items"]]


@pytest.mark.long(in_ci=True)
async def test_whoever_has_the_token_may_do_what_it_may(scene: Scene, tab: Tab) -> None:
    ways = await (await tab.ask("/session")).json()
    assert (ways["node"], len(ways["token"])) == ("berlin", 8)
    token = scene.endpoint.token().reveal().decode()
    for wrong in ({"token": token[:-1]}, {"token": ""}, {"nonce": "00", "signature": "0x"}, {"ticket": "nonsense"}, {}):
        assert (await tab.enter(wrong)).status in (401, 403)
        assert (await tab.ask("/about")).status == 401
    answer = await tab.enter({"token": token})
    assert {"Secure", "HttpOnly", "SameSite=Strict", "Path=/"} <= set(answer.headers["Set-Cookie"].split("; "))
    assert answer.headers["Set-Cookie"].startswith("__Host-veil-console-")
    about = await (await tab.ask("/about")).json()
    assert (about["context"], about["account"], about["byCommand"]) == ("berlin", "", False)
    assert (await tab.ask(WORKLOADS.path("default"), "POST", body=a_workload("new"))).status == 201
    assert (await tab.ask(WORKLOADS.path("default"), **{KEY_HEADER: ""})).status == 401, "half a session"


@pytest.mark.long(in_ci=True)
async def test_other_origins_names_and_frames_are_refused_here_too(scene: Scene, tab: Tab) -> None:
    await tab.enter({"token": scene.endpoint.token().reveal().decode()})
    port = tab.origin.rpartition(":")[2]
    for headers, code in (
        ({"Origin": f"http://127.0.0.1:{port}", "Sec_Fetch_Site": ""}, 403),  # the same place without TLS
        ({"Sec_Fetch_Site": "same-site"}, 403),
        ({"Sec_Fetch_Dest": "iframe"}, 403),
        ({"Host": f"rebound.example:{port}"}, 421),
        ({"Host": "localhost:8443"}, 200),  # a forwarded port
    ):
        assert (await tab.ask(NODES.path(), **headers)).status == code, headers
    async with tab.connect("/live", PROTOCOL) as socket:
        await socket.send_json({"n": NODES.path()})
        assert "BEGIN" in await socket.receive_str(timeout=20)


@pytest.mark.long(in_ci=True)
async def test_an_account_without_rights_stays_outside(scene: Scene, tab: Tab) -> None:
    for rights in (Right.NONE, Right.WRITE):
        scene.grant(rights)
        refused = await tab.enter(await signed(tab))
        assert (refused.status, "has no rights here" in await refused.text()) == (403, True)
    scene.grant(Right.VIEW)
    assert (await tab.enter(await signed(tab, by=Account.create()))).status == 403, "somebody else's signature"
    given = await signed(tab)
    assert (await tab.enter(given)).status == 200
    assert (await tab.enter(given)).status == 403, "a signature is good once"
    late = await signed(tab)
    scene.clock.time_s += TEXT_S + 1
    assert (await tab.enter(late)).status == 403


@pytest.mark.long(in_ci=True)
async def test_who_may_view_a_namespace_sees_that_and_changes_nothing(scene: Scene, tab: Tab) -> None:
    scene.grant(Right.VIEW)
    await tab.enter(await signed(tab))
    assert (await (await tab.ask("/about")).json())["account"] == VIEWER.address
    for path in (WORKLOADS.path(), INSTANCES.path(), PODS.path()):
        listed = (await (await tab.ask(path)).json())["items"]
        assert {item["metadata"]["namespace"] for item in listed} == {"default"}
    assert await names(tab, "/apis/veil.dev/v1alpha1/namespaces") == ["default"]
    assert (await tab.ask(WORKLOADS.path(OTHER, "web"))).status == 404
    assert await names(tab, SECRETS.path()) == []
    (node,) = (await (await tab.ask(NODES.path())).json())["items"]
    assert [entry["type"] for entry in node["status"]["conditions"]] == ["Reachable"], "its troubles are its operator's"

    scene.node.logs.lines["web-1-0"] = [b"hello\n"]
    assert await (await tab.ask(INSTANCES.path("default", "web-1-0", "log"))).text() == "hello\n"
    path = PODS.path("default", "web-1-0", "exec") + "?command=sh&stdout=true"
    for method, asked in (("POST", WORKLOADS.path("default")), ("DELETE", WORKLOADS.path("default", "web")), ("GET", path)):
        assert (await tab.ask(asked, method, body=a_workload("new") if method == "POST" else None)).status == 403, asked
    assert (scene.node.writer.applied, scene.node.writer.deleted, scene.node.execs.opened) == ([], [], [])

    scene.grant(Right.NONE)
    assert await names(tab, WORKLOADS.path()) == [], "the right counts now, not when somebody came in"


@pytest.mark.long(in_ci=True)
async def test_drafts_of_a_guest_are_for_its_own_account(scene: Scene, tab: Tab) -> None:
    asked = []

    class Drafts:
        async def draft(self, change: object, account: Address | None) -> dict[str, object]:
            asked.append(account)
            return {}

    scene.node.give(drafts=Drafts())
    scene.grant(Right.VIEW)
    await tab.enter(await signed(tab))
    body = {"settings": {"minCandidates": 4}, "account": OPERATOR}
    assert (await tab.ask(CLUSTERPOLICIES.path(name="cluster", subresource="draft"), "POST", body=body)).status == 200
    assert asked == [VIEWER.address]


@pytest.mark.long(in_ci=True)
async def test_it_is_off_unless_it_is_set(scene: Scene) -> None:
    scene.listener._settings = load_settings(scene.settings.directory, {"VEIL_CONSOLE_LISTEN": ""})
    assert await scene.listener.open() == ""


async def test_a_certificate_that_is_none_is_said(scene: Scene, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "cert.pem").write_text("nothing")
    scene.listener._settings = load_settings(tmp_path, {"VEIL_CONSOLE_CERTIFICATE": str(tmp_path / "cert.pem")})
    with pytest.raises(ConfigInvalid, match=r"VEIL_CONSOLE_CERTIFICATE.*cert\.pem"):
        await scene.listener.open()


def test_texts_are_as_wallets_expect_them_and_nobody_fills_a_list_with_them() -> None:
    texts = SigningTexts(1, OPERATOR, SystemClock(), SystemRandom())
    nonce, text = texts.make(Address(VIEWER.address), "node.example:8443")
    lines = text.split("\n")
    assert lines[:2] == ["node.example:8443 wants you to sign in with your Ethereum account:", VIEWER.address]
    assert lines[5:9] == ["URI: https://node.example:8443", "Version: 1", "Chain ID: 1", f"Nonce: {nonce}"]
    assert nonce.isalnum()
    for _ in range(2048):
        texts.make(Address(VIEWER.address), "node.example:8443")
    assert texts.read(nonce, "node.example:8443") == (VIEWER.address, text)
    assert texts.read(nonce, "other.example") is None
    assert texts.read(f"{nonce[:-1]}{'2' if nonce[-1] == '1' else '1'}", "node.example:8443") is None
    assert SigningTexts(1, OPERATOR, SystemClock(), SystemRandom()).read(nonce, "node.example:8443") is None
    texts.spend(nonce)
    assert texts.read(nonce, "node.example:8443") is None
    assert "costs nothing and changes nothing" in text
    assert "may change and run everything" in texts.make(OPERATOR, "node.example:8443")[1]


@pytest.mark.long(in_ci=True)
async def test_the_access_log_says_who_came_in_and_what_was_done(scene: Scene, tab: Tab) -> None:
    for _ in range(3):
        await tab.enter({"token": "wrong"})
    await tab.enter({"token": scene.endpoint.token().reveal().decode()})
    await tab.ask(WORKLOADS.path("default"), "POST", body=a_workload("new"))
    await tab.ask(WORKLOADS.path("default"))
    scene.grant(Right.VIEW)
    await tab.enter(await signed(tab))
    path = PODS.path("default", "web-1-0", "exec")
    await tab.ask(f"{path}?command=cat&command=secret-words")
    text = (scene.node.socket.parent / "access.log").read_text()
    events = [json.loads(line) for line in text.splitlines()]
    told = [(event["verb"], event["user"]["username"], event.get("responseStatus", {}).get("code")) for event in events]
    assert told == [
        ("sign-in", "system:anonymous", 401),
        ("sign-in", "system:anonymous", 401),
        ("sign-in", "local", 200),
        ("create", "local", 201),
        ("sign-in", VIEWER.address, 200),
        ("create", VIEWER.address, None),
        ("create", VIEWER.address, 403),
    ]
    assert {source for event in events for source in event["sourceIPs"]} == {"127.0.0.1"}
    exec_of = {"resource": "pods", "apiVersion": "v1", "namespace": "default", "name": "web-1-0", "subresource": "exec"}
    assert events[-1]["objectRef"] == exec_of
    assert "secret-words" not in text
