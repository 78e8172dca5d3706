"""Serves the sites of this machine: haproxy accepts their requests, and hands each connection on to a service.

haproxy is a process of its own, which outlives carriers as they outlive the node. A newer carrier finds it by its record, and
gives it a new configuration. haproxy loads that without closing a port or a connection. It runs only while there is a site or
a tunnel (:mod:`veil.host.services.carrier.tunnel`).
"""

import asyncio
import contextlib
import functools
import grp
import logging
import os
import pwd
import shutil
import socket
from collections.abc import Callable
from pathlib import Path
from typing import TYPE_CHECKING

from veil.base import presence
from veil.base.processes import subprocesses
from veil.base.processes.child import environment
from veil.base.processes.log_files import trim
from veil.errors import ContainerFailed
from veil.host.runtime.machine.detached import ProcessId, spawn
from veil.host.runtime.machine.programs import search_path
from veil.host.services import proxy
from veil.host.services.carrier.haproxy import CONFIGURATION, SOCKETS, TUNNEL, WebPorts, files, socket_of
from veil.host.services.carrier.lookups import HostPort, Lookups
from veil.host.services.carrier.outgoing import Outgoing
from veil.host.services.proxy import ProxyStatus
from veil.host.services.relay import LIMIT_BYTES
from veil.host.services.state import SITES_LOG, CarrierState, SiteRoute

if TYPE_CHECKING:
    from veil.host.services.carrier.tunnel import TunnelServer

log = logging.getLogger(__name__)

PROGRAM = "haproxy"
CHECK_S = 20.0
NOBODY_ID = 65534

DIRECTORY = "sites"
"""This directory beside the state file holds what haproxy reads, for its owner alone."""


class Sites:
    """Keeps haproxy serving the known sites.

    ``lookups`` returns what is known now; ``beside`` is the directory of the state file. :meth:`sync` is level-triggered.
    """

    def __init__(self, outgoing: Outgoing, lookups: Callable[[], Lookups], beside: Path) -> None:
        self._outgoing = outgoing
        self._lookups = lookups
        self._beside = beside
        self._directory = beside / DIRECTORY
        self._servers: dict[str, asyncio.Server] = {}
        self._tunnel: TunnelServer | None = None
        self._given: dict[str, str] = {}
        """The files that this process last gave to haproxy."""

    async def sync(self) -> None:
        """Serves exactly the known sites, and writes the status."""
        try:
            trim(self._beside / SITES_LOG)  # here, because haproxy keeps running without the node
        except OSError as error:
            log.info("%s cannot be trimmed: %s", SITES_LOG, error.strerror)
        state = self._lookups().state
        status = proxy.read_status(self._beside)
        if state.tunnel is None:
            await self.close_tunnel()
        if not state.sites and state.tunnel is None:
            self.close()
            await asyncio.to_thread(proxy.stop, self._beside)
            new_status = ProxyStatus()
            self._given = {}
        else:
            try:
                new_status = await self._serve(state, status)
            except (OSError, ContainerFailed) as error:
                new_status = self._failed(status.ports, error)
        if new_status != status:
            if new_status.reason:
                log.warning("sites: %s: %s", new_status.reason, new_status.message)
            proxy.write_status(self._beside, new_status)

    def close(self) -> None:
        """Closes this process's sockets and leaves haproxy to the next process."""
        for server in self._servers.values():
            server.close()
        self._servers.clear()

    async def close_tunnel(self) -> None:
        """Ends the streams of the tunnel. Their callers dial again, and reach the next process."""
        if self._tunnel is not None:
            await self._tunnel.close()
            self._tunnel = None

    def stop(self) -> None:
        """Ends haproxy too, because there is nothing left to serve. Blocks until haproxy is gone."""
        self.close()
        proxy.stop(self._beside)

    async def _serve(self, state: CarrierState, status: ProxyStatus) -> ProxyStatus:
        """Starts or reconfigures haproxy for the state's sites, and returns the status. Raises OSError, ContainerFailed."""
        program = shutil.which(PROGRAM, path=search_path())
        if program is None:
            return ProxyStatus(reason="HaproxyMissing", message="there is no haproxy on this machine")
        await self._listen({socket_of(route): route for site in state.sites for route in site.ways if route.port})
        if state.tunnel is not None and self._tunnel is None:
            await self._open_tunnel()
        process = proxy.running(self._beside)
        held_ports = status.ports if process is not None else ()
        wanted_ports = WebPorts(*(state.site_ports if state.sites else (0, 0)), state.tunnel.port if state.tunnel else 0)
        ports = WebPorts(*(port if port in held_ports or _is_free(port) else 0 for port in wanted_ports))
        if usable := tuple(dict.fromkeys(port for port in ports if port)):
            wanted = files(state, directory=self._directory, ports=ports, user=_worker(), has_ipv6=_has_ipv6())
            if process is None or wanted != self._given:
                await self._write(program, wanted)
                try:
                    await self._load(program, wanted, process)
                    await self._until_open(list(usable))
                # A slow haproxy may still open the ports; they must not count as another program's then.
                except ContainerFailed as error:
                    return self._failed(usable, error)
                self._given = wanted
        taken = [str(port) for port in dict.fromkeys(wanted_ports) if port and port not in ports]
        message = f"another program uses port {' and '.join(taken)}" if taken else ""
        serves = proxy.mark(state.sites, state.certificates)
        return ProxyStatus(usable, "SitePortTaken" if taken else "", message, serves)

    async def _open_tunnel(self) -> None:
        from veil.host.services.carrier.tunnel import TunnelServer  # aiohttp would add a third to a process without a tunnel

        def targets() -> dict[str, tuple[str, int]]:
            tunnel = self._lookups().state.tunnel
            return tunnel.targets if tunnel is not None else {}

        server = TunnelServer(targets)
        await server.start(_bound(self._directory / SOCKETS, TUNNEL))
        self._tunnel = server

    def _failed(self, ports: tuple[int, ...], error: Exception) -> ProxyStatus:
        return ProxyStatus(ports if proxy.running(self._beside) else (), "NotListening", str(error))

    async def _write(self, program: str, wanted: dict[str, str]) -> None:
        """Checks and writes haproxy's files.

        Raises ContainerFailed if haproxy refuses them; it then keeps its old configuration.
        """
        draft = self._directory.with_name(f".{DIRECTORY}.new")
        shutil.rmtree(draft, ignore_errors=True)
        draft.mkdir(mode=0o700)
        for name, text in wanted.items():
            (draft / name).touch(mode=0o600)
            (draft / name).write_text(text.replace(f"{self._directory}/", f"{draft}/"))
        await _check(program, draft / CONFIGURATION)
        shutil.rmtree(draft)
        self._given = {}  # a slow haproxy may read the new files after this process has given up on it
        for name, text in wanted.items():
            (self._directory / name).touch(mode=0o600)
            (self._directory / name).write_text(text)

    async def _load(self, program: str, wanted: dict[str, str], process: ProcessId | None) -> None:
        """Makes haproxy read the written files, and starts it if need be. Raises ContainerFailed."""
        if process is not None:
            await proxy.renew(process)
        else:
            command = [program, "-W", "-f", str(self._directory / CONFIGURATION)]
            output = self._beside / SITES_LOG
            record = self._beside / proxy.RECORD
            home = self._directory
            await spawn(command, record=record, env=environment(), cwd=home, stdout=output, stderr=output)
        for old in presence.glob(self._directory, "*.pem"):
            if old.name not in wanted:
                old.unlink()

    async def _until_open(self, ports: list[int]) -> None:
        """Waits until haproxy listens at ``ports``. Raises ContainerFailed if it ends, or does not listen in time."""
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(CHECK_S):
                while proxy.running(self._beside) is not None:
                    if all(map(_answers, ports)):
                        return
                    await asyncio.sleep(proxy.LOOK_S)
        raise ContainerFailed(f"haproxy does not listen: {self._beside / SITES_LOG} says why")

    async def _listen(self, wanted: dict[str, SiteRoute]) -> None:
        """Opens one socket for each port of a service. It replaces in one step the socket of an earlier process."""
        sockets = self._directory / SOCKETS
        self._directory.mkdir(mode=0o700, exist_ok=True)
        sockets.mkdir(exist_ok=True)
        for name in self._servers.keys() - wanted.keys():
            self._servers.pop(name).close()
            (sockets / name).unlink(missing_ok=True)
        for name in wanted.keys() - self._servers.keys():
            route = wanted[name]
            serve = functools.partial(self._outgoing.visit, HostPort(route.service, route.port))
            self._servers[name] = await asyncio.start_unix_server(serve, sock=_bound(sockets, name), limit=LIMIT_BYTES)


