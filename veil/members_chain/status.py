"""Reads the state of the members' chain from this machine's geth and CometBFT."""

import time
from dataclasses import dataclass
from pathlib import Path

from veil.identity import Identity
from veil.members_chain.files import ChainFiles
from veil.members_chain.history import MembershipHistory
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
    is_connected: bool
    """True for this machine's own, and if a connected machine claims it."""


@dataclass(frozen=True)
class ChainStatus:
    height: int
    age_s: float
    catching_up: bool
    peers: int
    validators: tuple[ValidatorStatus, ...]
    barred: tuple[str, ...] = ()
    """The members that a majority has removed as validators."""
    signed_twice: tuple[str, ...] = ()
    """The members whose validator has signed two blocks at one height."""

    @property
    def silent(self) -> list[str]:
        """Returns whose validators do not sign, but for those that may only wait: after a start, each first hears the others."""
        silent = [validator for validator in self.validators if not validator.signs]
        away = [validator for validator in silent if not validator.is_connected]
        return [validator.name for validator in (away if away and self.is_stopped else silent)]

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
    age_s = max(0.0, time.time() - head.time_s)
    own = Identity.load(files.validator_key).peer_id if files.validator_key.exists() else b""
    connected = {comet_id(own), *(peer.validator for peer in await comet.peers())}
    signers = set(map(comet_id, voting.votes)) & connected  # a vote for an undecided block outlives its machine
    for height in range(1, voting.at.height)[-RECENT_BLOCKS:] if age_s < STOPPED_S else ():
        signers |= await comet.signers(height)
    registry = RegistryReader(geth, genesis.registry)
    names, seats = await registry.names(), await registry.seats()
    validators = [
        ValidatorStatus(key, names.get(key, key.hex()[:12]), comet_id(key) in signers, key == own, comet_id(key) in connected)
        for key in voting.validators
    ]
    bars = MembershipHistory(files, genesis).after(head.number).bars
    return ChainStatus(
        height=head.number,
        age_s=age_s,
        catching_up=await comet.is_catching_up(),
        peers=len(voting.peers_at),
        validators=tuple(sorted(validators, key=lambda validator: validator.name)),
        barred=tuple(seat.name for seat in seats if seat.organisation in bars.organisations),
        signed_twice=tuple(seat.name for seat in seats if files.signed_twice(seat.organisation).exists()),
    )


def advice_on(status: ChainStatus) -> list[str]:
    """Returns what the organisations have to decide about validators."""
    advice = []
    for name in status.signed_twice:
        advice.append(f"{name} has signed two blocks at one height: ask it why, or vote with `veil organisation expel {name}`")
    for name in status.barred:
        advice.append(
            f"{name} was removed as a validator: a majority lets it return with `veil chain recover FILE --with {name}`"
        )
    return advice
