"""Deploys a registry: the implementation in its four contracts, the proxy that all clients talk to, and what governs it."""

from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import asynccontextmanager
from dataclasses import dataclass
from typing import Any, Literal

from veil.base.settings.loading import fee_max_of_environment
from veil.base.types import Address
from veil.cluster.chain.contract import Contract, calldata, code_creation
from veil.cluster.chain.endpoints.endpoint import reach
from veil.cluster.chain.endpoints.failover import Endpoints
from veil.cluster.chain.endpoints.rpc import Rpc, RpcAnswer, RpcRefused
from veil.cluster.chain.records import role_id
from veil.cluster.chain.transactions.receipts import SentReceipt
from veil.cluster.chain.transactions.sender import Sender
from veil.cluster.chain.transactions.signer import Signer
from veil.errors import ChainUnavailable, ConfigInvalid
from veil.model.wire.policy import NEW_CLUSTER, changed, write_policy

NOWHERE = Address("0x" + "0" * 40)
ADMIN = "DEFAULT_ADMIN_ROLE"

BLOCK_GAS_MIN = 5_500_000
"""How much gas a block must have room for: a little more than the largest transaction of a deployment takes."""

_NEEDED_OPERATIONS = "0x46475000"
"""This code runs the newest opcodes that the contracts need, those of the Istanbul fork: chainid, selfbalance, pop, stop."""

VOTERS_MAX = 50
"""How many voters a new Governor has at most: more do not fit into BLOCK_GAS_MIN. Further voters are admitted by a vote."""

CODE = ("VeilRegistryOrganisations", "VeilRegistryStakes", "VeilRegistryExtension", "VeilRegistry")
"""The implementation's contracts are deployed in this order. Each passes the calls that it lacks to the one before it."""

