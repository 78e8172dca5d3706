"""These parts let people and programs in: the API and the console."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from functools import partial

from veil.api.server import ApiServer
from veil.api.sources import ApiSources
from veil.base.types import Obj
from veil.model.wire.objects import namespace_id
from veil.node.access.account_sockets import GuestAccounts
from veil.node.access.console import ConsoleListener
from veil.node.drafts import PolicyDrafts
from veil.node.parts.chain_writers import ChainWriters
from veil.node.parts.cluster_state import ClusterState
from veil.node.parts.conditions import Health
from veil.node.parts.core_parts import CoreParts
from veil.node.parts.key_epochs import KeyEpochs
from veil.node.ports.api_writer import SecretsApart
from veil.node.ports.capability import Capability
from veil.node.timelock_queue import TimelockQueue
from veil.node.trial_terms import ClusterTerms
from veil.secrecy.access.exposed_workloads import exposed_workloads


@dataclass(frozen=True, slots=True, kw_only=True)
class Listeners:
    """Holds the API's server and the console's."""

    api: ApiServer
    console: ConsoleListener
    pids: Callable[[], dict[str, int]]
    """Returns the node's other processes, by name."""


def make_listeners(core: CoreParts, capabilities: Sequence[Capability], health: Health, words: Callable[[], Obj]) -> Listeners:
    """Makes the servers, which do not listen yet. ``words`` returns what reasons mean, for the console."""
    local = core.local
    state = core.state
    protocols = core.protocols
    writers = core.writers
    settings = local.settings
    directory = local.settings.directory
    chain = local.chain
    pids = partial(_pids, state, core.keys, writers)
    sources = ApiSources(
        store=state.store,
        writer=writers.claims,
        logs=protocols.logs,
        auditor=protocols.auditing,
        drainer=core.replicas.draining,
        execs=protocols.execs,
        uplinks=core.routing.uplinks,
        use=protocols.use,
        rounds=protocols.rounds,
        drafts=PolicyDrafts(chain, state.projection, state.mesh),
        schedule=TimelockQueue(chain, state.projection, local.clock),
        trial_terms=ClusterTerms(state.view, local.identity.peer_id),
        exposed_workloads=partial(exposed_workloads, state.projection, state.store, local.identity.peer_id),
        may_view=lambda namespace: state.view.access.shows_replicas(local.identity.peer_id, namespace_id(namespace)),
        lacks=health.readiness.lacks,
        is_outdated=lambda: bool(state.follower.problem),
        pids=pids,
    )
    for capability in capabilities:
        sources = capability.extend_api(sources).extended_by(capability.api())
    sources = replace(sources, writer=SecretsApart(writers.claims, sources.writer))
    api = ApiServer(sources, state.access_log)
    console = ConsoleListener(
        settings,
        local.endpoint,
        GuestAccounts(api, state.store, state.projection, state.view.access, directory / "guests", chain.operator),
        chain_id=lambda: chain.chain_id,
        words=words,
        sign_ins=sources.sign_ins,
        access_log=state.access_log,
        clock=local.clock,
        random=local.random,
    )
    return Listeners(api=api, console=console, pids=pids)


def _pids(state: ClusterState, keys: KeyEpochs, writers: ChainWriters) -> dict[str, int]:
    named = {"meshd": state.mesh.pid or 0, "evald": keys.epochs.evaluator_pid, "controllers": writers.controllers.pid}
    return {name: pid for name, pid in named.items() if pid}
