"""Freezes the log and the folder of a run whose results a site reviews, and answers the owner's request for them."""

import asyncio
import logging
from collections.abc import AsyncIterator
from contextlib import aclosing

import msgspec

from veil.base.types import LogOptions, ReplicaKey
from veil.host.agent.dataset_guard import DatasetGuard
from veil.host.agent.logs.container_logs import Logs
from veil.host.agent.plan.spec import InstancePlan
from veil.host.agent.volumes.directories import VolumeKind
from veil.host.datasets.results import RESULTS, HeldResult

log = logging.getLogger(__name__)

LOG_HELD_MAX_BYTES = 1 << 20
"""How much of each container's log is frozen: its end."""


async def freeze_results(datasets: DatasetGuard, logs: Logs, key: ReplicaKey, plan: InstancePlan, now_s: float) -> bool:
    """Freezes, once, what an Instance has left that has ended for good. Returns False if the next look has to try again."""
    if not await datasets.hold_if_reviewed(key.text):
        return False
    use = datasets.runs.uses.get(key.text)
    if use is None or use.held is None or not use.held.run:
        return True
    folders = [volume.source for volume in plan.volumes if volume.name == RESULTS and volume.kind is VolumeKind.EMPTY_DIR]
    try:
        if await asyncio.to_thread(datasets.results.of, key.text) is not None:
            return True
        texts = {}
        left_out = []
        for planned in plan.everything:
            name = f"logs/{planned.name}.log"
            text = await _end_of_log(logs, key, planned.name) if planned.name in logs.containers(key.text) else b""
            if len(text) > LOG_HELD_MAX_BYTES:
                left_out.append(f"{name}: its beginning, beyond LOG_HELD_MAX_BYTES={LOG_HELD_MAX_BYTES}")
            texts[name] = text[-LOG_HELD_MAX_BYTES:]
        result = HeldResult(start=use.held, datasets=use.datasets, at_s=now_s, left_out=tuple(left_out))
        await asyncio.to_thread(datasets.results.freeze, key.text, result, texts.items(), next(iter(folders), None))
    except OSError as error:  # its file name could be the program's
        log.warning("%s: its results cannot be frozen: %s", key.text, error.strerror)
        return False
    return True


async def _end_of_log(logs: Logs, key: ReplicaKey, container: str) -> bytes:
    """Returns the end of a log, with one byte more than LOG_HELD_MAX_BYTES if it is longer."""
    text = b""
    async with aclosing(logs.read(key.text, LogOptions(container=container))) as pieces:
        async for piece in pieces:
            text = (text + piece)[-LOG_HELD_MAX_BYTES - 1 :]
    return text


async def released_results(datasets: DatasetGuard, key: ReplicaKey, *, with_files: bool) -> AsyncIterator[bytes]:
    """Yields the answer that :data:`veil.host.datasets.results.AS_CONTAINER` describes.

    Raises NotFound, Forbidden, DigestMismatch.
    """
    notice = await datasets.result_notice(key, records=with_files)
    yield msgspec.json.encode(notice) + b"\n"
    for file in notice.files if with_files else ():
        yield await datasets.released_file(key, file)
