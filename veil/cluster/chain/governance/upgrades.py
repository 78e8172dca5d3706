"""Shows which accounts govern a registry, and replaces its code through the timelock that holds its highest role.

An upgrade is two transactions, ``delay`` apart: a member that does not agree with the new code has that time to leave.
"""

from collections.abc import Sequence
from dataclasses import dataclass, replace

from eth_utils.address import to_checksum_address

from veil.base.types import Address, rfc3339
from veil.cluster.chain.client import RegistryChain
from veil.cluster.chain.contract import web3_of
from veil.cluster.chain.events.history import read_registry
from veil.cluster.chain.governance.deploy import ADMIN, NOWHERE, deploy_code
from veil.cluster.chain.governance.governor import Governor, governor_among
from veil.cluster.chain.governance.released_code import check_code, fingerprint, released_parts
from veil.cluster.chain.governance.timelock import ContractCall, Operation, Timelock
from veil.cluster.chain.governance.timelock_events import TimelockState, read_timelock
from veil.cluster.chain.governance.unsigned import sender_of
from veil.cluster.chain.queries import code_at
from veil.cluster.chain.records import StakeTerms, organisation_role, role_id
from veil.cluster.chain.reverts import ROLES
from veil.cluster.released.contracts import EARLIER_REGISTRIES
from veil.errors import Conflict, Forbidden, NotFound, Refused

IMPLEMENTATION_SLOT = "0x360894a13ba1a3210667c828492db98dca3e2076cc3735a920a3ca505d382bbc"
"""Where a proxy keeps the address of its code (ERC-1967)."""


@dataclass(frozen=True, slots=True)
class Status:
    """Describes a registry as its chain shows it now."""

    implementation: Address
    administration: Address
    paused: bool
    rv: int
    members: int
    down_signers: int
    roles: dict[str, list[Address]]
    timelock: Address | None
    delay_s: int
    terms: StakeTerms
    timelock_roles: dict[str, list[Address]]
    released: list[str]
    """Names the parts whose code is that of this release."""
    governor: Address | None = None
    voters: tuple[Address, ...] = ()
    """These accounts decide by vote what the timelock does, if there is a Governor."""
    earlier_release: str = ""
    """Names the release before this one whose code the implementation has, if any."""
    council: Address | None = None
    has_stakes: bool = False
    """True if nodes need a stake, or the registry holds ether."""


@dataclass(frozen=True, slots=True)
class Governing:
    """Holds a registry's timelock, what its events say, and its Governor if it has one."""

    timelock: Timelock
    state: TimelockState
    governor: Governor | None

    async def waiting(self) -> list[Operation]:
        """Returns what waits in the timelock, without the expired proposals that no account can execute."""
        if self.governor is None or self.state.holders.get("EXECUTOR_ROLE") != {self.governor.address}:
            return self.state.waiting
        return [operation for operation in self.state.waiting if not await self.governor.has_expired(operation)]


async def timelock_delay_s(chain: RegistryChain) -> int | None:
    """Returns the delay of the registry's timelock, or None if it has none."""
    timelock, delay_s = await timelock_among(chain, (await role_holders(chain)).get(ADMIN, []))
    return delay_s if timelock is not None else None


async def status(chain: RegistryChain, near_block: int = 0) -> Status:
    """Returns the registry's status. ``near_block``: about when it was deployed. Raises ChainUnavailable, Untrusted."""
    roles = await role_holders(chain)
    timelock, delay_s = await timelock_among(chain, roles.get(ADMIN, []))
    members, _ = await chain.read("memberCount", NOWHERE)
    code = await implementation(chain)
    extension = Address(await chain.read("extension"))
    timelock_address = timelock.address if timelock is not None else None
    governing = await _governing(chain, timelock, near_block) if timelock is not None else None
    if governing is not None:
        holders = governing.state.holders
        governor = governing.governor
    else:
        holders = {}
        governor = None
    terms = await chain.stake_terms()
    council = await chain.council()
    web3 = await web3_of(chain.endpoints)
    balance_wei = await web3.eth.get_balance(to_checksum_address(chain.registry))
    return Status(
        implementation=code,
        administration=extension,
        paused=bool(await chain.read("paused")),
        rv=(await chain.head()).rv,
        members=int(members),
        down_signers=await chain.down_signers(),
        roles=roles,
        timelock=timelock_address,
        delay_s=delay_s,
        terms=terms,
        timelock_roles={name: sorted(held) for name, held in sorted(holders.items())},
        released=await released_parts(
            chain.endpoints,
            registry=chain.registry,
            implementation=code,
            extension=extension,
            timelock=timelock_address,
            governor=governor.address if governor is not None else None,
            council=council,
        ),
        governor=governor.address if governor is not None else None,
        voters=tuple(await governor.voters(near_block)) if governor is not None else (),
        earlier_release=await earlier_release(chain),
        council=council,
        has_stakes=bool(terms.min_stake_wei or balance_wei),
    )


