"""These parts check the health of the node's other parts.

Their table has one line for each condition of a node (docs/reference/conditions.md).
"""

from collections.abc import Sequence
from dataclasses import dataclass

from veil.base import presence
from veil.base.types import rfc3339
from veil.model.manifest.values.standstill import BLOCKS_COME, WORKLOADS_WAIT
from veil.node.conditions import checks
from veil.node.conditions.absence import NodeAbsence
from veil.node.conditions.disk import DiskCheck
from veil.node.conditions.funds import Funds
from veil.node.conditions.health import Condition, ConditionVerdict, NodeHealth
from veil.node.conditions.reachability import judge_reachability
from veil.node.conditions.readiness import Readiness
from veil.node.conditions.standstill import blocks_come, standstill_facts
from veil.node.epochs.facts import epoch_facts
from veil.node.events.nodes import NodeEvents
from veil.node.founding.answers import FILE as FOUNDED
from veil.node.parts.chain_writers import ChainWriters
from veil.node.parts.cluster_state import ClusterState
from veil.node.parts.key_epochs import KeyEpochs
from veil.node.parts.local_resources import LocalResources
from veil.node.parts.placement_and_hosting import PlacementAndHosting
from veil.node.parts.service_routing import ServiceRouting
from veil.node.ports.capability import Capability, refuse_repeats


@dataclass(frozen=True, slots=True, kw_only=True)
class Health:
    """Holds the node's conditions, and the checks among them that need a loop of their own."""

    table: list[Condition]
    """The conditions, in the order in which they are shown."""
    funds: Funds
    disk: DiskCheck
    absence: NodeAbsence
    conditions: NodeHealth
    events: NodeEvents
    readiness: Readiness


def make_health(
    local: LocalResources,
    state: ClusterState,
    keys: KeyEpochs,
    replicas: PlacementAndHosting,
    writers: ChainWriters,
    routing: ServiceRouting,
    capabilities: Sequence[Capability],
) -> Health:
    """Makes the parts. The checks read the other parts, and change none. Raises ValueError if two conditions have one type."""
    chain = local.chain
    peer = local.identity.peer_id
    epochs = keys.epochs
    hosting = replicas.hosting
    funds = Funds(chain.endpoints, chain.operator, local.clock)
    disk = DiskCheck(local.journal, local.settings.directory)
    table = [
        Condition("Registered", "Active", "NotActive", lambda: checks.check_registration(state.projection, peer, chain.operator)),
        Condition("ChainSynced", "CaughtUp", "NotSynced", lambda: state.follower.error or state.follower.problem),
        Condition(
            BLOCKS_COME,
            "NoStandstill",
            WORKLOADS_WAIT,
            lambda: blocks_come(state.follower.standstill, state.projection, state.mesh),
        ),
        Condition("ChainEndpointsAgree", "Agree", "EndpointLeft", lambda: "; ".join(chain.endpoints.complaints)),
        Condition(
            "BlocksFinal", "Known", "NoSuchBlocks", lambda: checks.check_finality(_finality(local, state), chain.missing_levels)
        ),
        Condition("Funded", "Enough", "NoEther", lambda: funds.problem),
        Condition("MeshJoined", "MembersSeen", "Alone", lambda: checks.check_mesh(state.mesh, peer)),
        Condition("Dialled", "ByPeers", "ByNobody", lambda: _dialled(local, state)),
        Condition(
            "KeysReady",
            "EpochComplete",
            "EpochIncomplete",
            lambda: epochs.refusal or epochs.error or epochs.problem or replicas.placement.pads_problem,
        ),
        Condition("KeyHolders", "AllMembers", "HolderLeft", lambda: checks.check_key_holders(state.projection, epochs.parts)),
        Condition("NextKeysReady", "Prepared", "NotPrepared", lambda: epochs.prepared),
        Condition("BudgetLeft", "Enough", "NearlySpent", lambda: keys.budget.verdict),
        Condition("LimitsKept", "NoneAnnounced", "WeakeningAnnounced", lambda: checks.check_limits_kept(state.projection)),
        Condition("FheReady", "InClass", "EvaluatorAway", lambda: epochs.fhe),
        Condition("JournalWritable", "Writable", "NotWritable", lambda: disk.problem),
        Condition("ClockRight", "AgreesWithChain", "DiffersFromChain", lambda: state.follower.clock_problem),
        Condition("ViewComplete", "NoLongWait", "RemovalsWait", lambda: writers.channel.removals_problem),
        Condition("RuntimeReady", "Answers", "Away", lambda: checks.check_runtime(local.runtime.version)),
        *hosting.conditions(),
        Condition("SignaturesReady", "Verifiable", "NotVerifiable", lambda: replicas.allowed_images.signed.problem),
        Condition("OnDuty", "InHours", "OutsideHours", lambda: checks.check_hours(off_duty=hosting.capacity.off_duty)),
        Condition(
            "ServicesReady", "Listening", "NotListening", lambda: checks.check_services(hosting.services, routing.reachability)
        ),
        *(condition for capability in capabilities for condition in capability.conditions()),
        Condition("ControllersRunning", "Running", "NotRunning", lambda: checks.check_controllers(writers.controllers)),
        Condition("Working", "NoErrors", "UnexpectedError", lambda: local.faults.problem),
    ]
    refuse_repeats("condition", (condition.kind for condition in table))
    conditions = NodeHealth(
        state.store,
        state.viewpoint.name,
        table,
        lambda: rfc3339(local.clock.now_s()),
        lambda: (
            epoch_facts(epochs.parts, state.projection, state.view.policy())
            | replicas.exposure.facts()
            | standstill_facts(state.follower.standstill)
        ),
    )
    return Health(
        table=table,
        funds=funds,
        disk=disk,
        absence=NodeAbsence(
            local.clock,
            has_standby=lambda: writers.channel.is_standby,
            trouble=lambda: disk.problem or state.follower.problem or state.follower.last_read_failure(),
            returned=writers.channel.note_return,
        ),
        conditions=conditions,
        events=NodeEvents(state.store, state.reports.events),
        readiness=Readiness(lambda: conditions.verdicts),
    )


def _finality(local: LocalResources, state: ClusterState) -> str:
    """Returns the finality that placements wait for."""
    return state.view.policy().finality or local.settings.finality


def _dialled(local: LocalResources, state: ClusterState) -> ConditionVerdict:
    has_joined = presence.exists(local.settings.directory / FOUNDED)
    return judge_reachability(state.mesh.reach(), state.viewpoint.name_of, has_joined=has_joined)
