"""The chain's machine: anvil at an address that all nodes reach, which can be paused and restarted."""

import signal
import subprocess
import time
from pathlib import Path

from bench.mesh.wires import Wire
from tests.integration.geth.chain import CHOSEN, Geth
from veil.cluster.chain.devchain import find_anvil
from veil.cluster.chain.endpoints.rpc import Rpc
from veil.errors import ChainUnavailable

PORT = 8545
START_DEADLINE_S = 60.0
STOP_DEADLINE_S = 60.0
"""It writes its state before it ends, on a machine that is busy."""

FUNDS_WEI = 1000 * 10**18
STATE_PERIOD_S = 20


class Chain:
    """Its state is in ``directory``, and written whenever it is asked to end."""

    def __init__(self, directory: Path, wire: Wire) -> None:
        self.address = wire.address
        self.url = f"http://{wire.address}:{PORT}"
        self.options: list[str] = []
        """More options of anvil, for its next start."""
        self._directory = directory
        self._wire = wire
        self._process: subprocess.Popen[bytes] | None = None

    def start(self) -> None:
        self._directory.mkdir(parents=True, exist_ok=True)
        command = [find_anvil(), "--host", self._wire.address, "--port", str(PORT), "--accounts", "0", "--silent"]
        command += ["--slots-in-an-epoch", "1", "--mixed-mining", "--block-time", "1", "--prune-history"]
        command += ["--state", str(self._directory / "anvil.json"), "--state-interval", str(STATE_PERIOD_S), *self.options]
        with (self._directory / "anvil.log").open("ab") as log, self._wire.inside():
            self._process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True)

    async def until_it_answers(self) -> None:
        """Raises ChainUnavailable."""
        rpc = Rpc(self.url, deadline_s=2)
        deadline_s = time.monotonic() + START_DEADLINE_S
        try:
            while True:
                try:
                    await rpc.call(str, "eth_chainId")
                    return
                except ChainUnavailable:
                    if time.monotonic() > deadline_s:
                        raise
        finally:
            await rpc.close()

    async def fund(self, address: str) -> None:
        rpc = Rpc(self.url)
        try:
            await rpc.find(bool, "anvil_setBalance", address, hex(FUNDS_WEI))
        finally:
            await rpc.close()

    async def pass_s(self, seconds: int) -> None:
        """So much time passes on the chain, and nowhere else."""
        rpc = Rpc(self.url)
        try:
            await rpc.find(int, "evm_increaseTime", seconds)
            await rpc.find(str, "evm_mine")
        finally:
            await rpc.close()

    def pause(self) -> None:
        self._send(signal.SIGSTOP)

    def resume(self) -> None:
        self._send(signal.SIGCONT)

    def stop(self) -> None:
        """It is gone when this returns, its state written."""
        if self._process is None:
            return
        self._send(signal.SIGCONT)
        self._send(signal.SIGTERM)
        try:
            self._process.wait(STOP_DEADLINE_S)
        except subprocess.TimeoutExpired:
            self._process.kill()
            self._process.wait()

    def _send(self, number: signal.Signals) -> None:
        if self._process is not None:
            self._process.send_signal(number)


def chain_on(directory: Path, wire: Wire) -> Chain | Geth:
    """Returns anvil, and geth in `make test-geth`."""
    return Geth(directory, host=wire.address, inside=wire.inside) if CHOSEN else Chain(directory, wire)
