"""Talks to the council of a founded cluster: invitations, approvals, and votes for calls."""

from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from typing import Any

from eth_abi.abi import decode as abi_decode
from eth_abi.abi import encode as abi_encode
from eth_hash.auto import keccak
from eth_utils.address import to_checksum_address

from veil.base.types import Address, Digest
from veil.cluster.chain.client import RegistryChain
from veil.cluster.chain.contract import Contract
from veil.cluster.chain.events.logs import RawLog
from veil.cluster.chain.events.plain_logs import PlainLogs
from veil.cluster.chain.governance.timelock import ContractCall
from veil.cluster.chain.organisation_names import name_in, name_word
from veil.cluster.chain.organisations.records import read_organisations
from veil.cluster.chain.organisations.requests import JOIN_KINDS, JoinKind, JoinRequest
from veil.cluster.chain.queries import estimate_gas
from veil.cluster.chain.records import InvitationStatus
from veil.cluster.chain.reverts import BareRevert
from veil.cluster.chain.transactions.receipts import SentReceipt
from veil.errors import Conflict, NotFound, Untrusted
from veil.model.store.rows import OrganisationRow

COUNTING_GAS = 900_000
"""How much gas a vote needs besides its call, in a cluster with the largest number of organisations."""

ADMISSION_GAS = 1_200_000
"""How much gas the admission of a joiner needs at most."""

VOTE_S = 7 * 24 * 3600
"""How long the contract counts a vote."""

VOTES_READ_MAX = 100
"""After this many votes of one organisation, a report asks the chain for no older ones of it. A member can cast any number."""

FIRST_RANGE_BLOCKS = 16
"""How many blocks a report reads votes of first. A range is read whole, so a small one ends a flood that goes on early."""

_GAS_PER_BYTE = 50
_VOTER_TOPIC = 2
_CALL_MADE = bytes(keccak(b"CallMade(bytes32,uint256)"))
_INVITATION_CHANGED = bytes(keccak(b"InvitationChanged(address,address,uint8)"))
_VOTED = bytes(keccak(b"Voted(bytes32,address,address,bytes)"))


@dataclass(frozen=True, slots=True, kw_only=True)
class Invitation:
    """Describes an invitation.

    ``inviter`` and ``approvals`` are ids of organisations. ``needed``, the number of approvals that it takes, applies while it is
    open.
    """

    ticket: Address
    name: str
    kind: JoinKind
    status: InvitationStatus
    inviter: Address
    expiry_s: int
    request: JoinRequest | None
    digest: Digest
    approvals: tuple[Address, ...]
    needed: int


@dataclass(frozen=True, slots=True, kw_only=True)
class CallVotes:
    """Says which organisations vote for a call now. ``round`` is how often the council has made it."""

    call: ContractCall
    votes: tuple[Address, ...]
    needed: int
    round: int
    made: SentReceipt | None = None
    """The receipt of the vote, if the call was made with it. The votes are then used up."""
    proposer: Address | None = field(default=None, compare=False)
    """The organisation whose vote came first of those that count. Only :meth:`Council.tallies` finds it."""


def call_id(call: ContractCall) -> bytes:
    """Returns the name under which the council counts the votes for ``call``."""
    return bytes(keccak(abi_encode(["address", "bytes"], [call.to, call.data])))


def vote_id(call: ContractCall) -> str:
    """Returns the ID by which people name the vote for ``call``."""
    return _short(call_id(call))


def _short(whole_id: bytes) -> str:
    return whole_id[:8].hex()


def _voted_call(log: RawLog) -> ContractCall:
    to, data = abi_decode(["address", "bytes"], log.data)
    return ContractCall(Address(to_checksum_address(to)), data)


def _voter(log: RawLog) -> Address:
    return Address(to_checksum_address(log.topics[_VOTER_TOPIC][12:]))


async def council_of(chain: RegistryChain) -> Council | None:
    """Returns the council, or None where an administrator runs the registry."""
    address = await chain.council()
    return None if address is None else Council(chain, address)


