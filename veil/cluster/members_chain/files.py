"""Names and reads the files below DIR/chain/. All that is in its folder data/ can be fetched again from the other members."""

import os
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import msgspec

from veil.base import presence
from veil.base.durable import replace_file
from veil.base.identity import Identity
from veil.cluster.dialling.address import MachineAddress
from veil.cluster.dialling.tunnel import USUAL_PORTS, MemberService
from veil.cluster.members_chain.rules.genesis import Genesis
from veil.cluster.members_chain.rules.key_choice import KeyChoice
from veil.cluster.mesh.loopback import listen_host
from veil.cluster.mesh.own_address import own_address
from veil.errors import ConfigInvalid

PORT = USUAL_PORTS[MemberService.CHAIN]
RPC_PORT = 4005


class ChainAddress(msgspec.Struct, frozen=True):
    """Says where this machine listens: for members on ``port``, which they reach at ``host``, and on loopback for its node."""

    host: str
    port: int = PORT
    rpc_port: int = RPC_PORT
    tunnel_port: int = 0

    @property
    def machine(self) -> MachineAddress:
        return MachineAddress(self.host, self.tunnel_port)

    @property
    def rpc_host(self) -> str:
        return listen_host(self.host, "127.0.0.1")

    @property
    def rpc_url(self) -> str:
        return f"http://{self.rpc_host}:{self.rpc_port}"


class ChainFiles:
    """Finds the chain's files in a node's directory."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory.absolute()
        self.root = self.directory / "chain"
        self.genesis = self.root / "genesis"
        self.address = self.root / "address.json"
        self.peers = self.root / "peers.json"
        self.validator_key = self.root / "validator.key"
        self.own_keys = self.root / "own-keys"
        """On a chain that an earlier release began, this file exists once the machine has read the vote for own keys."""
        self.key_undecided = self.root / "data" / "key-undecided"
        """This file lets a machine that restarts while it catches up still keep the peer key back."""
        self.restored = self.root / "restored"
        """This file exists from a restore until the machine has caught up with the others.

        Until then its blocks may be outdated.
        """
        self.geth = self.root / "data" / "geth"
        self.drain = self.root / "data" / "drain.json"
        self.free_space = self.root / "data" / "free-space.json"
        self.programs = self.root / "programs"
        """This folder has what geth and CometBFT write beside their databases. Their sockets' paths are links into it."""
        self.geth_socket = self.root / "geth.sock"
        self.comet_socket = self.root / "cometbft.sock"
        self.abci_socket = self.root / "abci.sock"

    def consensus(self, genesis: Genesis) -> Path:
        """Returns CometBFT's folder, which is a new one after a recovery."""
        return self.root / "data" / f"consensus-{genesis.digest.hex()[:16]}"

    def verdict(self, genesis: Genesis) -> Path:
        return self.consensus(genesis) / "verdict.json"

    def last_signed(self, genesis: Genesis) -> Path:
        return self.programs / f"signed-{genesis.digest.hex()[:16]}.json"

    def signed_twice(self, organisation: bytes) -> Path:
        """Returns the file that exists once a block has proved that the organisation's validator signed twice."""
        return self.root / "data" / "signed-twice" / organisation.hex()

    def for_programs(self, path: Path) -> str:
        """Returns the programs' name for ``path``. They work in ``root``, and may not enter the node's directory."""
        return f"/proc/self/cwd/{path.relative_to(self.root)}"

    def read_genesis(self) -> Genesis:
        """Raises ConfigInvalid, WireInvalid."""
        with self._reading(self.genesis) as data:
            return Genesis.from_bytes(data)

    def read_address(self) -> ChainAddress:
        """Returns the stored ports, with the address that the machine has now."""
        with self._reading(self.address) as data:
            stored = msgspec.json.decode(data, type=ChainAddress)
        machine = own_address(self.directory, stored.machine)
        return msgspec.structs.replace(stored, host=machine.host, tunnel_port=machine.tunnel_port)

    def read_peers(self) -> dict[str, str]:
        """Returns the addresses of other members (:mod:`.peer_addresses`), by CometBFT's id of their peer keys."""
        with self._reading(self.peers) as data:
            return msgspec.json.decode(data, type=dict[str, str])

    def write_peers(self, peers: dict[str, str]) -> None:
        replace_file(self.peers, msgspec.json.format(msgspec.json.encode(peers)))

    def read_key_choice(self) -> KeyChoice:
        if presence.exists(self.own_keys):
            return KeyChoice.OWN_KEY
        return KeyChoice.UNDECIDED if presence.exists(self.key_undecided) else KeyChoice.PEER_KEY

    def write_key_choice(self, choice: KeyChoice) -> None:
        if choice is KeyChoice.OWN_KEY:
            replace_file(self.own_keys, b"")
        if choice is KeyChoice.UNDECIDED:
            replace_file(self.key_undecided, b"")
        else:
            self.key_undecided.unlink(missing_ok=True)

    def validator(self) -> Identity:
        """Returns this machine's validator key, which it makes if there is none."""
        if not presence.exists(self.validator_key):
            replace_file(self.validator_key, os.urandom(32).hex().encode())
        return Identity.load(self.validator_key)

    @contextmanager
    def _reading(self, path: Path) -> Iterator[bytes]:
        try:
            yield path.read_bytes()
        except FileNotFoundError as error:
            hint = "name the directory in which you founded or joined the cluster"
            raise ConfigInvalid(f"{self.directory} has no members' chain: {path} is missing", hint=hint) from error
        except (OSError, msgspec.DecodeError) as error:
            raise ConfigInvalid(f"{path} cannot be read: {error}", hint="check the file and its owner") from error


@contextmanager
def short_path(socket: Path) -> Iterator[str]:
    """Yields a name for ``socket`` that fits the kernel's 108 bytes, however deep its folder is. Raises OSError."""
    folder = os.open(socket.parent, os.O_PATH)
    try:
        yield f"/proc/self/fd/{folder}/{socket.name}"
    finally:
        os.close(folder)
