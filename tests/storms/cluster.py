"""A cluster of several organisations, each on a machine of its own, and the chain on one more; no trace is left afterwards."""

import asyncio
import os
import shutil
import signal
import tempfile
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Protocol

from bench.mesh.wires import Wire, wires
from tests.integration.geth.chain import Geth
from tests.storms.cables import Cable
from tests.storms.chain import Chain, chain_on
from tests.storms.disk import Disk
from tests.storms.machine import Machine
from tests.storms.meanwhile import meanwhile
from tests.waiting import until
from veil.base.identity import Identity, peer_id_text
from veil.base.settings.loading import write_settings
from veil.base.types import Address, PeerId, Secret
from veil.cli.dev_cluster.keys import publish_epoch, run_dev_ceremony
from veil.client.api import ApiClient
from veil.client.kinds import CORE_NAMESPACES, NODES
from veil.client.kubeconfig import KubeConfig
from veil.cluster.chain.client import RegistryChain
from veil.cluster.chain.governance.deploy import deploy_registry
from veil.cluster.chain.records import Right
from veil.cluster.chain.transactions.signer import LocalSigner
from veil.errors import NodeUnavailable, NotFound
from veil.host.runtime.images.busybox import build_busybox
from veil.host.runtime.machine.mounts import unmount_below
from veil.model.wire.codec import encode
from veil.model.wire.nodes import prove_possession
from veil.model.wire.objects import object_id
from veil.model.wire.policy import DECISIONS_PER_CANDIDATE_MAX, ClusterPolicy, changed, read_policy, write_policy

COMMITTEE = 3
"""The first machines; a majority of them decrypts, and they are the home nodes."""

MESH_PORT = 4001
READY_TIMEOUT_S = 900.0
"""Evaluators take minutes to start on a machine that others keep busy."""

ENDINGS = (signal.SIGINT, signal.SIGTERM)
_POLL_S = 0.5


DISPENSABLE = ("Dialled",)
"""Conditions without which a node does its part."""


class Network(Protocol):
    def add(self) -> Wire:
        """To one more machine: those of the names first, then the chain's, then this thread's."""
        ...


@dataclass(frozen=True, slots=True)
class Cluster:
    """Machines and chain. The disk of the last machine can be full."""

    directory: Path
    machines: tuple[Machine, ...]
    chain: Chain | Geth
    disk: Disk
    image: str
    archive: Path

    @property
    def small(self) -> Machine:
        """The machine whose disk it is."""
        return self.machines[-1]

    @property
    def administrator(self) -> Path:
        """The key of the registry's administrator, once the cluster is founded."""
        return self.directory / "admin.key"

    def others(self, machine: Machine) -> list[str]:
        """The addresses of all other members."""
        return [one.cable.wire.address for one in self.machines if one is not machine]


@contextmanager
def machines(names: Sequence[str], network_of: Callable[[], AbstractContextManager[Network]] = wires) -> Iterator[Cluster]:
    """Bare machines, connected. This thread has a cable of its own meanwhile, by which it reaches the chain."""
    directory = Path(tempfile.mkdtemp(prefix="veil-storm-"))
    made: list[Machine] = []
    chain: Chain | Geth | None = None
    with _broken_off_in_order(), network_of() as network:
        try:
            made += [_machine(name, directory, network) for name in names]
            chain = chain_on(directory / "chain", network.add())
            archive = directory / "busybox.tar"
            cluster = Cluster(directory, tuple(made), chain, Disk(made[-1].directory), build_busybox(archive), archive)
            with network.add().inside():
                yield cluster
        finally:
            _remove(directory, made, chain)


@contextmanager
def _broken_off_in_order() -> Iterator[None]:
    """SIGTERM ends a storm as Ctrl-C does, and both do where a shell had them ignored: everything is removed first."""
    before = {number: signal.signal(number, signal.default_int_handler) for number in ENDINGS}
    try:
        yield
    finally:
        for number, handler in before.items():
            signal.signal(number, handler)


def _machine(name: str, directory: Path, network: Network) -> Machine:
    home = directory / name
    home.mkdir()
    return Machine(name, home, Cable(network.add()))


def _remove(directory: Path, made: Sequence[Machine], chain: Chain | Geth | None) -> None:
    for number in ENDINGS:  # whoever is impatient has pressed Ctrl-C already: a second one would leave half of it behind
        signal.signal(number, signal.SIG_IGN)
    for machine in made:
        machine.cut_power()
    if chain is not None:
        chain.stop()
    unmount_below(directory)
    shutil.rmtree(directory)


@dataclass(frozen=True, slots=True)
class _Member:
    machine: Machine
    identity: Identity
    operator: LocalSigner


