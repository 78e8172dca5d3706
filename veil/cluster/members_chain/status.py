"""Reads the state of the members' chain from this machine's geth and CometBFT."""

import time
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from veil import __version__
from veil.base.identity import peer_id_in
from veil.cluster.members_chain.files import ChainFiles
from veil.cluster.members_chain.history import MembershipHistory
from veil.cluster.members_chain.mempool import block_request
from veil.cluster.members_chain.programs.comet import CometClient, VotingState
from veil.cluster.members_chain.programs.comet_setup import comet_id
from veil.cluster.members_chain.programs.geth import GethClient
from veil.cluster.members_chain.registry import RegistryReader
from veil.cluster.members_chain.rules.blocks import FRESH_S, IDLE_S
from veil.cluster.members_chain.rules.membership import TAKES_BLOCKS, quorum
from veil.cluster.members_chain.watch.disk import DISK_HINT, disk_forecast
from veil.cluster.members_chain.watch.verdict import read_verdict
from veil.errors import ChainUnavailable

OLD_SERVICE = "the service veil-chain or its programs are of another release"
UPDATE_HINT = "run `veil chain install`, and `systemctl restart veil-chain`"

RECENT_BLOCKS = 3
"""How many recent blocks are searched for a validator's vote. One vote is enough: a block need not wait for the slowest."""


@dataclass(frozen=True)
class ValidatorStatus:
    key: bytes
    name: str
    """The organisation or the witness; the beginning of the key if the registry does not name it."""
    signs: bool
    is_own: bool
    is_connected: bool
    """True for this machine's own validator, and for one that a connected machine claims."""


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
    withdrawn: tuple[str, ...] = ()
    """The members that name no validator: their machine is drained, shut down or new."""
    is_overdue: bool = False
    """True if a block is wanted, and does not come."""
    warnings: tuple[tuple[str, str], ...] = ()
    """Lists the problems that this machine's operator has to fix, each with the next step."""

    @property
    def silent(self) -> list[str]:
        """Returns the names of the validators that do not sign.

        On a stopped chain it names only the disconnected ones, if there are any. The others may just be waiting: after a start,
        each validator first listens to the rest.
        """
        silent = [validator for validator in self.validators if not validator.signs]
        away = [validator for validator in silent if not validator.is_connected]
        return [validator.name for validator in (away if away and self.is_stopped else silent)]

    @property
    def is_stopped(self) -> bool:
        """True if this machine gets no blocks. Without peers it cannot know whether the others make any."""
        return self.is_overdue and not (self.catching_up and self.peers)

    @property
    def needed(self) -> int:
        """Returns how many validators have to sign."""
        return quorum(len(self.validators))

    @property
    def spare(self) -> int:
        """Returns how many more validators may fail; negative if too few sign."""
        return sum(validator.signs for validator in self.validators) - self.needed


async def chain_status(directory: Path) -> ChainStatus:
    """Returns the chain's status. Raises ConfigInvalid without a chain, and ChainUnavailable while its service is not up."""
    files = ChainFiles(directory)
    genesis = files.read_genesis()
    geth = GethClient(files.geth_socket)
    comet = CometClient(files.comet_socket)
    voting = await comet.voting()
    head = await geth.block()
    age_s = max(0.0, time.time() - head.time_s)
    own = peer_id_in(files.validator_key) if files.validator_key.exists() else b""
    verdict = read_verdict(files.verdict(genesis))
    is_overdue = verdict.stopped_at == head.number or age_s >= IDLE_S + FRESH_S if verdict else age_s >= FRESH_S
    peers = [peer for peer in await comet.peers() if not (verdict and peer.id in verdict.cut_off)]
    connected = {comet_id(own), *(peer.validator for peer in peers)}
    voters = willing_voters(voting) if is_overdue else voting.votes
    signers = set(map(comet_id, voters)) & connected  # a vote for an undecided block outlives its machine
    for height in () if is_overdue else range(1, voting.at.height)[-RECENT_BLOCKS:]:
        signers = (signers & connected) | await comet.signers(height)
    seats = await RegistryReader(geth, genesis.registry).seats()
    names = {seat.key: seat.name for seat in reversed(seats)}
    if not names.keys() >= {*voting.validators}:
        with suppress(ChainUnavailable):  # a withdrawn key still signs for a moment
            names = await RegistryReader(geth, genesis.registry, max(0, head.number - TAKES_BLOCKS)).names() | names
    warnings = [] if verdict and verdict.release == __version__ else [(OLD_SERVICE, UPDATE_HINT)]
    if filling := disk_forecast(files).warning:
        warnings.append((filling, DISK_HINT))
    validators = [
        ValidatorStatus(key, names.get(key, key.hex()[:12]), comet_id(key) in signers, key == own, comet_id(key) in connected)
        for key in voting.validators
    ]
    bars = MembershipHistory(files, genesis).after(head.number).bars
    return ChainStatus(
        height=head.number,
        age_s=age_s,
        catching_up=await comet.is_catching_up(),
        peers=len(peers),
        validators=tuple(sorted(validators, key=lambda validator: validator.name)),
        barred=tuple(seat.name for seat in seats if seat.organisation in bars.organisations),
        signed_twice=tuple(seat.name for seat in seats if files.signed_twice(seat.organisation).exists()),
        withdrawn=tuple(seat.name for seat in seats if not seat.key and seat.organisation not in bars.organisations),
        is_overdue=is_overdue,
        warnings=tuple(warnings),
    )


def willing_voters(voting: VotingState) -> set[bytes]:
    """Returns the validators that are not holding up an overdue block. One holds it up by always voting no, or by lagging."""
    if voting.at.round >= len(voting.validators) and 0 < len(voting.in_favour) < quorum(len(voting.validators)):
        return set(voting.in_favour)
    middle = sorted(voting.votes.values())[(len(voting.votes) - 1) // 2] if voting.votes else voting.at
    return {key for key, step in voting.votes.items() if step >= middle}


async def ask_for_block(directory: Path) -> None:
    """Asks an idle members' chain for a block now. It costs no gas, and does nothing if the directory runs no chain."""
    files = ChainFiles(directory)
    with suppress(ChainUnavailable):
        head = await GethClient(files.geth_socket).block()
        await CometClient(files.comet_socket).broadcast(block_request(head.number))


def advice_on(status: ChainStatus) -> list[str]:
    """Returns what this machine's operator has to fix, and what the organisations have to know about validators."""
    advice = [f"you: {problem}: {step}" for problem, step in status.warnings]
    for name in status.withdrawn:
        advice.append(f"{name} has no validator at present: it gets one when its machine has started, or is uncordoned")
    for name in status.signed_twice:
        advice.append(f"{name} has signed two blocks at one height: ask it why, or vote with `veil organisation expel {name}`")
    for name in status.barred:
        advice.append(
            f"{name} was removed as a validator: a majority lets it return with `veil chain recover FILE --with {name}`"
        )
    return advice
