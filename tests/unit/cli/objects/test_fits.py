"""`veil fits` prints an answer for each workload, what it cost, and ends with a code that tells a no from an error."""

import json
from pathlib import Path

import pytest
import yaml

from tests.doubles.api import FakeNode, a_workload
from tests.doubles.trials import FakeTrials, answering, counted
from tests.unit.cli.invocation import Veil
from veil.base.types import Obj
from veil.client.blocking import unix_config
from veil.client.kubeconfig import write

SETTINGS = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "settings"}, "data": {"a": "b"}}


@pytest.fixture
async def trials(veil: Veil, served: FakeNode, tmp_path: Path) -> FakeTrials:
    write(tmp_path / "config", {"test": unix_config(tmp_path / "fits")}, "test")
    return await answering(served, tmp_path / "fits")


def file_of(tmp_path: Path, *objects: Obj) -> str:
    (path := tmp_path / "asked.yaml").write_text(yaml.safe_dump_all(objects))
    return str(path)


@pytest.mark.parametrize(
    ("status", "code", "line"),
    [
        (counted(2, 2), 0, "workload/hello: yes: all 2 replicas fit"),
        (counted(1, 2), 4, "workload/hello: partly: 1 of 2 replicas fits (NoNodeFits)"),
        (counted(0, 2), 4, "workload/hello: no: none of 2 replicas fits (NoNodeFits)"),
        (counted(0, 2, "HourlyLimit"), 5, "workload/hello: no answer: "),
    ],
)
async def test_each_answer_has_its_code(
    veil: Veil, trials: FakeTrials, tmp_path: Path, status: Obj, code: int, line: str
) -> None:
    trials.statuses = [status]
    ran = await veil("fits", "-f", file_of(tmp_path, a_workload()))
    assert (ran.code, ran.err) == (code, "")
    assert ran.out.startswith(line)
    assert "nothing is reserved" in ran.out
    assert ("nothing of the hourly allowance" if code == 5 else "at least 3 replicas") in ran.out
    assert "alone" not in ran.out


async def test_it_says_what_was_asked_alone_and_what_was_skipped(veil: Veil, trials: FakeTrials, tmp_path: Path) -> None:
    trials.statuses = [counted(2, 2), counted(2, 2)]
    ran = await veil("fits", "-f", file_of(tmp_path, a_workload("one"), SETTINGS, a_workload("other")))
    assert ran.code == 0
    assert "Each workload was asked alone" in ran.out
    assert "Skipped, because only workloads need places: configmap/settings." in ran.out


async def test_an_error_does_not_lose_the_answers_before_it(veil: Veil, trials: FakeTrials, tmp_path: Path) -> None:
    far = {**a_workload(), "metadata": {"name": "far", "namespace": "none"}}
    trials.statuses = [counted(2, 2)]
    ran = await veil("fits", "-f", file_of(tmp_path, a_workload(), far), "-o", "json")
    found = json.loads(ran.out)
    assert (ran.code, found["answer"]) == (5, "Unknown")
    assert [(item["answer"], item["reason"]) for item in found["items"]] == [("Yes", ""), ("Unknown", "NotFound")]
    assert (await veil("fits", "-f", file_of(tmp_path, far))).code == 1


async def test_wrong_input_asks_nothing(veil: Veil, trials: FakeTrials, tmp_path: Path) -> None:
    ran = await veil("fits", "-f", file_of(tmp_path, SETTINGS))
    assert (ran.code, ran.out) == (1, "")
    assert "there is no workload" in ran.err
    for timeout in ("0", "1h"):
        assert (await veil("fits", "-f", file_of(tmp_path, a_workload()), "--timeout", timeout)).code == 1
    assert trials.asked == []


async def test_a_node_that_takes_no_questions_is_named(veil: Veil, tmp_path: Path) -> None:
    ran = await veil("fits", "-f", file_of(tmp_path, a_workload()))
    assert ran.code == 1
    assert "update" in ran.err
