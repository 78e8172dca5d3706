"""`veil rollout`: a template that is another one, and how far it is."""

import asyncio
from pathlib import Path
from typing import Any

import pytest
import yaml

from tests.doubles.api import FakeNode, a_workload
from tests.doubles.manifests import a_pod_owner
from tests.unit.cli.invocation import CommandWatches, Veil
from tests.unit.model.manifest.kubernetes.charts import HOST, avoiding, manifest, term
from tests.waiting import until
from veil.errors import FieldError, ManifestInvalid
from veil.secrecy.objects import revisions
from veil.secrecy.objects.canonical import Admitted


@pytest.fixture
async def hello(veil: Veil, tmp_path: Path) -> Path:
    path = tmp_path / "hello.yaml"
    path.write_text(yaml.safe_dump(a_workload()))
    assert (await veil("apply", "-f", str(path))).code == 0
    return path


def say(served: FakeNode, status: str, reason: str, message: str, generation: int | None = None) -> None:
    live = served.store.get("Workload", "default", "hello")
    about = live["metadata"]["generation"] if generation is None else generation
    entry = {"type": "Progressing", "status": status, "reason": reason, "message": message, "observedGeneration": about}
    served.store.put({**live, "status": {"conditions": [entry]}})


def annotations(served: FakeNode) -> Any:
    return served.store.get("Workload", "default", "hello")["spec"]["template"]["metadata"]["annotations"]


async def test_restart_makes_another_template(veil: Veil, served: FakeNode, hello: Path) -> None:
    before = served.store.get("Workload", "default", "hello")
    assert await veil("rollout", "restart", "workload/hello") == (0, "workload.veil.dev/hello restarted\n", "")
    after, first = served.store.get("Workload", "default", "hello"), annotations(served)
    assert after["metadata"]["generation"] == before["metadata"]["generation"] + 1
    assert after["spec"]["template"]["containers"] == before["spec"]["template"]["containers"]
    assert list(first) == ["veil.dev/restartedAt"]
    await veil("rollout", "restart", "wl", "hello")
    assert annotations(served) != first
    assert (await veil("apply", "-f", str(hello))).out == "workload.veil.dev/hello unchanged\n", "apply leaves it alone"


async def test_status_follows_until_it_is_complete(veil: Veil, served: FakeNode, hello: Path, watches: CommandWatches) -> None:
    say(served, "True", "Complete", "old", generation=0)
    waiting = asyncio.create_task(veil("rollout", "status", "workload/hello", "--timeout=60s"))
    await until(lambda: watches.begun)
    say(served, "True", "RollingOut", "1 of 2")
    await until(lambda: watches.passed or waiting.done())
    assert not waiting.done()
    say(served, "True", "Complete", "generation 1 is rolled out")
    code, out, err = await waiting
    assert (code, err) == (0, "")
    lines = ["hello: generation 1 has not been processed yet", "hello: 1 of 2", "hello: generation 1 is rolled out"]
    assert out.splitlines() == lines


async def test_status_of_one_that_failed_or_takes_too_long(veil: Veil, served: FakeNode, hello: Path) -> None:
    say(served, "True", "RollingOut", "1 of 2")
    assert await veil("rollout", "status", "wl/hello", "--no-watch") == (0, "hello: 1 of 2\n", "")
    code, _, err = await veil("rollout", "status", "wl/hello", "--timeout=100ms")
    assert code == 2
    assert "hello is not rolled out after 0.1 s: hello: 1 of 2" in err
    say(served, "False", "ReplicaFailed", "a replica has ended for good")
    code, _, err = await veil("rollout", "status", "wl/hello")
    assert (code, "cannot be rolled out: a replica has ended for good" in err) == (1, True)


async def test_only_workloads_roll_out(veil: Veil) -> None:
    for words in (["node/n1"], ["workload"], ["workload/none"]):
        code, _, err = await veil("rollout", "restart", *words)
        assert (code, "hint: " in err) == (1, True)