class Council:
    """Acts with the account of a started ``chain``. All writes but :meth:`relay` need an organisation's key or seat.

    Raises the contracts' errors (:mod:`veil.cluster.chain.reverts`).
    """

    def __init__(self, chain: RegistryChain, address: Address) -> None:
        self.address = address
        self._chain = chain
        self._contract = Contract(chain.endpoints, address, "VeilCouncil")

    async def organisations(self) -> list[OrganisationRow]:
        """Returns the organisations and witnesses in the order of joining."""
        return await read_organisations(self._chain)

    async def voter_of(self, account: Address) -> Address | None:
        """Returns the organisation whose vote ``account`` casts, if any."""
        organisation, number = await self._chain.read("voterOf", account)
        return Address(organisation) if number else None

    # invitations

    async def invitations(self) -> list[Invitation]:
        """Returns the invitations that wait for a request or for approvals."""
        return [await self.invitation(ticket) for ticket in await self._contract.read("openTickets")]

    async def invitation(self, ticket: Address) -> Invitation:
        """Returns one invitation, even if it has ended. Raises NotFound."""
        record, approvals, needed = await self._contract.read("getInvitation", ticket)
        name, kind, status, inviter, _, expiry_s, digest, request = record
        if not status:
            raise NotFound(f"no invitation has the ticket {ticket}", hint="ask a member for an invitation")
        return Invitation(
            ticket=ticket,
            name=name_in(name),
            kind=JOIN_KINDS[kind],
            status=tuple(InvitationStatus)[status],
            inviter=inviter,
            expiry_s=expiry_s,
            request=JoinRequest.of(ticket, request) if any(digest) else None,
            digest=digest,
            approvals=await self._ids(approvals),
            needed=needed,
        )

    async def invited_at(self, ticket: Address) -> int:
        """Returns the number of the block that opened an invitation. Raises NotFound."""
        reader = PlainLogs(self._chain.endpoints, self.address, _INVITATION_CHANGED, abi_encode(["address"], [ticket]))
        async for log in reader.backwards(self._chain.deploy_block, await reader.newest_block()):
            if tuple(InvitationStatus)[int.from_bytes(log.data)] is InvitationStatus.OPEN:
                return log.block
        raise NotFound(f"no block has opened the invitation {ticket}", hint="run the command again")

    async def invite(self, name: str, kind: JoinKind, ticket: Address, expiry_s: int) -> None:
        """Opens an invitation until ``expiry_s`` (Unix time). The name of a further node only labels its invitation."""
        try:
            await self._send("invite", name_word(name), JOIN_KINDS.index(kind), ticket, expiry_s)
        except BareRevert as error:
            if kind is not JoinKind.SMALL:
                raise
            hint = "add --node, which makes the machine a small member of your own organisation"
            raise Conflict("a cluster that was founded before 0.9.0 has no small organisations", hint=hint) from error

    async def revoke(self, ticket: Address) -> None:
        await self._send("revoke", ticket)

    async def relay(self, request: JoinRequest) -> None:
        """Puts a join request on the chain, unless it is there already.

        Raises Untrusted for a false proof, and Conflict if the invitation has another request.
        """
        request.check(self._chain.chain_id, self._chain.registry)
        if (await self.invitation(request.ticket)).request != request:
            await self._send("relay", request.ticket, request.values)

    async def approve(self, ticket: Address, digest: Digest) -> Invitation:
        """Approves the request with ``digest``, and returns the invitation after that. Raises Untrusted for a false proof."""
        before = await self.invitation(ticket)
        if before.request is None or before.digest != digest:
            raise Conflict(f"the invitation of {before.name} has no such request", hint="look at the invitation again")
        before.request.check(self._chain.chain_id, self._chain.registry)
        if before.status is not InvitationStatus.ADMITTED:
            await self._cast(self._contract.encode("approve", ticket, digest), ADMISSION_GAS)
        return await self.invitation(ticket)

    # votes

    def registry_call(self, function: str, *args: Any) -> ContractCall:
        return ContractCall(self._chain.registry, self._chain.encode(function, *args))

    async def expel(self, organisation: Address) -> CallVotes:
        """Votes for the expulsion of an organisation or a witness."""
        return await self.vote(self.registry_call("expel", organisation))

    async def vote(self, call: ContractCall, *, in_round: int | None = None) -> CallVotes:
        """Votes for ``call``. Raises what the call would raise now, and Conflict if other votes have just executed it.

        ``in_round`` is the round that the voter has read about, by default the present one.
        """
        if in_round is None:
            in_round = (await self.tally(call)).round
        gas = await self.estimate(self.address, call)
        receipt = await self._cast(self._contract.encode("vote", call.to, call.data, in_round), gas + gas // 4)
        after = await self.tally(call)
        return replace(after, made=receipt) if after.round > in_round else after

    async def withdraw_vote(self, call: ContractCall) -> None:
        await self._send("withdrawVote", call_id(call))

    async def tally(self, call: ContractCall) -> CallVotes:
        votes, needed, times_made = await self._contract.read("votesFor", call_id(call))
        return CallVotes(call=call, votes=await self._ids(votes), needed=needed, round=times_made)

    async def tallies(self) -> list[CallVotes]:
        """Returns the calls that have votes now, oldest first."""
        return await self._tallied(await self._recent_votes())

    async def newest_tallies(self, per_voter: int) -> tuple[list[CallVotes], bool]:
        """Returns :meth:`tallies` for the calls of each organisation's newest votes, and whether more calls may have votes."""
        votes, has_unread = await self._newest_votes()
        newest_by_voter: dict[Address, set[bytes]] = {}
        for log in reversed(votes):
            calls = newest_by_voter.setdefault(_voter(log), set())
            if len(calls) < per_voter:
                calls.add(log.topics[1])
        newest = {call for calls in newest_by_voter.values() for call in calls}
        shown = [log for log in votes if log.topics[1] in newest]
        return await self._tallied(shown), has_unread or len(shown) < len(votes)

    async def _newest_votes(self) -> tuple[list[RawLog], bool]:
        """Returns :meth:`_recent_votes` among each organisation's last ``VOTES_READ_MAX``, and whether one has cast so many."""
        reader = PlainLogs(self._chain.endpoints, self.address, _VOTED)
        newest = await reader.newest_block()
        first = await reader.first_block_within(VOTE_S, self._chain.deploy_block, newest)
        made = await PlainLogs(self._chain.endpoints, self.address, _CALL_MADE).between(first, newest)
        made_in = {log.topics[1]: log.block for log in made}
        voters = [abi_encode(["address"], [row.id]) for row in await self.organisations()]
        left = dict.fromkeys(voters, VOTES_READ_MAX)
        reader.only(_VOTER_TOPIC, left)
        votes = []
        async for log in reader.backwards(first, newest, first_blocks=FIRST_RANGE_BLOCKS):
            voter = log.topics[_VOTER_TOPIC]
            if voter not in left:
                continue
            if log.block > made_in.get(log.topics[1], -1):
                votes.append(log)
            left[voter] -= 1
            if not left[voter]:
                del left[voter]
                if not left:
                    break
                reader.only(_VOTER_TOPIC, left)
        return votes[::-1], len(left) < len(voters)

    async def _recent_votes(self) -> list[RawLog]:
        """Returns the votes of the last ``VOTE_S``, oldest first, without those before their call was last made."""
        reader = PlainLogs(self._chain.endpoints, self.address)
        newest = await reader.newest_block()
        first = await reader.first_block_within(VOTE_S, self._chain.deploy_block, newest)
        made: set[bytes] = set()
        votes = []
        async for log in reader.backwards(first, newest):
            if log.topics[0] == _CALL_MADE:
                made.add(log.topics[1])
            elif log.topics[0] == _VOTED and log.topics[1] not in made:
                votes.append(log)
        return votes[::-1]

    async def _tallied(self, votes: Sequence[RawLog]) -> list[CallVotes]:
        voters: dict[ContractCall, list[Address]] = {}
        for log in votes:
            voters.setdefault(_voted_call(log), []).append(_voter(log))
        tallies = []
        for call, in_order in voters.items():
            tally = await self.tally(call)
            if tally.votes:
                tallies.append(
                    replace(tally, proposer=next(voter for voter in (*in_order, *tally.votes) if voter in tally.votes))
                )
        return tallies

    async def waiting(self, wanted_id: str) -> CallVotes:
        """Returns the call with this ID that waits for votes. Raises NotFound, and Untrusted if two calls ever had the ID.

        An ID is short enough for a member to compute two such calls. It could show one, and then put the other in its place.
        """
        reader = PlainLogs(self._chain.endpoints, self.address, _VOTED)
        all_votes = reader.backwards(self._chain.deploy_block, await reader.newest_block())
        calls = {_voted_call(log) async for log in all_votes if _short(log.topics[1]) == wanted_id}
        tallies = [await self.tally(call) for call in calls]
        if len(tallies) > 1:
            hint = "approve neither: this does not happen by chance. Tell the other members"
            raise Untrusted(f"two different calls have had the id {wanted_id}", hint=hint)
        if not tallies or not tallies[0].votes:
            raise NotFound(f"no call with the id {wanted_id} waits for votes", hint="see `veil organisation votes`")
        return tallies[0]

    async def estimate(self, sender: Address, call: ContractCall) -> int:
        """Returns the gas that ``sender`` would need for ``call``. Raises the call's error."""
        return await estimate_gas(self._chain.endpoints, call.to, call.data, sender=sender)

    async def _cast(self, data: bytes, effect_gas: int) -> SentReceipt:
        """Sends a vote with enough gas for its effect too: another vote in the same block can make this the deciding one."""
        await self.estimate(self._chain.operator, ContractCall(self.address, data))
        self._chain.expect("a vote is on its way")
        return await self._chain.sender.send(self.address, data, gas=COUNTING_GAS + _GAS_PER_BYTE * len(data) + effect_gas)

    async def _send(self, function: str, *args: Any) -> None:
        await self._chain.sender.send(self.address, self._contract.encode(function, *args))

    async def _ids(self, numbers: Sequence[int]) -> tuple[Address, ...]:
        return tuple(row.id for row in await self.organisations() if row.joined in numbers) if numbers else ()
