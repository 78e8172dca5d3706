"""Answers guests' calls of sysinfo(2) with the bytes that the node has written for each.

For each start, :mod:`veil.host.runtime.containerd.isolation.trap` connects and passes a *listener*: the kernel reports the calls
there, and holds each caller still until it has its answer. For the containers that 0.9.0 started, runc passes listeners that
hold no caller. Nothing is written for those: the kernel answers their calls.

Once no process has a listener, its calls fail with ENOSYS for good. So two *keepers* have copies of all, and of the socket: a
second process and the node. A keeper starts a missing answerer and gives it the copies; the answerer starts a missing second
process. Calls wait meanwhile.

Both processes run a copy of this file in ``home``, with the standard library alone. When the copy changes, they exit one after
the other and are started again. When it is gone, they end. So a new version has to read the messages and files of the one before.
Source: seccomp_unotify(2); "The Container Process State" of the OCI runtime specification.
"""

import ctypes
import errno
import fcntl
import json
import mmap
import os
import resource
import select
import signal
import socket
import struct
import subprocess
import sys
import threading
import time
import zlib
from contextlib import suppress
from pathlib import Path
from queue import SimpleQueue
from weakref import WeakValueDictionary

PROGRAM = "answerer.py"
PYTHON = "python"
CGROUPS = "cgroup-files"
CONTAINERS = "containers"
UPTIME = "uptime"
"""These name the files and folders in ``home``."""
CALLS = "calls"
"""Each listener has a file in its container's folder, named by this word and the listener's time with its sign."""
ANSWERER = "answerer"
KEEPER = "keeper"

TICK_S = 1.0
PATIENCE_S = 5.0
RETRY_S = 0.05
PRUNE_S = 10.0

LISTENERS_MAX = 128
"""How many listeners one container may have.

In a container that 0.9.0 started, each exec has its own. Beyond this number the oldest exec loses it.
"""

CPU_PART = 0.05
CPU_BURST_S = 0.1
"""Each of a guest's two threads takes this part of a processor, after a burst. The guest's further calls wait."""

UNHELD_BURST_S = 2.0
"""All threads for a container that 0.9.0 started share one part, after this burst: a signal fails a call that waits."""

CALLS_MAX = 256
"""How many callers of one guest are held at once. A signal can interrupt the further ones while they wait."""

_RECEIVE = 0xC0502100
_SEND = 0xC0182101
_IS_VALID = 0x80082102
_SET_FLAGS = 0x40082104
_CONTINUE = 1
_SYNC_WAKE_UP = 1
_REQUEST = struct.Struct("QI20xQ40x")
_RESPONSE = struct.Struct("QqiI")
"""``seccomp_notif`` (id, pid, first argument) and ``seccomp_notif_resp``."""
_MESSAGE_BYTES = 256
_STATE_BYTES = 1 << 16
_END = "/"
"""The last message of a list has this in place of a container. The answerer's carries its version and the socket."""

_libc = ctypes.CDLL(None)


class HeldListeners:
    """Holds listeners by container, and by the time at which they were passed.

    The time is negative for a listener that holds its callers. The keepers of every version pass that sign on.
    """

    def __init__(self) -> None:
        self.held: dict[str, dict[int, int]] = {}

    def add(self, container: str, since_ns: int, listener: int) -> bool:
        """True if the listener is new. A second copy is closed."""
        if self.held.setdefault(container, {}).setdefault(since_ns, listener) == listener:
            return True
        os.close(listener)
        return False

    def prune(self, container: str) -> None:
        """Closes a container's listeners whose processes have ended, and those beyond the limit."""
        held = self.held[container]
        ended = {listener for listener, events in _poll(list(held.values()), 0) if events & select.POLLHUP}
        living = sorted(since_ns for since_ns, listener in held.items() if listener not in ended)
        del living[1 : 1 - LISTENERS_MAX]
        for since_ns in held.keys() - living:
            os.close(held.pop(since_ns))
        if not held:
            del self.held[container]

    def send(self, peer: socket.socket) -> None:
        for container, held in self.held.items():
            for since_ns, listener in held.items():
                _send(peer, container, since_ns, listener)

    def close(self) -> None:
        while self.held:
            for listener in self.held.popitem()[1].values():
                os.close(listener)


