"""Gives geth its first block and its options. It has no peers: CometBFT carries blocks and transactions."""

import json
import shutil
import subprocess
from contextlib import suppress
from typing import Any

from veil.base import presence
from veil.base.durable import make_folder, replace_file
from veil.base.processes import subprocesses
from veil.cluster.members_chain.files import ChainFiles
from veil.cluster.members_chain.programs.install import program
from veil.cluster.members_chain.rules.blocks import BASE_FEE_LEAST_WEI, GAS_LIMIT, TIP_WEI
from veil.cluster.members_chain.rules.genesis import Genesis
from veil.errors import ChainUnavailable

INIT_DEADLINE_S = 120.0

_FORKS = "homestead eip150 eip155 eip158 byzantium constantinople petersburg istanbul berlin london"


def _first_block(genesis: Genesis) -> dict[str, Any]:
    """Returns geth's genesis. Its rules are those of the Shanghai fork, which has withdrawals and no blobs."""
    forks = {f"{name}Block": 0 for name in _FORKS.split()}
    return {
        "config": {"chainId": genesis.chain_id, **forks, "terminalTotalDifficulty": 0, "shanghaiTime": 0},
        "timestamp": hex(genesis.time_s),
        "extraData": f"0x{genesis.chain_id:016x}",
        "difficulty": "0x0",
        "gasLimit": hex(GAS_LIMIT),
        "baseFeePerGas": hex(BASE_FEE_LEAST_WEI),
        "alloc": {account.hex(): {"balance": hex(gwei * 10**9)} for account, gwei in genesis.funded_gwei},
    }


async def initialise(files: ChainFiles, genesis: Genesis) -> None:
    """Makes geth's database unless it is there. Raises ChainUnavailable, OSError."""
    genesis_file = files.geth / "genesis.json"
    config_file = files.geth / "config.toml"
    if presence.exists(config_file):
        return
    with suppress(FileNotFoundError):
        shutil.rmtree(files.geth.resolve())
    make_folder(files.geth.resolve())
    replace_file(genesis_file, json.dumps(_first_block(genesis)).encode())
    process = await subprocesses.start(
        program("geth"), f"--datadir={files.geth}", "init", str(genesis_file), stderr=subprocess.PIPE
    )
    _, stderr = await subprocesses.finish(process, deadline_s=INIT_DEADLINE_S)
    if process.returncode:
        raise ChainUnavailable(f"geth cannot make its database: {stderr.decode(errors='replace')[-500:]}")
    replace_file(config_file, b'[Node.P2P]\nListenAddr = ""\nNoDial = true\n')  # no option closes its port for peers


def arguments(files: ChainFiles, genesis: Genesis) -> list[str]:
    folder = files.for_programs(files.geth)
    socket = files.for_programs(files.programs / files.geth_socket.name)
    return [
        *(f"--datadir={folder}", f"--networkid={genesis.chain_id}", "--syncmode=full", "--verbosity=1"),
        *("--nodiscover", "--maxpeers=0", "--nat=none", f"--config={folder}/config.toml"),
        *(f"--ipcpath={socket}", "--authrpc.addr=127.0.0.1", "--authrpc.port=0"),
        # Without a write buffer, a crash loses the state of 128 blocks at most.
        *("--cache=64", "--cache.gc=0", "--history.state=1024", "--datadir.minfreedisk=0"),
        # The index of logs would take more CPU time than all else that geth does with a block. Searches use the blocks' blooms.
        "--history.logs.disable",
        # What the registry answers must not depend on a machine's speed.
        *("--rpc.evmtimeout=0", "--rpc.txfeecap=0"),
        *(f"--miner.gaslimit={GAS_LIMIT}", f"--miner.gasprice={TIP_WEI}", "--miner.recommit=500ms"),
        # A member's high tips must not raise the tip that geth suggests to the others.
        *(f"--gpo.maxprice={TIP_WEI}", f"--txpool.pricelimit={TIP_WEI}", "--txpool.nolocals"),
        *("--txpool.globalslots=1024", "--txpool.globalqueue=256"),
    ]
