"""Checks that a cluster's contracts began as a release's `veil found` makes them.

The first founder deploys alone, and equal code does not show what a constructor has stored. So this compares the transactions
that created the registry, the council and the timelock, and the events by which the deployer gave up its roles. After those, only
the timelock can replace code or hand out roles, so its calls are listed. Blocks and logs suffice: no old state is read.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from enum import StrEnum

import msgspec
from eth_abi.abi import encode as abi_encode
from eth_hash.auto import keccak
from eth_utils.address import to_checksum_address

from veil.base.types import Address
from veil.cluster.chain.client import RegistryChain
from veil.cluster.chain.endpoints.endpoint import reach
from veil.cluster.chain.endpoints.failover import Endpoints
from veil.cluster.chain.events.logs import RawLog, in_chain, topic_of
from veil.cluster.chain.events.plain_logs import PlainLogs
from veil.cluster.chain.governance.call_text import described
from veil.cluster.chain.governance.deploy import ADMIN, DAILY_ROLES
from veil.cluster.chain.governance.timelock import Operation
from veil.cluster.chain.governance.timelock_events import all_events, answers_of_all, uncancelled
from veil.cluster.chain.organisations.founding import COUNCIL, PROXY, TIMELOCK, created_at
from veil.cluster.chain.queries import code_at
from veil.cluster.chain.records import organisation_role, role_id
from veil.cluster.released.contracts import FOUNDINGS
from veil.errors import ChainUnavailable, DigestMismatch, Untrusted

STEP_BLOCKS = 5_000
"""How many blocks' logs are read at a time, until the founding is over."""

_COUNCIL_ROLES = (*DAILY_ROLES, "ARBITER", "GUARDIAN")
_RIGHTS_EVENTS = ("RoleChanged", "RoleAdminSet", "CodeChanged", "CouncilChanged")
_HAND_OVER_EVENTS = 20
"""How many events about rights a founding has."""


class FoundingVerdict(StrEnum):
    RELEASED = "Released"
    ALTERED = "Altered"
    NOT_CHECKED = "NotChecked"


@dataclass(frozen=True, slots=True)
class FoundingCheck:
    """Says how a registry began. ``reason`` is a sentence, and empty for RELEASED."""

    verdict: FoundingVerdict
    reason: str = ""
    timelock_calls: tuple[str, ...] = ()
    """Describes each call that the first timelock has made or still holds, oldest first. Only RELEASED has them."""


class _Transaction(msgspec.Struct, frozen=True):
    """Has defaults, because some chains put transactions of their own kinds into blocks."""

    sender: str = msgspec.field(name="from", default="")
    nonce: str | None = None
    to: str | None = None
    input: str = ""


class _Block(msgspec.Struct, frozen=True):
    transactions: list[_Transaction]


async def check_founding(chain: RegistryChain) -> FoundingCheck:
    """Returns whether a release has founded the registry, and what its timelock was given since."""
    try:
        events = await _first_rights_events(chain)
        deployer = _deployer_that_handed_over(chain.registry, events)
        digest = await _founding_digest(chain.endpoints, deployer, events[0].block, events[-1].block)
        if digest not in FOUNDINGS:
            raise DigestMismatch(f"its contracts were created with other code or arguments (digest {digest})")
        calls = await _timelock_calls(chain.endpoints, created_at(deployer, TIMELOCK), events[0].block)
    except DigestMismatch as error:
        return FoundingCheck(FoundingVerdict.ALTERED, f"no known release of Veil has founded this registry: {error.message}")
    except (ChainUnavailable, Untrusted) as error:  # the endpoint is at fault
        return FoundingCheck(FoundingVerdict.NOT_CHECKED, f"the registry's founding was not checked: {error.message}")
    return FoundingCheck(FoundingVerdict.RELEASED, timelock_calls=calls)


async def _first_rights_events(chain: RegistryChain) -> list[RawLog]:
    """Returns as many events about rights as a founding has, or all if there are fewer.

    Other events prove nothing: on an outside chain, a stranger can cause some while the founder deploys.
    """
    reader = PlainLogs(chain.endpoints, chain.registry)
    topics = {topic_of(name) for name in _RIGHTS_EVENTS}
    newest = await reader.newest_block()
    events: list[RawLog] = []
    has_first_event = False
    for first in range(chain.deploy_block, newest + 1, STEP_BLOCKS):
        logs = [log for log in await reader.between(first, min(first + STEP_BLOCKS - 1, newest)) if in_chain(log)]
        has_first_event |= any(log.rv == 1 for log in logs)
        events += [log for log in logs if log.topics[0] in topics]
        if has_first_event and len(events) >= _HAND_OVER_EVENTS:
            break
    if not has_first_event:
        raise ChainUnavailable(f"the endpoint does not have its first event, from block {chain.deploy_block} on")
    return events[:_HAND_OVER_EVENTS]


