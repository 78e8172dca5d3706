"""`veil logs --results` writes exactly what a site has released, whatever the site sends, and `veil why` says who has to act."""

import asyncio
import json
from collections.abc import AsyncIterator
from hashlib import sha256
from pathlib import Path
from typing import Any

import pytest

from tests.doubles.api import FakeNode, a_workload, an_instance
from tests.unit.cli.invocation import Veil
from veil.base.types import LogOptions, Obj
from veil.cli import released_results
from veil.host.datasets.results import AS_CONTAINER


def answer(state: str, files: dict[str, bytes] | None = None, **fields: Any) -> bytes:
    files = files or {}
    listed = [{"name": name, "sizeBytes": len(data), "sha256": sha256(data).hexdigest()} for name, data in files.items()]
    notice = {"format": "veil.result-notice/1", "state": state, "run": "r1", "contact": "office", "files": listed, **fields}
    return json.dumps(notice).encode() + b"\n" + b"".join(files.values())


@pytest.fixture
def sites(served: FakeNode, monkeypatch: pytest.MonkeyPatch) -> list[bytes]:
    """Returns the answers of the sites of the workload's two replicas, which a test replaces."""
    answers = [answer("waiting"), answer("waiting")]

    async def logs(instance: Obj, options: LogOptions) -> AsyncIterator[bytes]:
        assert options.container == AS_CONTAINER
        yield answers[instance["spec"]["replica"]]

    monkeypatch.setattr(served.logs, "logs", logs)
    workload = a_workload("ages")
    workload["spec"]["template"]["volumes"] = [{"name": "rows", "dataset": {"name": "heart"}}]
    served.store.put(workload)
    for replica in range(2):
        served.store.put(an_instance(f"ages-1-{replica}", "Succeeded", reason="Completed", node="lab"))
    return answers


def written(folder: Path) -> dict[str, bytes]:
    return {str(path.relative_to(folder)): path.read_bytes() for path in folder.rglob("*") if path.is_file()}


async def test_sites_release_one_after_the_other(veil: Veil, sites: list[bytes], tmp_path: Path) -> None:
    out = tmp_path / "out"
    sites[1] = answer("released", {"results/a": b"\x00\n\xff", "logs/main.log": b""})
    ran = await veil("logs", "ages", "--results", str(out))
    assert (ran.code != 0, "wait for the site's review" in ran.err, "ask office" in ran.err) == (True, True, True)
    assert written(out) == {"ages-1-1/results/a": b"\x00\n\xff", "ages-1-1/logs/main.log": b""}
    sites[0] = answer("released", {"results/b": b"b"})
    assert ((await veil("logs", "ages", "--results", str(out))).code, len(written(out))) == (0, 3)
    sites[0] = answer("released", {"results/c": b"of a second run"})
    assert "has other files" in (await veil("logs", "ages", "--results", str(out))).err
    assert len(written(out)) == 3


@pytest.mark.parametrize(
    ("sent", "words"),
    [
        (answer("released", {"../../escaped": b"x"}), "cannot have"),
        (answer("released", {"results/a": b"whole"})[:-1], "has not arrived"),
        (answer("released", {"results/a": b"x", "results/a/b": b"y"}), "cannot be written"),
        (answer("released", {"results/a": b"x" * 2000}), "sends more"),
        (answer("refused", reason="names\x1b[2J"), "refused its results: names\\x1b[2J"),
        (answer("running"), "no results yet"),
        (b"no logs of container /results\x1b\n", "no logs of container /results\\x1b"),
    ],
    ids=lambda value: value if isinstance(value, str) else "",
)
async def test_any_other_answer_writes_nothing(
    veil: Veil, sites: list[bytes], tmp_path: Path, monkeypatch: pytest.MonkeyPatch, sent: bytes, words: str
) -> None:
    monkeypatch.setattr(released_results, "ANSWER_MAX_BYTES", 1000)
    sites[0] = sent
    ran = await veil("logs", "ages-1-0", "--results", str(tmp_path / "top" / "out"))
    assert (ran.code != 0, words in ran.err, written(tmp_path / "top")) == (True, True, {}), ran


async def test_why_says_who_has_to_act(veil: Veil, sites: list[bytes]) -> None:
    async def reviews() -> list[tuple[str, str, list[str]]]:
        diagnoses = json.loads((await veil("why", "ages", "-o", "json")).out)
        return [(entry["reason"], entry["message"], entry["notes"]) for entry in diagnoses if entry["condition"] == "Results"]

    whom = ["the reviewer of run r1 is at lab: office"]
    sites[1] = answer("refused", reason="it has names")
    assert await reviews() == [("ResultsWaiting", "", whom), ("ResultsRefused", "it has names", whom)]
    sites[:] = [answer("released"), b"an older node's refusal\n"]
    assert await reviews() == [("ResultsReleased", "", whom)]


@pytest.mark.parametrize(
    ("sent", "words"),
    [
        (b'{"x":' + b"[" * 60_000 + b"\n", "sends no results"),
        (answer("refused", reason="x" * released_results.NOTICE_MAX_BYTES), "sends more"),
    ],
    ids=["nested", "long"],
)
async def test_a_notice_has_bounds(veil: Veil, sites: list[bytes], tmp_path: Path, sent: bytes, words: str) -> None:
    sites[0] = sent
    assert words in (await veil("logs", "ages-1-0", "--results", str(tmp_path))).err
    assert "ResultsWaiting" in (await veil("why", "ages")).out


async def test_a_silent_site_hangs_no_command(
    veil: Veil, served: FakeNode, sites: list[bytes], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    over = asyncio.Event()
    asked = []

    async def logs(instance: Obj, options: LogOptions) -> AsyncIterator[bytes]:
        asked.append(instance)
        yield b"{"
        await over.wait()

    monkeypatch.setattr(served.logs, "logs", logs)
    monkeypatch.setattr(released_results, "NOTICE_TIMEOUT_S", 1.0)
    monkeypatch.setattr(released_results, "FILES_TIMEOUT_S", 0.1)
    monkeypatch.setattr("veil.cli.diagnosis.why.SITES_ASKED_MAX_S", 0.5)
    try:
        async with asyncio.timeout(20):
            await veil("why", "ages")
            assert len(asked) == 1
            assert "has not answered" in (await veil("logs", "ages-1-0", "--results", str(tmp_path))).err
    finally:
        over.set()
