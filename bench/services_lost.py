"""New connections while what they lead to fails: ``make bench-services-lost``.

A client's node and two with a replica each, in network namespaces, as in :mod:`bench.services`. Something fails amid the
connections and is mended before the last of them; others stay open all the time. Needs root, nftables and the CNI plugins.

On two shared cores, none of 1,000 new connections is lost when an instance dies, its node dies or a cable is pulled. The
slowest takes 0.3 s, 0.4 s and 2.0 s.
"""

import argparse
import asyncio
import json
import random
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from dataclasses import asdict, dataclass
from pathlib import Path

from bench.mesh.wires import Wire, wires
from bench.services import CLUSTER, DOOR, NAMESPACE, PORT, SUBNET, Node
from veil.base.types import ReplicaKey, namespace_of
from veil.host.agent.network.firewall import gateway_of
from veil.host.services.carrier.connections import NO_ANSWER
from veil.host.services.state import LOG, STATE, Replica, Service, ServiceAddress, ServiceBackend, Space
from veil.host.services.tickets import issue_ticket
from veil.model.wire.codec import encode

AT_ONCE = 8
OPEN = 20
"""Connections that are made before and used after."""

PATIENCE_S = 15.0
SLOW_S = 1.0
PRESSURE = Path("/proc/pressure/cpu")


@dataclass(frozen=True, kw_only=True)
class Fared:
    """What became of the connections beside one failure."""

    failure: str
    new: int
    lost: int
    waited: int
    """How often the client's node waited for another node in vain."""
    slow: int
    """Took more than SLOW_S until the replica had spoken, without the time in which the machine was short of processors."""
    slowest_s: float
    open_lost: int
    """Of OPEN, those that did not go on; one whose replica has died cannot."""


class Replying:
    """An Instance's program: says its number first, and everything back after that."""

    def __init__(self, at: Wire, number: int) -> None:
        self._word = str(number).encode()
        with at.inside():
            self._listener = socket.create_server(("0.0.0.0", PORT), backlog=256)
        self._open: list[socket.socket] = []
        self._accepting = threading.Thread(target=self._accept, daemon=True)
        self._accepting.start()

    def die(self) -> None:
        """Ends all as the kernel does for a killed process, at a moment when each accepted connection has had its word.

        A connection that a program has accepted and closed is no new one: its node cannot tell that from an orderly end.
        """
        _end(self._listener)
        self._accepting.join()
        for one in list(self._open):
            _end(one)

    def _accept(self) -> None:
        with suppress(OSError):
            while True:
                connection, _ = self._listener.accept()
                with suppress(OSError):
                    connection.sendall(self._word)
                self._open.append(connection)
                threading.Thread(target=self._serve, args=(connection,), daemon=True).start()

    def _serve(self, connection: socket.socket) -> None:
        with suppress(OSError), connection:
            while data := connection.recv(99):
                connection.sendall(data)
        self._open.remove(connection)


def _end(one: socket.socket) -> None:
    with suppress(OSError):
        one.shutdown(socket.SHUT_RDWR)
    one.close()


class Carrier(Node):
    """A node with its process, which can be killed, replaced and cut off."""

    def __init__(self, directory: Path, wire: Wire, workload: str, replica: int = 0) -> None:
        super().__init__(directory, wire, workload)
        self.key = ReplicaKey(self.key.object_id, self.key.generation, replica)
        self.instance = Wire(str(self.networks.home(self.key.text) / "netns"), "")
        self._processes: list[subprocess.Popen[bytes]] = []

    def start(self) -> None:
        arguments = [str(self.directory / STATE), str(self.directory / "peer.key"), str(gateway_of(SUBNET)), f"0.0.0.0:{DOOR}"]
        with self.wire.inside():
            self._processes.append(subprocess.Popen([sys.executable, "-m", "veil.host.services.carrier.process", *arguments]))

    def kill(self) -> None:
        for process in self._processes:
            process.kill()
            process.wait()
        self._processes.clear()

    def replace(self) -> None:
        """As an update does."""
        old = self._processes[-1]
        self.start()
        while _listening(self.wire) < 2:
            time.sleep(0.02)
        old.send_signal(signal.SIGTERM)

    def count_waits(self) -> int:
        """Returns how often this node has waited for another node in vain."""
        return (self.directory / LOG).read_text().count(NO_ANSWER)

    def plug(self) -> None:
        for chain in ("INPUT", "OUTPUT"):
            subprocess.run(["ip", "netns", "exec", self.wire.namespace, "iptables", "-w", "-F", chain], check=True)

    async def close(self) -> None:
        self.kill()
        with self.wire.inside():
            await self.networks.clear()


