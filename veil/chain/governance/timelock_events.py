"""Reads from a timelock's events what it is to do, and which accounts hold its roles.

The registry's ``head()`` does not cover them, and an endpoint that left one out would hide an upgrade from those who want to
leave before it. So every endpoint is asked, and what any of them shows counts.
"""

import asyncio
import functools
import logging
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass, replace
from typing import TypeVar, cast

from eth_abi.abi import decode as abi_decode
from eth_abi.exceptions import DecodingError
from eth_typing import ABIEvent
from eth_utils.abi import event_abi_to_log_topic
from eth_utils.address import to_checksum_address

from veil.chain import artifacts
from veil.chain.endpoints.failover import Endpoints
from veil.chain.events.logs import RawLog
from veil.chain.events.plain_logs import PlainLogs
from veil.chain.events.ranges import RANGE_MAX_BLOCKS
from veil.chain.governance.deploy import ADMIN
from veil.chain.governance.timelock import ROLES, ContractCall, Operation, Timelock, id_of
from veil.chain.records import role_id
from veil.errors import ChainUnavailable, Untrusted
from veil.types import Address

logger = logging.getLogger(__name__)
T = TypeVar("T")


@dataclass(frozen=True, slots=True)
class TimelockState:
    """Holds the operations that are ``waiting``, soonest first, and the ``holders`` of each of the timelock's roles."""

    waiting: list[Operation]
    holders: dict[str, set[Address]]


async def read_timelock(endpoints: Endpoints, timelock: Address, near_block: int) -> TimelockState:
    """Returns the timelock's state. ``near_block``: about when it was deployed; its events are looked for from its first one on.

    Raises ChainUnavailable, Untrusted.
    """
    waiting: dict[bytes, Operation] = {}
    holders: dict[str, set[Address]] = {}
    for answer in await told_by_all(endpoints, lambda url: _told_by(url, timelock, near_block)):
        waiting |= {one.id: one for one in answer.waiting}
        for role, accounts in answer.holders.items():
            holders.setdefault(role, set()).update(accounts)
    return TimelockState(sorted(waiting.values(), key=lambda one: one.ready_at_s), holders)


async def told_by_all(endpoints: Endpoints, ask: Callable[[str], Awaitable[T]]) -> list[T]:
    """Returns what each endpoint answers. Raises ChainUnavailable or Untrusted when none does."""
    answers = await asyncio.gather(*map(ask, endpoints.urls), return_exceptions=True)
    found: list[T] = []
    failures: list[ChainUnavailable | Untrusted] = []
    for answer in answers:
        if isinstance(answer, ChainUnavailable | Untrusted):
            failures.append(answer)
        elif isinstance(answer, BaseException):
            raise answer
        else:
            found.append(answer)
    if not found:
        raise failures[0]
    for failure in failures:
        logger.warning("an endpoint was skipped: %s", failure.message)
    return found


async def _told_by(url: str, timelock: Address, near_block: int) -> TimelockState:
    alone = Endpoints([url], registry=timelock)
    try:
        asked, events = Timelock(alone, timelock), await _events(alone, timelock, near_block)
        listed = [replace(one, ready_at_s=await asked.ready_at_s(one.id)) for one in waiting(timelock, events)]
        return TimelockState([one for one in listed if one.is_waiting], holders(events))
    finally:
        await alone.close()


async def _events(endpoints: Endpoints, timelock: Address, near_block: int) -> list[RawLog]:
    """Returns all events of the timelock.

    A timelock may be much older than the registry, and have something waiting for it since then.
    """
    logs = PlainLogs(endpoints, timelock)
    newest = await logs.newest_block()
    first = min(near_block, newest)
    found = await logs.between(first, newest)
    while first > 0 and not any(_is_first(event, timelock) for event in found):
        before = max(first - RANGE_MAX_BLOCKS, 0)
        found = await logs.between(before, first - 1) + found
        first = before
    return found


def _is_first(event: RawLog, timelock: Address) -> bool:
    """True if the event comes from the constructor, which makes the timelock its own administrator."""
    return (
        len(event.topics) == 4
        and _names().get(event.topics[0]) == "RoleGranted"
        and event.topics[1] == role_id(ADMIN)
        and event.topics[2][12:] == bytes.fromhex(timelock[2:])
    )


def holders(events: Sequence[RawLog]) -> dict[str, set[Address]]:
    """Returns the accounts that may schedule, execute and cancel, by role."""
    found: dict[str, set[Address]] = {}
    names = {role_id(name): name for name in ROLES}
    for event in events:
        name = _names().get(event.topics[0]) if len(event.topics) == 4 else None
        if name not in ("RoleGranted", "RoleRevoked"):
            continue
        role = found.setdefault(names.get(event.topics[1], "0x" + event.topics[1].hex()), set())
        account = Address(to_checksum_address(event.topics[2][12:]))
        if name == "RoleGranted":
            role.add(account)
        else:
            role.discard(account)
    return found


def waiting(timelock: Address, events: Sequence[RawLog]) -> list[Operation]:
    """Returns what the events of ``timelock`` leave to do. Raises Untrusted for an operation that is not what its name says."""
    calls: dict[bytes, dict[int, ContractCall]] = {}
    predecessors: dict[bytes, bytes] = {}
    salts: dict[bytes, bytes] = {}
    ended: set[bytes] = set()
    try:
        for event in events:
            name = _names().get(event.topics[0]) if event.topics else None
            if name == "CallScheduled":
                types = ["address", "uint256", "bytes", "bytes32", "uint256"]
                to, value, data, predecessors[event.topics[1]], _ = abi_decode(types, event.data)
                number = int.from_bytes(event.topics[2], "big")
                calls.setdefault(event.topics[1], {})[number] = ContractCall(Address(to_checksum_address(to)), data, value)
                ended.discard(event.topics[1])
            elif name == "CallSalt":
                salts[event.topics[1]] = event.data
            elif name in ("CallExecuted", "Cancelled"):
                ended.add(event.topics[1])
    except (DecodingError, IndexError, ValueError, OverflowError) as error:
        raise Untrusted(
            f"an endpoint returned a malformed event of the timelock: {error}", hint="ask another endpoint"
        ) from error
    return [
        _operation(name, timelock, tuple(one for _, one in sorted(made.items())), predecessors[name], salts.get(name, bytes(32)))
        for name, made in calls.items()
        if name not in ended
    ]


def _operation(name: bytes, timelock: Address, calls: tuple[ContractCall, ...], predecessor: bytes, salt: bytes) -> Operation:
    if name not in (id_of(calls, predecessor, salt), id_of(calls, predecessor, salt, is_batch=True)):
        raise Untrusted(
            f"an endpoint gave a false description of the operation {name.hex()}",
            hint="ask another endpoint, and do not trust this one",
        )
    return Operation(name, timelock, 0, calls, predecessor, salt)


@functools.cache
def _names() -> dict[bytes, str]:
    """Returns the timelock's events by their first topic."""
    abi = artifacts.load("TimelockController").abi
    return {event_abi_to_log_topic(cast(ABIEvent, item)): item["name"] for item in abi if item["type"] == "event"}
