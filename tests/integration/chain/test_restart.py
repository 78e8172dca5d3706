"""The dev chain comes back on the port that others know, and with a state, whatever a power cut did to its file."""

import asyncio
import json
import os
import signal
import socket
from pathlib import Path

import pytest

from tests.waiting import until
from veil.cluster.chain import devchain
from veil.cluster.chain.devchain import PORTS, DevChain
from veil.cluster.chain.endpoints.rpc import Rpc
from veil.errors import ConfigInvalid

pytestmark = pytest.mark.chain

ACCOUNT = "0x00000000000000000000000000000000000000aa"


async def balance(chain: DevChain) -> int:
    rpc = Rpc(chain.rpc_url)
    try:
        return int(await rpc.call(str, "eth_getBalance", ACCOUNT, "latest"), 16)
    finally:
        await rpc.close()


async def killed(directory: Path) -> Path:
    """A chain that knew an account and was killed after its state was copied; gives back the state file."""
    chain = DevChain(directory)
    await chain.start()
    state = directory / "anvil.json"
    try:
        await chain.fund(ACCOUNT, 7)  # type: ignore[arg-type]
        await until(lambda: ACCOUNT in _text(state.with_name("anvil.json.copy")), every_s=0.05)
        os.kill(chain.pid, signal.SIGKILL)
        while chain.running():
            await asyncio.sleep(0.01)
    finally:
        await chain.stop()
    return state


def _text(path: Path) -> str:
    return path.read_text() if path.exists() else ""


async def test_a_state_that_was_cut_off_is_replaced_by_its_copy(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(devchain, "COPY_PERIOD_S", 1)
    state = await killed(tmp_path / "chain")
    port = json.loads((tmp_path / "chain" / "chain.json").read_text())["port"]
    assert port in PORTS
    state.write_bytes(state.read_bytes()[:-100])
    chain = DevChain(tmp_path / "chain")
    await chain.start()
    try:
        assert (chain.port, await balance(chain)) == (port, 7 * 10**18)
    finally:
        await chain.stop()
    state.write_text("{")
    state.with_name("anvil.json.copy").unlink(missing_ok=True)
    with pytest.raises(ConfigInvalid, match="state is lost"):
        await chain.start()
    assert not chain.running()


async def test_it_takes_no_other_port_than_the_one_that_is_known(tmp_path: Path) -> None:
    chain = DevChain(tmp_path / "chain")
    await chain.start()
    await chain.stop()
    with socket.socket() as other:
        other.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        other.bind(("127.0.0.1", chain.port))
        other.listen()
        with pytest.raises(ConfigInvalid, match=f"port {chain.port} is used") as caught:
            await chain.start()
        assert str(chain.port) in caught.value.hint
        assert not chain.running()
    await chain.start()
    await chain.stop()


async def test_whoever_copies_the_state_ends_with_the_chain(tmp_path: Path) -> None:
    chain = DevChain(tmp_path / "chain")
    await chain.start()
    assert len(_session(chain.pid)) > 1
    await chain.stop()
    await until(lambda: not _session(chain.pid), every_s=0.01)


def _session(leader: int) -> list[int]:
    """Living processes in the session of ``leader``."""
    found = []
    for path in Path("/proc").glob("[0-9]*/stat"):
        try:
            state, _, _, session = path.read_text().rpartition(")")[2].split()[:4]
        except OSError:
            continue
        if int(session) == leader and state != "Z":
            found.append(int(path.parent.name))
    return found