class Keeper:
    """Holds copies of the listeners, and keeps an answerer running.

    With a ``version``, it stops once the answerer has a newer one.
    """

    def __init__(self, home: Path, address: str, version: int | None = None) -> None:
        self._home = home
        self._address = address
        self._version = version
        self._listeners = HeldListeners()
        self._server: int | None = None
        self._peer: socket.socket | None = None
        self._stopped = threading.Event()
        self.connected = threading.Event()
        """It is set while the answerer and this keeper hold the same listeners."""
        self.problem = ""

    def run(self) -> None:
        """Returns after :meth:`stop`, or when the program's copy is gone."""
        while self._is_wanted():
            try:
                with socket.socket(socket.AF_UNIX) as self._peer:
                    self._follow(self._peer)
            except (OSError, subprocess.SubprocessError) as error:
                self.problem = str(error)
                self.connected.clear()
                self._stopped.wait(RETRY_S)
        self._listeners.close()
        self.hold_server(None)

    def stop(self) -> None:
        self._stopped.set()
        if self._peer is not None:
            with suppress(OSError):  # it is not connected
                self._peer.shutdown(socket.SHUT_RDWR)

    def _is_wanted(self) -> bool:
        return not self._stopped.is_set() and (self._home / PROGRAM).exists()

    def _follow(self, peer: socket.socket) -> None:
        peer.settimeout(PATIENCE_S)
        try:
            peer.connect(self._address)
        except FileNotFoundError, ConnectionRefusedError:
            self.hold_server(_listen(self._address))
            peer.connect(self._address)
        self._start_answerer()
        self._listeners.send(peer)
        _send(peer, _END, 0)
        pruned_s = time.monotonic()
        while self._is_wanted():
            if time.monotonic() - pruned_s > PRUNE_S:
                pruned_s = time.monotonic()
                for container in list(self._listeners.held):
                    self._listeners.prune(container)
            if _poll([peer.fileno()], PATIENCE_S if self.connected.is_set() else TICK_S):
                self._accept(*_receive(peer))
            else:
                self._start_answerer()

    def _accept(self, container: str, number: int, files: list[int]) -> None:
        if container != _END:
            self._listeners.add(container, number, files[0])
            if self.connected.is_set():
                self._listeners.prune(container)
            return
        self.hold_server(files[0])
        self.connected.set()
        if self._version is not None and self._version != number == _version_in(self._home):
            self._stopped.set()

    def _start_answerer(self) -> None:
        if self._server is not None:
            _start(self._home, ANSWERER, self._server)

    def hold_server(self, server: int | None) -> None:
        if self._server is not None:
            os.close(self._server)
        self._server = server


class CpuBudget:
    """Keeps the threads that share it within ``CPU_PART`` together, after ``burst_s`` of a processor's time."""

    def __init__(self, burst_s: float) -> None:
        self._credit_s = burst_s / CPU_PART
        self._paid_until_s = time.monotonic() - self._credit_s
        self._lock = threading.Lock()
        self._counted = threading.local()

    def pause(self) -> None:
        """Counts what this thread has used, and waits until the budget covers it."""
        cpu_s = time.thread_time()
        used_s = cpu_s - getattr(self._counted, "cpu_s", 0.0)
        self._counted.cpu_s = cpu_s
        with self._lock:
            now_s = time.monotonic()
            self._paid_until_s = max(self._paid_until_s + used_s / CPU_PART, now_s - self._credit_s)
            wait_s = self._paid_until_s - now_s
        if wait_s > 0:
            time.sleep(wait_s)


