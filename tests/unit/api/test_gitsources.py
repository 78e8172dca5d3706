"""GitSources over HTTP: their columns, their status, and credentials that nobody but a controller sees."""

import json

import aiohttp
import pytest

from tests.doubles.api import FakeNode, a_gitsource
from veil.api.kinds import GITSOURCE
from veil.api.kubernetes.tables import table
from veil.client.kinds import GITSOURCES
from veil.client.requests import Call
from veil.errors import Forbidden, InvalidInput
from veil.model.manifest.finalizers.git_sources import FINALIZER

SECRET = "s3cr%t/tok"
CREDENTIALS = {"username": "bot", "password": SECRET}
COMMIT = "4f" * 20
INVENTORY = [{"kind": "Workload", "namespace": "default", "name": "web", "uid": "1"}]
READY = {"type": "Ready", "status": "True", "reason": "Applied", "message": ""}


async def test_credentials_are_shown_to_controllers_only(served: FakeNode) -> None:
    note = {"kubectl.kubernetes.io/last-applied-configuration": json.dumps(a_gitsource(credentials=CREDENTIALS))}
    obj = a_gitsource(credentials=CREDENTIALS)
    obj["metadata"]["annotations"] = note
    async with served.client() as people, served.client(controllers=True) as controllers:
        answers = [
            await people.create(GITSOURCES, obj, "default"),
            await people.get(GITSOURCES, "shop", "default"),
            await people.list(GITSOURCES),
            table(GITSOURCE, (await people.list(GITSOURCES))["items"], {}, now_s=0, include="Object"),
        ]
        async for change in people.watch(GITSOURCES, "default"):
            answers.append(change.object)
            break
        assert SECRET not in json.dumps(answers)
        assert answers[0]["spec"]["credentials"] == {"username": "***", "password": "***"}
        assert (await controllers.get(GITSOURCES, "shop", "default"))["spec"]["credentials"] == CREDENTIALS


async def test_a_field_that_lost_its_indent_gets_a_warning(served: FakeNode) -> None:
    body = json.dumps(a_gitsource() | {"interval": "5m"}).encode()
    path = GITSOURCES.path("default")
    async with served.client() as client:
        for call in (Call(method="POST", path=path, body=body), Call(method="PUT", path=f"{path}/shop", body=body)):
            async with client._request(call, aiohttp.ClientTimeout(total=5)) as response:
                assert response.headers["Warning"] == '299 - "interval is ignored: Veil has no such field here"'


async def test_what_was_shown_can_be_applied_again(served: FakeNode) -> None:
    async with served.client() as people, served.client(controllers=True) as controllers:
        await people.apply(GITSOURCES, a_gitsource(credentials=CREDENTIALS), manager="veil")
        shown = await people.get(GITSOURCES, "shop", "default")
        shown["spec"]["interval"] = "5m"
        await people.update(GITSOURCES, shown)
        again = a_gitsource(credentials={"username": "***", "password": "***"})
        await people.apply(GITSOURCES, again, manager="veil")
        spec = (await controllers.get(GITSOURCES, "shop", "default"))["spec"]
        assert (spec["interval"], spec["credentials"]) == ("5m", CREDENTIALS)
        with pytest.raises(InvalidInput, match="there is none here"):
            await people.apply(GITSOURCES, a_gitsource("other", credentials={"token": "***"}), manager="veil")


@pytest.mark.parametrize("how", ["patch", "update", "apply", "apply with masks"])
async def test_a_stored_login_does_not_follow_the_url_to_another_server(served: FakeNode, how: str) -> None:
    async def move(url: str) -> None:
        if how == "patch":
            await people.patch(GITSOURCES, "shop", {"spec": {"url": url}}, "default")
        elif how == "update":
            shown = await people.get(GITSOURCES, "shop", "default")
            await people.update(GITSOURCES, shown | {"spec": shown["spec"] | {"url": url}})
        else:
            masks = {"credentials": dict.fromkeys(CREDENTIALS, "***")} if how == "apply with masks" else {}
            await people.apply(GITSOURCES, a_gitsource(url=url, **masks), manager="editor", force=True)

    async with served.client() as people:
        await people.apply(GITSOURCES, a_gitsource(url="https://git.test/a.git", credentials=CREDENTIALS), manager="veil")
        await move("https://git.test/b.git")
        for url in ("https://other.test/b.git", "https://git.test:8443/b.git"):
            with pytest.raises(InvalidInput, match="not sent to another server"):
                await move(url)
        moved = a_gitsource(url="https://other.test/b.git", credentials=CREDENTIALS)
        assert (await people.apply(GITSOURCES, moved, manager="veil", force=True))["spec"]["url"] == moved["spec"]["url"]


