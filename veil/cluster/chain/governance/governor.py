"""Drives OpenZeppelin's Governor, which decides what a registry's timelock does, with one vote for each organisation."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass

from eth_abi.abi import decode as abi_decode
from eth_abi.abi import encode as abi_encode
from eth_abi.exceptions import DecodingError
from eth_hash.auto import keccak
from eth_utils.address import to_checksum_address

from veil.base.types import Address
from veil.cluster.chain.contract import Contract, calldata
from veil.cluster.chain.endpoints.failover import Endpoints
from veil.cluster.chain.events.logs import RawLog
from veil.cluster.chain.events.plain_logs import PlainLogs
from veil.cluster.chain.governance.timelock import NONE, ContractCall, Operation, Timelock
from veil.cluster.chain.governance.timelock import id_of as operation_id
from veil.cluster.chain.governance.timelock_events import answers_of_all
from veil.cluster.chain.queries import try_call
from veil.errors import Conflict, Refused, Untrusted

STATES = ("Pending", "Active", "Cancelled", "Defeated", "Succeeded", "Scheduled", "Expired", "Done")
"""A proposal's states stand in the order of the contract's enum."""

CHOICES = ("against", "for", "abstain")
"""A voter's choices stand in the order of the contract's enum."""

_PROPOSED = keccak(b"ProposalCreated(uint256,address,address[],uint256[],string[],bytes[],uint256,uint256,string)")
_VOTES_CHANGED = keccak(b"DelegateVotesChanged(address,uint256,uint256)")


@dataclass(frozen=True, slots=True)
class Proposal:
    """Says what one organisation wants the timelock to do, and why. Voting ends at ``ends_at_s``."""

    proposer: Address
    calls: tuple[ContractCall, ...]
    reason: str
    ends_at_s: int

    @property
    def id(self) -> bytes:
        return id_of(self.calls, keccak(self.reason.encode()))

    @property
    def words(self) -> str:
        """Returns the reason as its proposer wrote it."""
        return self.reason.removesuffix(reason_of(self.proposer, ""))


def reason_of(proposer: Address, words: str) -> str:
    """Returns a reason that the Governor accepts from ``proposer`` alone.

    Another voter could otherwise make the same proposal first and cancel it, and no proposal can be made twice.
    """
    return f"{words} #proposer={proposer.lower()}"


def id_of(calls: Sequence[ContractCall], reason: bytes) -> bytes:
    """Returns the id under which a Governor knows a proposal. ``reason`` is the hash of the proposal's reason."""
    return bytes(keccak(abi_encode(["address[]", "uint256[]", "bytes[]", "bytes32"], [*_call_columns(calls), reason])))


def _call_columns(calls: Sequence[ContractCall]) -> tuple[list[Address], list[int], list[bytes]]:
    return [call.to for call in calls], [call.value_wei for call in calls], [call.data for call in calls]