async def _check(program: str, configuration: Path) -> None:
    """Raises ContainerFailed with the first thing that haproxy complains of."""
    command = [program, "-c", "-f", str(configuration)]
    process = await subprocesses.start(*command, stdout=asyncio.subprocess.PIPE, stderr=asyncio.subprocess.STDOUT)
    try:
        output, _ = await subprocesses.finish(process, deadline_s=CHECK_S)
    except TimeoutError as error:
        raise ContainerFailed("haproxy does not answer", hint="check that `haproxy -v` works") from error
    if process.returncode:
        lines = [line for line in output.decode(errors="replace").splitlines() if "[ALERT]" in line]
        raise ContainerFailed(f"haproxy refuses its configuration: {(lines or ['it does not say why'])[0]}")


def _bound(sockets: Path, name: str) -> socket.socket:
    """Binds a socket that all who can enter the directory may connect to: the worker has no rights outside."""
    listener = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
    inside = os.open(sockets, os.O_PATH | os.O_DIRECTORY)
    try:
        short = f"/proc/self/fd/{inside}/{name}"  # a path that is bound has 108 bytes at most
        with contextlib.suppress(FileNotFoundError):
            os.unlink(f"{short}.new")
        listener.bind(f"{short}.new")
        os.chmod(f"{short}.new", 0o666)  # noqa: S103
        os.rename(f"{short}.new", short)  # noqa: TID251 - a socket
    except OSError:
        listener.close()
        raise
    finally:
        os.close(inside)
    return listener


def _is_free(port: int) -> bool:
    with socket.socket(socket.AF_INET, socket.SOCK_STREAM) as probe:
        probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            probe.bind(("0.0.0.0", port))  # noqa: S104 - to see whether it can be had
        except OSError:
            return False
    return True


def _answers(port: int) -> bool:
    with socket.socket(socket.AF_INET, socket.SOCK_STREAM) as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


def _has_ipv6() -> bool:
    with contextlib.suppress(OSError), socket.socket(socket.AF_INET6, socket.SOCK_STREAM) as probe:
        probe.bind(("::", 0))
        return True
    return False


def _worker() -> tuple[int, int]:
    """Returns the worker's ids: the user that Debian's package brings, else ``nobody``."""
    try:
        return pwd.getpwnam(PROGRAM).pw_uid, grp.getgrnam(PROGRAM).gr_gid
    except KeyError:
        return NOBODY_ID, NOBODY_ID