DAILY_ROLES = ("NODE_ADMIN", "POLICY_ADMIN", "KEY_ADMIN")
"""A cluster's administrators use these roles every day, without the timelock."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Governance:
    """Says which accounts govern a new registry."""

    admin: Address
    """This account gets DAILY_ROLES."""
    guardian: Address
    """This account may pause."""
    proposers: Sequence[Address]
    """These accounts schedule operations at the timelock, and execute them after ``delay_s``."""
    delay_s: int
    arbiter: Address | None = None
    """This account decides disputes and takes stakes. Without one, ``admin`` does."""
    voters: Sequence[Address] = ()
    """These accounts have a vote each. A Governor then proposes what they accept, instead of ``proposers``."""

    @property
    def accounts(self) -> list[Address]:
        """Returns every account that gets a role or a vote."""
        return [self.admin, self.guardian, self.arbiter or self.admin, *(self.voters or self.proposers)]


@dataclass(frozen=True, slots=True)
class Deployment:
    """Describes a new registry; ``block`` is that of its first event, where reading starts."""

    registry: Address
    block: int
    implementation: Address
    timelock: Address
    governor: Address | None = None
    channel: Address | None = None


async def deploy_registry(rpc_url: str, signer: Signer, admin: Address) -> tuple[Address, int]:
    """Deploys a registry, and returns its address and the block of its first event.

    ``admin`` gets every role; ``signer`` only pays.

    The proxy is initialized in its constructor, so that no other account can do it first.
    """
    async with sending([rpc_url], signer) as sender:
        return await _deploy_proxy(sender, await deploy_code(sender), admin)


async def deploy_governed(
    rpc: Sequence[str],
    signer: Signer,
    *,
    governance: Governance,
    finality: Literal["latest", "safe", "finalized"] | None = None,
    channel: Callable[[Address], bytes] | None = None,
) -> Deployment:
    """Deploys a registry whose upgrades and roles only a timelock can change.

    ``signer`` pays, and keeps no role. ``finality`` is the level that the cluster's policy makes all nodes wait for; with None,
    each node follows its own setting. ``channel`` returns the creation code of the contract for the registry's state channel
    (:func:`veil.cluster.channel.contract.channel_creation`).
    """
    admin = governance.admin
    voters = governance.voters
    delay_s = governance.delay_s
    async with sending(rpc, signer) as sender:
        code = await deploy_code(sender)
        creation = timelock_creation(delay_s, (), signer.address) if voters else timelock_creation(delay_s, governance.proposers)
        timelock = await deploy_contract(sender, creation)
        registry, block = await _deploy_proxy(sender, code, signer.address)
        contract = Contract(sender.endpoints, registry)
        channel_address = await _deploy_as_arbiter(sender, contract, channel(registry)) if channel is not None else None
        channel_bytes = bytes.fromhex(channel_address[2:]) if channel_address is not None else b""
        policy = changed(NEW_CLUSTER, {"finality": finality or "", "channel": channel_bytes})
        await sender.send(registry, contract.encode("setClusterPolicy", write_policy(policy)))
        others = [("ARBITER", governance.arbiter or admin), ("GUARDIAN", governance.guardian), (ADMIN, timelock)]
        grants = [*((role, admin) for role in DAILY_ROLES), *others]
        for role, account in grants:
            if account != signer.address:
                await sender.send(registry, contract.encode("grantRole", role_id(role), account))
        for role, account in grants:
            if account != signer.address:
                await sender.send(registry, contract.encode("renounceRole", role_id(role), signer.address))
        governor = await _deploy_governor(sender, signer.address, timelock, voters) if voters else None
        return Deployment(registry, block, code, timelock, governor, channel_address)


async def _deploy_as_arbiter(sender: Sender, registry: Contract, creation: bytes) -> Address:
    """Deploys a contract and gives it the role ARBITER, so that it can slash stakes by itself."""
    address = await deploy_contract(sender, creation)
    await sender.send(registry.address, registry.encode("grantRole", role_id("ARBITER"), address))
    return address


async def _deploy_governor(sender: Sender, payer: Address, timelock: Address, voters: Sequence[Address]) -> Address:
    """Deploys a Governor that alone schedules and executes; ``payer`` then stops administering the timelock."""
    votes = await deploy_contract(sender, votes_creation(timelock, voters))
    governor = await deploy_contract(sender, governor_creation(votes, timelock))
    steps = [("grantRole", "PROPOSER_ROLE", governor), ("grantRole", "EXECUTOR_ROLE", governor), ("renounceRole", ADMIN, payer)]
    for step, role, account in steps:
        await sender.send(timelock, calldata(step, role_id(role), account, artifact="TimelockController"))
    return governor


@asynccontextmanager
async def sending(rpc: Sequence[str], signer: Signer) -> AsyncIterator[Sender]:
    """Opens a sender that needs no registry."""
    endpoints = Endpoints(rpc, registry=NOWHERE)
    sender = Sender(endpoints, signer, fee_max_wei=fee_max_of_environment())
    try:
        yield sender
    finally:
        await sender.close()
        await endpoints.close()


async def check_chain(endpoints: Endpoints) -> None:
    """Checks that the contracts can be deployed and run on the chain. Raises ConfigInvalid with what the chain lacks."""

    async def read(rpc: Rpc) -> tuple[int, bool]:
        newest, any_code, needed = await rpc.batch(
            [
                ("eth_getBlockByNumber", ["latest", False]),
                ("eth_call", [{"data": "0x00"}, "latest"]),
                ("eth_call", [{"data": _NEEDED_OPERATIONS}, "latest"]),
            ]
        )
        return int(newest.value(dict[str, Any])["gasLimit"], 16), _runs(needed) or not _runs(any_code)

    block_gas, is_new_enough = await reach(endpoints, read)
    if not is_new_enough:
        raise ConfigInvalid(
            "this chain's virtual machine is older than Ethereum's Istanbul fork (2019), which the contracts need",
            hint="set istanbulBlock, or a later fork's, in the chain's genesis file",
        )
    if block_gas < BLOCK_GAS_MIN:
        raise ConfigInvalid(
            f"a block of this chain has room for {block_gas:,} gas, and the registry's code needs {BLOCK_GAS_MIN:,}",
            hint="raise the chain's gas limit (gasLimit in the genesis file; miners' target gas limit later)",
        )


def _runs(answer: RpcAnswer) -> bool:
    try:
        answer.optional(str)
    except RpcRefused:
        if answer.is_behind:
            raise
        return False
    return True


async def deploy_code(sender: Sender) -> Address:
    """Deploys this release's implementation, with its extensions; no proxy uses it yet."""
    await check_chain(sender.endpoints)
    code = await deploy_contract(sender, code_creation(CODE[0]))
    for artifact in CODE[1:]:
        code = await deploy_contract(sender, code_creation(artifact, code))
    return code


async def deploy_contract(sender: Sender, creation: bytes) -> Address:
    """Deploys one contract, and returns its address."""
    return _address_and_block(await sender.send(None, creation))[0]


async def _deploy_proxy(sender: Sender, code: Address, admin: Address) -> tuple[Address, int]:
    return _address_and_block(await sender.send(None, proxy_creation(code, admin)))


def proxy_creation(code: Address, admin: Address) -> bytes:
    """Returns the creation code of a registry with the implementation at ``code``."""
    return code_creation("ERC1967Proxy", code, calldata("initialize", admin))


def timelock_creation(
    delay_s: int, proposers: Sequence[Address], admin: Address = NOWHERE, *, executors: Sequence[Address] = ()
) -> bytes:
    """Returns the creation code of a timelock that administers itself. ``admin`` does so too, until it renounces that role."""
    return code_creation("TimelockController", delay_s, proposers, executors or proposers, admin)


def votes_creation(timelock: Address, voters: Sequence[Address]) -> bytes:
    """Returns the creation code of a contract that gives each of ``voters`` a vote."""
    return code_creation("VeilVotes", timelock, voters)


def governor_creation(votes: Address, timelock: Address) -> bytes:
    """Returns the creation code of a Governor for the holders of ``votes``."""
    return code_creation("VeilGovernor", votes, timelock)


def _address_and_block(receipt: SentReceipt) -> tuple[Address, int]:
    if receipt.contract is None:
        raise ChainUnavailable("the receipt of a deployment names no contract", hint="ask another RPC endpoint")
    return receipt.contract, receipt.block
