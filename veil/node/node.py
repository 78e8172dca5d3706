"""Starts the parts of a node in order, and stops them again.

:mod:`veil.node.parts` makes the parts, :mod:`veil.node.duties` has the loops, and :mod:`veil.node.waking` wakes them. Nothing is
decided here.
"""

import asyncio
import logging
import ssl
from collections.abc import Callable
from contextlib import AsyncExitStack
from functools import partial

from veil.base import presence
from veil.base.concurrency.loops import restart_on_error
from veil.base.identity import peer_id_text
from veil.base.monitoring import traces
from veil.base.settings.node import NodeSettings
from veil.base.types import Obj
from veil.cluster.chain.missing_blocks import MissingBlocks
from veil.cluster.mesh.addresses import HOW_TO_BE_DIALLED
from veil.errors import ConfigInvalid
from veil.model.wire.peers.bookmarks import BOOKMARK
from veil.node.conditions.standstill import StandstillWatch
from veil.node.controllers import visible_to_controllers
from veil.node.duties import Duties
from veil.node.founding.answers import FILE as FOUNDED
from veil.node.loop import Work
from veil.node.parts.assembly import NodeParts, close_parts, make_parts
from veil.node.parts.forward_references import Duty
from veil.node.parts.local_resources import LocalResources, make_local_resources
from veil.node.ports.feature import Features
from veil.node.startup import check_assumed_chain, start_chain, until_available
from veil.node.waking import WOKEN_BY_BINDINGS, wake_on_changes, woken_by_mesh

log = logging.getLogger(__name__)

UNHURRIED = (Duty.DEMANDS, Duty.COPIES)
"""Catching up with the chain wakes all loops but these, which would be in the way of the objects' writer."""


async def run_node(settings: NodeSettings, features: Features, stop: asyncio.Event, words: Callable[[], Obj] = dict) -> bool:
    """Starts a node, runs it until ``stop`` is set, and ends it in order. Containers go on.

    Returns True if the node has ended because its machine was rolled back, and has to be started again.
    ``words`` returns the explanations of status reasons, for the console. Raises what a part cannot recover from.
    """
    local = make_local_resources(settings, features.open_runtime)
    logging.getLogger().addHandler(local.faults)
    parts = await _assemble(local, features, stop, words)
    if parts is None:
        return False
    try:
        duties = Duties(parts)
        for handler in logging.getLogger().handlers:
            handler.addFilter(duties.figures)
        parts.forward.loops = duties.loops()
        parts.state.mesh.hold_requests(but=BOOKMARK)
        await _join_mesh(parts)
        await parts.rollback.check()
        if not parts.rollback.noticed.is_set():
            await _work(parts, duties, stop)
    finally:
        await close_parts(parts)
        await asyncio.to_thread(traces.end)
    return not stop.is_set()


async def _work(parts: NodeParts, duties: Duties, stop: asyncio.Event) -> None:
    """Runs the node until ``stop`` is set, or it notices a rollback."""
    await _listen(parts)
    await _start_work(parts, duties)
    if parts.rollback.noticed.is_set():
        return
    parts.state.mesh.release_requests()
    async with asyncio.TaskGroup() as group:
        tasks = [group.create_task(restart_on_error(name, work), name=name) for name, work in _tasks(parts, duties)]
        ends = [group.create_task(end.wait()) for end in (stop, parts.rollback.noticed)]
        await asyncio.wait(ends, return_when=asyncio.FIRST_COMPLETED)
        for task in (*tasks, *ends):
            task.cancel()


async def _assemble(local: LocalResources, features: Features, stop: asyncio.Event, words: Callable[[], Obj]) -> NodeParts | None:
    """Starts the chain's client and the runtime's, then makes the parts. Returns None if ``stop`` is set first.

    Unless it returns parts, it closes the local resources.
    """
    async with AsyncExitStack() as undo:
        undo.callback(local.journal.close)
        undo.push_async_callback(local.chain.close)
        if not await start_chain(local, stop) or not await until_available(local.runtime.start_driver, stop):
            return None
        undo.push_async_callback(local.runtime.close)
        parts = make_parts(local, features, words)
        undo.pop_all()
    return parts


async def _join_mesh(parts: NodeParts) -> None:
    settings = parts.local.settings
    mesh = parts.state.mesh
    if settings.otlp_endpoint:
        traces.begin(settings.otlp_endpoint, settings.name)
    await mesh.start()
    parts.writers.membership.admit()
    if not mesh.published and settings.runtime != "kubernetes" and not presence.exists(settings.directory / FOUNDED):
        log.warning("no other machine can dial this node: %s", HOW_TO_BE_DIALLED)


