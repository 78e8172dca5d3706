"""The node's API on its doors: TLS for people and tools, unix sockets for this machine and for the controllers.

All doors show one store. The controllers' door is narrower (only what this node is in charge of) and wider (Instances can be
made and removed there, status written).
"""

import asyncio
import os
import socket
import ssl
import stat
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path

from aiohttp import web
from aiohttp.typedefs import Middleware

from veil.access.log import AccessLog
from veil.api import watches
from veil.api.access import authentication
from veil.api.access.access_log import noting
from veil.api.access.guests import Guest, looking_only
from veil.api.app import Routes
from veil.api.discovery import documents
from veil.api.drafts import DraftSource
from veil.api.kubernetes.use import UseSource
from veil.api.metrics.loop_lag import measure_lag
from veil.api.ports import Auditor, Caller, Drainer, ExecSource, LogSource, ObjectWriter, Previewer
from veil.api.restarts import PodRestarts
from veil.api.rounds import RoundSource
from veil.api.timelock_queue import ScheduleSource
from veil.api.verbs import Verbs
from veil.errors import ConfigInvalid
from veil.inbound.web_port import KEPT_S, WebPort
from veil.store.objects import ObjectStore
from veil.types import Address, Clock, Obj, Random, Secret, SystemClock, SystemRandom

SHUTDOWN_TIMEOUT_S = 2.0
"""How long answers under way may take when the server closes; watches and logs end at once."""

SOCKET_PATH_MAX_BYTES = 107


