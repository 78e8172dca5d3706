"""Reads the state of the members' chain from this machine's geth and CometBFT."""

import time
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass
from itertools import accumulate
from pathlib import Path

from veil import __version__
from veil.base import presence
from veil.base.identity import peer_id_in
from veil.cluster.members_chain.files import ChainFiles
from veil.cluster.members_chain.history import MembershipHistory
from veil.cluster.members_chain.key_owners import KeyOwner, key_owners, machine_name
from veil.cluster.members_chain.mempool import block_request
from veil.cluster.members_chain.programs.comet import CometClient, VotingState
from veil.cluster.members_chain.programs.comet_setup import comet_id
from veil.cluster.members_chain.programs.geth import GethClient
from veil.cluster.members_chain.registry import RegistryReader
from veil.cluster.members_chain.rules.blocks import FRESH_S, IDLE_S
from veil.cluster.members_chain.rules.membership import TAKES_BLOCKS
from veil.cluster.members_chain.rules.power import POWER, has_quorum, quorum
from veil.cluster.members_chain.watch.disk import DISK_HINT, disk_forecast
from veil.cluster.members_chain.watch.verdict import CLOCK_HINT, read_verdict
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
    power: int = POWER
    number: int = 0
    """The machine's number among those of its organisation; 0 if that has only one."""
    peer: bytes = b""

    @property
    def machine(self) -> str:
        return machine_name(self.name, self.number)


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
    """The members that name no validator: their machines are drained, shut down or new."""
    is_overdue: bool = False
    """True if a block is wanted, and does not come."""
    warnings: tuple[tuple[str, str], ...] = ()
    """Lists the problems that this machine's operator has to fix, each with the next step."""
    is_divided: bool = False
    """True once further machines of an organisation can validate."""

    @property
    def silent_validators(self) -> list[ValidatorStatus]:
        """Returns the validators that do not sign.

        On a stopped chain it has only the disconnected ones, if there are any. The others may just be waiting: after a start,
        each validator first listens to the rest.
        """
        silent = [validator for validator in self.validators if not validator.signs]
        away = [validator for validator in silent if not validator.is_connected]
        return away if away and self.is_stopped else silent

    @property
    def silent(self) -> list[str]:
        """Returns the members whose validators are all silent, and the silent machines of the other members."""
        silent = self.silent_validators
        heard = {validator.name for validator in self.validators if validator not in silent}
        return list(dict.fromkeys(validator.machine if validator.name in heard else validator.name for validator in silent))

    @property
    def is_stopped(self) -> bool:
        """True if this machine gets no blocks. Without peers it cannot know whether the others make any."""
        return self.is_overdue and not (self.catching_up and self.peers)

    @property
    def total_power(self) -> int:
        return sum(validator.power for validator in self.validators)

    @property
    def needed_power(self) -> int:
        return quorum(self.total_power)

    @property
    def need(self) -> str:
        """Returns in words what a block needs: a number of validators if all have the same power."""
        if len({validator.power for validator in self.validators}) <= 1:
            return f"{self.needed} of {len(self.validators)}"
        return f"a power of {self.needed_power} of {self.total_power}"

    @property
    def reaches_quorum(self) -> bool:
        """True if the connected validators have the power to make a block."""
        return sum(validator.power for validator in self.validators if validator.is_connected) >= self.needed_power

    @property
    def needed(self) -> int:
        """Returns how many validators are enough for a block, whichever they are."""
        return len(self.validators) - self._spare_among(self.validators)

    @property
    def spare(self) -> int:
        """Returns how many more validators may fail, whichever they are."""
        return self._spare_among([validator for validator in self.validators if validator.signs])

    def can_spare(self, validator: ValidatorStatus) -> bool:
        """True if the validator signs, and the others that sign are enough."""
        others = [other.power for other in self.validators if other.signs and other != validator]
        return validator.signs and sum(others) >= self.needed_power

    def _spare_among(self, validators: Sequence[ValidatorStatus]) -> int:
        powers = sorted((validator.power for validator in validators), reverse=True)
        margin = sum(powers) - self.needed_power
        return sum(lost <= margin for lost in accumulate(powers))


