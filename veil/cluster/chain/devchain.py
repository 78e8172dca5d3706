"""Runs a chain for one machine: anvil, as a child process that can outlive its parent.

It mines every transaction at once and an empty block every second, so that terms pass and readers see that it is alive. It keeps
its state in a file, written every second, and comes back from kill -9 with at most one second lost, which readers see as a reorg.
anvil overwrites that file in place, so a power cut or a full disk at that moment would destroy the whole chain. The file is
therefore copied every few seconds, and the copy replaces a truncated file.

It has no accounts of its own; anvil's calls let anyone who reaches the port do anything to it, so it listens on the
loopback interface only and holds nothing of value.
"""

import asyncio
import json
import logging
import os
import secrets
import shutil
import signal
import socket
import subprocess
from pathlib import Path

import msgspec

from veil.base import presence
from veil.base.concurrency.retries import retrying
from veil.base.durable import ORDINARY_MODE, replacing
from veil.base.processes import subprocesses
from veil.base.types import Address, Clock, SystemClock
from veil.cluster.chain.endpoints.rpc import Rpc
from veil.errors import ChainUnavailable, ConfigInvalid

log = logging.getLogger(__name__)

START_DEADLINE_S = 20.0
STOP_DEADLINE_S = 15.0
"""How long anvil may take to end: it writes its state once more."""

PORTS = range(20000, 30000)
"""The ports lie below those that the kernel gives to connections, so the port is still free after a restart of the machine."""

PF_EXITING = 0x4
"""This flag marks a process that is ending; see proc(5)."""

COPY_PERIOD_S = 5
WEI_PER_ETHER = 10**18
_PROGRAM = Path("@foundry-rs/anvil-linux-amd64/bin/anvil")
"""Where the program lies in a folder of npm packages."""
_WITH_COPIES = """
while sleep "$1" && kill -0 $$; do
    cp "$0" "$0.copy.new" && [ "$(tail -c 1 "$0.copy.new")" = "}" ] && mv "$0.copy.new" "$0.copy"
done 2>/dev/null &
shift; exec "$@"
"""
"""This script copies the state file $0 every $1 seconds, for as long as the program runs that replaces the shell."""


def find_anvil() -> str:
    """Returns the path of anvil: in the checkout's npm packages, else on the PATH. Raises ConfigInvalid.

    npm puts a wrapper script on the PATH. This looks for the program itself, which would survive if the wrapper were killed.
    """
    checkout = Path(__file__).parents[3] / "contracts"
    on_path = shutil.which("anvil")
    places = [checkout / "node_modules"]
    if on_path is not None:
        package = Path(on_path).resolve().parent
        places += [package / "node_modules", package.parent.parent]
    for place in places:
        if presence.is_file(place / _PROGRAM):
            return str(place / _PROGRAM)
    if on_path is None:
        install = (
            "`make setup`"
            if presence.is_file(checkout / "package.json")
            else "`npm install --global @foundry-rs/anvil` or https://getfoundry.sh"
        )
        raise ConfigInvalid("anvil, the chain of `veil dev`, is not installed", hint=f"install it with {install}")
    return on_path


