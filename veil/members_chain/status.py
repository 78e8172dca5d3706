"""Reads the state of the members' chain from this machine's geth and CometBFT."""

import time
from dataclasses import dataclass
from pathlib import Path

from veil.identity import Identity
from veil.members_chain.files import ChainFiles
from veil.members_chain.programs.comet import CometClient
from veil.members_chain.programs.comet_setup import comet_id
from veil.members_chain.programs.geth import GethClient
from veil.members_chain.registry import RegistryReader
from veil.members_chain.rules.membership import quorum

STOPPED_S = 45.0
"""A chain without a block for so long has stopped."""

RECENT_BLOCKS = 3
"""A validator signs if one of so many blocks has its vote: a block need not wait for the slowest."""


@dataclass(frozen=True)
class ValidatorStatus:
    key: bytes
    name: str
    """The organisation or the witness; the beginning of the key if the registry does not name it."""
    signs: bool
    is_own: bool


@dataclass(frozen=True)
class ChainStatus:
    height: int
    age_s: float
    catching_up: bool
    peers: int
    validators: tuple[ValidatorStatus, ...]

    @property
    def is_stopped(self) -> bool:
        """True if this machine gets no blocks. Without peers it cannot know whether the others make any."""
        return self.age_s >= STOPPED_S and not (self.catching_up and self.peers)

    @property
    def needed(self) -> int:
        """Returns how many validators have to sign."""
        return quorum(len(self.validators))

    @property
    def spare(self) -> int:
        """Returns how many more validators may fail; negative if too few sign."""
        return sum(one.signs for one in self.validators) - self.needed


async def chain_status(directory: Path) -> ChainStatus:
    """Raises ConfigInvalid if the directory has no chain, and ChainUnavailable while its service is off or starts."""
    files = ChainFiles(directory)
    genesis, geth, comet = files.read_genesis(), GethClient(files.geth_socket), CometClient(files.comet_socket)
    voting, head = await comet.voting(), await geth.block()
    age_s, signers = max(0.0, time.time() - head.time_s), set(map(comet_id, voting.votes))
    for height in range(1, voting.at.height)[-RECENT_BLOCKS:] if age_s < STOPPED_S else ():
        signers |= await comet.signers(height)
    names = await RegistryReader(geth, genesis.registry).names()
    own = Identity.load(files.validator_key).peer_id if files.validator_key.exists() else None
    found = [
        ValidatorStatus(key, names.get(key, key.hex()[:12]), comet_id(key) in signers, key == own) for key in voting.validators
    ]
    found.sort(key=lambda one: one.name)
    return ChainStatus(head.number, age_s, await comet.is_catching_up(), len(voting.peers_at), tuple(found))
