"""Reads a container's log from its kubelet, and follows it across restarts and from one pod to the next."""

import asyncio
import contextlib
import math
from collections.abc import AsyncGenerator, AsyncIterator, Callable
from dataclasses import replace
from typing import NamedTuple, Protocol

from veil.base.types import Clock, LogOptions
from veil.errors import NotFound, VeilError
from veil.features.kubernetes_member.instances.log_lines import LogLines
from veil.features.kubernetes_member.instances.views import InstanceView, PodView

POLL_S = 0.2
"""How often a follower looks for the next run."""

QUIET_S = 2.0
"""A follower leaves a run that has a successor once it has been quiet for this long: a dead machine never ends its stream."""

AGAIN_S = 1.0
"""The pause before a follower asks again for a log that broke off."""

OVERLAP_S = 30
"""How far back it asks then. That covers the difference between the clocks of two machines."""


class KubeletLogs(Protocol):
    def __call__(self, pod: str, options: LogOptions) -> AsyncGenerator[bytes]:
        """Yields a pod's log, each line with its time. Raises VeilError in words that may leave the node."""
        ...


class _Run(NamedTuple):
    pod: str
    uid: str
    id: str
    is_running: bool


class PodLog:
    """Reads one container's log for one client. ``view`` returns the Instance's pods now, ``alive`` whether it goes on."""

    def __init__(
        self, read: KubeletLogs, clock: Clock, options: LogOptions, *, view: Callable[[], InstanceView], alive: Callable[[], bool]
    ) -> None:
        self._read = read
        self._clock = clock
        self._options = options
        self._view = view
        self._alive = alive

    async def pieces(self) -> AsyncGenerator[bytes]:
        """Yields what the container's last run wrote. Raises NotFound before its first run, and what ``read`` raises."""
        options = self._options
        pods = self._pods()
        if not pods:
            raise NotFound(f"no logs of container {options.container} on its node", hint="it has not been started yet")
        if options.previous:
            in_place = pods[-1].containers[options.container].restarts > 0
            if not in_place and len(pods) == 1:
                raise NotFound(f"container {options.container} has not been restarted", hint="leave out --previous")
            pods = pods if in_place else pods[:-1]
            options = replace(options, previous=in_place, follow=False)
        source = self._follow() if options.follow else self._once(pods[-1].name, options)
        async with contextlib.aclosing(source):
            async for piece in source:
                yield piece

    def _pods(self) -> list[PodView]:
        """Returns the pods in which the container has run, the newest last."""
        name = self._options.container
        pods = [pod for pod in self._view().pods if name in pod.containers and pod.containers[name].has_run]
        return sorted(pods, key=lambda pod: (pod.created_s, pod.is_live))

    def _run(self) -> _Run | None:
        if not (pods := self._pods()):
            return None
        container = pods[-1].containers[self._options.container]
        return _Run(pods[-1].name, pods[-1].uid, container.run, container.running)

    async def _once(self, pod: str, options: LogOptions) -> AsyncGenerator[bytes]:
        lines = LogLines(timestamps=options.timestamps)
        async with contextlib.aclosing(self._read(pod, options)) as source:
            async for piece in source:
                if text := lines.take(piece):
                    yield text

    async def _follow(self) -> AsyncGenerator[bytes]:
        options = self._options
        began_s = self._clock.now_s()
        lines = LogLines(timestamps=options.timestamps)
        last_run = None
        while True:
            is_last = not self._alive()
            run = self._run()
            if run is not None and (run != last_run or (run.is_running and not is_last)):
                if last_run is not None:
                    lines = lines if run.uid == last_run.uid else LogLines(timestamps=options.timestamps)
                    options = self._resumed(lines, began_s if run.uid == last_run.uid else None)
                try:
                    async with contextlib.aclosing(self._until_replaced(run, options)) as source:
                        async for piece in source:
                            if text := lines.take(piece):
                                yield text
                except VeilError:
                    if last_run is None:
                        raise
                    run = run._replace(id="")  # the kubelet or the API server may be back soon
                await asyncio.sleep(AGAIN_S if run == last_run or not run.id else 0.0)
                last_run = run
            if is_last:
                return
            await asyncio.sleep(POLL_S)

    def _resumed(self, lines: LogLines, began_s: float | None) -> LogOptions:
        """Returns the options for a further request. What the first one left out, by its tail or its age, stays out."""
        original = self._options
        is_cut = began_s is not None and (original.tail_lines is not None or original.since_s is not None)
        lines.reopen(not_before_s=began_s if is_cut else None)
        since_s = None if lines.last is None else max(0.0, self._clock.now_s() - lines.last[0].timestamp()) + OVERLAP_S
        return replace(original, tail_lines=None, since_s=since_s)

    async def _until_replaced(self, run: _Run, options: LogOptions) -> AsyncGenerator[bytes]:
        async with contextlib.aclosing(self._read(run.pod, options)) as source:
            while (piece := await self._next(source, run)) is not None:
                yield piece

    async def _next(self, source: AsyncIterator[bytes], run: _Run) -> bytes | None:
        reading = asyncio.ensure_future(anext(source, None))
        try:
            while not (await asyncio.wait([reading], timeout=QUIET_S))[0]:
                if (current_run := self._run()) is None or current_run.uid != run.uid:
                    return None
            return reading.result()
        finally:
            reading.cancel()
            await asyncio.wait([reading])


def whole_seconds(since_s: float | None) -> int | None:
    """Returns ``sinceSeconds``, for which Kubernetes accepts whole numbers from 1 on."""
    return None if since_s is None else max(1, math.ceil(since_s))
