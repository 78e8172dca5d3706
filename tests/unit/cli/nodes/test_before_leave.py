"""What a node runs is gone before it leaves, or the leave is refused."""

import asyncio
from pathlib import Path

import pytest

from tests.doubles.api import FakeNode, a_node
from tests.doubles.disk_key import DISK_KEY, write_peer_key
from veil.base.types import Generation, ObjectId
from veil.cli.nodes import before_leave
from veil.errors import Conflict, DeadlineExceeded
from veil.model.store.journal import Binding, Journal

LEFT = {"namespace": "default", "name": "hello-1-0", "state": "Moving", "reason": "NoNodeFits"}


@pytest.fixture(autouse=True)
def _quick(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(before_leave, "POLL_S", 0.001)


def with_replica(directory: Path, bound: bytes) -> None:
    write_peer_key(directory)
    journal = Journal(directory / "journal.db", DISK_KEY)
    of = {"object_id": ObjectId(bytes(32)), "generation": Generation(1), "workload": "web", "namespace": "team"}
    journal.bindings.put(Binding(replica=0, state="bound" if bound else "reserved", bound=bound, expires_s=0, **of))
    journal.close()


async def test_it_waits_until_nothing_is_left(served: FakeNode, tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    served.store.put(a_node())
    served.drainer.left = [[LEFT], [LEFT], []]
    assert await asyncio.to_thread(before_leave.is_running, tmp_path)
    await asyncio.to_thread(before_leave.wait_until_empty, tmp_path, "node-1", 60.0)
    assert served.drainer.asked == ["node-1"] * 3
    told = capsys.readouterr()
    assert (told.out, told.err.count("waits for another node to accept it (NoNodeFits)")) == ("", 1)


async def test_it_gives_up_and_says_how_to_go_on(served: FakeNode, tmp_path: Path) -> None:
    served.store.put(a_node())
    served.drainer.left = [[LEFT]] * 9
    with pytest.raises(DeadlineExceeded, match="1 replicas are still on node-1") as raised:
        await asyncio.to_thread(before_leave.wait_until_empty, tmp_path, "node-1", 0.0)
    assert "--now" in raised.value.hint


def test_a_node_that_is_stopped_must_not_leave_what_runs_without_it(tmp_path: Path) -> None:
    assert not before_leave.is_running(tmp_path)
    before_leave.refuse_with_remains(tmp_path)
    assert not (tmp_path / "journal.db").exists()
    with_replica(tmp_path, b"")
    before_leave.refuse_with_remains(tmp_path)
    with_replica(tmp_path, b"a leaf")
    with pytest.raises(Conflict, match="1 replicas may still run") as raised:
        before_leave.refuse_with_remains(tmp_path)
    assert "veil node run" in raised.value.hint