async def implementation(chain: RegistryChain) -> Address:
    """Returns the address of the code behind the proxy."""
    web3 = await web3_of(chain.endpoints)
    word = await web3.eth.get_storage_at(to_checksum_address(chain.registry), int(IMPLEMENTATION_SLOT, 16))
    return Address(to_checksum_address(word[-20:].rjust(20, b"\0")))


async def earlier_release(chain: RegistryChain) -> str:
    """Returns the earlier release whose code the registry runs; empty for any other code."""
    extension = Address(await chain.read("extension"))
    return EARLIER_REGISTRIES.get(await fingerprint(chain.endpoints, await implementation(chain), extension), "")


async def role_holders(chain: RegistryChain) -> dict[str, list[Address]]:
    """Returns the holders of each role, from the events, which are checked against ``head()``: the contract keeps no list."""
    projection = await read_registry(chain)
    try:
        names = {role_id(name): name for name in ROLES}
        names |= {organisation_role(row.id): f"organisation/{row.display_name}" for row in projection.organisations()}
        held = {names.get(role, "0x" + role.hex()): accounts for role, accounts in projection.roles().items()}
    finally:
        projection.close()
    return dict(sorted(held.items()))


async def schedule_upgrade(
    chain: RegistryChain, code: Address | None = None, migration: bytes = b""
) -> tuple[Address, Operation | None]:
    """Deploys this release's code, unless ``code`` names it already, and schedules the upgrade.

    Returns the new code and the operation, which is None if there is no timelock and the upgrade took effect at once. Raises
    Forbidden for an account that may neither upgrade nor schedule an upgrade, Untrusted for other code.

    ``migration``: a call of the new code, made in the same transaction as the upgrade.
    """
    timelock = await _timelock_for(chain, ADMIN, "upgrade")
    if code is None:
        code = await deploy_code(chain.sender)
    else:
        await check_code(chain.endpoints, code)
    return code, await _call_or_schedule(chain, timelock, chain.encode("upgradeToAndCall", code, migration))


async def execute_upgrade(chain: RegistryChain, code: Address, migration: bytes = b"") -> Operation:
    """Executes what :func:`schedule_upgrade` scheduled. Raises NotFound, Conflict (too early, done already), Forbidden."""
    return await _execute(chain, ADMIN, chain.encode("upgradeToAndCall", code, migration), f"upgrade to {code}")


async def change_role(chain: RegistryChain, role: str, account: Address, *, held: bool, execute: bool) -> Operation | None:
    """Grants ``role`` to ``account``, or revokes it. The acting account has to administer the role.

    Returns None if the change took effect at once; else the timelock's operation, scheduled or (``execute``) executed. Raises as
    :func:`execute_upgrade` does.
    """
    admin_role = await role_admin(chain, role)
    call = chain.encode("grantRole" if held else "revokeRole", role_id(role), account)
    what = f"{'grant' if held else 'revocation'} of {role} for {account}"
    if execute:
        return await _execute(chain, admin_role, call, what)
    return await _call_or_schedule(chain, await _timelock_for(chain, admin_role, f"change {role}"), call)


async def change_role_admin(chain: RegistryChain, role: str, admin_role: str, *, execute: bool) -> Operation | None:
    """Lets the holders of ``admin_role`` grant and revoke ``role``. Returns and raises as :func:`change_role`."""
    call = chain.encode("setRoleAdmin", role_id(role), role_id(admin_role))
    if execute:
        return await _execute(chain, ADMIN, call, f"change of the administrator role of {role}")
    return await _call_or_schedule(chain, await _timelock_for(chain, ADMIN, f"change the administrator role of {role}"), call)


async def pay_pool(chain: RegistryChain, to: Address, amount_wei: int, *, execute: bool) -> Operation | None:
    """Credits ``to`` with a part of what was forfeited. Returns and raises as :func:`change_role`."""
    call = chain.encode("payPool", to, amount_wei)
    if execute:
        return await _execute(chain, ADMIN, call, f"payment of {amount_wei} wei to {to}")
    return await _call_or_schedule(chain, await _timelock_for(chain, ADMIN, "pay out of the pool"), call)


