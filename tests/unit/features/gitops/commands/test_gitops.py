"""`veil gitops` and `veil why gitsource/NAME`: what people read of a source, and what they can ask of it."""

import asyncio
import json
from pathlib import Path
from typing import Any

import pytest
import yaml

from tests.doubles.api import FakeNode, a_gitsource, a_workload
from tests.unit.cli.invocation import CommandWatches, Ran, Veil
from tests.waiting import until
from veil.base.types import LABEL_GITSOURCE
from veil.errors import RefNotFound
from veil.features.gitops.owner import mark

COMMIT = "4f" * 20
SECRET = "s3cr3t"


@pytest.fixture
async def shop(veil: Veil, tmp_path: Path) -> Path:
    path = tmp_path / "shop.yaml"
    path.write_text(yaml.safe_dump(a_gitsource(credentials={"token": SECRET})))
    assert (await veil("apply", "-f", str(path))).out == "gitsource.veil.dev/shop created\n"
    return path


def spec(served: FakeNode) -> Any:
    return served.store.get("GitSource", "default", "shop")["spec"]


def say(served: FakeNode, status: str, reason: str, message: str = "", **more: Any) -> None:
    live = served.store.get("GitSource", "default", "shop")
    entry = {"type": "Ready", "status": status, "reason": reason, "message": message}
    served.store.put({**live, "status": {"conditions": [entry], "lastAttemptedCommit": COMMIT, **more}})


async def answered(
    served: FakeNode, watches: CommandWatches, running: asyncio.Task[Ran], status: str, reason: str, message: str
) -> Ran:
    """What `reconcile` gives once the controller has handled its request."""
    await until(lambda: watches.begun)
    say(served, status, reason, message, handledRequest="an older one")
    await until(lambda: watches.passed or running.done())
    assert not running.done()
    say(served, status, reason, message, handledRequest=spec(served)["request"]["at"])
    return await running


async def test_applying_again_changes_nothing_and_no_command_shows_the_credentials(veil: Veil, shop: Path) -> None:
    assert (await veil("apply", "-f", str(shop))).out == "gitsource.veil.dev/shop unchanged\n"
    for words in ("get gs shop -o yaml", "get gs -o json", "describe gs shop", "gitops get -o json", "diff -f " + str(shop)):
        ran = await veil(*words.split())
        assert ran.code == 0
        assert SECRET not in ran.out + ran.err


async def test_get_says_how_each_source_is(veil: Veil, served: FakeNode, shop: Path) -> None:
    inventory = [{"kind": "Workload", "namespace": "default", "name": "web"}]
    say(served, "False", "ManifestInvalid", "a.yaml:3: kind is missing", lastAppliedCommit="00" * 20, inventory=inventory)
    header, row = (await veil("gitops", "get")).out.splitlines()
    assert header.split() == ["NAME", "REF", "READY", "REASON", "ATTEMPTED", "APPLIED", "OBJECTS", "LAST", "SYNC", "MESSAGE"]
    assert row.split(maxsplit=8) == [
        *("shop", "main", "False", "ManifestInvalid", "4f4f4f4", "0000000", "1", "never"),
        "a.yaml:3: kind is missing",
    ]
    assert json.loads((await veil("gitops", "get", "shop", "-o", "json")).out)["items"][0]["metadata"]["name"] == "shop"
    assert (await veil("gitops", "get", "other")).code == 1


async def test_diff_shows_what_the_newest_commit_would_change(veil: Veil, served: FakeNode, shop: Path) -> None:
    web = a_workload("web")
    items = [
        {"kind": "Workload", "namespace": "default", "name": "web", "before": web, "after": a_workload("web", replicas=3)},
        {"kind": "Workload", "namespace": "default", "name": "old", "before": a_workload("old"), "after": None},
    ]
    served.previewer.previews["shop"] = {"commit": COMMIT, "needsConfirmation": False, "items": items}
    ran = await veil("gitops", "diff", "shop")
    assert ran.code == 1
    assert {"-  replicas: 2", "+  replicas: 3", "-  name: old"} <= set(ran.out.splitlines())
    assert json.loads((await veil("gitops", "diff", "shop", "-o", "json")).out)["commit"] == COMMIT
    served.previewer.previews["shop"] = {"commit": COMMIT, "needsConfirmation": False, "items": []}
    assert await veil("gitops", "diff", "shop") == (0, "", "")
    served.previewer.previews["shop"] = RefNotFound("there is no branch main")
    ran = await veil("gitops", "diff", "shop")
    assert (ran.code, "there is no branch main" in ran.err) == (2, True)
    assert (await veil("gitops", "diff", "other")).code == 2