async def test_history_and_undo(veil: Veil, served: FakeNode, hello: Path) -> None:
    def looked() -> Any:
        live = served.store.get("Workload", "default", "hello")
        revisions.keep(served.store, live)
        return live["spec"]["template"]["containers"][0]["image"]

    assert "has no revisions of hello" in (await veil("rollout", "history", "workload/hello")).err
    assert looked() == "busybox"
    alone = await veil("rollout", "undo", "workload/hello")
    assert (alone.code, "no revision before the present one" in alone.err) == (1, True)
    other = a_workload(replicas=5, confidential=False, placement={"policy": "Spread"})
    other["spec"]["template"]["containers"][0]["image"] = "busybox:2"
    hello.write_text(yaml.safe_dump(other))
    await veil("apply", "-f", str(hello))
    assert looked() == "busybox:2"
    listed = (await veil("rollout", "history", "workload/hello")).out.splitlines()
    assert [line.split() for line in listed] == [["REVISION", "IMAGES"], ["1", "busybox"], ["2", "busybox:2"]]
    assert (await veil("rollout", "undo", "wl", "hello")).out == "workload.veil.dev/hello rolled back to revision 1\n"
    assert looked() == "busybox"
    spec = served.store.get("Workload", "default", "hello")["spec"]
    assert (spec["replicas"], spec["confidential"], spec["placement"]["policy"]) == (5, True, "BinPack")
    assert (await veil("rollout", "undo", "wl", "hello", "--to-revision", "7")).code == 1
    await veil("rollout", "undo", "wl", "hello", "--to-revision", "2")
    assert looked() == "busybox:2"


@pytest.mark.parametrize("own", [{"everyNode": True, "strategy": {"type": "Recreate"}}, {"ordered": True}])
async def test_replicas_that_belong_to_nodes_go_back_too(veil: Veil, served: FakeNode, hello: Path, own: dict[str, Any]) -> None:
    seen = []
    for image in ("busybox:1", "busybox:2"):
        wanted = a_workload("agent", replicas=3, **own)
        wanted["spec"]["template"]["containers"][0]["image"] = image
        if "ordered" in own:
            wanted["spec"]["template"] |= {"identity": "Number", "volumes": [{"name": "data", "claim": {"size": "1Gi"}}]}
        hello.write_text(yaml.safe_dump(wanted))
        await veil("apply", "-f", str(hello))
        seen.append(served.store.get("Workload", "default", "agent"))
        revisions.keep(served.store, seen[-1])
    assert (await veil("rollout", "undo", "wl", "agent")).out == "workload.veil.dev/agent rolled back to revision 1\n"
    assert served.store.get("Workload", "default", "agent")["spec"] == seen[0]["spec"]


async def test_undo_keeps_the_claims_as_they_are(veil: Veil, served: FakeNode, hello: Path) -> None:
    for image, sizes in (("busybox:1", {"data": "1Gi"}), ("busybox:2", {"data": "2Gi", "logs": "1Gi"})):
        wanted = a_pod_owner("StatefulSet", **sizes)
        wanted["spec"]["template"]["spec"]["containers"][0]["image"] = image
        hello.write_text(yaml.safe_dump(wanted))
        await veil("apply", "-f", str(hello))
        revisions.keep(served.store, served.store.get("Workload", "default", "db"))
    assert (await veil("rollout", "undo", "wl", "db")).code == 0
    template = served.store.get("Workload", "default", "db")["spec"]["template"]
    assert (template["containers"][0]["image"], [one["claim"]["size"] for one in template["volumes"]]) == (
        "busybox:1",
        ["2Gi", "1Gi"],
    )


async def test_a_rollout_is_paused_and_goes_on(veil: Veil, served: FakeNode, hello: Path) -> None:
    assert (await veil("rollout", "pause", "workload/hello")).out == "workload.veil.dev/hello paused\n"
    assert served.store.get("Workload", "default", "hello")["spec"]["paused"] is True
    assert (await veil("rollout", "pause", "workload/hello")).out == "workload.veil.dev/hello is paused\n"
    assert (await veil("rollout", "resume", "workload/hello")).out == "workload.veil.dev/hello resumed\n"
    assert not served.store.get("Workload", "default", "hello")["spec"].get("paused")
    assert (await veil("rollout", "pause", "workload/none")).code == 1


@pytest.mark.parametrize("kind", ["Deployment", "StatefulSet"])
async def test_undo_goes_back_to_a_template_whose_wishes_are_set_aside(
    veil: Veil, served: FakeNode, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, kind: str
) -> None:
    def check(wanted: Admitted, live: object) -> None:
        if wanted.parts.rules.get("apart"):
            raise ManifestInvalid([FieldError("", "the cluster allows older nodes")])

    monkeypatch.setattr(served.writer, "check", check)
    for pod in (avoiding(preferred=term(HOST)), {"containers": [{"name": "a", "image": "newer"}]}):
        (tmp_path / "web.yaml").write_text(yaml.safe_dump(manifest(pod, kind)))
        await veil("apply", "-f", str(tmp_path / "web.yaml"))
        revisions.keep(served.store, served.store.get("Workload", "default", "web"))
    assert (await veil("rollout", "undo", "workload/web")).code == 0
    spec = served.store.get("Workload", "default", "web")["spec"]
    assert (spec["template"]["containers"][0]["image"], "apart" in spec["placement"]) == ("b", False)