def _listening(at: Wire) -> int:
    """How many processes listen for other nodes there."""
    said = subprocess.run(
        ["ip", "netns", "exec", at.namespace, "cat", "/proc/net/tcp"], check=True, capture_output=True, text=True
    )
    return sum(line.split()[1].endswith(f":{DOOR:04X}") and line.split()[3] == "0A" for line in said.stdout.splitlines()[1:])


def _crowded_s() -> float:
    """Returns how long tasks of this machine have waited for a processor; 0 where the kernel does not count it.

    Source: Linux, Documentation/accounting/psi.rst.
    """
    try:
        return int(PRESSURE.read_text().splitlines()[0].rpartition("total=")[2]) / 1e6
    except OSError:
        return 0.0


class Lab:
    """``client`` has a program that looks for ``it``, of which each of ``servers`` has a replica."""

    def __init__(self, directory: Path, ends: Sequence[Wire]) -> None:
        self.client = Carrier(directory / "client", ends[0], "client")
        self.servers = [Carrier(directory / f"server{number}", end, "server", number) for number, end in enumerate(ends[1:])]
        self.nodes = [self.client, *self.servers]

    async def start(self) -> None:
        for node in self.nodes:
            with node.wire.inside():
                await node.attach()
        home, space = self.client.identity, namespace_of(self.client.key.object_id)
        ready = tuple(Replica(node.identity.peer_id, node.key.generation, node.key.replica) for node in self.servers)
        behind = ServiceBackend(name="server", object_id=self.servers[0].key.object_id, targets=(PORT,), ready=ready)
        for node in self.nodes:
            ticket = encode(issue_ticket(home, CLUSTER, space, node.identity.peer_id, time.time()))
            node.supervisor.learn(
                cluster=CLUSTER,
                members=[one.identity.peer_id for one in self.nodes],
                spaces=[Space(name=NAMESPACE, id=space, homes=(home.peer_id,), ticket=ticket)],
                services=[Service(namespace=NAMESPACE, name="it", ports=(PORT,), workloads=(behind,))],
                peer_addresses=[
                    ServiceAddress(peer=one.identity.peer_id, hosts=(one.wire.address,), port=DOOR) for one in self.servers
                ],
            )
            node.start()
        self.address = self.client.supervisor.addresses[f"{NAMESPACE}/it"]
        self.programs = [Replying(node.instance, number) for number, node in enumerate(self.servers)]

    def connect(self) -> tuple[socket.socket, bytes]:
        """With what the replica has said. Raises OSError."""
        with self.client.instance.inside():
            connection = socket.create_connection((self.address, PORT), PATIENCE_S)
        if not (word := connection.recv(1)):
            connection.close()
            raise ConnectionError("it ended before a word")
        return connection, word

    def until_all_are_reached(self) -> None:
        """What failed before has no part in what comes now. Raises TimeoutError."""
        until_s, found = time.monotonic() + PATIENCE_S, set[bytes]()
        while len(found) < len(self.servers):
            if time.monotonic() > until_s:
                raise TimeoutError(f"only {found} were reached")
            with suppress(OSError):
                connection, word = self.connect()
                connection.close()
                found.add(word)
            time.sleep(0.05)

    async def close(self) -> None:
        for program in self.programs:
            program.die()
        for node in self.nodes:
            await node.close()

    # what fails

    @contextmanager
    def an_instance_dies(self, which: int) -> Iterator[None]:
        self.programs[which].die()
        yield
        self.programs[which] = Replying(self.servers[which].instance, which)

    @contextmanager
    def a_node_dies(self, which: int) -> Iterator[None]:
        self.servers[which].kill()
        yield
        self.servers[which].start()

    @contextmanager
    def a_cable_is_pulled(self, which: int) -> Iterator[None]:
        self.servers[which].wire.cut()
        yield
        self.servers[which].plug()

    @contextmanager
    def all_processes_are_replaced(self, _: int) -> Iterator[None]:
        for node in self.nodes:
            node.replace()
        yield