class Governor:
    """Reads one deployed VeilGovernor, and encodes calls of it."""

    def __init__(self, endpoints: Endpoints, address: Address) -> None:
        self.address = address
        self._endpoints = endpoints
        self._contract = Contract(endpoints, address, "VeilGovernor")

    async def votes(self) -> Contract:
        """Returns the VeilVotes contract, which says which accounts have a vote."""
        return Contract(self._endpoints, Address(await self._contract.read("token")), "VeilVotes")

    async def voters(self, near_block: int) -> list[Address]:
        """Returns the accounts that have a vote. ``near_block`` must be no later than the block that deployed the Governor."""
        has_vote: dict[Address, bool] = {}
        for event in await _events(self._endpoints, (await self.votes()).address, near_block):
            if event.topics[0] == _VOTES_CHANGED:
                has_vote[Address(to_checksum_address(event.topics[1][12:]))] = int.from_bytes(event.data[32:], "big") > 0
        return sorted(account for account, is_voter in has_vote.items() if is_voter)

    async def proposals(self, near_block: int) -> list[Proposal]:
        """Returns all proposals that any endpoint shows, the oldest first. Raises ChainUnavailable, Untrusted."""
        answers = await answers_of_all(self._endpoints, lambda url: self._proposals_from(url, near_block))
        return sorted(
            {proposal.id: proposal for answer in answers for proposal in answer}.values(), key=lambda proposal: proposal.ends_at_s
        )

    async def _proposals_from(self, url: str, near_block: int) -> list[Proposal]:
        endpoint = Endpoints([url], registry=self.address)
        try:
            events = await _events(endpoint, self.address, near_block)
        finally:
            await endpoint.close()
        return [_proposal(event.data) for event in events if event.topics[0] == _PROPOSED]

    async def exists(self, proposal: bytes) -> bool:
        return bool(await self._contract.read("proposalSnapshot", _number(proposal)))

    async def state(self, proposal: bytes) -> str:
        """Returns the proposal's state, one of STATES."""
        return STATES[await self._contract.read("state", _number(proposal))]

    async def refuse_expired(self, proposal: bytes) -> None:
        """Raises Conflict if the proposal was accepted too long ago."""
        if await self.state(proposal) == "Expired":
            raise Conflict("the proposal has expired: it was not carried out in time", hint="propose it again")

    async def ends_at_s(self, proposal: bytes) -> int:
        return int(await self._contract.read("proposalDeadline", _number(proposal)))

    async def tally(self, proposal: bytes) -> dict[str, int]:
        """Returns how many voted for each of CHOICES."""
        return dict(zip(CHOICES, await self._contract.read("proposalVotes", _number(proposal)), strict=True))

    async def has_voted(self, proposal: bytes, account: Address) -> bool:
        return bool(await self._contract.read("hasVoted", _number(proposal), account))

    async def could_vote(self, proposal: bytes, account: Address) -> bool:
        """True if ``account`` had a vote when the proposal was made."""
        since = await self._contract.read("proposalSnapshot", _number(proposal))
        return bool(await self._contract.read("getVotes", account, since))

    def propose(self, calls: Sequence[ContractCall], reason: str) -> bytes:
        """Returns the calldata that proposes ``calls``."""
        return self._contract.encode("propose", *_call_columns(calls), reason)

    def vote(self, proposal: bytes, choice: str) -> bytes:
        """Returns the calldata of one vote."""
        return self._contract.encode("castVote", _number(proposal), CHOICES.index(choice))

    def schedule(self, proposal: Proposal) -> bytes:
        """Returns the calldata that hands an accepted proposal to the timelock."""
        return self._contract.encode("queue", *_call_columns(proposal.calls), keccak(proposal.reason.encode()))

    def execute(self, operation: Operation) -> bytes:
        """Returns the calldata that executes ``operation`` after the timelock's delay."""
        return self._contract.encode("execute", *_call_columns(operation.calls), self._xor_with_address(operation.salt))

    def operation(self, proposal: Proposal, timelock: Address) -> Operation:
        """Returns the operation that the timelock knows the proposal as, without the time when it is ready."""
        salt = self._xor_with_address(keccak(proposal.reason.encode()))
        return Operation(operation_id(proposal.calls, NONE, salt, is_batch=True), timelock, 0, proposal.calls, NONE, salt)

    async def decided(self, operation: Operation) -> bool:
        """True if the timelock has ``operation`` from this Governor."""
        return await self.exists(self.proposal_of(operation))

    def proposal_of(self, operation: Operation) -> bytes:
        """Returns the id of the proposal that ``operation`` comes from, if it comes from this Governor."""
        return id_of(operation.calls, self._xor_with_address(operation.salt))

    async def has_expired(self, operation: Operation) -> bool:
        """True if ``operation`` comes from a proposal of this Governor that has expired, so that it cannot be executed."""
        return await self.decided(operation) and await self.state(self.proposal_of(operation)) == "Expired"

    def _xor_with_address(self, word: bytes) -> bytes:
        """Converts a reason's hash to the timelock's salt, or back: it XORs the word with the Governor's address."""
        own = bytes.fromhex(self.address[2:]).ljust(32, b"\0")
        return bytes(byte ^ own_byte for byte, own_byte in zip(word, own, strict=True))


async def governor_among(endpoints: Endpoints, timelock: Address, proposers: Iterable[Address]) -> Governor | None:
    """Returns the first of ``proposers`` that is a Governor of ``timelock``."""
    for account in sorted(proposers):
        try:
            answer = await try_call(endpoints, account, calldata("timelock", artifact="VeilGovernor"))
        except Refused:  # another contract, which has no such function
            continue
        if answer[-20:].hex() == timelock[2:].lower() and await Timelock(endpoints, timelock).may("PROPOSER_ROLE", account):
            return Governor(endpoints, account)
    return None


def _proposal(data: bytes) -> Proposal:
    types = ["uint256", "address", "address[]", "uint256[]", "string[]", "bytes[]", "uint256", "uint256", "string"]
    try:
        proposal_id, proposer, targets, values, _, calls, _, ends_at_s, reason = abi_decode(types, data)
        contract_calls = (
            ContractCall(Address(to_checksum_address(to)), call, value)
            for to, value, call in zip(targets, values, calls, strict=True)
        )
        proposal = Proposal(Address(to_checksum_address(proposer)), tuple(contract_calls), reason, ends_at_s)
    except (DecodingError, ValueError, OverflowError) as error:
        raise Untrusted(
            f"an endpoint returned a malformed event of the Governor: {error}", hint="ask another endpoint"
        ) from error
    if _number(proposal.id) != proposal_id:
        raise Untrusted(
            f"an endpoint gave a false description of the proposal {proposal_id:064x}",
            hint="ask another endpoint, and do not trust this one",
        )
    return proposal


def _number(proposal: bytes) -> int:
    return int.from_bytes(proposal, "big")


async def _events(endpoints: Endpoints, contract: Address, near_block: int) -> list[RawLog]:
    logs = PlainLogs(endpoints, contract)
    newest = await logs.newest_block()
    return await logs.between(min(near_block, newest), newest)