async def test_the_controller_writes_the_status_and_only_what_was_applied_is_anchored(served: FakeNode) -> None:
    async with served.client() as people, served.client(controllers=True) as controllers:
        await people.create(GITSOURCES, a_gitsource(), "default")
        for status, sent in (
            ({"conditions": [READY], "lastAttemptedCommit": COMMIT}, 1),
            ({"lastAppliedCommit": COMMIT, "inventory": INVENTORY, "applied": 1}, 2),
            ({"lastSyncTime": "2026-01-01T00:00:00Z", "applied": 0}, 2),
        ):
            await controllers.patch(GITSOURCES, "shop", {"status": status}, "default", subresource="status")
            assert len(served.writer.applied) == sent
        await people.patch(GITSOURCES, "shop", {"spec": {"suspend": True}}, "default")
        obj = await people.get(GITSOURCES, "shop", "default")
        assert obj["spec"]["suspend"] is True
        assert obj["status"] == {
            "conditions": [READY],
            "lastAttemptedCommit": COMMIT,
            "lastAppliedCommit": COMMIT,
            "inventory": INVENTORY,
            "applied": 0,
            "lastSyncTime": "2026-01-01T00:00:00Z",
        }
        status = {**obj["status"], "inventory": []}
        await controllers.update(GITSOURCES, {**obj, "spec": {}, "status": status}, subresource="status")
        obj = await people.get(GITSOURCES, "shop", "default")
        assert (obj["status"], obj["spec"]["suspend"], len(served.writer.applied)) == (status, True, 4)
        with pytest.raises(Forbidden, match="controllers only"):
            await people.patch(GITSOURCES, "shop", {"status": {}}, "default", subresource="status")


def test_the_columns_say_what_is_followed_and_how_it_goes() -> None:
    obj = {**a_gitsource(), "status": {"conditions": [READY], "lastAppliedCommit": COMMIT}}
    made = table(GITSOURCE, [obj], {}, now_s=0)
    shown = [column["name"] for column in made["columnDefinitions"] if not column["priority"]]
    assert shown == ["Name", "URL", "Ref", "Ready", "Reason", "Applied", "Age"]
    assert made["rows"][0]["cells"][1:6] == ["https://git.example.org/team/shop.git", "main", "True", "Applied", "4f4f4f4"]


async def test_a_finalizer_holds_a_source_with_the_policy_delete_as_in_kubernetes(served: FakeNode) -> None:
    async with served.client() as people, served.client(controllers=True) as controllers:
        await people.create(GITSOURCES, a_gitsource(), "default")
        changed = await people.patch(GITSOURCES, "shop", {"spec": {"deletionPolicy": "Delete"}}, "default")
        assert changed["metadata"]["finalizers"] == [FINALIZER]
        again = await people.patch(GITSOURCES, "shop", {"metadata": {"finalizers": None}}, "default")
        assert again["metadata"]["finalizers"] == [FINALIZER], "it follows from the spec"
        await people.delete(GITSOURCES, "shop", "default")
        waiting = await people.get(GITSOURCES, "shop", "default")
        assert waiting["metadata"]["deletionTimestamp"]
        assert waiting["status"]["conditions"][0]["reason"] == "BeingDeleted"
        await people.delete(GITSOURCES, "shop", "default")
        assert await people.get(GITSOURCES, "shop", "default") == waiting
        await people.apply(GITSOURCES, a_gitsource(deletionPolicy="Delete"), manager="veil")
        status = {"conditions": [{**READY, "status": "False", "reason": "RemovalFailed"}]}
        await controllers.patch(GITSOURCES, "shop", {"status": status}, "default", subresource="status")
        assert (await people.get(GITSOURCES, "shop", "default"))["status"] == status
        assert served.writer.deleted == []
        await people.patch(GITSOURCES, "shop", {"metadata": {"finalizers": None}}, "default")
        assert await people.find(GITSOURCES, "shop", "default") is None
        assert len(served.writer.deleted) == 1


async def test_a_source_is_deleted_at_once_without_the_policy_delete(served: FakeNode) -> None:
    async with served.client() as people:
        await people.create(GITSOURCES, a_gitsource(deletionPolicy="Delete"), "default")
        changed = await people.patch(GITSOURCES, "shop", {"spec": {"deletionPolicy": "Orphan"}}, "default")
        assert "finalizers" not in changed["metadata"]
        await people.delete(GITSOURCES, "shop", "default")
        assert await people.find(GITSOURCES, "shop", "default") is None