class ApiServer:
    """Serves a store. ``lacks``: what the node needs to do its work and does not have, one line each. ``pids``: its other
    processes, by name.

    Listen on as many doors as wanted, then :meth:`close` them all.
    """

    def __init__(
        self,
        *,
        store: ObjectStore,
        writer: ObjectWriter,
        logs: LogSource,
        auditor: Auditor,
        drainer: Drainer,
        previewer: Previewer,
        execs: ExecSource,
        use: UseSource | None = None,
        rounds: RoundSource | None = None,
        drafts: DraftSource | None = None,
        schedule: ScheduleSource | None = None,
        lacks: Callable[[], Sequence[str]] = tuple,
        pids: Callable[[], Mapping[str, int]] = dict,
        access_log: AccessLog | None = None,
        clock: Clock | None = None,
        random: Random | None = None,
    ) -> None:
        self._access_log = access_log
        self._store = store
        self._logs = logs
        self._auditor = auditor
        self._drainer = drainer
        self._previewer = previewer
        self._execs = execs
        self._use = use
        self._rounds = rounds
        self._drafts = drafts
        self._schedule = schedule
        self._lacks = lacks
        self._pids = pids
        self._clock = clock or SystemClock()
        self._restarts = PodRestarts(store, execs, self._clock)
        self._verbs = Verbs(store, writer, self._clock, random or SystemRandom())
        self._discovery = documents()
        self._closing = watches.Signal()
        self._controllers: list[Routes] = []
        self._runners: list[web.AppRunner] = []
        self._ports: list[WebPort] = []
        self._sockets: dict[Path, web.AppRunner | None] = {}
        """None while somebody begins to listen there."""
        self._measuring: asyncio.Task[None] | None = None

    async def listen_tls(self, host: str, port: int, context: ssl.SSLContext, token: Secret) -> int:
        """For people and tools, with a bearer token. Gives back the port (``port`` 0: one that was free)."""
        caller = Caller(name="users")
        app, at = self._door(caller).application(*self._noted(caller), authentication.bearer(token)), WebPort(context)
        at.watch(app)
        runner = await self._run(app)
        self._ports.append(at)
        try:
            return await at.open(runner, host, port)
        except OSError as error:
            raise ConfigInvalid(f"the API cannot listen on {host}:{port}: {error}", hint="set VEIL_API_LISTEN") from error

    async def listen_unix(self, path: Path) -> None:
        """For this machine: who may open the socket (mode 0600) is let in."""
        caller = Caller(name="local")
        await self._listen(path, self._door(caller), *self._noted(caller, by_socket=True))

    async def listen_controllers(self, path: Path, visible: Callable[[Obj], bool]) -> None:
        """For this node's controllers. After a change of what ``visible`` says call :meth:`reset_watches`."""
        door = self._door(Caller(name="controllers", controllers=True, visible=visible))
        self._controllers.append(door)
        await self._listen(path, door)

    async def listen_guest(self, path: Path, account: Address, visible: Callable[[Obj], bool]) -> None:
        """For an account that may look: at what is ``visible`` to it, and nothing else."""
        caller = Guest(name="guest", visible=visible, account=account)
        await self._listen(path, self._door(caller), *self._noted(caller, by_socket=True), looking_only)

    async def close_guest(self, path: Path) -> None:
        """Nobody comes in by that socket any more."""
        if (runner := self._sockets.pop(path, None)) is not None:
            self._runners.remove(runner)
            await runner.cleanup()
            await asyncio.to_thread(path.unlink, missing_ok=True)

    def reset_watches(self) -> None:
        """This node is in charge of other objects now: the controllers' watches end, so that they list again."""
        for door in self._controllers:
            door.reset.fire()

    async def close(self) -> None:
        """End watches and logs, finish what is under way, remove the sockets."""
        self._closing.fire()
        if self._measuring is not None:
            self._measuring.cancel()
            await asyncio.wait([self._measuring])
            self._measuring = None
        for port in self._ports:
            port.close()
        await asyncio.gather(*(runner.cleanup() for runner in self._runners))
        await self._restarts.close()
        self._runners.clear()
        for path in self._sockets:
            path.unlink(missing_ok=True)
        self._sockets.clear()

    def _noted(self, caller: Caller, *, by_socket: bool = False) -> Sequence[Middleware]:
        return () if self._access_log is None else (noting(self._access_log, caller, by_socket=by_socket),)

    def _door(self, caller: Caller) -> Routes:
        return Routes(
            caller,
            store=self._store,
            verbs=self._verbs,
            log_source=self._logs,
            auditor=self._auditor,
            drainer=self._drainer,
            previewer=self._previewer,
            exec_source=self._execs,
            restarts=self._restarts,
            clock=self._clock,
            discovery=self._discovery,
            closing=self._closing,
            lacks=self._lacks,
            pids=self._pids,
            use_source=self._use,
            round_source=self._rounds,
            draft_source=self._drafts,
            schedule_source=self._schedule,
        )

    async def _listen(self, path: Path, door: Routes, *middlewares: Middleware) -> None:
        """Raises ConfigInvalid for the socket of another door: each shows what its own callers may see."""
        if path in self._sockets:
            raise ConfigInvalid(f"{path}: another door of this node is there", hint="give each door a socket of its own")
        self._sockets[path] = None
        try:
            runner = self._sockets[path] = await self._run(door.application(*middlewares))
            await web.SockSite(runner, bind_private(path)).start()
        except BaseException:
            del self._sockets[path]
            raise

    async def _run(self, app: web.Application) -> web.AppRunner:
        self._measuring = self._measuring or asyncio.create_task(measure_lag(), name="event loop's lag")
        runner = web.AppRunner(
            app, access_log=None, handle_signals=False, shutdown_timeout=SHUTDOWN_TIMEOUT_S, keepalive_timeout=KEPT_S
        )
        await runner.setup()
        self._runners.append(runner)
        return runner


def bind_private(path: Path) -> socket.socket:
    """A unix socket that its owner alone can open; it gets its mode before it listens. Raises ConfigInvalid."""
    if len(os.fsencode(path)) > SOCKET_PATH_MAX_BYTES:
        raise ConfigInvalid(
            f"{path}: longer than SOCKET_PATH_MAX_BYTES={SOCKET_PATH_MAX_BYTES}", hint="use a directory with a shorter path"
        )
    bound = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
    try:
        if path.exists() and stat.S_ISSOCK(path.lstat().st_mode):
            path.unlink()
        bound.bind(str(path))
        path.chmod(0o600)
    except OSError as error:
        bound.close()
        raise ConfigInvalid(f"{path}: cannot be listened on: {error}", hint="is another node using this directory?") from error
    return bound
