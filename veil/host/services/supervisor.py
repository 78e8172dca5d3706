"""Makes sure that one carrier process serves the node's Instances, runs this version, and knows which Instances are here."""

import asyncio
import contextlib
import hashlib
import json
import logging
import os
import signal
import sys
import threading
from collections.abc import Callable, Iterable, Iterator
from ipaddress import IPv4Network
from pathlib import Path
from typing import Any

import msgspec
from msgspec import structs

from veil.base import presence
from veil.base.processes.child import PROXY, environment
from veil.base.types import ClusterId, PeerId
from veil.errors import ContainerFailed
from veil.host.runtime.machine.cgroups import CgroupLimits, missing_limits, move_into, set_limits
from veil.host.runtime.machine.detached import ProcessId, identify, read_record, spawn
from veil.host.services import proxy
from veil.host.services.addresses import AddressBook
from veil.host.services.differences import differences
from veil.host.services.policies import Policies, policies_of
from veil.host.services.state import (
    HOST_PORTS,
    LOG,
    NEW_UPLINK,
    PORT,
    RECORDS,
    STATE,
    CarrierState,
    Certificate,
    Meeting,
    ServedInstance,
    Service,
    ServiceAddress,
    Site,
    Space,
    StateFile,
    Tunnel,
)
from veil.model.wire.codec import encode
from veil.model.wire.network_policies import CLOSED

log = logging.getLogger(__name__)

PERIOD_S = 2.0
"""How soon the node notices that the process has ended."""

END_S = 10.0

LIMITS = CgroupLimits(memory_bytes=512 << 20, pids=256)
"""The process has these limits because it handles strangers' traffic. By itself it takes some 40 MiB."""