class Answerer:
    """Answers each container in threads of its own, because a container can block a write into its memory for ever."""

    def __init__(self, home: Path, server: socket.socket, version: int) -> None:
        self._home = home
        self._server = server
        self._version = version
        self._lock = threading.Lock()
        self._listeners = HeldListeners()
        self._keepers: list[socket.socket] = []
        self._calls: dict[tuple[str, int], Calls] = {}
        self._unheld_budgets: WeakValueDictionary[str, CpuBudget] = WeakValueDictionary()

    def run(self) -> None:
        """Returns when the program's copy is gone, or has changed while a keeper holds all listeners."""
        greetings: list[threading.Thread] = []
        while (version := _version_in(self._home)) and (version == self._version or not self._has_keeper()):
            try:
                write_uptime(self._home)
                self._prune()
                if _poll([self._server.fileno()], TICK_S):
                    greeting = threading.Thread(target=self._greet, args=(self._server.accept()[0],), daemon=True)
                    greeting.start()
                    greetings = [greeting, *(earlier for earlier in greetings if earlier.is_alive())]
                _start(self._home, KEEPER, self._server.fileno())
            except OSError, RuntimeError, subprocess.SubprocessError:  # the machine is out of files or processes
                time.sleep(TICK_S)
        for greeting in greetings:
            greeting.join(PATIENCE_S)

    def _has_keeper(self) -> bool:
        with self._lock:
            return any(not _poll([keeper.fileno()], 0) for keeper in self._keepers)

    def _greet(self, peer: socket.socket) -> None:
        with peer, suppress(OSError):
            if peer.recv(1, socket.MSG_PEEK) == b"{":
                state, files = _receive_files(peer, _STATE_BYTES)
                while more := peer.recv(_STATE_BYTES):
                    state += more
                self._add(json.loads(state)["metadata"], time.monotonic_ns(), files)
                return
            while (message := _receive(peer))[0] != _END:
                self._add(*message)
            peer.settimeout(TICK_S)
            with self._lock:
                self._listeners.send(peer)
                _send(peer, _END, self._version, self._server.fileno())
                self._keepers.append(peer.dup())

    def _add(self, container: str, since_ns: int, files: list[int]) -> None:
        with self._lock:
            if not self._listeners.add(container, since_ns, files[0]):
                return
            for keeper in list(self._keepers):
                try:
                    _send(keeper, container, since_ns, files[0])
                except OSError:  # it connects again if it lives
                    self._keepers.remove(keeper)
                    keeper.close()
            kind = HeldCalls if since_ns < 0 else Calls
            if kind is HeldCalls:
                budget = CpuBudget(CPU_BURST_S)
            else:
                budget = self._unheld_budgets.setdefault(container, CpuBudget(UNHELD_BURST_S))
            try:
                calls = kind(self._home / CONTAINERS / container, since_ns, os.dup(files[0]), budget)
            except OSError as error:
                raise RuntimeError("a successor has to serve this listener") from error
            calls.start()
            self._calls[container, since_ns] = calls

    def _prune(self) -> None:
        with self._lock:
            for container in list(self._listeners.held):
                self._listeners.prune(container)
            for (container, since_ns), calls in list(self._calls.items()):
                if not calls.is_alive():
                    del self._calls[container, since_ns]
                elif since_ns not in self._listeners.held.get(container, ()):
                    calls.stop()


