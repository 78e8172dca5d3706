"""What a first founder can do alone: with a changed `veil`, or by its own vote."""

from collections.abc import Callable, Mapping, Sequence

import pytest

from tests.integration.chain.organisations.founded import Founded
from veil.base.types import Address
from veil.cluster.chain.contract import code_creation
from veil.cluster.chain.governance.time_to_leave import DELAY_S
from veil.cluster.chain.governance.timelock import ContractCall, Operation, Timelock
from veil.cluster.chain.organisations import founding
from veil.cluster.chain.queries import try_call
from veil.cluster.chain.transactions.sender import Sender

FRIEND = Address("0x" + "12" * 20)


def storing(slots: Mapping[bytes, int]) -> bytes:
    """Returns EVM code that stores these values."""
    return b"".join(b"\x7f" + value.to_bytes(32) + b"\x7f" + slot + b"\x55" for slot, value in slots.items())


def returning(code: bytes, after: bytes = b"") -> bytes:
    """Returns a constructor that runs ``after`` and then returns ``code``."""
    size = b"\x61" + len(code).to_bytes(2)
    return after + size + b"\x61" + (len(after) + 15).to_bytes(2) + b"\x60\x00\x39" + size + b"\x60\x00\xf3" + code


def plant_in_council(monkeypatch: pytest.MonkeyPatch, slots_for: Callable[[Address], Mapping[bytes, int]]) -> None:
    """Gives the council this release's code, and the storage that ``slots_for`` returns for the registry's address."""
    create = founding._create

    async def altered(sender: Sender, deployer: Address, creations: Sequence[bytes]) -> None:
        registry = founding.registry_address(deployer)
        code = await try_call(sender.endpoints, None, code_creation("VeilCouncil", registry))
        planted = returning(code, storing(slots_for(registry)))
        await create(sender, deployer, [*creations[: founding.COUNCIL], planted, *creations[founding.TIMELOCK :]])

    monkeypatch.setattr(founding, "_create", altered)


async def schedule(founded: Founded, call: ContractCall) -> tuple[Timelock, Operation]:
    timelock = Timelock(founded["alpha"].chain.endpoints, founded.deployment.timelock)
    operation, _ = await timelock.newest(call)
    await founded["alpha"].council.vote(ContractCall(timelock.address, timelock.schedule(operation, DELAY_S)))
    return timelock, operation
