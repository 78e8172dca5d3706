"""Creates a plain development cluster step by step. Each step uses what an operator of a real cluster would use."""

import asyncio
import os
from dataclasses import dataclass
from pathlib import Path

from veil.base.identity import Identity, peer_id_text
from veil.base.settings.loading import write_settings
from veil.base.types import Address, Secret
from veil.cli.dev_cluster.access import give_access, say_how_to_go_on
from veil.cli.dev_cluster.anvil import FUNDS_ETHER, start_anvil
from veil.cli.dev_cluster.keys import publish_epoch, run_dev_ceremony
from veil.cli.dev_cluster.layout import ClusterRecord, Layout, NodeRecord
from veil.cli.dev_cluster.needed import check_new_cluster
from veil.cli.dev_cluster.nodes import api_of, make_containerds, start_node, wait_ready
from veil.cli.dev_cluster.settings import PLAIN, PLAIN_POLICY, DevPlan, shared_host
from veil.cli.dev_cluster.steps import Steps
from veil.client.kinds import CORE_NAMESPACES
from veil.cluster.chain.client import RegistryChain
from veil.cluster.chain.governance.deploy import deploy_registry
from veil.cluster.chain.records import Right
from veil.cluster.chain.transactions.signer import LocalSigner
from veil.model.wire.dealers import ONE_DEALER
from veil.model.wire.nodes import prove_possession
from veil.model.wire.objects import namespace_id
from veil.model.wire.policy import write_policy


@dataclass(slots=True)
class _Member:
    """A node being set up."""

    name: str
    identity: Identity
    operator: LocalSigner
    directory: Path


async def up(layout: Layout, plan: DevPlan, steps: Steps) -> None:
    """Brings a cluster up in ``layout``. Raises ConfigInvalid when one is there, or when this machine cannot run it."""
    check_new_cluster(layout, plan, steps)
    record = ClusterRecord(runtime=plan.runtime)
    layout.root.mkdir(parents=True, exist_ok=True)
    layout.save(record)
    members = [_new_member(layout, index) for index in range(1, plan.nodes + 1)]
    record.nodes = [
        NodeRecord(
            name=member.name,
            peer_id=peer_id_text(member.identity.peer_id),
            operator=member.operator.address,
            directory=str(member.directory),
        )
        for member in members
    ]
    directories = {member.identity.peer_id: member.directory for member in members}
    ceremony = asyncio.create_task(run_dev_ceremony(directories, plan.keys))
    try:
        with steps.step("chain and registry"):
            admin = await _chain(layout, record, members)
        await make_containerds(layout, record, steps)
        with steps.step("nodes registered with proof of possession, approved, started"):
            await _register(record, members, admin)
            for member in members:
                _start_node(layout, record, plan, member)
        with steps.step("key ceremony: keys made, shares sealed to the nodes, secret destroyed, epoch published"):
            await publish_epoch(await ceremony, admin, blobs=members[0].directory / "blobs")
        steps.note(f"the keys have one dealer: {ONE_DEALER}")
        await admin.close()
    except BaseException:
        ceremony.cancel()
        raise
    for node in record.nodes:
        with steps.step(f"{node.name} ready"):
            await wait_ready(record, node)
    with steps.step("namespace default, home node node-1"):
        await _namespace(record, members)
    give_access(layout, members[0].directory, steps)
    say_how_to_go_on(layout, steps)


def _new_member(layout: Layout, index: int) -> _Member:
    name = f"node-{index}"
    directory = layout.node(name)
    directory.mkdir(parents=True, mode=0o700)
    identity = Identity.generate()
    identity.save(directory / "peer.key")
    operator = LocalSigner(Secret(os.urandom(32)))
    operator.save(directory / "operator.key")
    return _Member(name, identity, operator, directory)


async def _chain(layout: Layout, record: ClusterRecord, members: list[_Member]) -> RegistryChain:
    chain = await start_anvil(layout, record)
    signer = LocalSigner(Secret(os.urandom(32)))
    signer.save(layout.root / "admin.key")
    for account in [signer.address, *(member.operator.address for member in members)]:
        await chain.fund(account, FUNDS_ETHER)
    contract, block = await deploy_registry(chain.rpc_url, signer, signer.address)
    record.contract = contract
    record.contract_block = block
    layout.save(record)
    admin = RegistryChain(chain.rpc_url, contract, signer)
    await admin.start()
    await admin.set_policy(write_policy(PLAIN_POLICY))
    return admin


async def _register(record: ClusterRecord, members: list[_Member], admin: RegistryChain) -> None:
    async def register(member: _Member) -> None:
        chain = RegistryChain(record.rpc_url, Address(record.contract), member.operator)
        await chain.start()
        proof = prove_possession(member.identity, chain.cluster, member.operator.address)
        await chain.register_node_with_proof(member.identity.peer_id, member.operator.address, proof)
        await chain.close()

    await asyncio.gather(*(register(member) for member in members))
    for member in members:
        await admin.approve_node(member.identity.peer_id)


def _start_node(layout: Layout, record: ClusterRecord, plan: DevPlan, member: _Member) -> None:
    settings = {
        "VEIL_NODE_NAME": member.name,
        "VEIL_NODE_PEERID": peer_id_text(member.identity.peer_id),
        "VEIL_CHAIN_RPC": record.rpc_url,
        "VEIL_CONTRACT_ADDRESS": record.contract,
        "VEIL_CONTRACT_BLOCK": str(record.contract_block),
        **shared_host(layout, plan, member.name, int(member.name.rpartition("-")[2])),
        **PLAIN,
    }
    write_settings(member.directory, {**settings, **plan.settings(member.name)})
    start_node(layout, record, member.name)


async def _namespace(record: ClusterRecord, members: list[_Member]) -> None:
    home = members[0]
    namespace = {
        "apiVersion": "v1",
        "kind": "Namespace",
        "metadata": {"name": "default"},
        "spec": {"homePeers": [peer_id_text(home.identity.peer_id)]},
    }
    async with api_of(record.nodes[0]) as api:
        await api.create(CORE_NAMESPACES, namespace)
    chain = RegistryChain(record.rpc_url, Address(record.contract), home.operator)
    await chain.start()
    default_id = namespace_id("default")
    for other in members[1:]:
        await chain.set_access(default_id, other.operator.address, Right.WRITE)
    await chain.close()
