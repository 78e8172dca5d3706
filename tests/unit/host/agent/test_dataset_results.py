"""An agent holds what a run on a reviewed dataset has left, and gives its owner only what a reviewer has released."""

import asyncio
import errno
import json
from collections.abc import Awaitable, Callable
from dataclasses import replace
from typing import Any

import pytest

from tests.unit.host.agent.hospital import DATA, OWNER, VOLUMES, Hospital
from tests.unit.host.agent.host import Host
from veil.base.types import LogOptions
from veil.errors import ContainerFailed, DigestMismatch, Forbidden, NotFound, VeilError
from veil.host.agent import dataset_guard
from veil.host.agent.agent import RESYNC_S
from veil.host.agent.dataset_guard import DatasetGuard
from veil.host.agent.dataset_results import LOG_HELD_MAX_BYTES
from veil.host.agent.logs.kept import KeptLog
from veil.host.datasets.results import AS_CONTAINER, HeldResult

pytestmark = pytest.mark.looptime

MARKER = "Zq7marker"
CONTAINER = {
    "volumeMounts": [DATA, {"name": "results", "mountPath": "/tmp/results"}],
    "terminationMessagePolicy": "FallbackToLogsOnError",
}
TEMPLATE: dict[str, Any] = {"restartPolicy": "Never", "volumes": [*VOLUMES, {"name": "results", "emptyDir": {}}]}


@pytest.fixture(autouse=True)
async def _reviewed(hospital: Hospital) -> None:
    await hospital.rules(results="reviewed")


async def start(hospital: Hospital) -> None:
    """Runs a program that puts the marker into all that it can write, beside one harmless file."""
    host = hospital.host
    await hospital.run(CONTAINER, **TEMPLATE)
    spec = host.machine.records[host.id()].spec
    (folder,) = [mount.source for mount in spec.mounts if mount.destination == "/tmp/results"]
    (folder / "mean.txt").write_text("60")
    (folder / MARKER).write_text(MARKER)
    (folder / f"{MARKER} link").symlink_to(MARKER)
    host.machine.write(host.id(), stdout=MARKER.encode(), stderr=MARKER.encode())
    if spec.last_words is not None:
        spec.last_words.write_text(MARKER)


async def finish(hospital: Hospital) -> HeldResult:
    hospital.host.machine.finish(hospital.host.id(), 3)
    await hospital.host.until(lambda: hospital.host.status().phase == "Failed", 60)
    (result,) = hospital.files.results.on("heart").values()
    return result


def decide(hospital: Hospital, result: HeldResult, *release: str, refusal: str = "") -> None:
    hospital.files.results.decide("heart", result.start.run, release=release, refusal=refusal, by="ada", at_s=1.0)


async def read(host: Host, **options: Any) -> bytes:
    return b"".join([piece async for piece in host.agent.sessions.logs(host.key(), LogOptions(**options))])


async def fetched(host: Host) -> tuple[str, list[str], bytes]:
    line, _, contents = (await read(host, container=AS_CONTAINER)).partition(b"\n")
    notice = json.loads(line)
    return notice["state"], [file["name"] for file in notice["files"]], contents


async def leaks(host: Host) -> list[str]:
    """Returns all answers, statuses and errors of the agent that have the marker, and each session that it opens."""
    agent, key = host.agent, host.key()
    answers = [repr((host.heard, agent.details(key), agent.words(), agent.containers(key)))]
    asked: list[dict[str, Any]] = [{}, {"previous": True}, {"container": AS_CONTAINER}]
    for options in [choice | {"for_site": for_site} for choice in asked for for_site in (False, True)]:
        try:
            answers.append(repr(await read(host, **options)))
        except VeilError as error:
            answers.append(f"{error.message} {error.hint}")
    sessions: list[Callable[[], Awaitable[object]]] = [
        lambda: agent.sessions.open_exec(key, "", ["cat"], tty=False),
        lambda: agent.sessions.open_port(key, 80),
        lambda: agent.sessions.add_ephemeral(key, {"name": "debug", "image": "app:1"}),
    ]
    for session in sessions:
        with pytest.raises((Forbidden, NotFound)):
            await session()
    return [answer for answer in answers if MARKER in answer]


