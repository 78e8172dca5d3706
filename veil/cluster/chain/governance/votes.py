"""Lets organisations vote: one proposes what the timelock is to do, all vote, and what is accepted is scheduled.

Proposals and the timelock's state are read from events. ``near_block`` is the block at which that search begins: about the one
that deployed the registry, and no later than the one that deployed the Governor, the contract that counts the votes.
"""

from collections.abc import Sequence
from dataclasses import replace

import msgspec
from eth_utils.address import is_address, to_checksum_address

from veil.base.types import Address, rfc3339
from veil.cluster.chain.client import RegistryChain
from veil.cluster.chain.contract import calldata
from veil.cluster.chain.governance.deploy import NOWHERE, deploy_contract, governor_creation
from veil.cluster.chain.governance.governor import Governor, Proposal, reason_of
from veil.cluster.chain.governance.released_code import is_made_by, is_released_governor
from veil.cluster.chain.governance.timelock import ContractCall, Operation, Timelock
from veil.cluster.chain.governance.unsigned import sender_of
from veil.cluster.chain.governance.upgrades import now_s_of, the_governing
from veil.cluster.chain.queries import try_call
from veil.cluster.chain.records import role_id
from veil.errors import Conflict, Forbidden, InvalidInput, NotFound, Refused, Untrusted


class _Transaction(msgspec.Struct):
    to: str
    value: str = "0"
    data: str | None = None


class _Batch(msgspec.Struct):
    transactions: list[_Transaction]


def calls_of(printed: bytes) -> list[ContractCall]:
    """Returns the calls that ``--print-call`` printed. Raises InvalidInput."""
    hint = "a proposal is what a command prints with --print-call"
    try:
        batch = msgspec.json.decode(printed, type=_Batch)
        calls = [
            (transaction.to, bytes.fromhex((transaction.data or "").removeprefix("0x")), int(transaction.value))
            for transaction in batch.transactions
        ]
    except (msgspec.DecodeError, ValueError) as error:
        raise InvalidInput(f"the file has no call: {error}", hint=hint) from error
    if not calls or not all(is_address(to) and data and value >= 0 for to, data, value in calls):
        raise InvalidInput("a call in the file has no data or no target address", hint=hint)
    return [ContractCall(Address(to_checksum_address(to)), data, value) for to, data, value in calls]


async def propose(
    chain: RegistryChain,
    near_block: int,
    calls: Sequence[ContractCall],
    reason: str,
    *,
    admitted: Sequence[Address],
    expelled: Sequence[Address],
) -> Proposal:
    """Proposes ``calls`` to the organisations, with voters to admit or expel. Raises Forbidden, Conflict, Refused."""
    governor, timelock = await _governor(chain, near_block)
    votes = await governor.votes()
    account = sender_of(chain)
    if account is not None and not await votes.read("getPastVotes", account, await now_s_of(chain) - 1):
        raise Forbidden(
            f"{account} has no vote, or got it only in the newest block",
            hint="see `veil registry status` for the accounts that have one",
        )
    changes = [(voter, True) for voter in admitted] + [(voter, False) for voter in expelled]
    for voter, gets_vote in changes:
        has_vote = bool(await votes.read("getVotes", voter))
        if has_vote == gets_vote:
            raise Conflict(f"{voter} has {'a' if has_vote else 'no'} vote already", hint="there is nothing to propose")
        calls = [*calls, ContractCall(votes.address, calldata("setVote", voter, gets_vote, artifact="VeilVotes"))]
    for call in calls:
        await _check_call(chain, timelock, call)
    proposal = Proposal(account or NOWHERE, tuple(calls), reason_of(account, reason) if account else reason, 0)
    if await governor.exists(proposal.id):
        raise Conflict(
            "the same change was already proposed with the same reason", hint="say with --reason why it is proposed again"
        )
    await chain.sender.send(governor.address, governor.propose(calls, proposal.reason))
    return replace(proposal, ends_at_s=await governor.ends_at_s(proposal.id))


async def _check_call(chain: RegistryChain, timelock: Timelock, call: ContractCall) -> None:
    """Checks that the timelock could make the call now, so that no vote of weeks is spent on a call that fails in the end."""
    try:
        await try_call(chain.endpoints, call.to, call.data, sender=timelock.address, value_wei=call.value_wei)
    except (Refused, Forbidden) as error:
        raise Refused(
            f"the timelock could not do that: {error.message}", hint=f"print the call with --print-call --from {timelock.address}"
        ) from error