async def test_diff_marks_a_credential_that_changes_and_no_other(veil: Veil, served: FakeNode, shop: Path) -> None:
    before, after = (
        a_gitsource("inner", credentials={"token": "*** (before)"}),
        a_gitsource("inner", credentials={"token": "*** (after)"}),
    )
    for obj in (before, after):
        obj["metadata"]["generation"] = 3
    item = {"kind": "GitSource", "namespace": "default", "name": "inner", "before": before, "after": after}
    served.previewer.previews["shop"] = {"commit": COMMIT, "needsConfirmation": False, "items": [item]}
    assert {"-    token: '*** (before)'", "+    token: '*** (after)'"} <= set(
        (await veil("gitops", "diff", "shop")).out.splitlines()
    )
    before["spec"] |= {"credentials": {"token": "***"}, "interval": "5m"}
    after["spec"] |= {"credentials": {"token": "***"}}
    assert "(after)" not in (await veil("gitops", "diff", "shop")).out


async def test_reconcile_waits_for_the_answer_to_its_own_request(
    veil: Veil, served: FakeNode, shop: Path, watches: CommandWatches
) -> None:
    running = asyncio.create_task(veil("gitops", "reconcile", "shop", "--timeout=60s"))  # type: ignore[arg-type]
    assert await answered(served, watches, running, "True", "Applied", "all is well") == (0, "shop: all is well\n", "")
    running = asyncio.create_task(veil("gitops", "reconcile", "shop", "--timeout=1s"))  # type: ignore[arg-type]
    ran = await running
    assert (ran.code, "has not been synced after 1 s" in ran.err) == (2, True)


async def test_reconcile_fails_with_the_sources_reason(veil: Veil, served: FakeNode, shop: Path, watches: CommandWatches) -> None:
    running = asyncio.create_task(veil("gitops", "reconcile", "shop", "--timeout=60s"))  # type: ignore[arg-type]
    ran = await answered(served, watches, running, "False", "RefNotFound", "there is no branch main")
    assert ran.code == 1
    assert ran.err.startswith("error: shop: RefNotFound: there is no branch main\nhint: `veil why gitsource/shop`")


async def test_prune_is_for_the_commit_that_waits_and_for_no_other(veil: Veil, served: FakeNode, shop: Path) -> None:
    refused = await veil("gitops", "reconcile", "shop", "--prune")
    assert (refused.code, "no commit of shop waits for confirmation" in refused.err) == (1, True)
    say(served, "False", "PruneNeedsConfirmation")
    assert (await veil("gitops", "reconcile", "shop", "--prune", "--no-wait")).code == 0
    assert spec(served)["request"]["prune"] == COMMIT
    assert (await veil("gitops", "reconcile", "shop", "--no-wait")).out == "gitsource.veil.dev/shop will be synced\n"
    assert "prune" not in spec(served)["request"]


async def test_suspend_and_resume(veil: Veil, served: FakeNode, shop: Path) -> None:
    assert (await veil("gitops", "suspend", "shop")).out == "gitsource.veil.dev/shop suspended\n"
    assert spec(served)["suspend"] is True
    refused = await veil("gitops", "reconcile", "shop")
    assert (refused.code, "`veil gitops resume shop`" in refused.err) == (1, True)
    assert "Suspended" in (await veil("why", "gitsource/shop")).out
    assert (await veil("gitops", "resume", "shop")).out == "gitsource.veil.dev/shop resumed\n"
    assert spec(served)["suspend"] is False
    assert spec(served)["credentials"] == {"token": SECRET}


async def test_why_explains_what_keeps_a_source_back(veil: Veil, served: FakeNode, shop: Path) -> None:
    assert "has no report on it yet" in (await veil("why", "gs/shop")).out
    say(served, "False", "PruneNeedsConfirmation", "commit 4f4f would remove 2 objects")
    out = (await veil("why", "gitsource/shop")).out
    assert "GitSource shop (namespace default), condition Ready:" in out
    assert "why     confirmation (PruneNeedsConfirmation)" in out
    assert "said    commit 4f4f would remove 2 objects" in out


async def test_a_deletion_that_nobody_ends_says_what_it_waits_for(veil: Veil, served: FakeNode, tmp_path: Path) -> None:
    path = tmp_path / "shop.yaml"
    path.write_text(yaml.safe_dump(a_gitsource(deletionPolicy="Delete", suspend=True)))
    await veil("apply", "-f", str(path))
    ran = await veil("delete", "gitsource", "shop", "--timeout=1s")
    assert (ran.code, "still there: shop" in ran.err, "`veil why gitsource/shop`" in ran.err) == (2, True, True)
    assert "BeingDeleted" in (await veil("gitops", "get")).out
    out = (await veil("why", "gitsource/shop")).out
    assert "why     in-progress (BeingDeleted)" in out
    assert "take the finalizer away" in out


async def test_suspending_a_source_from_git_says_where_else_that_is_said(veil: Veil, served: FakeNode, shop: Path) -> None:
    outer = served.store.put(a_gitsource("outer"))
    live, identity = served.store.get("GitSource", "default", "shop"), ("GitSource", "default", "shop")
    labels = {LABEL_GITSOURCE: mark(outer["metadata"]["uid"], identity)}
    served.store.put({**live, "metadata": {**live["metadata"], "labels": labels}})
    ran = await veil("gitops", "suspend", "shop")
    assert (ran.code, ran.out) == (0, "gitsource.veil.dev/shop suspended\n")
    assert "GitSource outer applies shop from Git" in ran.err
    assert (await veil("gitops", "suspend", "outer")).err == ""
