"""How `veil login` waits for the person."""

import asyncio
from pathlib import Path
from unittest.mock import Mock

import aiohttp
import pytest

from veil.cli.signin import flows
from veil.cli.signin.login import _refuse_shared
from veil.client.callback import BrowserCallback
from veil.client.sign_in import PENDING, SLOW_DOWN, SignInOffer, SignInResult
from veil.errors import ConfigInvalid, DeadlineExceeded, Forbidden, Unavailable


def test_a_device_code_is_asked_for_at_the_providers_pace_until_it_expires(monkeypatch: pytest.MonkeyPatch) -> None:
    offer, pending = SignInOffer("", "", interval_seconds=5, expires_seconds=40), SignInResult(waiting=PENDING)
    answers = [offer, pending, SignInResult(waiting=SLOW_DOWN), Unavailable("down"), pending]
    monkeypatch.setattr(flows, "_post", Mock(side_effect=answers))
    pauses: list[float] = []
    with pytest.raises(DeadlineExceeded, match="expired"):
        flows.by_device_code(Mock(), pauses.append)
    assert pauses == [5, 5, 10, 15]


def test_a_browser_opens_only_where_the_user_sees_it() -> None:
    machines = [({"DISPLAY": ":0"}, "linux"), ({}, "darwin"), ({}, "linux"), ({"SSH_CONNECTION": "yes"}, "darwin")]
    assert [flows.has_browser(*one) for one in machines] == [True, True, False, False]


async def test_only_the_browser_with_the_state_is_heard() -> None:
    with BrowserCallback(0) as callback:
        waiting = asyncio.create_task(asyncio.to_thread(callback.code, "mine"))
        for query, status in (("state=other&code=1", 404), ("code=1", 404), ("state=mine&error=access_denied", 200)):
            async with aiohttp.request("GET", f"{callback.address}?{query}") as answer:
                assert answer.status == status
        with pytest.raises(Forbidden, match="access_denied"):
            await waiting


def test_the_kubeconfig_of_a_node_is_left_alone(tmp_path: Path) -> None:
    (tmp_path / "config").symlink_to("kubeconfig")
    for path in (tmp_path / "config", tmp_path / "api" / "kubeconfig"):
        with pytest.raises(ConfigInvalid, match="a node's own"):
            _refuse_shared(path)