async def _listen(parts: NodeParts) -> None:
    """Opens the API's listeners, the ceremony's socket and the console."""
    endpoint = parts.local.endpoint
    api = parts.listeners.api
    context = endpoint.tls.context()
    parts.health.conditions.begin()
    await api.listen_unix(endpoint.socket)
    await parts.protocols.posts.listen()
    visible = partial(visible_to_controllers, coordinates=parts.replicas.placement.coordinates, acts=parts.state.acting.acts_on)
    await api.listen_controllers(endpoint.controllers_socket, visible)
    endpoint.announce(await _listen_tls(parts, context))
    await parts.listeners.console.open()


async def _listen_tls(parts: NodeParts, context: ssl.SSLContext) -> int:
    """Listens, and returns the port. Only the port of the last start may be replaced if it is taken. Raises ConfigInvalid."""
    endpoint = parts.local.endpoint
    api = parts.listeners.api
    wanted = endpoint.wanted_port()
    try:
        return await api.listen_tls(endpoint.host, wanted, context, endpoint.token())
    except ConfigInvalid as error:
        if wanted == endpoint.port:
            raise
        log.warning("%s; using another port, so write your kubeconfigs again", error.message)
        return await api.listen_tls(endpoint.host, 0, context, endpoint.token())


async def _start_work(parts: NodeParts, duties: Duties) -> None:
    """Subscribes to changes, then starts placement and the agent. A node outside its hours makes no offer at any time."""
    placement = parts.replicas.placement
    channel = parts.writers.channel
    wake = parts.forward.wake

    def on_coordination_change() -> None:
        parts.listeners.api.reset_watches()
        wake(Duty.PLACEMENT, Duty.FOREIGN)

    parts.state.projection.subscribe(channel.follow_policy)
    wake_on_changes(parts.state.projection, parts.state.store, parts.state.reports, wake, duties.table)
    channel.follow_policy()
    placement.subscribe_bindings(partial(wake, *WOKEN_BY_BINDINGS))
    placement.subscribe_bindings(duties.idling.note_change)
    placement.subscribe_statuses(duties.idling.note_change)
    placement.subscribe_coordination(on_coordination_change)
    await duties.sync_draining()
    await placement.start()
    await parts.replicas.hosting.start()


def _tasks(parts: NodeParts, duties: Duties) -> list[tuple[str, Work]]:
    """Returns everything that runs for as long as the node does, by name."""
    return [
        *((loop.name, loop.run) for loop in parts.forward.loops.values()),
        ("follow the chain", partial(_follow_chain, parts)),
        ("controllers", parts.writers.controllers.run),
        ("mesh changes", partial(_follow_mesh, parts, woken_by_mesh(duties.table))),
    ]


async def _follow_chain(parts: NodeParts) -> None:
    await check_assumed_chain(parts.local, parts.state.follower)
    async with asyncio.TaskGroup() as group:
        group.create_task(restart_on_error("read the chain", parts.state.follower.run))
        group.create_task(restart_on_error("watch for a standstill", partial(_watch_standstills, parts)))
        await _catch_up(parts)


async def _watch_standstills(parts: NodeParts) -> None:
    local = parts.local
    state = parts.state

    def on_change() -> None:
        parts.writers.channel.follow_policy()
        parts.forward.wake(*parts.forward.loops)
        parts.listeners.api.reset_watches()

    watch = StandstillWatch(
        directory=local.settings.directory,
        blocks=MissingBlocks(local.chain.sender, local.clock),
        projection=state.projection,
        mesh=state.mesh,
        clock=local.clock,
        on_change=on_change,
        light_client=state.light_client,
    )
    local.chain.set_standstill_source(watch.standstill)
    state.follower.is_chain_live = watch.is_live
    state.follower.last_read_failure = lambda: watch.failure
    await watch.run()


async def _catch_up(parts: NodeParts) -> None:
    await parts.state.follower.catch_up(parts.writers.channel.catch_up)
    parts.writers.channel.follow_policy()
    for name, loop in parts.forward.loops.items():
        if name not in UNHURRIED:
            loop.poke()


async def _follow_mesh(parts: NodeParts, woken: list[str]) -> None:
    async for member in parts.state.mesh.changes():
        log.info("%s is %s", peer_id_text(member.peer)[-8:], member.state.value)
        parts.forward.wake(*woken)
