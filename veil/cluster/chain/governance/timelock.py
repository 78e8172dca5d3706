"""Describes a timelock's operations: each is named by its calls and a salt, scheduled, then executed or cancelled.

An operation is executed only after its delay. A timelock executes nothing twice under one name, so a call that is repeated (a
role is granted, revoked and granted again) uses the next salt.
"""

from collections.abc import Sequence
from dataclasses import dataclass

from eth_abi.abi import encode as abi_encode
from eth_hash.auto import keccak

from veil.base.types import Address
from veil.cluster.chain.contract import Contract
from veil.cluster.chain.endpoints.failover import Endpoints
from veil.cluster.chain.governance.deploy import ADMIN, NOWHERE
from veil.cluster.chain.records import role_id

NONE = bytes(32)
"""This word stands for no predecessor, and is the first salt."""

ROLES = (ADMIN, "PROPOSER_ROLE", "EXECUTOR_ROLE", "CANCELLER_ROLE")

DONE = 1
"""A timelock stores this in place of an operation's time once the operation is executed."""


@dataclass(frozen=True, slots=True)
class ContractCall:
    """Holds one call of another contract."""

    to: Address
    data: bytes
    value_wei: int = 0


@dataclass(frozen=True, slots=True)
class Operation:
    """Describes one operation: ``ready_at_s`` is Unix time, 0 if it is not scheduled, DONE if it was executed."""

    id: bytes
    timelock: Address
    ready_at_s: int
    calls: tuple[ContractCall, ...] = ()
    predecessor: bytes = NONE
    salt: bytes = NONE

    @property
    def is_waiting(self) -> bool:
        """True if it is scheduled and was not executed."""
        return self.ready_at_s > DONE


def id_of(calls: Sequence[ContractCall], predecessor: bytes, salt: bytes, *, is_batch: bool = False) -> bytes:
    """Returns the id under which a timelock knows these calls. A batch of one call has a different id than that call alone."""
    targets = [call.to for call in calls]
    values = [call.value_wei for call in calls]
    data = [call.data for call in calls]
    if is_batch:
        words = abi_encode(
            ["address[]", "uint256[]", "bytes[]", "bytes32", "bytes32"], [targets, values, data, predecessor, salt]
        )
    else:
        words = abi_encode(
            ["address", "uint256", "bytes", "bytes32", "bytes32"], [targets[0], values[0], data[0], predecessor, salt]
        )
    return bytes(keccak(words))


class Timelock:
    """Reads one deployed TimelockController, and encodes calls of it."""

    def __init__(self, endpoints: Endpoints, address: Address) -> None:
        self.address = address
        self._contract = Contract(endpoints, address, "TimelockController")

    async def delay_s(self) -> int:
        return int(await self._contract.read("getMinDelay"))

    async def may(self, role: str, account: Address) -> bool:
        """True if ``account`` holds a role of the timelock, or everybody does."""
        return any([await self._contract.read("hasRole", role_id(role), holder) for holder in (account, NOWHERE)])

    async def ready_at_s(self, operation: bytes) -> int:
        """Returns when the operation is ready, as :class:`Operation` has it."""
        return int(await self._contract.read("getTimestamp", operation))

    async def newest(self, call: ContractCall) -> tuple[Operation, bool]:
        """Returns the operation for ``call`` with the first salt not yet executed, and whether the call was executed before."""
        count = 0
        while True:
            salt = count.to_bytes(32, "big")
            name = id_of([call], NONE, salt)
            ready_at_s = await self.ready_at_s(name)
            if ready_at_s != DONE:
                return Operation(name, self.address, ready_at_s, (call,), NONE, salt), count > 0
            count += 1

    def schedule(self, operation: Operation, delay_s: int) -> bytes:
        """Returns the calldata that schedules an operation of one call."""
        (call,) = operation.calls
        return self._contract.encode(
            "schedule", call.to, call.value_wei, call.data, operation.predecessor, operation.salt, delay_s
        )

    def execute(self, operation: Operation) -> bytes:
        """Returns the calldata that executes a scheduled operation."""
        rest = (operation.predecessor, operation.salt)
        if operation.id == id_of(operation.calls, *rest):
            (call,) = operation.calls
            return self._contract.encode("execute", call.to, call.value_wei, call.data, *rest)
        targets = [call.to for call in operation.calls]
        values = [call.value_wei for call in operation.calls]
        return self._contract.encode("executeBatch", targets, values, [call.data for call in operation.calls], *rest)

    def cancel(self, operation: Operation) -> bytes:
        """Returns the calldata that cancels ``operation``."""
        return self._contract.encode("cancel", operation.id)

    def update_delay(self, delay_s: int) -> ContractCall:
        """Returns the call by which the timelock changes its own delay."""
        return ContractCall(self.address, self._contract.encode("updateDelay", delay_s))
