"""Each account that may look into a node has a socket of its own, whoever comes at the same moment."""

import asyncio
from collections.abc import AsyncIterator
from pathlib import Path

import aiohttp
import pytest
from eth_account import Account
from eth_account.messages import encode_defunct
from eth_account.signers.local import LocalAccount

from tests.unit.api.console.tab import Tab
from tests.unit.node.access.console_listener import OTHER, SPACE, Scene, opened
from tests.unit.node.world import OPERATOR
from veil.api.streams import logs as api_logs
from veil.base.types import Address
from veil.client.kinds import INSTANCES, WORKLOADS
from veil.cluster.chain.records import Right
from veil.errors import Forbidden
from veil.model.wire.objects import KINDS, object_id
from veil.node.access import account_sockets

VIEWERS: dict[str, LocalAccount] = {namespace: Account.create() for namespace in ("default", OTHER)}
"""By the namespace that each may view."""


@pytest.fixture
async def scene(tmp_path: Path) -> AsyncIterator[Scene]:
    async with opened(tmp_path) as scene:
        row = scene.world.projection.object(KINDS["Namespace"], object_id("default", ""))
        assert row is not None
        scene.world.anchor("Namespace", object_id(OTHER, ""), row.envelope)
        for space, namespace in ((SPACE, "default"), (object_id(OTHER, "")[:16], OTHER)):
            viewer = Address(VIEWERS[namespace].address)
            scene.world.write(lambda writer, of=space, to=viewer: writer.put_rights(of, OPERATOR, to, int(Right.VIEW)))
            manifest = {"apiVersion": "veil.dev/v1alpha1", "kind": "Namespace", "metadata": {"name": namespace}, "spec": {}}
            scene.node.store.put(manifest)
        yield scene


async def signed(tab: Tab, account: LocalAccount) -> dict[str, str]:
    asked = await (await tab.enter({"account": account.address})).json()
    signature = account.sign_message(encode_defunct(text=asked["text"])).signature
    return {"nonce": asked["nonce"], "signature": "0x" + signature.hex().removeprefix("0x")}


async def seen(tab: Tab) -> set[str]:
    listed = await (await tab.ask(WORKLOADS.path())).json()
    return {one["metadata"]["namespace"] for one in listed["items"]}


@pytest.mark.long(in_ci=True)
async def test_two_who_sign_in_at_once_see_each_what_is_theirs(scene: Scene) -> None:
    address = await scene.listener.open()
    async with Tab(address, scene.trusted) as first, Tab(address, scene.trusted) as second:
        tabs = {"default": first, OTHER: second}
        proofs = {namespace: await signed(tab, VIEWERS[namespace]) for namespace, tab in tabs.items()}
        answers = await asyncio.gather(*(tab.enter(proofs[namespace]) for namespace, tab in tabs.items()))
        assert [answer.status for answer in answers] == [200, 200]
        assert {namespace: await seen(tab) for namespace, tab in tabs.items()} == {one: {one} for one in tabs}


@pytest.mark.long(in_ci=True)
async def test_one_account_has_one_socket_however_often_it_comes(scene: Scene) -> None:
    accounts = [Address(one.address) for one in VIEWERS.values()] * 3
    sockets = await asyncio.gather(*map(scene.listener._guests.socket_of, accounts))
    assert sockets == sockets[:2] * 3
    assert len({*sockets}) == 2


@pytest.mark.long(in_ci=True)
async def test_a_log_that_is_followed_ends_with_the_right_to_view_it(scene: Scene, monkeypatch: pytest.MonkeyPatch) -> None:
    """Before its next line, and soon where nothing more comes."""
    monkeypatch.setattr(api_logs, "LOOK_S", 0.05)
    logs, account = scene.node.logs, Address(VIEWERS["default"].address)
    socket = await scene.listener._guests.socket_of(account)
    path = f"http://node{INSTANCES.path('default', 'web-1-0')}/log?follow=true"

    def let(right: Right) -> None:
        scene.world.write(lambda writer: writer.put_rights(SPACE, OPERATOR, account, int(right)))

    for speaks in (True, False):
        let(Right.VIEW)
        logs.lines["web-1-0"] = [b"before\n"]
        async with (
            aiohttp.ClientSession(connector=aiohttp.UnixConnector(str(socket))) as session,
            session.get(path) as answer,
        ):
            assert await answer.content.readline() == b"before\n"
            let(Right.NONE)
            if speaks:
                logs.lines["web-1-0"].append(b"of the day after\n")
                logs.more.set()
            assert await answer.content.read() == api_logs.ENDED
            assert (await session.get(path)).status == 404


async def test_a_guest_is_told_no_figures_of_the_node(scene: Scene) -> None:
    socket = await scene.listener._guests.socket_of(Address(VIEWERS["default"].address))
    async with aiohttp.ClientSession(connector=aiohttp.UnixConnector(str(socket))) as session:
        assert (await session.get("http://node/metrics")).status == 403
        assert (await session.get("http://node/readyz")).status == 200


@pytest.mark.long(in_ci=True)
async def test_of_too_many_guests_one_without_a_session_leaves_its_socket(scene: Scene, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(account_sockets, "GUESTS_MAX", 1)
    first, second = (Address(one.address) for one in VIEWERS.values())
    mine = scene.listener._guests
    mine.visiting = lambda: {first}
    path = await mine.socket_of(first)
    with pytest.raises(Forbidden, match="GUESTS_MAX=1"):
        await mine.socket_of(second)
    mine.visiting = tuple
    other = await mine.socket_of(second)
    assert (path.exists(), other.exists()) == (False, True)
    assert await mine.socket_of(first) == path
    assert (path.exists(), other.exists()) == (True, False)