def _deployer_that_handed_over(registry: Address, events: Sequence[RawLog]) -> Address:
    """Returns the deployer. Raises DigestMismatch unless the events are those of the contract's `initialize` and `found`."""
    if len(events) < _HAND_OVER_EVENTS or registry != created_at(deployer := _account(events[0]), PROXY):
        raise DigestMismatch("it was deployed in another way")

    def role_changed(role: bytes, account: Address, *, held: bool) -> tuple[bytes, ...]:
        return topic_of("RoleChanged"), role, _word(account), abi_encode(["bool", "address"], [held, deployer])

    council = created_at(deployer, COUNCIL)
    founder = _account(events[-3])
    expected = [role_changed(role_id(role), deployer, held=True) for role in (ADMIN, *_COUNCIL_ROLES)]
    for role in _COUNCIL_ROLES:
        expected += [role_changed(role_id(role), deployer, held=False), role_changed(role_id(role), council, held=True)]
    expected += [
        (topic_of("CouncilChanged"), _word(council), _word(deployer), b""),
        role_changed(organisation_role(founder), founder, held=True),
        role_changed(role_id(ADMIN), deployer, held=False),
        role_changed(role_id(ADMIN), created_at(deployer, TIMELOCK), held=True),
    ]
    for event, wanted in zip(events, expected, strict=True):
        if (event.topics[0], *event.topics[2:], event.data) != wanted:
            raise DigestMismatch(f"its deployer changed roles or code in block {event.block}")
    return deployer


async def _founding_digest(endpoints: Endpoints, deployer: Address, first: int, last: int) -> str:
    """Returns the hash of the implementation's code and of the other contracts' creations, without the deployer's addresses.

    The implementation's own storage is never used, and a nonce creates only once. So its present code is all that counts.
    """
    parts = [(await code_at(endpoints, created_at(deployer, nonce))).hex() for nonce in range(PROXY)]
    text = " ".join([*parts, *await _creations(endpoints, deployer, first, last)]).replace(deployer[2:].lower(), "<deployer>")
    for nonce in range(TIMELOCK + 1):
        text = text.replace(created_at(deployer, nonce)[2:].lower(), f"<{nonce}>")  # no code can contain such a mark
    return bytes(keccak(text.encode())).hex()


async def _creations(endpoints: Endpoints, deployer: Address, first: int, last: int) -> list[str]:
    """Returns the data that created the proxy, the council and the timelock, in hex.

    Raises DigestMismatch if the blocks lack one. The search has no limit, because a founder could wait it out.
    """
    nonces = (PROXY, COUNCIL, TIMELOCK)
    by_nonce: dict[int, str] = {}
    for number in _from_both_ends(first, last):
        transactions = await _transactions(endpoints, number)
        if number == first and not transactions:
            raise ChainUnavailable(f"the endpoint does not have the transactions of block {first}")
        for transaction in transactions:
            if transaction.sender.lower() == deployer.lower() and transaction.nonce and not transaction.to:
                by_nonce[int(transaction.nonce, 16)] = transaction.input[2:].lower()
        if PROXY not in by_nonce:  # its constructor emits the first event
            break
        if by_nonce.keys() >= set(nonces):
            return [by_nonce[nonce] for nonce in nonces]
    raise DigestMismatch("its first blocks lack the transactions that create its contracts")


async def _transactions(endpoints: Endpoints, number: int) -> list[_Transaction]:
    return (await reach(endpoints, lambda rpc: rpc.call(_Block, "eth_getBlockByNumber", hex(number), True))).transactions


def _from_both_ends(first: int, last: int) -> Iterator[int]:
    """Yields ``first``, ``last`` and so on inwards: an interrupted founding has a long gap in the middle."""
    for step in range(last - first + 1):
        yield last - step // 2 if step % 2 else first + step // 2


async def _timelock_calls(endpoints: Endpoints, timelock: Address, first: int) -> tuple[str, ...]:
    """Returns the calls that any endpoint shows: the registry's hash chain does not cover the timelock's events."""
    if not await code_at(endpoints, timelock):
        raise DigestMismatch("the creation of its timelock failed")

    async def operations_at(url: str) -> list[Operation]:
        endpoint = Endpoints([url], registry=timelock)
        try:
            events = await all_events(endpoint, timelock, first)
        finally:
            await endpoint.close()
        if not events:  # its constructor has some
            raise ChainUnavailable("the endpoint does not have the timelock's events")
        return uncancelled(timelock, events)

    operations = {operation.id: operation for answer in await answers_of_all(endpoints, operations_at) for operation in answer}
    return tuple(f"{described(call.data)} at {call.to}" for operation in operations.values() for call in operation.calls)


def _account(event: RawLog) -> Address:
    return Address(to_checksum_address(event.topics[3][12:]))


def _word(account: Address) -> bytes:
    return abi_encode(["address"], [account])