async def found(
    cluster: Cluster,
    *,
    preset: str,
    policy: ClusterPolicy | None = None,
    committee: int = COMMITTEE,
    settings: Callable[[Machine], Mapping[str, str]] = lambda _machine: {},
) -> dict[str, Address]:
    """From bare machines to members that are ready, with a namespace that all of them may write in.

    Without ``policy`` the registry has the rules of the first release. Returns the operators' accounts by machine.
    ``settings`` is called once all machines have their keys, and wins over the usual ones.
    """
    members = [_new_member(machine) for machine in cluster.machines]
    directories = {member.identity.peer_id: member.machine.node_directory for member in members[:committee]}
    ceremony = asyncio.create_task(run_dev_ceremony(directories))
    try:
        cluster.chain.start()
        await cluster.chain.until_it_answers()
        admin = await _registry(cluster, members, policy)
        await asyncio.gather(*(_containerd(cluster, machine) for machine in cluster.machines))
        for member in members:
            await _join(cluster, member, admin)
            _configure(cluster, member, admin, {"VEIL_PRESET": preset, **settings(member.machine)})
            member.machine.start_node()
        await publish_epoch(await ceremony, admin, blobs=members[0].machine.node_directory / "blobs")
        await admin.close()
    finally:
        ceremony.cancel()
    async with meanwhile(
        *(machine.keep_up() for machine in cluster.machines)
    ):  # a node may give up on a machine that is very busy
        for member in members:
            await _until_ready(member.machine)
        await _namespace(cluster, members, list(directories), admin.registry)
    return {member.machine.name: member.operator.address for member in members}


def _new_member(machine: Machine) -> _Member:
    machine.node_directory.mkdir(mode=0o700)
    identity, operator = Identity.generate(), LocalSigner(Secret(os.urandom(32)))
    identity.save(machine.node_directory / "peer.key")
    operator.save(machine.node_directory / "operator.key")
    return _Member(machine, identity, operator)


async def _registry(cluster: Cluster, members: Sequence[_Member], policy: ClusterPolicy | None) -> RegistryChain:
    signer = LocalSigner(Secret(os.urandom(32)))
    signer.save(cluster.administrator)
    for account in (signer.address, *(member.operator.address for member in members)):
        await cluster.chain.fund(account)
    contract, _ = await deploy_registry(cluster.chain.url, signer, signer.address)
    admin = RegistryChain(cluster.chain.url, contract, signer)
    await admin.start()
    # An hour of storms places more than a namespace is given, and than an epoch's keys are for.
    most = {"decisions_per_candidate": DECISIONS_PER_CANDIDATE_MAX, "replicas_per_hour": 0}
    first = encode(changed(read_policy(await admin.get_policy()), most))
    await admin.set_policy(write_policy(changed(policy, most)) if policy else first)
    return admin


async def _containerd(cluster: Cluster, machine: Machine) -> None:
    await machine.start_containerd()
    await machine.import_image(cluster.image, cluster.archive)


async def _join(cluster: Cluster, member: _Member, admin: RegistryChain) -> None:
    chain = RegistryChain(cluster.chain.url, admin.registry, member.operator)
    await chain.start()
    proof = prove_possession(member.identity, chain.cluster, member.operator.address)
    await chain.register_node_with_proof(member.identity.peer_id, member.operator.address, proof)
    await chain.close()
    await admin.approve_node(member.identity.peer_id)


def _configure(cluster: Cluster, member: _Member, admin: RegistryChain, settings: Mapping[str, str]) -> None:
    machine, daemon = member.machine, member.machine.containerd
    number = cluster.machines.index(machine)
    write_settings(
        machine.node_directory,
        {
            "VEIL_NODE_NAME": machine.name,
            "VEIL_NODE_PEERID": peer_id_text(member.identity.peer_id),
            "VEIL_CHAIN_RPC": cluster.chain.url,
            "VEIL_CONTRACT_ADDRESS": admin.registry,
            "VEIL_LIBP2P_LISTEN": f"/ip4/{machine.cable.wire.address}/tcp/{MESH_PORT}",
            "VEIL_KEY_EPOCHS": "any",
            "VEIL_FINALITY": "latest",
            "VEIL_CONTAINERD_SOCKET": str(daemon.socket),
            "VEIL_CONTAINERD_SNAPSHOTTER": daemon.snapshotter,
            # only because all machines are one here:
            "VEIL_RUNC_ROOT": str(daemon.runc_root),
            "VEIL_CGROUP_PARENT": daemon.cgroup_parent,
            "VEIL_NETWORK_SUBNET": f"10.78.{number}.0/24",
            "VEIL_CAPACITY_SHARE": f"{1 / len(cluster.machines):.2f}",
            "VEIL_EVALUATOR_THREADS": "1",
            **settings,
        },
    )


def _api(machine: Machine) -> ApiClient:
    return ApiClient(KubeConfig(server=f"unix://{machine.node_directory / 'api.sock'}"))


async def _until_ready(machine: Machine) -> None:
    """Raises GaveUp with the conditions that are not met."""

    async def is_ready() -> bool:
        conditions = (await api.get(NODES, machine.name)).get("status", {}).get("conditions", [])
        unmet = [entry for entry in conditions if entry["type"] not in DISPENSABLE and entry["status"] != "True"]
        return len(conditions) > 1 and not unmet

    what = f"{machine.name} is ready: see {machine.log_file}"
    async with _api(machine) as api:
        await until(is_ready, READY_TIMEOUT_S, what=what, every_s=_POLL_S, despite=(NodeUnavailable, NotFound))


async def _namespace(cluster: Cluster, members: Sequence[_Member], home: Sequence[PeerId], contract: Address) -> None:
    namespace = {
        "apiVersion": "v1",
        "kind": "Namespace",
        "metadata": {"name": "default"},
        "spec": {"homePeers": [peer_id_text(peer) for peer in home]},
    }
    async with _api(members[0].machine) as api:
        await api.create(CORE_NAMESPACES, namespace)
    chain = RegistryChain(cluster.chain.url, contract, members[0].operator)
    await chain.start()
    for member in members[1:]:
        await chain.set_access(object_id("default", "")[:16], member.operator.address, Right.ALL)
    await chain.close()
