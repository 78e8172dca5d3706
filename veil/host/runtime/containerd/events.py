"""Turns containerd's events into the runtime's, also across containerd's restarts.

No event may get lost between a subscription and the list that follows it. gRPC does not say when a subscription is in force, so a
marker event is published until it comes back on the stream: only then is RESYNC yielded. A broken stream is opened again,
for ever, with a back-off that is short because the other end is a local socket.
"""

import asyncio
import logging
import random
import secrets
from collections.abc import AsyncIterator
from typing import Any

import grpc
import grpc.aio

from veil.base.concurrency.task_set import cancel_and_wait
from veil.errors import Unavailable, VeilError
from veil.host.runtime.containerd.connection import ContainerdConnection, translate
from veil.host.runtime.containerd.schema import message, unpack
from veil.host.runtime.ports import EventKind, RuntimeEvent

log = logging.getLogger(__name__)

BACKOFF_MIN_S = 0.05
BACKOFF_MAX_S = 1.0
MARKER_EVERY_S = 0.1
_KINDS = {"/tasks/start": EventKind.STARTED, "/tasks/exit": EventKind.EXITED, "/tasks/oom": EventKind.OOM}


async def events(connection: ContainerdConnection) -> AsyncIterator[RuntimeEvent]:
    """Yields the events of the connection's namespace, and RESYNC whenever a subscription has come into force.

    Never ends by itself.
    """
    backoff_s = BACKOFF_MIN_S
    while True:
        try:
            async for event in _subscription(connection):
                backoff_s = BACKOFF_MIN_S
                yield event
            log.info("the event stream of containerd ended")
        except Unavailable as error:
            log.info("no events from containerd: %s", error.message)
        await asyncio.sleep(backoff_s * random.uniform(0.5, 1.0))  # noqa: S311 - jitter
        backoff_s = min(BACKOFF_MAX_S, backoff_s * 2)


async def _subscription(connection: ContainerdConnection) -> AsyncIterator[RuntimeEvent]:
    marker = f"/resync/{secrets.token_hex(8)}"
    request = message("containerd.services.events.v1.SubscribeRequest")(
        filters=[f'namespace=={connection.namespace},topic~="^/tasks/(start|exit|oom)$"', f'topic=="{marker}"']
    )
    call = connection.open("events", "Subscribe", request, deadline_s=None)
    marking = asyncio.create_task(_publish_markers(connection, marker))
    in_force = False
    try:
        async for envelope in call:
            if envelope.topic == marker:
                if not in_force:  # several may have been published by now
                    in_force = True
                    marking.cancel()
                    yield RuntimeEvent(kind=EventKind.RESYNC)
            elif (event := _event(envelope)) is not None:
                yield event
    except grpc.aio.AioRpcError as error:
        raise translate(error, "events.Subscribe", connection.socket) from error
    finally:
        call.cancel()
        await cancel_and_wait(marking)


async def _publish_markers(connection: ContainerdConnection, topic: str) -> None:
    empty = message("google.protobuf.Any")(type_url="containerd.events.TaskPaused")
    while True:
        try:
            await connection.call("events", "Publish", topic=topic, event=empty)
        except VeilError as error:
            log.debug("no marker: %s", error.message)
        await asyncio.sleep(MARKER_EVERY_S)


def _event(envelope: Any) -> RuntimeEvent | None:
    """Translates an event. Returns None if it is not about a container, such as the end of an exec, which has its own id."""
    kind = _KINDS.get(envelope.topic)
    event = unpack(envelope.event)
    if kind is None or event is None:
        return None
    if kind is not EventKind.EXITED:
        return RuntimeEvent(kind=kind, id=event.container_id)
    if event.id != event.container_id:
        return None
    return RuntimeEvent(kind=kind, id=event.container_id, exit_code=event.exit_status)
