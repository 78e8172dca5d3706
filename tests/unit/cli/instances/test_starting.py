"""`veil logs` waits for an instance that is just starting, and for no other."""

import asyncio
from collections.abc import Callable
from types import SimpleNamespace

import pytest

from tests.doubles.api import FakeNode, a_workload, an_instance
from tests.unit.cli.invocation import Veil
from veil.base.types import Obj
from veil.cli.diagnosis.explanations import EXPLANATIONS
from veil.cli.instances import starting
from veil.model.manifest.ending import RECORD

Meanwhile = Callable[..., list[float]]
WAITING = "waiting for hello to start\n"


@pytest.fixture
async def meanwhile(served: FakeNode, monkeypatch: pytest.MonkeyPatch) -> Meanwhile:
    """Has each pause of the command store the next of some Instances, in virtual time. Returns the pauses."""
    loop = asyncio.get_running_loop()
    served.store.put(a_workload())

    async def put(instance: Obj) -> None:
        served.store.put(instance)
        if instance["status"]["phase"] == "Running":
            served.logs.lines[instance["metadata"]["name"]] = [b"hello\n"]

    def arrange(*instances: Obj) -> list[float]:
        pauses: list[float] = []

        def sleep(duration_s: float) -> None:
            if len(pauses) < len(instances):
                asyncio.run_coroutine_threadsafe(put(instances[len(pauses)]), loop).result()
            pauses.append(duration_s)

        monkeypatch.setattr(starting, "time", SimpleNamespace(sleep=sleep, monotonic=lambda: sum(pauses)))
        return pauses

    return arrange


async def test_it_waits_from_the_apply_to_the_start_and_says_so_once(veil: Veil, meanwhile: Meanwhile) -> None:
    steps = [("Pending", ""), ("Pending", "Placing"), ("Creating", "PullingImage"), ("Running", "")]
    meanwhile(*(an_instance(phase=phase, reason=reason) for phase, reason in steps))
    assert await veil("logs", "hello") == (0, "hello\n", WAITING)


@pytest.mark.parametrize("reason", ["ImagePullBackOff", "CrashLoopBackOff", "NoNodeFits"])
async def test_a_fault_ends_the_wait(veil: Veil, meanwhile: Meanwhile, reason: str) -> None:
    pauses = meanwhile(an_instance(phase="Creating", reason=reason))
    assert ((await veil("logs", "hello")).code, len(pauses)) == (1, 1)


def test_the_passing_reasons_exist() -> None:
    assert set(starting.PASSING) <= EXPLANATIONS.keys()


async def test_the_wait_has_an_end(veil: Veil, meanwhile: Meanwhile, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(starting, "POLL_S", starting.START_WAIT_S / 2)
    pauses = meanwhile()
    assert "has no Pod yet" in (await veil("logs", "hello")).err
    assert sum(pauses) == starting.START_WAIT_S


async def test_work_that_has_ended_is_not_awaited(veil: Veil, served: FakeNode, meanwhile: Meanwhile) -> None:
    pauses = meanwhile()
    outcome = {"generation": 1, "replicas": 2, "reason": "Completed", "at": "2027-01-01T00:00:00Z"}
    served.store.put(a_workload("done") | {"status": {RECORD: outcome}})
    assert ("done has ended, and its Pods are gone" in (await veil("logs", "done")).err, pauses) == (True, [])


async def test_an_init_container_that_runs_is_read_at_once(veil: Veil, served: FakeNode, meanwhile: Meanwhile) -> None:
    pauses = meanwhile()
    served.store.put(
        an_instance(phase="Creating", reason="Initializing", containers=[{"name": "first", "state": {"running": {}}}])
    )
    served.logs.lines["hello-1-0"] = [b"first\n"]
    assert (await veil("logs", "hello", "-c", "first"), pauses) == ((0, "first\n", ""), [])


async def test_following_waits_for_each_replica(veil: Veil, served: FakeNode, meanwhile: Meanwhile) -> None:
    meanwhile(an_instance("hello-1-1"))
    served.store.put(an_instance("hello-1-0"))
    served.store.put(an_instance("hello-1-1", "Pending"))
    served.logs.lines["hello-1-0"] = [b"hello\n"]
    served.logs.finished = True
    assert await veil("logs", "-f", "hello") == (0, "hello\nhello\n", "waiting for hello-1-1 to start\n")


async def test_a_label_of_the_template_selects_too(veil: Veil, served: FakeNode) -> None:
    workload = a_workload()
    workload["spec"]["template"]["metadata"] = {"labels": {"tier": "front"}}
    for obj in (workload, an_instance(), an_instance("other-1-0")):
        served.store.put(obj)
    served.logs.lines["hello-1-0"] = [b"hello\n"]
    assert await veil("logs", "-l", "tier=front") == (0, "hello\n", "")
