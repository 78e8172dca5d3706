"""The blocking client against a real server: watches that go on, connections that end, pieces of log."""

import asyncio
import time
from collections.abc import Callable
from typing import Any, TypeVar

import pytest

from tests.doubles.api import FakeNode, a_workload, an_instance
from tests.doubles.calls import calls
from tests.waiting import until
from veil.api import watches
from veil.client import blocking
from veil.client.blocking import BlockingClient, unix_config
from veil.client.kinds import INSTANCES, WORKLOADS
from veil.cluster.channel.remarks import remark
from veil.errors import ChainUnavailable, DeadlineExceeded, NodeUnavailable, NotFound

T = TypeVar("T")


async def with_client(served: FakeNode, work: Callable[[BlockingClient], T]) -> T:
    def run() -> T:
        with BlockingClient(unix_config(served.socket)) as client:
            return work(client)

    return await asyncio.to_thread(run)


async def test_the_verbs(served: FakeNode) -> None:
    def work(client: BlockingClient) -> None:
        assert client.find(WORKLOADS, "hello", "default") is None
        client.create(WORKLOADS, a_workload(), "default")
        client.patch(WORKLOADS, "hello", {"spec": {"replicas": 4}}, "default")
        assert client.get(WORKLOADS, "hello", "default")["spec"]["replicas"] == 4
        assert client.list(WORKLOADS, table=True)["kind"] == "Table"
        client.delete(WORKLOADS, "hello", "default")
        with pytest.raises(NotFound):
            client.get(WORKLOADS, "hello", "default")
        assert client.version()["major"] == "1"

    await with_client(served, work)


async def test_a_write_is_never_sent_twice(served: FakeNode) -> None:
    served.writer.faults.append(ChainUnavailable("away", hint="wait"))

    def work(client: BlockingClient) -> None:
        with pytest.raises(ChainUnavailable, match="away"):
            client.create(WORKLOADS, a_workload(), "default")

    await with_client(served, work)
    assert served.writer.applied == []


async def test_a_watch_goes_on_after_the_server_ended_it(served: FakeNode, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(watches, "WATCH_DEFAULT_S", 0.05)
    monkeypatch.setattr(blocking, "RECONNECT_PAUSE_S", 0.01)

    def work(client: BlockingClient) -> list[tuple[str, str]]:
        seen = []
        for change in client.watch(INSTANCES, "default"):
            seen.append((change.type, change.object["metadata"]["name"]))
            if len(seen) == 2:
                return seen
        return seen

    begun = calls(monkeypatch, served.store, "watch")
    watching = asyncio.create_task(with_client(served, work))
    served.store.put(an_instance("a-1-0"))
    await until(lambda: len(begun) >= 3)
    served.store.put(an_instance("a-1-1"))
    assert await watching == [("ADDED", "a-1-0"), ("ADDED", "a-1-1")]


async def test_a_watch_with_a_deadline_ends_with_it(served: FakeNode) -> None:
    def work(client: BlockingClient) -> float:
        start = time.monotonic()
        with pytest.raises(DeadlineExceeded):
            for _ in client.watch(INSTANCES, "default", timeout_s=0.3):
                pass
        return time.monotonic() - start

    assert await with_client(served, work) < watches.BOOKMARK_PERIOD_S, "it does not wait for the server's next line"


async def test_logs_come_in_pieces(served: FakeNode) -> None:
    served.store.put(an_instance())
    served.logs.lines["hello-1-0"] = [b"a\n", b"b\n"]
    assert await with_client(served, lambda client: b"".join(client.logs(INSTANCES, "hello-1-0", "default"))) == b"a\nb\n"


async def test_a_server_that_is_away_is_named(served: FakeNode) -> None:
    await served.server.close()

    def work(client: BlockingClient) -> None:
        with pytest.raises(NodeUnavailable, match=r"unix://.*does not answer") as caught:
            client.list(WORKLOADS)
        assert "veil dev status" in caught.value.hint

    await with_client(served, work)


async def test_what_the_node_remarks_on_a_write_is_heard(served: FakeNode, monkeypatch: pytest.MonkeyPatch) -> None:
    apply, heard = served.writer.apply, list[str]()

    async def remarking(*wanted: Any) -> Any:
        await asyncio.gather(asyncio.to_thread(remark, "it took the slow way"), _remark("it took the slow way"))
        return await apply(*wanted)

    monkeypatch.setattr(served.writer, "apply", remarking)

    def work() -> None:
        with BlockingClient(unix_config(served.socket), warn=heard.append) as client:
            client.create(WORKLOADS, a_workload(), "default")
            assert heard == ["it took the slow way"]
            client.get(WORKLOADS, "hello", "default")
            client.delete(WORKLOADS, "hello", "default")

    await asyncio.to_thread(work)
    assert heard == ["it took the slow way"]


async def _remark(text: str) -> None:
    remark(text)