async def chain_status(directory: Path) -> ChainStatus:
    """Returns the chain's status. Raises ConfigInvalid without a chain, and ChainUnavailable while its service is not up."""
    files = ChainFiles(directory)
    genesis = files.read_genesis()
    geth = GethClient(files.geth_socket)
    comet = CometClient(files.comet_socket)
    voting = await comet.voting()
    head = await geth.block()
    age_s = max(0.0, time.time() - head.time_s)
    own = peer_id_in(files.validator_key) if presence.exists(files.validator_key) else b""
    verdict = read_verdict(files.verdict(genesis))
    is_overdue = verdict.stopped_at == head.number or age_s >= IDLE_S + FRESH_S if verdict else age_s >= FRESH_S
    peers = [peer for peer in await comet.peers() if not (verdict and peer.id in verdict.cut_off)]
    connected = {comet_id(own), *(peer.validator for peer in peers)}
    voters = willing_voters(voting) if is_overdue else voting.votes
    signers = set(map(comet_id, voters)) & connected  # a vote for an undecided block outlives its machine
    for height in () if is_overdue else range(1, voting.at.height)[-RECENT_BLOCKS:]:
        signers = (signers & connected) | await comet.signers(height)
    seats = await RegistryReader(geth, genesis.registry).seats()
    history = MembershipHistory(files, genesis)
    membership = history.after(head.number)
    owners = key_owners(seats, membership)
    idle = {seat.organisation for seat in seats} - {*membership.bars.organisations}
    if membership.machines:
        idle -= {owner.organisation for owner in owners.values()}
    else:
        idle -= {seat.organisation for seat in seats if seat.key}
    if not owners.keys() >= {*voting.validators}:
        earlier = max(0, head.number - TAKES_BLOCKS)
        with suppress(ChainUnavailable):  # a withdrawn key still signs for a moment
            owners = key_owners(await RegistryReader(geth, genesis.registry, earlier).seats(), history.after(earlier)) | owners
    warnings = [] if verdict and verdict.release == __version__ else [(OLD_SERVICE, UPDATE_HINT)]
    if filling := disk_forecast(files).warning:
        warnings.append((filling, DISK_HINT))
    if verdict and verdict.clock_problem:
        warnings.append((verdict.clock_problem, CLOCK_HINT))
    validators = []
    for key, power in voting.validators.items():
        owner = owners.get(key, KeyOwner(b"", key.hex()[:12], b""))
        signs = comet_id(key) in signers
        is_connected = comet_id(key) in connected
        validators.append(ValidatorStatus(key, owner.name, signs, key == own, is_connected, power, owner.number, owner.peer))
    return ChainStatus(
        height=head.number,
        age_s=age_s,
        catching_up=await comet.is_catching_up(),
        peers=len(peers),
        validators=tuple(sorted(validators, key=lambda validator: (validator.name, validator.number))),
        barred=tuple(seat.name for seat in seats if seat.organisation in membership.bars.organisations),
        signed_twice=tuple(seat.name for seat in seats if presence.exists(files.signed_twice(seat.organisation))),
        withdrawn=tuple(seat.name for seat in seats if seat.organisation in idle),
        is_overdue=is_overdue,
        warnings=tuple(warnings),
        is_divided=bool(membership.machines),
    )


def willing_voters(voting: VotingState) -> set[bytes]:
    """Returns the validators that are not holding up an overdue block. One holds it up by always voting no, or by lagging."""
    if voting.at.round >= len(voting.validators) and voting.in_favour and not has_quorum(voting.validators, voting.in_favour):
        return set(voting.in_favour)
    voted_power = sum(voting.validators[key] for key in voting.votes)
    willing = set()
    for key, step in voting.votes.items():
        ahead_power = sum(voting.validators[other] for other, other_step in voting.votes.items() if other_step > step)
        if 2 * ahead_power <= voted_power:
            willing.add(key)
    return willing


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