class DevChain:
    """Runs the chain whose files are in ``directory``.

    The files are ``anvil.json`` (the state), its copy, ``anvil.log`` and ``chain.json`` (pid and port). Without ``at_once``,
    transactions wait for the next timed block, as on other chains. Without ``persist``, anvil writes no state file. That is for
    benches: with thousands of blocks, writing it keeps anvil busy all the time.

    ``keep_states`` is the number of blocks whose state anvil keeps, which ``anvil_reorg`` needs. Each costs a quarter of a
    megabyte of memory, even an empty block, so use it for tests, and not for a chain that stays up. The states stay in memory:
    anvil would write older ones to disk, and a reorg down to one of those loses the code of all contracts.

    A caller of ``anvil_reorg`` also sets ``block_time_s=0``, which turns timed blocks off. If a timed block falls into a reorg,
    the blocks that the reorg removed are missing from the chain for good.
    """

    def __init__(
        self,
        directory: Path,
        *,
        block_time_s: int = 1,
        at_once: bool = True,
        keep_states: int = 0,
        persist: bool = True,
        clock: Clock | None = None,
    ) -> None:
        self._directory = directory
        self._block_time_s = block_time_s
        self._at_once = at_once
        self._keep_states = keep_states
        self._persist = persist
        self._clock = clock or SystemClock()
        self._child: subprocesses.BlockingProcess | None = None
        self.pid = 0
        self.port = 0
        self._read_pid_and_port()

    @property
    def rpc_url(self) -> str:
        return f"http://127.0.0.1:{self.port}"

    def running(self) -> bool:
        """True if the recorded process exists and is this chain's anvil."""
        if self._child is not None:
            return self._child.poll() is None
        try:
            command = Path(f"/proc/{self.pid}/cmdline").read_bytes().split(b"\0")
        except OSError:
            return False
        return self.pid > 0 and (str(self._state).encode() in command or _is_ending(self.pid))

    async def start(self) -> None:
        """Starts anvil, with its earlier state and port if there are any; does nothing if it runs.

        Raises ChainUnavailable; ConfigInvalid when the port is another program's or the state is lost.
        """
        if not self.running():
            self._directory.mkdir(parents=True, exist_ok=True)
            await asyncio.to_thread(self._restore_truncated_state)
            self._launch()
        await self._wait_ready()

    def _launch(self) -> None:
        if self.port and not _is_free(self.port):
            raise ConfigInvalid(
                f"port {self.port} is used by another program, and this chain's clients expect that port",
                hint=f"`ss -ltnp 'sport = :{self.port}'` names the program: stop it, then try again",
            )
        self.port = self.port or free_port()
        command = [find_anvil(), "--host", "127.0.0.1", "--port", str(self.port), "--accounts", "0", "--silent"]
        command += ["--slots-in-an-epoch", "1"]
        # A timed block during an `anvil_reorg` leaves heights without a block: reorg only chains without a block time.
        # With --mixed-mining, `evm_setAutomine` has no effect.
        if self._block_time_s:
            command += [*(["--mixed-mining"] if self._at_once else []), "--block-time", str(self._block_time_s)]
        if self._persist:
            command += ["--state", str(self._state), "--state-interval", "1"]
            command = ["/bin/sh", "-c", _WITH_COPIES, str(self._state), str(COPY_PERIOD_S), *command]
        # Without --prune-history anvil keeps 0.2 MB and a file for every block. With it and no number, `anvil_reorg` fails.
        # Without it anvil also moves old states to disk, and after a reorg onto one of those no contract has code.
        command += ["--prune-history", str(self._keep_states)] if self._keep_states else ["--prune-history"]
        with (self._directory / "anvil.log").open("ab") as log:
            self._child = subprocesses.start_blocking(
                command,
                env=os.environ,
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                start_new_session=True,
                cwd=self._directory,
            )
        self.pid = self._child.pid
        with replacing(self._directory / "chain.json", mode=ORDINARY_MODE) as file:
            file.write(json.dumps({"pid": self.pid, "port": self.port}).encode())

    async def _wait_ready(self) -> None:
        rpc = Rpc(self.rpc_url, deadline_s=2)
        retry = retrying(ChainUnavailable, when=lambda _: self.running(), within_s=START_DEADLINE_S, first_s=0.02, most_s=0.02)
        try:
            await retry(rpc.call, str, "eth_chainId")
        except ChainUnavailable as error:
            raise ChainUnavailable(
                f"anvil did not come up on port {self.port}", hint=f"see {self._directory / 'anvil.log'}"
            ) from error
        finally:
            await rpc.close()

    async def stop(self) -> None:
        """Stops anvil, whichever process started it, and keeps its state. Does nothing if it is not running."""
        if not self.running():
            return
        os.killpg(self.pid, signal.SIGTERM)  # with the shell that copies its state
        deadline = self._clock.monotonic_s() + STOP_DEADLINE_S
        while self.running():
            if self._clock.monotonic_s() > deadline:
                os.kill(self.pid, signal.SIGKILL)
            await asyncio.sleep(0.02)

    async def fund(self, address: Address, ether: int = 1000) -> None:
        """Sets the balance of an account."""
        rpc = Rpc(self.rpc_url)
        try:
            await rpc.find(bool, "anvil_setBalance", address, hex(ether * WEI_PER_ETHER))
        finally:
            await rpc.close()

    @property
    def _state(self) -> Path:
        return self._directory.absolute() / "anvil.json"

    def _restore_truncated_state(self) -> None:
        """Replaces a truncated state file with its copy. Raises ConfigInvalid if the copy is truncated or missing too."""
        copy = self._state.with_name(self._state.name + ".copy")
        if not self._persist or _is_whole(self._state) or not (presence.exists(self._state) or presence.exists(copy)):
            return
        if not _is_whole(copy):
            raise ConfigInvalid(
                f"the chain's state is lost: {self._state} is truncated",
                hint="start a new cluster, or restore the file from a backup",
            )
        log.warning("%s is truncated: the chain continues from its copy, which is some seconds older", self._state)
        copy.replace(self._state)

    def _read_pid_and_port(self) -> None:
        try:
            record = json.loads((self._directory / "chain.json").read_text())
            pid = int(record["pid"])
            self.port = int(record["port"])
            self.pid = pid
        except OSError, ValueError, KeyError:
            self.pid = 0
            self.port = 0


def _is_ending(pid: int) -> bool:
    """True if a process is exiting. It has lost its command line by then, but holds its port until its last thread ends."""
    try:
        state, *fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    except OSError:
        return False
    flags = int(fields[5])
    threads = int(fields[16])
    return bool(flags & PF_EXITING) and (state not in "ZX" or threads > 1)


def _is_whole(state: Path) -> bool:
    try:
        msgspec.json.decode(state.read_bytes(), type=msgspec.Raw)
    except OSError, msgspec.DecodeError:
        return False
    return True


def free_port() -> int:
    """Returns a free port out of PORTS. Raises ConfigInvalid."""
    shuffled = secrets.SystemRandom().sample(PORTS, len(PORTS))
    port = next(filter(_is_free, shuffled), None)
    if port is None:
        raise ConfigInvalid(f"no port from {PORTS.start} to {PORTS.stop - 1} is free", hint="stop the programs that listen there")
    return port


def _is_free(port: int) -> bool:
    with socket.socket() as probe:
        probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            probe.bind(("127.0.0.1", port))
        except OSError:
            return False
        return True