def try_out(lab: Lab, failure: Callable[[int], object], count: int, chance: random.Random) -> Fared:
    """``count`` new connections, with ``failure`` from somewhere in the first half of them to somewhere in the second."""
    # A connection that is cut after its replica's node has said yes ends only after the mending, which must not wait for it.
    begin, end = chance.randrange(count // 10, count // 2), chance.randrange(count // 2, count - AT_ONCE)
    lab.until_all_are_reached()
    kept, done = [lab.connect()[0] for _ in range(OPEN)], threading.Semaphore(0)
    waits, delays_s = lab.client.count_waits(), list[float]()

    def one(_: int) -> float:
        crowded_s, began_s = _crowded_s(), time.monotonic()
        try:
            lab.connect()[0].close()
            took_s = time.monotonic() - began_s
            delays_s.append(took_s - (_crowded_s() - crowded_s))
            return took_s
        except OSError as error:
            print(f"lost after {time.monotonic() - began_s:.2f} s: {error}", file=sys.stderr)
            return -1.0
        finally:
            done.release()

    def fail() -> None:
        for _ in range(begin):
            done.acquire()
        with failure(chance.randrange(len(lab.servers))):  # type: ignore[attr-defined]
            for _ in range(end - begin):
                done.acquire()

    failing = threading.Thread(target=fail)
    failing.start()
    with ThreadPoolExecutor(AT_ONCE) as pool:
        took_s = list(pool.map(one, range(count)))
    failing.join()
    return Fared(
        failure=failure.__name__,
        new=count,
        lost=sum(took < 0 for took in took_s),
        waited=lab.client.count_waits() - waits,
        slow=sum(delay > SLOW_S for delay in delays_s),
        slowest_s=round(max(took_s), 2),
        open_lost=sum(not _goes_on(connection) for connection in kept),
    )


def _goes_on(connection: socket.socket) -> bool:
    with connection, suppress(OSError):
        connection.sendall(b"?")
        return connection.recv(1) == b"?"
    return False


async def run(directory: Path, ends: Sequence[Wire], count: int, seed: int) -> list[Fared]:
    """Beside each failure."""
    lab, chance = Lab(directory, ends), random.Random(seed)
    failures = [lab.an_instance_dies, lab.a_node_dies, lab.a_cable_is_pulled, lab.all_processes_are_replaced]
    chance.shuffle(failures)
    try:
        await lab.start()
        return [await asyncio.to_thread(try_out, lab, failure, count, chance) for failure in failures]
    finally:
        await lab.close()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--count", type=int, default=1000, help="new connections beside each failure")
    parser.add_argument("--seed", type=int, default=random.randrange(10**6))
    options = parser.parse_args()
    print(f"--seed {options.seed}", flush=True)
    with tempfile.TemporaryDirectory() as directory, wires() as made:
        for fared in asyncio.run(run(Path(directory), [made.add() for _ in range(3)], options.count, options.seed)):
            print(json.dumps(asdict(fared)))


if __name__ == "__main__":
    main()
