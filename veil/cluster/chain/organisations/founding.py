"""Deploys the registry of a founded cluster, with its council, its timelock and its first organisation.

The deployer is a fresh account that sends nothing else. So every address is known beforehand, and its nonce says how far an
interrupted deployment got.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Literal

import rlp  # type: ignore[import-untyped]
from eth_hash.auto import keccak
from eth_utils.address import to_checksum_address
from tenacity import retry, retry_if_exception_type, stop_after_delay, wait_random

from veil.base.identity import Identity, cluster_id
from veil.base.types import Address
from veil.cluster.chain.contract import Contract, code_creation, web3_of
from veil.cluster.chain.endpoints.endpoint import reach
from veil.cluster.chain.endpoints.failover import Endpoints
from veil.cluster.chain.events import logs
from veil.cluster.chain.events.plain_logs import PlainLogs
from veil.cluster.chain.governance.deploy import CODE, NOWHERE, check_chain, proxy_creation, sending, timelock_creation
from veil.cluster.chain.governance.released_code import CHANNEL_DOMAIN, is_made_by
from veil.cluster.chain.governance.time_to_leave import DELAY_S
from veil.cluster.chain.organisation_names import name_word
from veil.cluster.chain.transactions.sender import DEADLINE_S, Sender
from veil.cluster.chain.transactions.signer import Signer
from veil.errors import ChainUnavailable, Conflict, NotYet
from veil.model.wire.nodes import prove_possession
from veil.model.wire.policy import NEW_CLUSTER, ClusterPolicy, changed, write_policy

FOUNDING_GAS = 30_000_000
"""How much gas the deployer needs ether for."""

PROXY, COUNCIL, TIMELOCK, CHANNEL = range(len(CODE), len(CODE) + 4)
"""The deployer creates these contracts with the nonces that follow those of the implementation."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Founder:
    """Holds the first organisation's name, and the peer key and account of its node."""

    name: str
    identity: Identity
    account: Address


@dataclass(frozen=True, slots=True, kw_only=True)
class FoundedRegistry:
    """Describes a founded registry; ``block`` is that of its first event."""

    registry: Address
    block: int
    council: Address
    timelock: Address


def registry_address(deployer: Address) -> Address:
    """Returns the address that :func:`found_registry` gives the registry of ``deployer``, on any chain."""
    return created_at(deployer, PROXY)


async def found_registry(
    rpc: Sequence[str],
    deployer: Signer,
    founder: Founder,
    *,
    finality: Literal["latest", "safe", "finalized"] | None = None,
    policy: ClusterPolicy = NEW_CLUSTER,
    delay_s: int = DELAY_S,
    channel: Callable[[Address], bytes] | None = None,
) -> FoundedRegistry:
    """Sends what is still missing of the deployment. The founder's node is then Active, and ``deployer`` holds no role.

    ``channel`` returns the creation code for a state channel on standby (:func:`veil.cluster.channel.contract.channel_creation`).
    Raises Conflict if ``deployer`` has sent anything else, NotYet while an earlier transaction stays in the pool.
    """
    name = name_word(founder.name)
    registry, council, timelock = (created_at(deployer.address, nonce) for nonce in (PROXY, COUNCIL, TIMELOCK))
    creations = _creations(deployer.address, delay_s)
    if channel is not None:
        creations.append(channel(registry))
        policy = changed(policy, {"channel": bytes.fromhex(created_at(deployer.address, CHANNEL)[2:]), "channel_standby": True})
    async with sending(rpc, deployer) as sender:
        await check_chain(sender.endpoints)
        await _create(sender, deployer.address, creations)
        contract = Contract(sender.endpoints, registry)
        if await contract.read("council") == NOWHERE:
            web3 = await web3_of(sender.endpoints)
            chain_id = await web3.eth.chain_id
            proof = prove_possession(founder.identity, cluster_id(chain_id, registry), founder.account)
            first_organisation = (0, name, founder.identity.peer_id, founder.account, proof)
            content = write_policy(changed(policy, {"finality": finality or ""}))
            if await contract.read("getClusterPolicy") != content:
                await sender.send(registry, contract.encode("setClusterPolicy", content))
            if not await contract.read("isRestricted"):
                await sender.send(registry, contract.encode("setRestricted", True))
            await sender.send(registry, contract.encode("found", council, timelock, first_organisation))
        block = await _first_block(sender.endpoints, registry)
    return FoundedRegistry(registry=registry, block=block, council=council, timelock=timelock)


def _creations(deployer: Address, delay_s: int) -> list[bytes]:
    """Returns the creation codes by nonce. Any account may execute what the council has scheduled."""
    return [
        code_creation(CODE[0]),
        *(code_creation(artifact, created_at(deployer, before)) for before, artifact in enumerate(CODE[1:])),
        proxy_creation(created_at(deployer, PROXY - 1), deployer),
        code_creation("VeilCouncil", created_at(deployer, PROXY)),
        timelock_creation(delay_s, [created_at(deployer, COUNCIL)], executors=[NOWHERE]),
    ]


async def _create(sender: Sender, deployer: Address, creations: Sequence[bytes]) -> None:
    sent = await _settled_nonce(sender.endpoints, deployer)
    for nonce, creation in enumerate(creations):
        address = created_at(deployer, nonce)
        if nonce < sent:
            is_there = await is_made_by(sender.endpoints, address, creation, CHANNEL_DOMAIN if nonce == CHANNEL else "")
        else:
            is_there = (await sender.send(None, creation)).contract == address
        if not is_there:
            raise Conflict(
                f"transaction {nonce} of {deployer} did not create this release's contract at {address}",
                hint="found the cluster again, with a new deployer",
            )


@retry(retry=retry_if_exception_type(NotYet), stop=stop_after_delay(DEADLINE_S), wait=wait_random(0.2, 0.5), reraise=True)
async def _settled_nonce(endpoints: Endpoints, deployer: Address) -> int:
    """Returns the next nonce, once what an interrupted run left in the pool is mined."""
    calls = [("eth_getTransactionCount", [deployer, block]) for block in ("latest", "pending")]
    used, free = (int(answer.value(str), 16) for answer in await reach(endpoints, lambda rpc: rpc.batch(calls)))
    if free > used:
        raise NotYet(f"a transaction of {deployer} is not mined yet", hint="check that the chain makes blocks, then try again")
    return used


async def _first_block(endpoints: Endpoints, registry: Address) -> int:
    reader = PlainLogs(endpoints, registry, logs.topic_of("RoleChanged"))
    async for log in reader.backwards(0, await reader.newest_block()):
        if log.rv == 1:
            return log.block
    raise ChainUnavailable(f"the endpoint lacks the first event of {registry}", hint="ask an endpoint that keeps all logs")


def created_at(deployer: Address, nonce: int) -> Address:
    """Returns the address of the contract that ``deployer`` creates with this nonce."""
    return Address(to_checksum_address(keccak(rlp.encode([bytes.fromhex(deployer[2:]), nonce]))[12:]))