async def unpause(chain: RegistryChain, *, execute: bool) -> Operation | None:
    """Ends a pause. Returns and raises as :func:`change_role`."""
    if not await chain.read("paused"):
        raise Conflict("the registry is not paused", hint="there is nothing to end")
    call = chain.encode("unpause")
    if execute:
        return await _execute(chain, ADMIN, call, "end of the pause")
    return await _call_or_schedule(chain, await _timelock_for(chain, ADMIN, "end the pause"), call)


async def change_delay(chain: RegistryChain, delay_s: int, *, execute: bool) -> Operation | None:
    """Changes the timelock's delay, after the present delay. Returns and raises as :func:`change_role`."""
    timelock = await the_timelock(chain)
    return await _schedule_or_execute(
        chain, timelock, timelock.update_delay(delay_s), f"change of the delay to {delay_s} s", execute
    )


async def call_by_timelock(chain: RegistryChain, call: bytes, what: str, *, execute: bool) -> Operation | None:
    """Makes the timelock call the registry, as its administrator or an owner. Returns and raises as :func:`change_role`."""
    return await _schedule_or_execute(chain, await the_timelock(chain), ContractCall(chain.registry, call), what, execute)


async def _schedule_or_execute(
    chain: RegistryChain, timelock: Timelock, call: ContractCall, what: str, execute: bool
) -> Operation | None:
    if execute:
        return await _execute_in(chain, timelock, call, what)
    if sender_of(chain) == timelock.address:  # the call is printed for a vote
        await chain.sender.send(call.to, call.data)
        return None
    await _check_role(chain, timelock, "PROPOSER_ROLE")
    return await _schedule(chain, timelock, call)


async def scheduled(chain: RegistryChain, near_block: int) -> list[Operation]:
    """Returns what waits in the registry's timelock. Raises NotFound where there is none."""
    return await (await the_governing(chain, near_block)).waiting()


async def execute(chain: RegistryChain, name: bytes, near_block: int) -> Operation:
    """Executes the operation that :func:`scheduled` lists under ``name``. Raises NotFound, Conflict, Forbidden."""
    governing = await the_governing(chain, near_block)
    operation = _find_operation(governing.state.waiting, name)
    governor = governing.governor
    if governor is None or not await governor.decided(operation):
        await _execute_now(chain, governing.timelock, operation, f"operation {name.hex()}")
        return operation
    await governor.refuse_expired(governor.proposal_of(operation))
    await _check_ready(chain, operation, f"operation {name.hex()}")
    await chain.sender.send(governor.address, governor.execute(operation))
    return operation


async def cancel(chain: RegistryChain, name: bytes, near_block: int) -> Operation:
    """Cancels the operation that :func:`scheduled` lists under ``name``. Raises NotFound, Forbidden."""
    operation = _find_operation(await scheduled(chain, near_block), name)
    timelock = await the_timelock(chain)
    await _check_role(chain, timelock, "CANCELLER_ROLE")
    await chain.call(timelock.address, timelock.cancel(operation))
    return operation


def _find_operation(waiting: Sequence[Operation], name: bytes) -> Operation:
    operation = next((candidate for candidate in waiting if candidate.id == name), None)
    if operation is None:
        raise NotFound(f"no scheduled change has the name {name.hex()}", hint="see `veil registry changes`")
    return operation


async def the_timelock(chain: RegistryChain) -> Timelock:
    """Returns the registry's timelock. Raises NotFound if there is none."""
    timelock, _ = await timelock_among(chain, (await role_holders(chain)).get(ADMIN, []))
    if timelock is None:
        raise NotFound("the registry has no timelock", hint="changes by its administrators take effect at once")
    return timelock


async def the_governing(chain: RegistryChain, near_block: int) -> Governing:
    """Returns what governs the registry. Raises NotFound if it has no timelock."""
    return await _governing(chain, await the_timelock(chain), near_block)


async def governing_of(chain: RegistryChain, near_block: int) -> Governing | None:
    """Returns what governs the registry, or None if it has no timelock."""
    timelock, _ = await timelock_among(chain, (await role_holders(chain)).get(ADMIN, []))
    return await _governing(chain, timelock, near_block) if timelock is not None else None


async def _governing(chain: RegistryChain, timelock: Timelock, near_block: int) -> Governing:
    state = await read_timelock(chain.endpoints, timelock.address, near_block)
    governor = await governor_among(chain.endpoints, timelock.address, state.holders.get("PROPOSER_ROLE", ()))
    return Governing(timelock, state, governor)


