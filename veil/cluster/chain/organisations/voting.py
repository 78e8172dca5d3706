"""Turns a call that only the council may make into a vote for it, so that administrative commands work in a founded cluster."""

from veil.base.types import Address
from veil.cluster.chain.client import RegistryChain
from veil.cluster.chain.governance.timelock import ContractCall
from veil.cluster.chain.organisations.council import CallVotes, Council, council_of
from veil.cluster.chain.transactions.receipts import SentReceipt
from veil.errors import Forbidden


class VotesMissing(Exception):
    """The vote counts, but the call needs more votes. This is no error: it ends a command that has nothing else to do."""

    def __init__(self, tally: CallVotes) -> None:
        super().__init__(f"{len(tally.votes)} of {tally.needed} votes")
        self.tally = tally


async def by_vote(council: Council, call: ContractCall) -> SentReceipt:
    """Votes for ``call``, and returns the receipt if this vote executed it. Raises VotesMissing otherwise."""
    tally = await council.vote(call)
    if tally.made is None:
        raise VotesMissing(tally)
    return tally.made


async def vote_instead(chain: RegistryChain, to: Address, data: bytes) -> SentReceipt | None:
    """Votes for a call that was forbidden to the account, like :func:`by_vote`. Returns None if no council may make it either."""
    council = await council_of(chain)
    call = ContractCall(to, data)
    if council is None:
        return None
    try:
        await council.estimate(council.address, call)
    except Forbidden:
        return None
    return await by_vote(council, call)
