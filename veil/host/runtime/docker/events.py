"""Turns the daemon's events into the runtime's, also across the daemon's restarts."""

import asyncio
import json
import logging
import random
from collections.abc import AsyncIterator
from typing import Any

import aiohttp

from veil.errors import Unavailable
from veil.host.runtime.docker.connection import DockerConnection
from veil.host.runtime.docker.spec import ID, NAMESPACE
from veil.host.runtime.ports import EventKind, RuntimeEvent

log = logging.getLogger(__name__)

BACKOFF_MIN_S = 0.05
BACKOFF_MAX_S = 1.0
_KINDS = {"start": EventKind.STARTED, "die": EventKind.EXITED, "died": EventKind.EXITED, "oom": EventKind.OOM}
_CODES = ("exitCode", "containerExitCode")
"""The exit code has the first name in dockerd's events, and the second in podman's."""


async def events(connection: DockerConnection, namespace: str) -> AsyncIterator[RuntimeEvent]:
    """Yields the namespace's events, and RESYNC whenever a subscription has come into force. Never ends by itself."""
    backoff_s = BACKOFF_MIN_S
    filters = json.dumps({"type": ["container"], "label": [f"{NAMESPACE}={namespace}"]})
    while True:
        try:
            async with connection.open("GET", "/events", query={"filters": filters}) as response:
                backoff_s = BACKOFF_MIN_S
                yield RuntimeEvent(kind=EventKind.RESYNC)
                async for line in response.content:
                    if (event := _event(json.loads(line))) is not None:
                        yield event
            log.info("the event stream of the Docker API ended")
        except (Unavailable, aiohttp.ClientError) as error:
            log.info("no events from the Docker API: %s", error)
        await asyncio.sleep(backoff_s * random.uniform(0.5, 1.0))  # noqa: S311 - jitter
        backoff_s = min(BACKOFF_MAX_S, backoff_s * 2)


def _event(docker_event: dict[str, Any]) -> RuntimeEvent | None:
    """Translates an event. Returns None unless one of Veil's containers has started, ended or run out of memory."""
    kind = _KINDS.get(docker_event.get("Action", ""))
    attributes = (docker_event.get("Actor") or {}).get("Attributes") or {}
    if kind is None or not attributes.get(ID):
        return None
    code = next((int(attributes[name]) for name in _CODES if attributes.get(name)), None)
    return RuntimeEvent(kind=kind, id=attributes[ID], exit_code=code if kind is EventKind.EXITED else None)