async def role_admin(chain: RegistryChain, role: str) -> str:
    """Returns the role whose holders grant and revoke ``role``, by its name where that is known."""
    admin_id = bytes(await chain.read("getRoleAdmin", role_id(role)))
    return next((name for name in ROLES if role_id(name) == admin_id), "0x" + admin_id.hex())


async def _timelock_for(chain: RegistryChain, role: str, what: str) -> Timelock | None:
    """Returns the timelock through which this account acts with ``role``; None if it or the council holds it. Raises Forbidden.

    If the account is not known, it is assumed to be permitted: a timelock's proposer if a timelock holds the role, else a holder.
    """
    account = sender_of(chain)
    if account is not None and await chain.read("hasRole", role_id(role), account):
        return None
    holders = (await role_holders(chain)).get(role, [])
    if await chain.council() in holders:
        return None
    timelock, _ = await timelock_among(chain, holders)
    if timelock is None:
        if account is None:
            return None
        hint = f"sign as {', '.join(holders)}" if holders else "no account holds it"
        raise Forbidden(f"{account} may not {what}: it does not hold {role}", hint=hint)
    await _check_role(chain, timelock, "PROPOSER_ROLE")
    return timelock


async def _call_or_schedule(chain: RegistryChain, timelock: Timelock | None, call: bytes) -> Operation | None:
    """Makes ``call`` at once, or schedules it in a timelock. Raises Conflict when it is scheduled already."""
    if timelock is None:
        await chain.call(chain.registry, call)
        return None
    return await _schedule(chain, timelock, ContractCall(chain.registry, call))


async def _schedule(chain: RegistryChain, timelock: Timelock, call: ContractCall) -> Operation:
    operation, _ = await timelock.newest(call)
    if operation.is_waiting:
        raise Conflict(
            f"this change is already scheduled, and can be executed from {rfc3339(operation.ready_at_s)}",
            hint="then run the same command with --execute",
        )
    await chain.call(timelock.address, timelock.schedule(operation, await timelock.delay_s()))
    return replace(operation, ready_at_s=await timelock.ready_at_s(operation.id))


async def _execute(chain: RegistryChain, role: str, call: bytes, what: str) -> Operation:
    timelock, _ = await timelock_among(chain, (await role_holders(chain)).get(role, []))
    if timelock is None:
        raise NotFound(f"no timelock holds {role}", hint="run the command without --execute: it takes effect at once")
    return await _execute_in(chain, timelock, ContractCall(chain.registry, call), what)


async def _execute_in(chain: RegistryChain, timelock: Timelock, call: ContractCall, what: str) -> Operation:
    operation, was_executed = await timelock.newest(call)
    if not operation.is_waiting and was_executed:
        raise Conflict(f"the {what} was executed already", hint="see `veil registry status`")
    if not operation.is_waiting:
        raise NotFound(f"no {what} is scheduled", hint="run the command without --execute to schedule it")
    await _execute_now(chain, timelock, operation, what)
    return operation


async def _check_ready(chain: RegistryChain, operation: Operation, what: str) -> None:
    now_s = await now_s_of(chain)
    if now_s < operation.ready_at_s:
        raise Conflict(f"the {what} may be executed in {operation.ready_at_s - now_s} s", hint="wait until then")


async def _execute_now(chain: RegistryChain, timelock: Timelock, operation: Operation, what: str) -> None:
    await _check_ready(chain, operation, what)
    await _check_role(chain, timelock, "EXECUTOR_ROLE")
    await chain.sender.send(timelock.address, timelock.execute(operation))


async def _check_role(chain: RegistryChain, timelock: Timelock, role: str) -> None:
    account = sender_of(chain)
    if account is not None and not await timelock.may(role, account) and not await _council_may(chain, timelock, role):
        raise Forbidden(
            f"{account} does not hold {role} of the timelock {timelock.address}", hint="sign with an account that holds it"
        )


async def _council_may(chain: RegistryChain, timelock: Timelock, role: str) -> bool:
    council = await chain.council()
    return council is not None and await timelock.may(role, council)


async def timelock_among(chain: RegistryChain, holders: list[Address]) -> tuple[Timelock | None, int]:
    """Returns the first of a role's holders that is a timelock, and its delay; None and 0 where none is."""
    for holder in holders:
        if not await code_at(chain.endpoints, holder):
            continue
        timelock = Timelock(chain.endpoints, holder)
        try:
            return timelock, await timelock.delay_s()
        except Refused:  # another contract, which has no such function
            continue
    return None, 0


async def now_s_of(chain: RegistryChain) -> int:
    """Returns what time it is on the chain."""
    web3 = await web3_of(chain.endpoints)
    return (await web3.eth.get_block("latest"))["timestamp"]
