"""Commands and the API report a standstill, an old state and an unknown outcome."""

import asyncio
from pathlib import Path
from unittest.mock import AsyncMock, Mock

import aiohttp
import pytest

from tests import waiting
from tests.doubles.api import FakeNode, a_node, a_workload, an_instance
from tests.unit.cli.invocation import Veil
from veil.api.routes.doubts import OUTDATED
from veil.base.types import Obj
from veil.cli.chain.standstill import standstill_at
from veil.client.kinds import WORKLOADS
from veil.cluster.chain.standstill import Standstill
from veil.secrecy.objects.canonical import Admitted

STANDSTILL = Standstill(7, ("lab",))


def stand(served: FakeNode, reason: str = "WorkloadsWait") -> None:
    node = a_node()
    blocks = {"type": "BlocksCome", "status": "False", "reason": reason, "message": str(STANDSTILL)}
    node["status"] |= {
        "conditions": [{"type": "Registered", "status": "True"}, blocks],
        "standstill": {"block": 7, "silent": ["lab"]},
    }
    served.store.put(node)


async def session(served: FakeNode, directory: Path) -> aiohttp.ClientSession:
    await served.server.listen_unix(directory / "other")
    return aiohttp.ClientSession("http://node", connector=aiohttp.UnixConnector(str(directory / "other")))


@pytest.mark.parametrize("reason", ["WorkloadsWait", "WorkloadsGoOn"])
async def test_doctor_why_and_metrics_name_the_silent_organisation(
    veil: Veil, served: FakeNode, tmp_path: Path, reason: str
) -> None:
    stand(served, reason)
    served.store.put(an_instance(phase="Pending", conditions=[{"type": "Placed", "status": "False", "reason": "Appending"}]))
    doctor, why = await veil("doctor"), await veil("why", "hello-1-0")
    assert (doctor.code, doctor.out.count("lab is silent"), why.out.count("lab is silent")) == (2, 1, 1)
    assert ("Nothing: wait" in why.out) == (reason == "WorkloadsGoOn")
    async with await session(served, tmp_path) as http, http.get("/metrics") as answer:
        assert 'veil_chain_silent{organisation="lab"} 1.0' in await answer.text()


@pytest.mark.parametrize(("newest", "expected"), [("0x7", STANDSTILL), ("0x8", None)])
async def test_a_command_believes_its_node_until_a_block_comes(
    served: FakeNode, tmp_path: Path, newest: str, expected: Standstill | None
) -> None:
    stand(served)
    directory, endpoints = tmp_path / "n", Mock(current=lambda: Mock(call=AsyncMock(return_value=newest)))
    directory.mkdir()
    assert await standstill_at(directory, endpoints) is None
    await served.server.listen_unix(directory / "api.sock")
    assert await standstill_at(directory, endpoints) == expected


@pytest.mark.parametrize("is_outdated", [True, False])
async def test_an_old_state_is_marked(served: FakeNode, tmp_path: Path, is_outdated: bool) -> None:
    served.give(is_outdated=lambda: is_outdated)
    async with await session(served, tmp_path) as http, http.get("/api/v1/pods") as answer:
        assert (answer.status, OUTDATED in answer.headers.get("Warning", "")) == (200, is_outdated)


async def test_a_write_that_outlasts_kubectls_timeout_is_called_unknown(
    served: FakeNode, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    apply, block = served.writer.apply, asyncio.Event()

    async def late(wanted: Admitted, live: Obj | None) -> Obj:
        await block.wait()
        return await apply(wanted, live)

    monkeypatch.setattr(served.writer, "apply", late)
    path = f"{WORKLOADS.prefix}/namespaces/default/workloads"
    async with await session(served, tmp_path) as http, asyncio.timeout(30):
        async with http.post(f"{path}?timeout=50ms", json=a_workload()) as answer:
            assert (answer.status, "the outcome is unknown" in await answer.text()) == (504, True)
        block.set()
        await waiting.until(lambda: served.store.find("Workload", "default", "hello"))
        async with http.post(f"{path}?timeout=1m0s", json=a_workload("other")) as answer:
            assert answer.status == 201
