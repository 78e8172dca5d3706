"""A pod that is deleted is another one once nothing of the old one runs, and everybody who looks sees it so."""

import asyncio
from collections.abc import AsyncIterator
from typing import Any

import pytest

from tests.doubles.api import FakeNode, a_node, an_instance
from tests.doubles.runtime import FakeSession
from tests.waiting import ENOUGH_S
from veil.base.types import Obj
from veil.client.api import ApiClient
from veil.client.kinds import INSTANCES, PODS
from veil.client.requests import Call, subresource
from veil.errors import Conflict, Forbidden, InvalidInput, NodeUnavailable, VeilError
from veil.host.runtime.ports import ExecSession


@pytest.fixture
async def client(served: FakeNode) -> AsyncIterator[ApiClient]:
    served.store.put(an_instance(node="node-1"))
    async with served.client() as client:
        yield client


async def pod(client: ApiClient) -> Any:
    return (await client.get(PODS, "hello-1-0", "default"))["metadata"]


async def watched(client: ApiClient, since: str, count: int) -> list[tuple[str, str]]:
    """The types and uids of the next changes of the pod."""
    found: list[tuple[str, str]] = []
    async with asyncio.timeout(ENOUGH_S):
        async for change in client.watch(PODS, "default", since=since, fields="metadata.name=hello-1-0"):
            found.append((change.type, change.object["metadata"]["uid"]))
            if len(found) == count:
                break
    return found


async def settled(client: ApiClient, uid: str) -> Any:
    """The pod, once it is another one than ``uid``."""
    async with asyncio.timeout(ENOUGH_S):
        while (found := await pod(client))["uid"] == uid:
            await asyncio.sleep(0.01)
    return found


async def test_a_deleted_pod_is_another_one_when_the_old_one_has_ended(served: FakeNode, client: ApiClient) -> None:
    before, replica = await pod(client), await client.get(INSTANCES, "hello-1-0", "default")
    hearing = asyncio.create_task(watched(client, before["resourceVersion"], 3))
    await client.delete(PODS, "hello-1-0", "default")
    ((name, grace_s, old),) = served.execs.restarted
    assert (name, grace_s) == ("hello-1-0", None)
    ending = await pod(client)
    assert (ending["uid"], bool(ending["deletionTimestamp"])) == (before["uid"], True), "its containers have their grace period"
    since = ending["resourceVersion"]
    await old.end_input()
    after = await settled(client, before["uid"])
    assert "deletionTimestamp" not in after
    assert await hearing == [("MODIFIED", before["uid"]), ("DELETED", before["uid"]), ("ADDED", after["uid"])]
    late = await watched(client, since, 2)
    assert late == [("DELETED", before["uid"]), ("ADDED", after["uid"])], "also who listed before and watches afterwards"
    assert (await client.get(INSTANCES, "hello-1-0", "default"))["metadata"]["uid"] == replica["metadata"]["uid"]


async def test_a_deleted_pod_without_a_node_is_another_one_at_once(served: FakeNode, client: ApiClient) -> None:
    served.store.put(an_instance(phase="Pending"))
    before = await pod(client)
    await client.delete(PODS, "hello-1-0", "default")
    after = await pod(client)
    assert served.execs.restarted == []
    assert await watched(client, before["resourceVersion"], 2) == [("DELETED", before["uid"]), ("ADDED", after["uid"])]


async def test_a_pod_that_may_run_unheard_is_not_replaced_without_its_node(served: FakeNode, client: ApiClient) -> None:
    served.store.put(an_instance(phase="Pending", reason="Listening"))
    before = await pod(client)
    await client.delete(PODS, "hello-1-0", "default")
    assert (len(served.execs.restarted), (await pod(client))["uid"]) == (1, before["uid"])


async def test_a_replica_that_its_users_restart_is_another_pod_too(served: FakeNode, client: ApiClient) -> None:
    before = await pod(client)
    await client.send(subresource(INSTANCES, "hello-1-0", "restart", "default"))
    await served.execs.restarted[0][2].end_input()
    await settled(client, before["uid"])


async def test_whether_it_has_ended_may_stay_unknown(
    served: FakeNode, client: ApiClient, monkeypatch: pytest.MonkeyPatch
) -> None:
    class Lost(FakeSession):
        async def read(self) -> None:
            raise NodeUnavailable("node-1 does not answer")

    async def restart(instance: Obj, *, grace_s: int | None, user: str) -> ExecSession:
        return Lost()

    monkeypatch.setattr(served.execs, "restart", restart)
    before = await pod(client)
    await client.delete(PODS, "hello-1-0", "default")
    async with asyncio.timeout(ENOUGH_S):
        while "deletionTimestamp" in (found := await pod(client)):
            await asyncio.sleep(0.01)
    assert found["uid"] == before["uid"]


async def test_what_is_refused(served: FakeNode, client: ApiClient) -> None:
    with pytest.raises(Conflict, match="uid"):
        await client.delete(PODS, "hello-1-0", "default", uid="another")
    served.store.put(an_instance("hello-1-1", "Succeeded"))
    with pytest.raises(Conflict, match="finished permanently"):
        await client.delete(PODS, "hello-1-1", "default")
    served.store.put(a_node(cordoned=True))
    with pytest.raises(Conflict, match="cordoned") as drained:
        await client.delete(PODS, "hello-1-0", "default")
    assert "`veil node drain`" in drained.value.hint
    async with served.client(controllers=True) as controllers:
        with pytest.raises(Forbidden):
            await controllers.delete(PODS, "hello-1-0", "default")
    with pytest.raises(VeilError, match="does not allow this method"):
        await client.send(Call(method="GET", path=INSTANCES.path("default", "hello-1-0", "restart")))
    assert served.execs.restarted == []


async def test_several_at_once_with_less_time(served: FakeNode, client: ApiClient) -> None:
    served.store.put(an_instance("hello-1-1"))
    body = b'{"gracePeriodSeconds": 0}'
    await client.send(Call(method="DELETE", path=PODS.path("default"), query={"dryRun": "All"}, body=body))
    assert served.execs.restarted == []
    await client.send(Call(method="DELETE", path=PODS.path("default"), body=body))
    assert [one[:2] for one in served.execs.restarted] == [("hello-1-0", 0), ("hello-1-1", 0)]


async def test_less_time_can_be_asked_for_in_the_query(served: FakeNode, client: ApiClient) -> None:
    """As Kubernetes' client for Python does. A body goes before it."""
    path = PODS.path("default", "hello-1-0")
    with pytest.raises(InvalidInput, match="gracePeriodSeconds"):
        await client.send(Call(method="DELETE", path=path, query={"gracePeriodSeconds": "soon"}))
    await client.send(Call(method="DELETE", path=path, query={"gracePeriodSeconds": "0"}))
    served.store.put(an_instance("hello-1-1", node="node-1"))
    other = PODS.path("default", "hello-1-1")
    await client.send(Call(method="DELETE", path=other, query={"gracePeriodSeconds": "0"}, body=b'{"gracePeriodSeconds": 7}'))
    assert [one[:2] for one in served.execs.restarted] == [("hello-1-0", 0), ("hello-1-1", 7)]
