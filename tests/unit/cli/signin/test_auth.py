"""`veil auth`, and the daily commands of a user who has `edit` in one namespace."""

import json
from dataclasses import replace
from pathlib import Path

import pytest

from tests.doubles.api import FakeNode, a_node, a_workload, an_instance
from tests.doubles.roles import NamesAsTokens, a_binding, asking
from tests.unit.cli.invocation import Veil
from veil.base.types import Secret
from veil.client.blocking import unix_config
from veil.client.kubeconfig import write


async def test_can_i_answers_for_another_user(served: FakeNode, veil: Veil) -> None:
    async with asking(served.socket) as api:
        await api.create(a_binding("Ärzte", "view", kind="Group"))
    other = ("--as", "ada", "--as-group", "Ärzte", "--as-group", "more")
    assert (await veil("auth", "can-i", "get", "workload/hello", *other))[:2] == (0, "yes\n")
    for words in (("get", "secrets"), ("list", "deployments.apps", "-A"), ("get", "/metrics"), ("create", "rolebinding")):
        ran = await veil("auth", "can-i", *words, *other)
        assert (ran.code, ran.out.startswith('no - User "ada" cannot')) == (1, True), ran
    listed = (await veil("auth", "can-i", "--list", *other)).out
    assert ("pods/log" in listed, "secrets" in listed) == (True, False)
    assert "needs --as" in (await veil("auth", "can-i", "--list", "--as-group", "a")).err
    assert "a verb and a resource" in (await veil("auth", "can-i", "get")).err


@pytest.mark.long
async def test_an_editor_of_one_namespace_does_a_day_s_work(served: FakeNode, veil: Veil, tmp_path: Path) -> None:
    served.give(authenticators=[NamesAsTokens()], organisation=lambda: "clinic")
    await served.server.listen_unix(tmp_path / "u.sock")
    write(tmp_path / "config", {"ada": replace(unix_config(tmp_path / "u.sock"), token=Secret(b"ada"))}, "ada")
    async with asking(served.socket) as api:
        await api.create(a_binding("ada", "edit"))
    assert (await veil("auth", "whoami")).out.split() == [
        "user:",
        "ada",
        "groups:",
        "staff,",
        "system:authenticated",
        "organisation:",
        "clinic",
    ]
    (file := tmp_path / "hello.json").write_text(json.dumps(a_workload()))
    served.store.put(a_node())
    served.store.put(an_instance())
    served.logs.lines["hello-1-0"] = [b"hello\n"]
    for line in (
        *(f"apply -f {file} --prune --all", f"diff -f {file}", "get workloads,secrets,nodes,namespaces", "describe hello"),
        *("describe node node-1", "logs hello", "scale hello --replicas 1", "label workload/hello a=b", "rollout restart hello"),
        *("version", "delete workload/hello --no-wait"),
    ):
        ran = await veil(*line.split())
        assert ran.code == 0, (line, ran)
    assert 'User "ada" cannot list' in (await veil("get", "workloads", "-A")).err
