"""The local resources are what a node makes from its settings and its directory alone, before it has reached the chain."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass

from veil.base.identity import Identity
from veil.base.settings.node import NodeSettings
from veil.base.types import Address, Clock, PeerId, Random, SystemClock, SystemRandom
from veil.cluster.chain.client import RegistryChain
from veil.cluster.chain.events.pace import PollIntervals
from veil.cluster.chain.transactions.keystore import open_signer
from veil.cluster.chain.transactions.signer import Signer
from veil.cluster.light_client.sources import read_sources
from veil.cluster.mesh.addresses import check_peer_id, parse_announce, parse_bootstrap, parse_listen
from veil.host.agent.plan.runtime_classes import RuntimeClasses
from veil.host.lending.stored import Lending
from veil.host.runtime.ports import Runtime
from veil.model.store.journal import Journal
from veil.model.wire.peers.light_client import ChainSources
from veil.node.access.listeners import Endpoint
from veil.node.conditions.faults import Faults
from veil.node.ports.hosting import ForeignRuntime
from veil.node.runtimes import make_classes, make_runtime


@dataclass(frozen=True, slots=True, kw_only=True)
class LocalResources:
    """Holds the node's keys, its journal, and its clients of the chain and the runtime, which are not started yet."""

    settings: NodeSettings
    identity: Identity
    listen: Sequence[str]
    announce: Sequence[str]
    bootstrap: Mapping[PeerId, tuple[str, ...]]
    signer: Signer
    clock: Clock
    random: Random
    journal: Journal
    lending: Lending
    classes: RuntimeClasses
    runtime: Runtime | ForeignRuntime
    chain: RegistryChain
    endpoint: Endpoint
    faults: Faults
    small: ChainSources | None = None
    """Only a small member has this. It names the seats through which that member reads the members' chain."""


def make_local_resources(settings: NodeSettings, open_runtime: Callable[[], ForeignRuntime] | None = None) -> LocalResources:
    """Checks keys and addresses before it writes anything into the node's directory. Raises ConfigInvalid."""
    directory = settings.directory
    identity = Identity.load(directory / "peer.key")
    check_peer_id(settings.peer_id, identity.peer_id)
    listen = parse_listen(settings.listen)
    announce = parse_announce(settings.announce, identity.peer_id)
    bootstrap = parse_bootstrap(settings.bootstrap)
    signer = open_signer(settings.operator_keystore or directory / "operator.key", passphrase_file=settings.passphrase_file)
    foreign = open_runtime() if open_runtime is not None else None
    lending = Lending(directory)
    journal = Journal(directory / "journal.db", identity.disk_key)
    classes = make_classes(settings)
    chain = RegistryChain(
        settings.rpc_urls,
        Address(settings.contract),
        signer,
        deploy_block=settings.contract_block,
        intervals=PollIntervals(idle_s=settings.chain_idle_s, compare_s=settings.chain_compare_s),
        unproven=directory / "unproven.jsonl",
    )
    chain.sender.limit_fees(settings.chain_fee_max_wei)
    return LocalResources(
        settings=settings,
        identity=identity,
        listen=listen,
        announce=announce,
        bootstrap=bootstrap,
        signer=signer,
        clock=SystemClock(),
        random=SystemRandom(),
        journal=journal,
        lending=lending,
        classes=classes,
        runtime=foreign or make_runtime(settings, classes, key=identity.disk_key),
        chain=chain,
        endpoint=Endpoint(settings),
        faults=Faults(),
        small=read_sources(directory),
    )