class CarrierSupervisor:
    """Starts the process that serves Instances, and writes its state.

    The process lives in ``cgroup``, apart from the node: a service manager that ends the node ends everything in the node's
    cgroup.
    """

    def __init__(
        self,
        directory: Path,
        *,
        address: str,
        listen: str,
        cgroup: str,
        on_served: Callable[[], object] = lambda: None,
        pod_network: IPv4Network | None = None,
    ) -> None:
        """``address`` is the node's end of each link, ``listen`` where other nodes connect.

        ``on_served`` is called, in any thread, each time that :meth:`tell` has written which Instances are here.
        """
        self.pod_network = pod_network
        self._directory = directory
        self._file = StateFile(directory / STATE)
        self._arguments = [str(directory / STATE), str(directory / "peer.key"), address, listen]
        self._cgroup = cgroup
        self._on_served = on_served
        self._record = directory / RECORDS.replace("*", _version())
        self._state = self._last()
        self._book = AddressBook(self._state.addresses)
        self._addressed = self._state.services
        """The services that the book has. After a failed write they are ahead of the state."""
        self._lock = threading.Lock()
        self._is_written = False
        self._started = False
        self.problem = "it has not started yet"
        """Why no Instance is served."""
        self.is_narrowed: Callable[[str], bool] = lambda namespace: False
        """This function returns True if the chain has NetworkPolicies of a namespace."""
        self.narrow: Callable[[], None] = lambda: None
        """The node calls this when the rules that follow from a namespace's NetworkPolicies have changed."""

    @property
    def served(self) -> tuple[ServedInstance, ...]:
        return self._state.served

    @property
    def services(self) -> tuple[Service, ...]:
        """The services that were last written for the process, even if an earlier process of the node wrote them."""
        return self._state.services

    @property
    def addresses(self) -> dict[str, str]:
        """The addresses by which Instances here know services."""
        return self._state.addresses

    @property
    def spaces(self) -> tuple[Space, ...]:
        return self._state.spaces

    def policies(self, namespace: str) -> Policies:
        """Returns a namespace's NetworkPolicies as they are known now."""
        return policies_of(self.encoded_policies(namespace))

    def encoded_policies(self, namespace: str) -> bytes:
        """Returns the NamespacePolicies that a home node has sent last; empty for none.

        If the chain has policies and no home node has sent their rules yet, it returns rules that allow nothing.
        """
        known = next((space for space in self._state.spaces if space.name == namespace), None)
        if known is not None and (known.ticket or known.policies):
            return known.policies
        return encode(CLOSED) if self.is_narrowed(namespace) else b""

    @property
    def meetings(self) -> tuple[Meeting, ...]:
        return self._state.meetings

    @property
    def port(self) -> int:
        """The port at which other nodes connect; 0 while it is not known."""
        with contextlib.suppress(OSError, ValueError):
            return int((self._directory / PORT).read_text())
        return 0

    @property
    def host_ports(self) -> set[int]:
        """The ports at which clients from outside are let in."""
        with contextlib.suppress(OSError, ValueError):
            return set(json.loads((self._directory / HOST_PORTS).read_text()))
        return set()

    @property
    def sites(self) -> tuple[Site, ...]:
        """The sites that were opened last."""
        return self._state.sites

    @property
    def tunnel(self) -> Tunnel | None:
        return self._state.tunnel

    @property
    def proxy_status(self) -> proxy.ProxyStatus:
        """What haproxy serves, and why it does not serve everything."""
        return proxy.read_status(self._directory)

    def open(self, sites: Iterable[Site], certificates: Iterable[Certificate], ports: tuple[int, int]) -> None:
        """Serves exactly these host names to clients from outside. Blocks. Raises OSError."""
        self._write(sites=tuple(sites), certificates=tuple(certificates), site_ports=ports)

    def open_tunnel(self, tunnel: Tunnel | None) -> None:
        """Serves this tunnel, or none. Blocks. Raises OSError."""
        if tunnel != self.tunnel:
            self._write(tunnel=tunnel)

    def tell(self, served: Iterable[ServedInstance]) -> None:
        """Tells the process that exactly these Instances are here. Blocks. Raises OSError."""
        self._write(served=tuple(served))
        self._is_written = True
        if any(instance.uplink for instance in self.served) and (process := read_record(self._record)) is not None:
            process.send(NEW_UPLINK)
        self._on_served()

    def learn(
        self,
        *,
        cluster: ClusterId,
        members: Iterable[PeerId],
        spaces: Iterable[Space],
        services: Iterable[Service],
        peer_addresses: Iterable[ServiceAddress],
        block_numbers: Iterable[tuple[PeerId, int]] = (),
    ) -> None:
        """Tells the process how other nodes and services are reached from now on. Blocks. Raises OSError."""
        self._write(
            cluster=cluster,
            members=tuple(sorted(members)),
            spaces=tuple(spaces),
            services=tuple(services),
            doors=tuple(peer_addresses),
            block_numbers=tuple(sorted(block_numbers)),
        )

    def meet(self, meetings: Iterable[Meeting]) -> None:
        """Tells the process to keep connections waiting at exactly these places. Blocks. Raises OSError."""
        self._write(meetings=tuple(meetings))

    def _write(self, **changed: Any) -> None:
        node = identify(os.getpid())
        assert node is not None
        with self._lock:
            state = structs.replace(self._state, node=(node.pid, node.start_ticks), **changed)
            state = structs.replace(state, addresses=self._addresses(state.services), pod_network=str(self.pod_network or ""))
            if state != self._state or not self._is_written:
                self._file.write(state)
                self._state = state

    def _addresses(self, services: tuple[Service, ...]) -> dict[str, str]:
        """Returns the addresses of ``services``. A replica keeps its own while the service exists, also if it is not ready."""
        changed = differences(self._addressed, services, lambda service: (service.namespace, service.name))
        wanted = (name for service in changed.values() if service is not None for name in _addressed_names(service))
        self._book.update(wanted, ["/".join(key) for key, service in changed.items() if service is None])
        self._addressed = services
        return self._book.addresses

    def _last(self) -> CarrierState:
        """Returns the state from before the node's start, which holds until something newer is known."""
        try:
            return self._file.read()
        except FileNotFoundError:
            return CarrierState()
        except (OSError, msgspec.DecodeError) as error:
            log.warning("restarting %s: %s", self._directory / STATE, error)
            return CarrierState()

    async def sync(self) -> None:
        """Starts the process where it does not run, once there is something to tell it. Level-triggered."""
        if not self._is_written:
            return
        process = read_record(self._record)
        if process is not None and process.alive():
            self.problem = ""
            self._started = False
            return
        if self._started:
            self.problem = f"it ended at once: {self._directory / LOG} says why"
        try:
            process = await self._start()
        except ContainerFailed as error:
            self.problem = error.message
            return
        self._started = True
        self._confine(process)

    def keep_limits(self) -> list[str]:
        """Restores the limits of the process, and returns the names of those that the kernel does not hold. Blocks."""
        process = read_record(self._record)
        if process is None or not process.alive() or not missing_limits(self._cgroup, LIMITS, pid=process.pid):
            return []
        self._confine(process)
        missing = missing_limits(self._cgroup, LIMITS, pid=process.pid)
        return missing if process.alive() else []

    def _confine(self, process: ProcessId) -> None:
        set_limits(self._cgroup, LIMITS)
        move_into(self._cgroup, process.pid)

    async def close(self) -> None:
        """Ends the process, unless it still has Instances or a tunnel to serve."""
        if not self.served and self.tunnel is None:
            await asyncio.to_thread(end, self._directory)

    async def _start(self) -> ProcessId:
        output = self._directory / LOG
        command = [sys.executable, "-m", "veil.host.services.carrier.process", *self._arguments]
        return await spawn(
            command, record=self._record, env=environment(*PROXY), cwd=self._directory, stdout=output, stderr=output
        )


def end(directory: Path) -> None:
    """Ends all processes that serve the Instances of the node in ``directory``, if there are any. Blocks until they are gone."""
    for record in presence.glob(directory, RECORDS):
        process = read_record(record)
        if process is not None and process.send(signal.SIGKILL):
            process.wait_gone_sync(END_S)
        record.unlink(missing_ok=True)
    proxy.stop(directory)


def _addressed_names(service: Service) -> Iterator[str]:
    """Yields the names that need an address: the service's, and those of its replicas."""
    yield (called := f"{service.namespace}/{service.name}")
    yield from (f"{called}/{backend.called}-{ready.replica}" for backend in service.workloads for ready in backend.ready)
    yield from (f"{called}/{backend.called}-{rank}" for backend in service.workloads for rank in range(backend.ranks))


def _version() -> str:
    """Returns a digest of the code that the process runs, and of its proxy: another digest is another process."""
    packages = ("host/services", "host/uplink", "cluster/dialling")
    sources = sorted(path for package in packages for path in (Path(__file__).parents[2] / package).rglob("*.py"))
    proxy_settings = [os.environ.get(name) for name in PROXY]
    return hashlib.sha256(b"".join(path.read_bytes() for path in sources) + json.dumps(proxy_settings).encode()).hexdigest()[:16]