class Calls(threading.Thread):
    """Receives the calls of one listener, and lets the kernel answer them. The container's files are in ``directory``.

    A signal fails a call until it is received. So this thread waits inside the ioctl, where the kernel completes the receipt
    without Python.

    The kernel reports a call only once. So it writes the call into a slot of a mapped file, where the successor of a killed
    answerer finds it. The kernel refuses a second answer, so a slot may keep a call that has one.
    """

    def __init__(self, directory: Path, since_ns: int, listener: int, budget: CpuBudget) -> None:
        super().__init__(daemon=True)
        self._directory = directory
        self._listener = listener
        self._budget = budget
        self._file = directory / f"{CALLS}{since_ns:+}"
        self._slots = _map_slots(self._file)
        self._is_wanted = True

    def run(self) -> None:
        # From Linux 6.6 on, the caller then hands its processor straight to this thread.
        _libc.ioctl(self._listener, ctypes.c_ulong(_SET_FLAGS), ctypes.c_ulong(_SYNC_WAKE_UP))
        inherited = [bytes(slot) for slot in self._slots]
        with suppress(FileNotFoundError):
            inherited.append((self._directory / "request").read_bytes())  # the only slot of 0.9.0's answerer
        for request in filter(any, inherited):
            self._answer(*_REQUEST.unpack(request))
        self._serve()
        os.close(self._listener)
        self._file.unlink(missing_ok=True)

    def stop(self) -> None:
        """Interrupts the wait for a call, which on older kernels outlasts all callers. Repeat it until the thread ends."""
        self._is_wanted = False
        _libc.tgkill(os.getpid(), self.native_id, signal.SIGUSR1)

    def _serve(self) -> None:
        slot = self._slots[0]
        while self._is_wanted:
            if self._receive_into(slot):
                self._answer(*_REQUEST.unpack(slot))
            self._budget.pause()

    def _receive_into(self, slot: memoryview) -> bool:
        """Waits for a call. True if ``slot`` then has one."""
        slot[:] = bytes(_REQUEST.size)
        if _libc.ioctl(self._listener, ctypes.c_ulong(_RECEIVE), ctypes.byref(ctypes.c_char.from_buffer(slot))) == 0:
            return True
        if any(events & select.POLLHUP for _, events in _poll([self._listener], 0)):
            self._is_wanted = False
        return False

    def _answer(self, id: int, pid: int, address: int) -> None:
        self._respond(id, flags=_CONTINUE)

    def _respond(self, id: int, *, error: int = 0, flags: int = 0) -> None:
        with suppress(OSError):  # the call has ended
            fcntl.ioctl(self._listener, _SEND, _RESPONSE.pack(id, 0, -error, flags))


class HeldCalls(Calls):
    """Answers with the guest's own figures, for a listener that holds its callers. Only this class writes into a program.

    A second thread writes the answers, so that the first is ready for the next call.
    """

    def _serve(self) -> None:
        free: SimpleQueue[memoryview] = SimpleQueue()
        received: SimpleQueue[memoryview | None] = SimpleQueue()
        for slot in self._slots:
            free.put(slot)
        writer = threading.Thread(target=self._answer_all, args=(received, free), daemon=True)
        writer.start()
        while self._is_wanted:
            slot = free.get()
            if self._receive_into(slot):
                received.put(slot)
            else:
                free.put(slot)
                self._budget.pause()  # the writer's pauses do not slow a flood of interrupted calls
        received.put(None)
        writer.join()

    def _answer_all(self, received: SimpleQueue[memoryview | None], free: SimpleQueue[memoryview]) -> None:
        budget = CpuBudget(CPU_BURST_S)
        while (slot := received.get()) is not None:
            budget.pause()
            self._answer(*_REQUEST.unpack(slot))
            free.put(slot)

    def _answer(self, id: int, pid: int, address: int) -> None:
        uptime = struct.pack("q", int(time.clock_gettime(time.CLOCK_BOOTTIME)))
        try:
            self._write_memory(id, pid, address, uptime + (self._directory / "sysinfo").read_bytes())
        except OSError, OverflowError:
            self._respond(id, error=errno.EFAULT)
        else:
            self._respond(id)

    def _write_memory(self, id: int, pid: int, address: int, data: bytes) -> None:
        """Writes ``data`` into the caller's memory. Raises OSError, OverflowError.

        The open file stays with the memory that ``pid`` had. If the call still waits after the file is open, that memory is
        the caller's: the caller has to die before its pid is reused, and before another of its threads completes an execve(2).
        """
        memory = os.open(f"/proc/{pid}/mem", os.O_WRONLY)
        try:
            fcntl.ioctl(self._listener, _IS_VALID, struct.pack("Q", id))
            if os.pwrite(memory, data, address) != len(data):
                raise OSError(errno.EFAULT, "the caller or its buffer is gone")
        finally:
            os.close(memory)


def _map_slots(path: Path) -> list[memoryview]:
    size = CALLS_MAX * _REQUEST.size
    try:
        with path.open("a+b") as file:
            file.truncate(size)
            mapped = memoryview(mmap.mmap(file.fileno(), size))
    except FileNotFoundError:  # the container is deleted
        mapped = memoryview(bytearray(size))
    return [mapped[start : start + _REQUEST.size] for start in range(0, size, _REQUEST.size)]


