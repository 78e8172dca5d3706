"""Sets a machine up for a members' chain. Each function can be repeated after an interruption."""

import secrets
import time
from collections.abc import Iterable
from pathlib import Path

import msgspec

from veil.base import presence
from veil.base.durable import replace_file
from veil.base.types import Address, PeerId
from veil.cluster.dialling.address import MachineAddress
from veil.cluster.members_chain.files import PORT, RPC_PORT, ChainAddress, ChainFiles
from veil.cluster.members_chain.peer_addresses import is_address, with_port, write_address
from veil.cluster.members_chain.programs.comet_setup import comet_id
from veil.cluster.members_chain.rules.allowance import FULL_GWEI
from veil.cluster.members_chain.rules.genesis import ConsensusStart, Genesis
from veil.errors import ConfigInvalid, Conflict

CHAIN_IDS = range(2**40, 2**48)
"""These are above the ids of public chains, and exact in JavaScript."""


def make_genesis(directory: Path, name: str, registry: Address, funded: Iterable[Address]) -> Genesis:
    """Returns the genesis of a new chain that this machine validates, and stores it. Raises Conflict if it has another."""
    files = ChainFiles(directory)
    if not presence.exists(files.genesis):
        funds = tuple((bytes.fromhex(account[2:]), FULL_GWEI) for account in funded)
        start = ConsensusStart((files.validator().peer_id,))
        genesis = Genesis(name, secrets.choice(CHAIN_IDS), int(time.time()), registry, funds, start, has_own_keys=True)
        replace_file(files.genesis, genesis.to_bytes())
    genesis = files.read_genesis()
    if (genesis.name, genesis.registry) != (name, registry):
        raise _another_chain_error(files)
    return genesis


def prepare(
    directory: Path,
    genesis: Genesis,
    host: str,
    peers: Iterable[tuple[PeerId, str]] = (),
    *,
    port: int = PORT,
    rpc_port: int = RPC_PORT,
) -> str:
    """Writes what `veil chain run` needs, and returns the URL of its RPC endpoint. Raises Conflict, ConfigInvalid.

    ``host`` is the text of this machine's :class:`MachineAddress`. Each of ``peers`` has a HOST, or an address of the chain.
    """
    files = ChainFiles(directory)
    machine = MachineAddress.parse(host)
    address = ChainAddress(machine.host, port, rpc_port, machine.tunnel_port)
    known = {comet_id(peer): with_port(peer_address, PORT) for peer, peer_address in peers}
    for peer_address in (write_address(machine, port), *known.values()):
        if peer_address and not is_address(peer_address):
            raise ConfigInvalid(f"{peer_address!r} is not the address of a machine", hint="give a host name or an IP address")
    if presence.exists(files.genesis) and files.read_genesis() != genesis:
        raise _another_chain_error(files)
    replace_file(files.genesis, genesis.to_bytes())
    if not presence.exists(files.address):  # its operator may have edited it
        replace_file(files.address, msgspec.json.format(msgspec.json.encode(address)))
    files.write_peers((files.read_peers() if presence.exists(files.peers) else {}) | known)
    return files.read_address().rpc_url


def _another_chain_error(files: ChainFiles) -> Conflict:
    return Conflict(f"{files.root} holds another chain", hint="use another directory")
