"""`veil doctor` lists the steps after an update, and only those that apply."""

import json
from pathlib import Path
from unittest.mock import AsyncMock, Mock

import pytest

from tests.doubles.api import FakeNode
from tests.unit.cli.diagnosis.patients import HERE, a_node, condition
from tests.unit.cli.invocation import Veil
from veil.base.settings.loading import load_settings
from veil.base.types import Obj
from veil.cli.diagnosis import cluster_facts, timelock_checks, update_checks
from veil.cli.diagnosis.cluster_facts import ClusterFacts
from veil.cluster.chain.governance import upgrades
from veil.model.wire.codec import encode
from veil.model.wire.policy import NEW_CLUSTER
from veil.node.founding.report import empty_report

BEFORE = {"profile": "default", "leastVersion": "0.9.0"}
UPDATED = [a_node("clinic", HERE, condition("Registered"), version="0.10.0"), a_node("gone", phase="Gone", version="0.8.0")]
RAISE = "`veil policy set --least-version 0.10.0`"


def steps(policy: Obj, nodes: list[Obj] = UPDATED, overview: Obj | None = None, settings=None) -> list[str]:
    facts = ClusterFacts(nodes=nodes, policy=policy, overview=overview or {})
    return [result.todo for result in update_checks.findings(facts, settings)]


@pytest.mark.parametrize("policy", [{}, BEFORE | {"leastVersion": "0.10.0", "channel": "0x11"}])
def test_a_finished_update_or_an_unread_policy_has_no_steps(policy: Obj) -> None:
    assert steps(policy) == []


def test_older_and_silent_nodes_come_before_the_least_version() -> None:
    nodes = [*UPDATED, a_node("lab", version="0.9.0"), a_node("city")]
    assert steps(BEFORE, nodes) == ["first update and start city (not known), lab (0.9.0)"]
    (step,) = steps(BEFORE)
    assert step.startswith(f"have the administrators run {RAISE}")


def test_witnesses_are_named_because_no_command_checks_them() -> None:
    (step,) = steps(BEFORE, overview={"chain": {"block": 7}, "witnesses": ["notary"]})
    assert step.startswith("check that veil-chain is updated on every machine, also on notary; then")


def test_a_cluster_that_is_further_behind_is_sent_to_the_earlier_steps() -> None:
    assert "#from-an-older-release" in steps({"profile": "default"})[0]


def test_settings_and_the_channel_add_their_steps(directory: Path) -> None:
    assert len(steps(BEFORE, overview={"founders": 3}, settings=load_settings(directory, {}))) == 1
    settings = load_settings(directory, {"VEIL_NODE_QUOTA": "5", "VEIL_GIT_HOSTS": "git.example"})
    listed = steps(BEFORE | {"channel": "0x11"}, overview={"founders": 3}, settings=settings)
    assert [step.split()[0] for step in listed] == ["list", "remove", "look", "have"]
    assert len(steps(BEFORE, settings=settings)) == 2, "only a founded cluster's own GitSources have changed"


async def test_founders_vote_and_the_exit_code_stays(veil: Veil, served: FakeNode, tmp_path: Path, monkeypatch) -> None:
    monkeypatch.setattr(cluster_facts, "policy_spec", lambda client: BEFORE)
    served.give(overview=Mock(report=AsyncMock(return_value=empty_report("research", 3))))
    await served.server.close()
    await served.server.listen_unix(served.socket)
    served.store.put(UPDATED[0])
    code, out, _ = await veil("doctor", "-o", "json")
    (todo,) = [check["todo"] for check in json.loads(out)["checks"] if check["check"] == "update"]
    assert (code, todo.startswith(f"have a majority of the organisations run {RAISE}")) == (0, True)


@pytest.mark.parametrize(("release", "messages"), [("", []), ("0.8.0", ["the registry has the code of release 0.8.0"])])
async def test_a_registry_of_an_earlier_release_is_named(monkeypatch, release: str, messages: list[str]) -> None:
    monkeypatch.setattr(upgrades, "governing_of", AsyncMock(return_value=AsyncMock(waiting=AsyncMock(return_value=[]))))
    monkeypatch.setattr(upgrades, "earlier_release", AsyncMock(return_value=release))
    monkeypatch.setattr(timelock_checks, "too_short", lambda *_: "")
    monkeypatch.setattr(timelock_checks, "superseded", AsyncMock(return_value=[]))
    chain = AsyncMock(get_policy=AsyncMock(return_value=encode(NEW_CLUSTER)))
    results = [result async for result in timelock_checks._check_governance(chain, 0)]
    assert [result.message for result in results if result.check == "registry"] == messages