def write_uptime(home: Path) -> None:
    """Writes the guests' /proc/uptime: no idle time, and the kernel's clock at the next write.

    `ps` subtracts a process's start from it, so it must not be behind.
    """
    file = os.open(home / UPTIME, os.O_WRONLY | os.O_CREAT, 0o444)
    try:
        os.pwrite(file, b"%.2f 0.00\n" % (time.clock_gettime(time.CLOCK_BOOTTIME) + TICK_S), 0)
    finally:
        os.close(file)


def _poll(files: list[int], timeout_s: float) -> list[tuple[int, int]]:
    poll = select.poll()
    for file in files:
        poll.register(file, select.POLLIN)
    return poll.poll(timeout_s * 1000)


def _send(peer: socket.socket, container: str, number: int, *files: int) -> None:
    socket.send_fds(peer, [f"{container} {number}".encode().ljust(_MESSAGE_BYTES)], files)


def _receive(peer: socket.socket) -> tuple[str, int, list[int]]:
    message, files = _receive_files(peer, _MESSAGE_BYTES)
    container, number = message.decode().split()
    return container, int(number), files


def _receive_files(peer: socket.socket, size: int) -> tuple[bytes, list[int]]:
    message, passed, flags, _ = peer.recvmsg(size, socket.CMSG_LEN(4), socket.MSG_CMSG_CLOEXEC)
    if not message or flags & socket.MSG_CTRUNC:
        raise ConnectionError("the other process has ended, or this one is out of files")
    return message, [struct.unpack("i", data)[0] for _, _, data in passed]


def _listen(address: str) -> int:
    Path(address).unlink(missing_ok=True)
    with socket.socket(socket.AF_UNIX) as server:
        server.bind(address)
        os.chmod(address, 0o600)
        server.listen(socket.SOMAXCONN)
        return server.detach()


def _start(home: Path, role: str, server: int) -> None:
    """Starts a role's process unless it runs. The process holds a lock on its log for as long as it lives."""
    with (home / f"{role}.log").open("ab") as log:
        try:
            fcntl.flock(log, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            return
        log.truncate(0)
        command = ["setsid", "--fork", str((home / PYTHON).readlink()), "-I", "-S", str(home / PROGRAM), role]
        env = {name: os.environ[name] for name in ("PATH", "LD_LIBRARY_PATH") if name in os.environ}
        subprocess.run(command, stdin=server, stdout=log, stderr=log, env=env, cwd="/", check=True)  # noqa: TID251 - it imports nothing of Veil


def _version_in(home: Path) -> int:
    """Returns a checksum of the program's copy; 0 if it is gone."""
    try:
        return 1 + zlib.crc32((home / PROGRAM).read_bytes())
    except FileNotFoundError:
        return 0


def main(home: Path, role: str) -> None:
    """Runs one role. The process first leaves the node's cgroup, because a service manager ends all that is in there."""
    version = _version_in(home)
    server = socket.socket(fileno=0)
    for members in (home / CGROUPS).read_text().splitlines():
        with suppress(OSError):  # a cpuset of cgroup v1 without processors
            Path(members).write_text(str(os.getpid()))
    _, files_max = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (files_max, files_max))
    if role == KEEPER:
        keeper = Keeper(home, server.getsockname(), version)
        keeper.hold_server(os.dup(0))
        keeper.run()
        return

    def end(failure: threading.ExceptHookArgs) -> None:
        """Ends the process when a thread fails, so that a successor answers the calls that would wait for ever."""
        threading.__excepthook__(failure)
        time.sleep(TICK_S)
        os._exit(1)

    threading.excepthook = end
    signal.signal(signal.SIGUSR1, lambda *_: None)  # for Calls.stop
    Answerer(home, server, version).run()
    os._exit(0)


if __name__ == "__main__":
    main(Path(__file__).parent, sys.argv[1])
