"""Reads from a timelock's events what it is to do, and which accounts hold its roles.

The registry's ``head()`` does not cover them, and an endpoint that left one out would hide an upgrade from operators that want to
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

from veil.base.types import Address
from veil.cluster.chain import artifacts
from veil.cluster.chain.endpoints.failover import Endpoints
from veil.cluster.chain.events.logs import RawLog
from veil.cluster.chain.events.plain_logs import PlainLogs
from veil.cluster.chain.events.ranges import RANGE_MAX_BLOCKS
from veil.cluster.chain.governance.deploy import ADMIN
from veil.cluster.chain.governance.timelock import ROLES, ContractCall, Operation, Timelock, id_of
from veil.cluster.chain.records import role_id
from veil.errors import ChainUnavailable, Untrusted

logger = logging.getLogger(__name__)
T = TypeVar("T")


@dataclass(frozen=True, slots=True)
class TimelockState:
    """Holds the operations that are ``waiting``, soonest first, and the ``holders`` of each of the timelock's roles."""

    waiting: list[Operation]
    holders: dict[str, set[Address]]


async def read_timelock(endpoints: Endpoints, timelock: Address, near_block: int) -> TimelockState:
    """Returns the timelock's state. ``near_block`` is about when it was deployed; the search goes back to its first event.

    Raises ChainUnavailable, Untrusted.
    """
    waiting: dict[bytes, Operation] = {}
    holders: dict[str, set[Address]] = {}
    for answer in await answers_of_all(endpoints, lambda url: _state_from(url, timelock, near_block)):
        waiting |= {operation.id: operation for operation in answer.waiting}
        for role, accounts in answer.holders.items():
            holders.setdefault(role, set()).update(accounts)
    return TimelockState(sorted(waiting.values(), key=lambda operation: operation.ready_at_s), holders)


async def answers_of_all(endpoints: Endpoints, ask: Callable[[str], Awaitable[T]]) -> list[T]:
    """Returns the answers of all endpoints that answer. Raises ChainUnavailable or Untrusted if none does."""
    answers = await asyncio.gather(*map(ask, endpoints.urls), return_exceptions=True)
    results: list[T] = []
    failures: list[ChainUnavailable | Untrusted] = []
    for answer in answers:
        if isinstance(answer, ChainUnavailable | Untrusted):
            failures.append(answer)
        elif isinstance(answer, BaseException):
            raise answer
        else:
            results.append(answer)
    if not results:
        raise failures[0]
    for failure in failures:
        logger.warning("an endpoint was skipped: %s", failure.message)
    return results


async def _state_from(url: str, timelock: Address, near_block: int) -> TimelockState:
    endpoint = Endpoints([url], registry=timelock)
    try:
        contract = Timelock(endpoint, timelock)
        events = await all_events(endpoint, timelock, near_block)
        operations = [
            replace(operation, ready_at_s=await contract.ready_at_s(operation.id)) for operation in waiting(timelock, events)
        ]
        return TimelockState([operation for operation in operations if operation.is_waiting], holders(events))
    finally:
        await endpoint.close()


async def all_events(endpoints: Endpoints, timelock: Address, near_block: int) -> list[RawLog]:
    """Returns all events of the timelock.

    A timelock may be much older than the registry, and may hold an operation on the registry from back then.
    """
    logs = PlainLogs(endpoints, timelock)
    newest = await logs.newest_block()
    first = min(near_block, newest)
    events = await logs.between(first, newest)
    while first > 0 and not any(_is_constructor_event(event, timelock) for event in events):
        before = max(first - RANGE_MAX_BLOCKS, 0)
        events = await logs.between(before, first - 1) + events
        first = before
    return events


def _is_constructor_event(event: RawLog, timelock: Address) -> bool:
    """True if the event comes from the constructor, which makes the timelock its own administrator."""
    return (
        len(event.topics) == 4
        and _names().get(event.topics[0]) == "RoleGranted"
        and event.topics[1] == role_id(ADMIN)
        and event.topics[2][12:] == bytes.fromhex(timelock[2:])
    )


def holders(events: Sequence[RawLog]) -> dict[str, set[Address]]:
    """Returns the accounts that may schedule, execute and cancel, by role."""
    by_role: dict[str, set[Address]] = {}
    names = {role_id(name): name for name in ROLES}
    for event in events:
        name = _names().get(event.topics[0]) if len(event.topics) == 4 else None
        if name not in ("RoleGranted", "RoleRevoked"):
            continue
        role = by_role.setdefault(names.get(event.topics[1], "0x" + event.topics[1].hex()), set())
        account = Address(to_checksum_address(event.topics[2][12:]))
        if name == "RoleGranted":
            role.add(account)
        else:
            role.discard(account)
    return by_role


def waiting(timelock: Address, events: Sequence[RawLog]) -> list[Operation]:
    """Returns the operations that the events leave pending. Raises Untrusted for one whose calls do not match its id."""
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
        _operation(
            name, timelock, tuple(call for _, call in sorted(by_index.items())), predecessors[name], salts.get(name, bytes(32))
        )
        for name, by_index in calls.items()
        if name not in ended
    ]


def uncancelled(timelock: Address, events: Sequence[RawLog]) -> list[Operation]:
    """Returns the operations that are pending or were executed. Raises as :func:`waiting`."""
    return waiting(timelock, [event for event in events if event.topics and _names().get(event.topics[0]) != "CallExecuted"])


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