async def test_the_marker_leaves_neither_before_a_release_nor_after_a_refusal_nor_from_a_second_run(
    hospital: Hospital, host: Host
) -> None:
    await start(hospital)
    assert (await leaks(host), await fetched(host)) == ([], ("running", [], b""))
    first = await finish(hospital)
    assert [file.name for file in first.files] == ["logs/main.log", f"results/{MARKER}", "results/mean.txt"]
    assert (await leaks(host), await fetched(host)) == ([], ("waiting", [], b""))
    decide(hospital, first, "results/mean.txt")
    assert (await leaks(host), await fetched(host)) == ([], ("released", ["results/mean.txt"], b"60"))
    assert [entry.run for entry in hospital.events("connect")] == [first.start.run]

    host.want()
    await host.until(lambda: not host.machine.records)
    await start(hospital)
    assert (await leaks(host), await fetched(host)) == ([], ("running", [], b""))
    second = await finish(hospital)
    assert (await leaks(host), await fetched(host)) == ([], ("waiting", [], b""))
    with pytest.raises(NotFound):
        decide(hospital, first, "logs/main.log")
    decide(hospital, second, refusal="it has names")
    assert (await leaks(host), await fetched(host)) == ([], ("refused", [], b""))
    assert MARKER not in repr(list(hospital.files.record.entries()))


async def test_the_search_finds_a_released_marker(hospital: Hospital, host: Host) -> None:
    await start(hospital)
    decide(hospital, await finish(hospital), "logs/main.log")
    assert await leaks(host)


