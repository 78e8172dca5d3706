"""`veil diff`: what would change, by its exit code and its lines; no secret is in them."""

import json
from pathlib import Path
from typing import Any

import pytest
import yaml

from tests.doubles.api import FakeNode, a_workload
from tests.unit.cli.invocation import Veil
from veil.client.command_line.differences import difference
from veil.errors import Conflict


@pytest.fixture
def hello(tmp_path: Path) -> Path:
    path = tmp_path / "hello.yaml"
    path.write_text(yaml.safe_dump(a_workload()))
    return path


async def test_the_exit_code_says_whether_something_differs(veil: Veil, served: FakeNode, hello: Path) -> None:
    code, out, err = await veil("diff", "-f", str(hello))
    assert (code, err) == (1, "")
    assert "+  name: hello" in out.splitlines()
    assert served.writer.applied == []
    await veil("apply", "-f", str(hello))
    assert await veil("diff", "-f", str(hello)) == (0, "", "")
    hello.write_text(yaml.safe_dump(a_workload(replicas=5)))
    code, out, _ = await veil("diff", "-f", str(hello))
    assert code == 1
    assert out.splitlines()[:2] == ["--- live/default/workload.veil.dev/hello", "+++ wanted/default/workload.veil.dev/hello"]
    assert [line for line in out.splitlines()[2:] if line[0] in "+-"] == ["-  replicas: 2", "+  replicas: 5"]


async def test_the_same_said_otherwise_is_no_difference(veil: Veil, hello: Path) -> None:
    """Defaults written out, and quantities in another unit."""
    await veil("apply", "-f", str(hello))
    text = hello.read_text().replace("250m", "'0.25'").replace("replicas: 2", "replicas: 2\n  confidential: true")
    hello.write_text(text)
    assert await veil("diff", "-f", str(hello)) == (0, "", "")


async def test_what_only_this_node_keeps_is_no_difference(veil: Veil, served: FakeNode, hello: Path) -> None:
    await veil("apply", "-f", str(hello))
    live = served.store.get("Workload", "default", "hello")
    notes = {"annotations": {"a": "b"}, "finalizers": ["x"]}
    served.store.put({**live, "metadata": {**live["metadata"], **notes}, "status": {"replicas": 2}})
    assert await veil("diff", "-f", str(hello)) == (0, "", "")


async def test_errors_are_exit_code_2(veil: Veil, served: FakeNode, tmp_path: Path, hello: Path) -> None:
    broken = tmp_path / "broken.yaml"
    broken.write_text("a: [\n")
    for arguments in (["-f", str(broken)], [], ["-f", str(hello), "--nonsense"], ["-f", str(tmp_path / "none")]):
        code, out, err = await veil("diff", *arguments)
        assert (code, out, err.startswith("error: ")) == (2, "", True)
    hello.write_text(yaml.safe_dump({**a_workload(), "metadata": {"name": "hello", "namespace": "nowhere"}}))
    assert (await veil("diff", "-f", str(hello))).code == 2
    await served.server.close()
    assert (await veil("diff", "-f", str(hello))).code == 2


async def test_a_folder_with_its_own_namespace(veil: Veil, tmp_path: Path) -> None:
    folder = tmp_path / "shop"
    folder.mkdir()
    namespace = {"apiVersion": "veil.dev/v1alpha1", "kind": "Namespace", "metadata": {"name": "shop"}}
    (folder / "a.yaml").write_text(yaml.safe_dump({**a_workload(), "metadata": {"name": "web", "namespace": "shop"}}))
    (folder / "b.yaml").write_text(yaml.safe_dump(namespace))
    code, out, _ = await veil("diff", "-f", str(folder), "-o", "json")
    entries = json.loads(out)["items"]
    assert code == 1
    assert [(entry["kind"], entry["namespace"], entry["name"], entry["change"]) for entry in entries] == [
        ("Namespace", "", "shop", "created"),
        ("Workload", "shop", "web", "created"),
    ]
    assert "+  name: web" in entries[1]["diff"]


