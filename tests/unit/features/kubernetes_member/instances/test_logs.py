"""A kubelet's log as a machine would give it, followed from run to run."""

import asyncio
from collections.abc import AsyncGenerator

import pytest

from tests.doubles.clocks import LoopClock
from tests.unit.features.kubernetes_member.instances.seen import NOW_S, ended, pod, running, view, waiting
from veil.base.types import LogOptions, rfc3339
from veil.errors import NotFound
from veil.features.kubernetes_member.instances.log_lines import LogLines
from veil.features.kubernetes_member.instances.logs import PodLog


def line(at_s: float, text: str) -> bytes:
    return f"{rfc3339(NOW_S + at_s)[:-1]}.123456789Z {text}\n".encode()


@pytest.mark.parametrize("size", [1, 7, 1000])
def test_times_are_cut_off_wherever_a_piece_ends(size: int) -> None:
    text = line(0, "a b") + line(1, "") + b"failed to open /var/log/pods/x\n" + line(2, "x" * 99)[:-1]
    lines = LogLines(timestamps=False)
    assert b"".join(lines.take(text[at : at + size]) for at in range(0, len(text), size)) == b"a b\n\n" + b"x" * 99


def test_times_are_shown_in_utc_with_microseconds() -> None:
    assert LogLines(timestamps=True).take(b"2026-01-01T02:00:00.123456789+02:00 a\n") == b"2026-01-01T00:00:00.123456Z a\n"


class _Kubelets:
    """Answers each request with what a pod has written. A stream of a pod in ``hanging`` never ends."""

    def __init__(self) -> None:
        self.view = view(pod(running()))
        self.written = {"pod-a": [line(-9, "old"), line(-8, "one")]}
        self.hanging: set[str] = set()
        self.is_away = False
        self.is_alive = True
        self.got = b""

    async def read(self, pod: str, options: LogOptions) -> AsyncGenerator[bytes]:
        if self.is_away:
            raise NotFound("away")
        lines = self.written[pod]
        yield b"".join(lines if options.tail_lines is None else lines[len(lines) - options.tail_lines :])
        if pod in self.hanging:
            await asyncio.Event().wait()

    async def collect(self, options: LogOptions) -> None:
        found = PodLog(self.read, LoopClock(NOW_S), options, view=lambda: self.view, alive=lambda: self.is_alive)
        async for piece in found.pieces():
            self.got += piece


@pytest.mark.looptime
@pytest.mark.parametrize(("tail", "first"), [(None, b"old\none\n"), (1, b"one\n"), (0, b"")])
async def test_a_follower_outlives_broken_streams_and_a_dead_machine(tail: int | None, first: bytes) -> None:
    kubelets = _Kubelets()
    following = asyncio.create_task(kubelets.collect(LogOptions(container="main", follow=True, tail_lines=tail)))
    await asyncio.sleep(10)
    kubelets.is_away = True
    kubelets.written["pod-a"].append(line(10, "two"))
    await asyncio.sleep(10)
    kubelets.is_away, kubelets.hanging = False, {"pod-a"}
    await asyncio.sleep(10)
    assert kubelets.got == first + b"two\n"

    kubelets.written["pod-b"] = [line(5, "another clock")]
    kubelets.view = view(pod(running(), deleted_by_s=NOW_S), pod(running(), uid="b", age_s=0))
    await asyncio.sleep(10)
    kubelets.written["pod-b"].append(line(40, "last words"))
    kubelets.view, kubelets.is_alive = view(pod(ended(0), uid="b", age_s=0)), False
    await asyncio.wait_for(following, 60)
    assert kubelets.got == first + b"two\nanother clock\nlast words\n"


async def test_the_previous_run_of_work_is_in_its_previous_pod() -> None:
    kubelets = _Kubelets()
    kubelets.view = view(pod(waiting("ContainerCreating")))
    with pytest.raises(NotFound, match="no logs"):
        await kubelets.collect(LogOptions(container="main"))
    kubelets.view = view(pod(ended(1), phase="Failed"), pod(running(), uid="b", age_s=0))
    await kubelets.collect(LogOptions(container="main", previous=True, follow=True))
    assert kubelets.got == b"old\none\n"
