"""Volumes with very many files take long to remove, and hold up no other namespace."""

import asyncio
import threading
from pathlib import Path

import pytest

from tests.unit.node.shared_node import SLOW_S, SharedNode, replica
from veil.host.agent.reconciler import REMOVALS_AT_ONCE
from veil.host.agent.volumes import directories
from veil.host.agent.volumes.directories import Volumes


async def test_other_volumes_are_prepared_meanwhile(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    begun, prepared, in_time = threading.Event(), threading.Event(), []
    monkeypatch.setattr(directories, "remove_tree", lambda home: (begun.set(), in_time.append(prepared.wait(30))))
    volumes = Volumes(tmp_path, unmake_memory=lambda home: None)
    volumes.home("large").mkdir()
    removing = asyncio.create_task(asyncio.to_thread(volumes.remove, "large"))
    await asyncio.to_thread(begun.wait, 30)
    volumes.prepare("other", (), 0)
    prepared.set()
    await removing
    assert in_time == [True]


@pytest.mark.looptime
async def test_a_namespace_takes_only_its_share_of_the_threads(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    greedy, modest, begun = [replica("greedy", f"w{n}") for n in range(REMOVALS_AT_ONCE)], replica("modest", "web"), []

    async def in_thread(work, *arguments, **named):
        if work.__qualname__ == "Volumes.remove" and arguments != (modest.key.text,):
            begun.append(arguments)
            await asyncio.sleep(SLOW_S)
        return work(*arguments, **named)

    async with SharedNode(tmp_path) as node:
        await node.start(*greedy, modest)
        monkeypatch.setattr(asyncio, "to_thread", in_thread)
        for wanted in ([modest], []):
            node.want(*wanted)
            await asyncio.sleep(1)
        assert (len(begun), node.gone) == (2, [modest.key])
