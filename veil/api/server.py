"""The node's API has listeners: TLS for people and tools, unix sockets for this machine and for the controllers.

All listeners show one store. The controllers' listener shows less: only what this node is in charge of. It also allows more:
controllers may create and remove Instances, also those of other organisations, and write status.
"""

import asyncio
import os
import socket
import ssl
import stat
from collections.abc import Callable, Sequence
from dataclasses import replace
from pathlib import Path

from aiohttp import web
from aiohttp.typedefs import Middleware

from veil.api import watches
from veil.api.access import authentication
from veil.api.access.access_log import noting
from veil.api.access.read_only_accounts import ReadOnlyAccount, looking_only
from veil.api.access.role_writes import RoleWrites
from veil.api.access.viewed_store import viewed_store
from veil.api.app import application
from veil.api.kubernetes.evictions import PodEvictions
from veil.api.metrics.loop_lag import measure_lag
from veil.api.ports import Caller
from veil.api.restarts import PodRestarts
from veil.api.routes.backend import Backend
from veil.api.sources import ApiSources
from veil.api.verbs.verbs import Verbs
from veil.base import presence
from veil.base.types import Address, Obj, Secret
from veil.cluster.inbound.web_port import KEPT_S, WebPort
from veil.errors import ConfigInvalid
from veil.secrecy.access.log import AccessLog

SHUTDOWN_TIMEOUT_S = 2.0
"""How long answers under way may take when the server closes; watches and logs end at once."""

SOCKET_PATH_MAX_BYTES = 107


class ApiServer:
    """Serves ``sources`` on as many listeners as the node opens; :meth:`close` closes them all."""

    def __init__(self, sources: ApiSources, access_log: AccessLog | None = None) -> None:
        self._sources = sources
        self._access_log = access_log
        self._restarts = PodRestarts(sources.store, sources.execs, sources.clock)
        self._roles = RoleWrites(
            store=sources.store, clock=sources.clock, random=sources.random, book=sources.role_book, authorizer=sources.authorizer
        )
        self._closing = watches.Signal()
        self._controllers: list[Backend] = []
        self._runners: list[web.AppRunner] = []
        self._ports: list[WebPort] = []
        self._sockets: dict[Path, web.AppRunner | None] = {}
        """Has the runner of each socket, or None while a listener is being opened there."""
        self._measuring: asyncio.Task[None] | None = None

    async def listen_tls(self, host: str, port: int, context: ssl.SSLContext, token: Secret) -> int:
        """Listens for people and tools with a bearer token. Returns the port (``port`` 0: one that was free)."""
        caller = Caller(name="users", sees_guests=True)
        bearer = authentication.bearer(token, self._sources.authenticators)
        app = application(self._backend(caller), *self._logging_middlewares(caller), bearer)
        web_port = WebPort(context)
        web_port.watch(app)
        runner = await self._run(app)
        self._ports.append(web_port)
        try:
            return await web_port.open(runner, host, port)
        except OSError as error:
            raise ConfigInvalid(f"the API cannot listen on {host}:{port}: {error}", hint="set VEIL_API_LISTEN") from error

    async def listen_unix(self, path: Path) -> None:
        """Listens for this machine, and lets in every process that may open the socket (mode 0600)."""
        caller = Caller(name="local", sees_guests=True)
        narrowing = authentication.narrowing(self._sources.authenticators)
        await self._listen(path, self._backend(caller), *self._logging_middlewares(caller, by_socket=True), narrowing)

    async def listen_controllers(self, path: Path, visible: Callable[[Obj], bool]) -> None:
        """Listens for this node's controllers. After a change of what ``visible`` says call :meth:`reset_watches`."""
        backend = self._backend(Caller(name="controllers", controllers=True, visible=visible))
        self._controllers.append(backend)
        await self._listen(path, backend)

    async def listen_guest(self, path: Path, account: Address, visible: Callable[[Obj], bool]) -> None:
        """Listens for an account that may look at what is ``visible`` to it, and do nothing else."""
        caller = ReadOnlyAccount(name="guest", visible=visible, account=account)
        await self._listen(path, self._backend(caller), *self._logging_middlewares(caller, by_socket=True), looking_only)

    async def close_guest(self, path: Path) -> None:
        """Closes a guest's socket and removes it."""
        if (runner := self._sockets.pop(path, None)) is not None:
            self._runners.remove(runner)
            await runner.cleanup()
            await asyncio.to_thread(path.unlink, missing_ok=True)

    def reset_watches(self) -> None:
        """Ends the controllers' watches, so that they list again: this node is in charge of other objects now."""
        for backend in self._controllers:
            backend.reset.fire()

    async def close(self) -> None:
        """Ends watches and logs, finishes what is under way, and removes the sockets."""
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

    def _logging_middlewares(self, caller: Caller, *, by_socket: bool = False) -> Sequence[Middleware]:
        return () if self._access_log is None else (noting(self._access_log, caller, by_socket=by_socket),)

    def _backend(self, caller: Caller) -> Backend:
        sources = self._sources
        if not caller.controllers:
            sources = replace(sources, store=viewed_store(sources.store, sources.may_view))
        return Backend(
            caller=caller,
            sources=sources,
            verbs=Verbs(
                sources.store,
                sources.writer,
                sources.clock,
                sources.random,
                sources.extensions,
                self._roles,
                known_organisations=sources.known_organisations,
            ),
            restarts=self._restarts,
            evictions=PodEvictions(sources.store, sources.drainer, sources.clock),
            closing=self._closing.next,
        )

    async def _listen(self, path: Path, backend: Backend, *middlewares: Middleware) -> None:
        """Listens at ``path``. Raises ConfigInvalid if another listener has it: each shows only what its own callers may see."""
        if path in self._sockets:
            raise ConfigInvalid(
                f"{path}: another listener of this node uses this socket", hint="give each listener a socket of its own"
            )
        self._sockets[path] = None
        try:
            runner = await self._run(application(backend, *middlewares))
            self._sockets[path] = runner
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
    """Returns a unix socket that its owner alone can open; it gets its mode before it listens. Raises ConfigInvalid."""
    if len(os.fsencode(path)) > SOCKET_PATH_MAX_BYTES:
        raise ConfigInvalid(
            f"{path}: longer than SOCKET_PATH_MAX_BYTES={SOCKET_PATH_MAX_BYTES}", hint="use a directory with a shorter path"
        )
    listener = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
    try:
        if presence.exists(path) and stat.S_ISSOCK(path.lstat().st_mode):
            path.unlink()
        listener.bind(str(path))
        path.chmod(0o600)
    except OSError as error:
        listener.close()
        raise ConfigInvalid(
            f"{path}: cannot listen on this socket: {error}", hint="is another node using this directory?"
        ) from error
    return listener