async def test_credentials_of_a_source_are_never_shown_and_a_new_one_is_a_difference(veil: Veil, tmp_path: Path) -> None:
    def source(token: str, namespace: str = "default") -> str:
        spec = {"url": "https://git.example.org/shop.git", "ref": {"branch": "main"}, "credentials": {"token": token}}
        metadata = {"name": "shop", "namespace": namespace}
        return yaml.safe_dump({"apiVersion": "veil.dev/v1alpha1", "kind": "GitSource", "metadata": metadata, "spec": spec})

    path = tmp_path / "source.yaml"
    path.write_text(source("first-token"))
    new = await veil("diff", "-f", str(path))
    assert (new.code, "first-token" in new.out) == (1, False)
    assert (await veil("apply", "-f", str(path))).code == 0
    assert await veil("diff", "-f", str(path)) == (0, "", "")
    path.write_text(source("other-token"))
    code, out, _ = await veil("diff", "-f", str(path))
    assert (code, "-token" in out) == (1, False)
    assert [line for line in out.splitlines()[2:] if line[0] in "+-"] == [
        "-    token: '*** (before)'",
        "+    token: '*** (after)'",
    ]
    path.write_text("{apiVersion: veil.dev/v1alpha1, kind: Namespace, metadata: {name: n}}\n---\n" + source("third-token", "n"))
    code, out, _ = await veil("diff", "-f", str(path))
    assert (code, "-token" in out, "token: '***'" in out) == (1, False, True)


async def test_fields_of_others_are_a_conflict_as_for_apply(veil: Veil, served: FakeNode, hello: Path) -> None:
    async with served.client() as client:
        from veil.client.kinds import WORKLOADS

        await client.apply(WORKLOADS, a_workload(), manager="somebody")
    hello.write_text(yaml.safe_dump(a_workload(replicas=5)))
    code, _, err = await veil("diff", "-f", str(hello))
    assert (code, "--force-conflicts" in err) == (2, True)
    assert (await veil("diff", "-f", str(hello), "--force-conflicts")).code == 1
    assert Conflict.exit_code == 1


async def test_what_a_node_cannot_read_is_not_called_a_difference(veil: Veil, served: FakeNode, hello: Path) -> None:
    await veil("apply", "-f", str(hello))
    live = served.store.get("Workload", "default", "hello")
    served.store.put({**live, "metadata": {**live["metadata"], "annotations": {"veil.dev/withheld": "resources"}}})
    code, _, err = await veil("diff", "-f", str(hello))
    assert (code, "cannot read the resources of Workload hello" in err, "home nodes" in err) == (2, True, True)


def confidential(password: str, variable: str = "v1", *, confidential: bool = True) -> dict[str, Any]:
    container = {"name": "main", "image": "busybox", "env": [{"name": "TOKEN", "value": variable}]}
    volumes = [
        {"name": "login", "secret": {"files": {"password": password, "user": "sam"}}},
        {"name": "conf", "config": {"files": {"a.ini": "x=1\ny=2\n"}}},
    ]
    return a_workload(confidential=confidential, template={"volumes": volumes, "containers": [container]})


def test_secrets_are_masked_and_marked_where_they_differ() -> None:
    lines = difference(confidential("old-one"), confidential("new-one", "v2"), "x")
    text = "\n".join(lines)
    assert [line.strip("+- ") for line in lines if line[0] in "+-"][2:] == [
        "value: '*** (before)'",
        "value: '*** (after)'",
        "password: '*** (before)'",
        "password: '*** (after)'",
    ]
    assert "user: '***'" in text
    for secret in ("old-one", "new-one", "v1", "v2", "sam", "x=1"):
        assert secret not in text.replace("v1alpha1", "")


def test_secrets_of_a_new_object_and_of_one_that_was_public_are_masked() -> None:
    assert "old-one" not in "\n".join(difference(None, confidential("old-one"), "x"))
    opened = "\n".join(difference(confidential("a", "v1", confidential=False), confidential("a", "v2"), "x"))
    assert ("v1" in opened.replace("v1alpha1", ""), "v2" in opened) == (False, False)


def test_a_line_of_a_text_is_a_line_of_the_difference() -> None:
    def workload(text: str) -> dict[str, Any]:
        return a_workload(template={"volumes": [{"name": "c", "config": {"files": {"a": text}}}], "containers": []})

    lines = difference(workload("one\ntwo\nthree\n"), workload("one\n2\nthree\n"), "x")
    assert [line.replace(" ", "") for line in lines if line[0] in "+-"][2:] == ["-two", "+2"]


def test_the_data_of_a_secret_is_masked() -> None:
    head = {"apiVersion": "veil.dev/v1alpha1", "kind": "Secret", "metadata": {"name": "db"}}
    before, after = ({**head, "spec": {"data": {"a": "c2FtZQ==", "b": text}}} for text in ("b2xk", "bmV3"))
    assert difference(before, after, "db")[-3:] == ["     a: '***'", "-    b: '*** (before)'", "+    b: '*** (after)'"]


def test_the_template_of_a_cron_job_is_masked_like_that_of_a_workload() -> None:
    template = {"containers": [{"name": "main", "env": [{"name": "A", "value": "hunter2"}]}]}
    cron_job = a_workload() | {"kind": "CronJob", "spec": {"workload": {"spec": {"confidential": True, "template": template}}}}
    assert difference(None, cron_job, "hello")[-2].endswith("value: '***'")