async def test_the_search_catches_a_guard_that_lets_the_log_out(
    hospital: Hospital, host: Host, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(DatasetGuard, "check_unreviewed", lambda *arguments: None)
    await start(hospital)
    assert await leaks(host)


async def test_a_runtimes_error_stays_at_the_site(hospital: Hospital, host: Host) -> None:
    host.machine.fail_next("start", ContainerFailed(f"mkdir /tmp/{MARKER}: not a directory"), times=9)
    host.want(hospital.study(CONTAINER, **TEMPLATE))
    await host.until(lambda: host.status().phase == "Failed", 60)
    assert await leaks(host) == []


async def test_a_run_stays_held_over_a_restart_of_the_node_and_without_the_rule(hospital: Hospital, host: Host) -> None:
    await start(hospital)
    await hospital.rules(allow=["logs", "exec", "port-forward"])
    await hospital.restart()
    host.want(hospital.study(CONTAINER, **TEMPLATE))
    await finish(hospital)
    assert (await leaks(host), await fetched(host)) == ([], ("waiting", [], b""))


async def test_a_damaged_note_of_the_run_opens_nothing(hospital: Hospital, host: Host) -> None:
    await start(hospital)
    await finish(hospital)
    await hospital.rules(allow=["logs"])
    (hospital.files.folder / "runs" / f"{host.key().text}.json").write_text("{")
    await hospital.restart()
    assert await leaks(host) == []


async def test_the_owner_gets_the_frozen_bytes_or_none(hospital: Hospital, host: Host) -> None:
    await start(hospital)
    result = await finish(hospital)
    host.machine.write(host.id(), stdout=b"later")
    await hospital.restart()
    host.want(hospital.study(CONTAINER, **TEMPLATE))
    await host.until(lambda: host.status().phase == "Failed", 60)
    decide(hospital, result, "logs/main.log")
    assert (await fetched(host))[2] == 2 * MARKER.encode()
    hospital.files.results.path(host.key().text, result.files[0]).write_text("changed")
    with pytest.raises(DigestMismatch):
        await fetched(host)
    await hospital.rules(results="reviewed", owners=[])
    with pytest.raises(Forbidden):
        await fetched(host)


async def test_a_long_log_keeps_its_end(hospital: Hospital, host: Host) -> None:
    await start(hospital)
    host.machine.write(host.id(), stderr=b"x\n" * LOG_HELD_MAX_BYTES + b"end")
    result = await finish(hospital)
    content = hospital.files.results.content(host.key().text, result.files[0])
    assert (len(content), content[-3:], "its beginning" in result.left_out[0]) == (LOG_HELD_MAX_BYTES, b"end", True)


async def test_results_last_as_long_as_a_finished_tasks_log(hospital: Hospital, host: Host) -> None:
    await start(hospital)
    result = await finish(hospital)
    host.agent.kept_logs.keep(host.key(), KeptLog(("main",), ("heart",)))
    host.want()
    await host.until(lambda: not host.agent.statuses(), 60)
    await hospital.rules(allow=["logs"])
    decide(hospital, result, "results/mean.txt")
    assert (await leaks(host), (await fetched(host))[2]) == ([], b"60")
    host.agent.kept_logs.remove(host.key())
    await host.until(lambda: not hospital.files.results.on("heart"), 2 * RESYNC_S)


async def test_a_further_run_waits_until_a_held_one_is_deleted(
    hospital: Hospital, host: Host, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(dataset_guard, "HELD_MAX", 1)
    await start(hospital)
    await finish(hospital)
    first = hospital.study(CONTAINER, **TEMPLATE)
    second = replace(first, key=host.key(2))
    host.want(first, second)
    await host.until(lambda: "HELD_MAX=1" in host.status(2).message, 60)
    assert not host.running()
    host.want(second)
    await host.until(lambda: host.status(2).phase == "Running", 120)
    assert not hospital.files.results.on("heart")


async def test_no_approval_opens_a_volume_that_outlives_the_run(hospital: Hospital, host: Host) -> None:
    host.want(hospital.study({"volumeMounts": [DATA, {"name": "kept", "mountPath": "/tmp/kept"}]}))
    assert "cannot mount claims" in await hospital.refusal()
    assert not hospital.files.waiting.of("heart")


async def test_a_reviewed_instance_has_no_last_words(hospital: Hospital, host: Host, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("veil.host.agent.ends._last_words", lambda *arguments: MARKER.encode())
    await start(hospital)
    await finish(hospital)
    assert await leaks(host) == []


async def test_a_run_ends_only_once_its_results_are_frozen(
    hospital: Hospital, host: Host, monkeypatch: pytest.MonkeyPatch
) -> None:
    def full_disk(*arguments: object) -> None:
        raise OSError(errno.ENOSPC, "No space left on device")

    await start(hospital)
    with monkeypatch.context() as patch:
        patch.setattr(hospital.files.results, "freeze", full_disk)
        host.machine.finish(host.id(), 0)
        await host.until(lambda: "save its results" in host.status().message, 60)
    assert "Succeeded" not in [status.phase for _, status in host.heard]
    await host.until(lambda: host.status().phase == "Succeeded", 2 * RESYNC_S)
    (result,) = hospital.files.results.on("heart").values()
    assert (len(result.files), host.count("start")) == (3, 1)


@pytest.mark.parametrize("state", ["running", "ended", "spared"])
async def test_a_rule_that_comes_after_the_start_holds_the_run_for_good(hospital: Hospital, host: Host, state: str) -> None:
    await hospital.rules(allow=["logs"])
    await start(hospital)
    if state != "running":
        host.machine.finish(host.id(), 0)
        await host.until(lambda: host.status().phase == "Succeeded", 60)
    if state == "spared":
        host.agent.kept_logs.keep(host.key(), KeptLog(("main",), ("heart",)))
        host.want()
        await host.until(lambda: not host.agent.statuses(), 60)
    await hospital.rules(results="reviewed")
    await asyncio.sleep(5)
    await hospital.rules(allow=["logs"])
    if state == "running":
        await finish(hospital)
    assert await leaks(host) == []
    runs = [result.start.run for result in hospital.files.results.on("heart").values()]
    assert runs == ([] if state == "spared" else [hospital.events("start")[0].run])
    assert state != "ended" or host.unmounted == [], "its results may be in memory"


async def test_each_owner_has_places_of_its_own_within_a_bound_for_all(
    hospital: Hospital, host: Host, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(dataset_guard, "HELD_MAX", 1)
    monkeypatch.setattr(dataset_guard, "HELD_IN_ALL_MAX", 2)
    hospital.owners = {host.key(number).object_id: "0x" + str(number) * 40 for number in (2, 3)}
    await hospital.rules(results="reviewed", owners=[OWNER, *hospital.owners.values()])
    studies = [replace(hospital.study(CONTAINER, **TEMPLATE), key=host.key(number)) for number in (1, 2, 3)]
    host.want(*studies[:2])
    await host.until(lambda: len(host.running()) == 2, 60)
    host.want(*studies)
    await host.until(lambda: "HELD_IN_ALL_MAX=2" in host.status(3).message, 60)


async def test_a_refusal_deletes_the_copies_for_good(hospital: Hospital, host: Host) -> None:
    await start(hospital)
    result = await finish(hospital)
    decide(hospital, result, refusal="it has names")
    await asyncio.sleep(2 * RESYNC_S)
    (left,) = hospital.files.results.path(host.key().text, result.files[0]).parent.iterdir()
    assert (MARKER in left.read_text(), await fetched(host)) == (False, ("refused", [], b""))


async def test_the_status_does_not_say_which_step_of_a_sub_path_is_a_link(hospital: Hospital, host: Host) -> None:
    part = {"name": "results", "mountPath": "/tmp/part", "subPath": f"first/{MARKER}"}
    await hospital.run({"volumeMounts": [*CONTAINER["volumeMounts"], part]}, **TEMPLATE | {"restartPolicy": "OnFailure"})
    (folder,) = [mount.source for mount in host.machine.records[host.id()].spec.mounts if mount.destination == "/tmp/results"]
    (folder / "first" / MARKER).rmdir()
    (folder / "first" / MARKER).symlink_to("elsewhere")
    host.machine.finish(host.id(), 1)
    await host.until(lambda: host.status().reason == "VolumeUnavailable", 60)
    assert await leaks(host) == []
