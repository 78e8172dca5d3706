"""Looking at objects as kubectl's users do: templates, fields, order; an editor; completion."""

import asyncio
import subprocess
from pathlib import Path

import pytest
from click.shell_completion import ShellComplete

from tests.doubles.api import FakeNode, a_workload, an_instance
from tests.unit.cli.invocation import CommandWatches, Veil
from tests.waiting import until


@pytest.fixture
def three(served: FakeNode) -> FakeNode:
    for name, replicas in (("b", 2), ("c", 1), ("a", 3)):
        served.store.put(a_workload(name, replicas=replicas))
    return served


async def test_templates_fields_and_order(veil: Veil, three: FakeNode) -> None:
    assert (await veil("get", "wl", "b", "-o", "jsonpath={.spec.replicas}")).out == "2"
    assert (await veil("get", "wl", "-o", 'jsonpath={range .items[*]}{.metadata.name}{"\\n"}{end}')).out.split() == [
        "a",
        "b",
        "c",
    ]
    assert (await veil("get", "wl", "-o", "name", "--sort-by", ".spec.replicas")).out.split() == [
        f"workload.veil.dev/{name}" for name in "cba"
    ]
    rows = (await veil("get", "wl", "--sort-by={.spec.replicas}", "--no-headers")).out.splitlines()
    assert [row.split()[0] for row in rows] == ["c", "b", "a"]
    assert (await veil("get", "wl", "-o", "name", "--field-selector", "metadata.name=c")).out == "workload.veil.dev/c\n"
    refused = await veil("get", "wl", "-o", "jsonpath={.a")
    assert (refused.code, "brace" in refused.err) == (1, True)
    assert (await veil("get", "wl", "-o", "xml")).code == 1


async def test_wait_for_a_field(veil: Veil, three: FakeNode, watches: CommandWatches) -> None:
    assert (await veil("wait", "wl/b", "--for=jsonpath={.spec.replicas}=2")).out == "workload.veil.dev/b condition met\n"
    three.store.put(an_instance("b-1-0", "Pending"))
    waiting = asyncio.create_task(veil("wait", "inst/b-1-0", "--for=jsonpath={.status.node}", "--timeout=60s"))
    await until(lambda: watches.begun)
    three.store.put(an_instance("b-1-0", node="node-1"))
    assert (await waiting).code == 0
    over = await veil("wait", "wl/b", "--for=jsonpath={.status.readyReplicas}=2", "--timeout=0s")
    assert (over.code, "{.status.readyReplicas} is not there" in over.err) == (2, True)


async def test_edit(veil: Veil, three: FakeNode, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """The editor writes nonsense first, is shown what is wrong with it, and mends it."""
    editor = tmp_path / "editor"
    editor.write_text(
        '#!/bin/sh\ncp "$1" "$0.$(ls "$0".* 2>/dev/null | wc -l)"\n'
        'if grep -q "must be an integer" "$1"; then sed -i "s/replicas: many/replicas: 5/" "$1"\n'
        'else sed -i "s/replicas: 2/replicas: many/" "$1"; fi\n'
    )
    editor.chmod(0o755)
    monkeypatch.setenv("VISUAL", str(editor))
    edited = await veil("edit", "workload/b")
    assert edited.out == "workload.veil.dev/b edited\n", edited
    assert three.store.get("Workload", "default", "b")["spec"]["replicas"] == 5
    assert "spec.replicas: must be an integer" in (tmp_path / "editor.1").read_text()
    monkeypatch.setenv("VISUAL", "true")
    assert (await veil("edit", "workload/b")).out == "no change\n"
    monkeypatch.setenv("VISUAL", "touch -d tomorrow")
    assert (await veil("edit", "workload/b")).out == "no change\n", "it was saved as it was"


async def test_namesakes_of_two_namespaces_sort_by_their_own_fields(veil: Veil, three: FakeNode) -> None:
    three.store.put(a_workload("c", replicas=9) | {"metadata": {"name": "c", "namespace": "other"}})
    rows = (await veil("get", "wl", "-A", "--sort-by=.spec.replicas", "--no-headers")).out.splitlines()
    assert ["/".join(row.split()[:2]) for row in rows] == ["default/c", "default/b", "default/a", "other/c"]


async def test_kinds_and_names_are_completed(veil: Veil, three: FakeNode) -> None:
    from veil.cli.main import veil as commands

    three.store.put(an_instance("b-1-0"))
    complete = ShellComplete(commands, {}, "veil", "_VEIL_COMPLETE").get_completions

    async def offered(*words: str) -> list[str]:
        *typed, incomplete = words
        return [item.value for item in await asyncio.to_thread(complete, typed, incomplete)]

    assert "workloads" in await offered("get", "")
    assert await offered("get", "workl") == ["workloads"]
    assert await offered("get", "wl", "") == ["a", "b", "c"]
    assert await offered("delete", "wl", "a", "") == ["b", "c"]
    assert await offered("rollout", "status", "workload/") == ["workload/a", "workload/b", "workload/c"]
    assert await offered("exec", "b") == ["b-1-0"]
    assert await offered("logs", "workload/b") == ["workload/b"]
    assert await offered("get", "unknown/") == await offered("get", "unknown", "") == []
    await three.server.close()
    assert await offered("get", "wl", "") == [], "a shell has no use for errors"


@pytest.mark.parametrize("shell", ["bash", "zsh", "fish"])
async def test_completion(veil: Veil, shell: str) -> None:
    text = (await veil("completion", shell)).out
    assert "_VEIL_COMPLETE" in text
    if shell == "bash":
        assert subprocess.run(["bash", "-n"], input=text.encode(), check=False).returncode == 0