async def proposals(chain: RegistryChain, near_block: int) -> list[tuple[Proposal, str, dict[str, int]]]:
    """Returns each proposal with its state and its votes, the oldest first."""
    governor, _ = await _governor(chain, near_block)
    return [
        (proposal, await governor.state(proposal.id), await governor.tally(proposal.id))
        for proposal in await governor.proposals(near_block)
    ]


async def voters_contract(chain: RegistryChain, near_block: int) -> Address:
    """Returns the address of the contract that says which accounts have a vote."""
    governor, _ = await _governor(chain, near_block)
    return (await governor.votes()).address


async def vote(chain: RegistryChain, near_block: int, name: bytes, choice: str) -> dict[str, int]:
    """Casts a vote, and returns the tally with it. Raises NotFound, Conflict, Forbidden."""
    governor, _ = await _governor(chain, near_block)
    proposal = await _find_proposal(governor, near_block, name)
    account = sender_of(chain)
    if (state := await governor.state(name)) == "Pending":
        raise Conflict("voting on this proposal has not started", hint="voting starts with the chain's next block")
    if state != "Active":
        raise Conflict(f"voting on this proposal is closed: it is {state}", hint=f"voting ended at {rfc3339(proposal.ends_at_s)}")
    if account is not None and not await governor.could_vote(name, account):
        raise Forbidden(
            f"{account} had no vote when the proposal was made", hint="see `veil registry status` for the accounts that have one"
        )
    if account is not None and await governor.has_voted(name, account):
        raise Conflict(f"{account} has already voted", hint="a vote cannot be changed")
    await chain.sender.send(governor.address, governor.vote(name, choice))
    return await governor.tally(name)


async def schedule(chain: RegistryChain, near_block: int, name: bytes) -> Operation:
    """Hands an accepted proposal to the timelock; any account may. Raises NotFound, Conflict."""
    governor, timelock = await _governor(chain, near_block)
    proposal = await _find_proposal(governor, near_block, name)
    await governor.refuse_expired(name)
    if (state := await governor.state(name)) != "Succeeded":
        raise Conflict(f"the proposal cannot be scheduled: it is {state}", hint=f"voting ends at {rfc3339(proposal.ends_at_s)}")
    await chain.sender.send(governor.address, governor.schedule(proposal))
    operation = governor.operation(proposal, timelock.address)
    return replace(operation, ready_at_s=await timelock.ready_at_s(operation.id))


async def replacement(chain: RegistryChain, near_block: int, deployed: Address | None) -> tuple[Address, list[ContractCall]]:
    """Deploys this release's Governor for the same voters, unless ``deployed`` names it already.

    Returns its address, and the calls by which the timelock replaces the present one. Raises NotFound, Conflict, Untrusted.
    """
    old, timelock = await _governor(chain, near_block)
    votes = (await old.votes()).address
    if await is_released_governor(chain.endpoints, old.address, timelock.address):
        raise Conflict(f"the Governor {old.address} is this release's", hint="there is nothing to replace")
    new = deployed or await deploy_contract(chain.sender, governor_creation(votes, timelock.address))
    if not await is_made_by(chain.endpoints, new, governor_creation(votes, timelock.address), "VeilGovernor"):
        raise Untrusted(f"{new} is not this release's Governor for these voters", hint="vote against what names it")
    return new, [
        ContractCall(timelock.address, calldata(step, role_id(role), account, artifact="TimelockController"))
        for step, account in (("grantRole", new), ("revokeRole", old.address))
        for role in ("PROPOSER_ROLE", "EXECUTOR_ROLE")
    ]


async def _governor(chain: RegistryChain, near_block: int) -> tuple[Governor, Timelock]:
    governing = await the_governing(chain, near_block)
    if governing.governor is None:
        raise NotFound(
            "this registry's timelock has no Governor, so there is no voting",
            hint="in a founded cluster see `veil organisation votes`; "
            "elsewhere `veil registry deploy --governor` deploys a registry with one",
        )
    return governing.governor, governing.timelock


async def _find_proposal(governor: Governor, near_block: int, name: bytes) -> Proposal:
    proposal = next((candidate for candidate in await governor.proposals(near_block) if candidate.id == name), None)
    if proposal is None:
        raise NotFound(f"nothing was proposed under the name {name.hex()}", hint="see `veil registry proposals`")
    return proposal
