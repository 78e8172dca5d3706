"""Makes each feature's ports from the core parts. :data:`GRANTS` says which feature gets more than the common ones."""

from collections.abc import Callable, Mapping, Sequence
from functools import partial

from veil.api.kubernetes.use import UseSource
from veil.base.types import Obj, ReplicaKey
from veil.cluster.mesh.ports import MeshPeers
from veil.host.agent.ports import SessionSource
from veil.host.agent.volumes.directories import CLAIMS
from veil.model.store.deleted_claims import deleted_claims
from veil.model.store.readers import ProjectionReader
from veil.model.wire.placement.rounds import InstanceStatus
from veil.node.parts.core_parts import CoreParts
from veil.node.parts.forward_references import Duty
from veil.node.parts.home_images import home_images
from veil.node.parts.machine_hosting import MachineHosting
from veil.node.ports import granted
from veil.node.ports.capability import Capability
from veil.node.ports.council import CouncilVote
from veil.node.ports.feature import Borrowers, ChainProgress, FeaturePorts, NodeRoles
from veil.node.ports.narrowing import narrowed
from veil.node.ports.outlines import InstanceOutlines
from veil.node.ports.store import FeatureStore, FeatureWriter, NotGranted
from veil.secrecy.objects.canonical import Admitted


def _secrets_by_name(core: CoreParts) -> granted.SecretsByName:
    return granted.SecretsByName(find=lambda namespace, name: core.state.store.find("Secret", namespace, name))


def _secret_writes(core: CoreParts) -> granted.SecretWrites:
    async def write(wanted: Admitted, live: Obj | None) -> Obj:
        return core.state.store.put(await core.writers.writer.apply(wanted, live))

    return granted.SecretWrites(write=write)


def _git_sources(core: CoreParts) -> granted.GitSources:
    return granted.GitSources(store=FeatureStore(core.state.store, hidden={"Secret"}), api_socket=core.local.endpoint.socket)


def _measured_use(core: CoreParts) -> granted.MeasuredUse:
    return granted.MeasuredUse(source=narrowed(core.protocols.use, UseSource))


def _sealed_resources(core: CoreParts) -> granted.SealedResources:
    return granted.SealedResources(open=core.state.contents.resources)


def _claim_data(core: CoreParts) -> granted.ClaimData:
    hosting = core.replicas.hosting
    placement = core.replicas.placement
    return granted.ClaimData(
        directory=core.local.settings.directory / CLAIMS,
        has_directories=isinstance(hosting, MachineHosting),
        guest_claims=hosting.volumes.guest_claims if isinstance(hosting, MachineHosting) else None,
        sessions=narrowed(hosting.agent.sessions, SessionSource),
        desired=hosting.agent.desired,
        status_of=placement.status_of,
        ending=lambda: [binding.key for binding in placement.bindings() if binding.state == "superseded"],
        held=lambda: [claim.address for claim in deleted_claims(core.state.projection) if claim.is_held],
        has_read=core.state.reader.has_read,
    )


def _site_entrance(core: CoreParts) -> granted.SiteEntrance:
    carrier = core.replicas.hosting.services
    return granted.SiteEntrance(
        carrier=narrowed(carrier, granted.SiteCarrier) if carrier is not None else None,
        addresses=partial(core.routing.reachability.published_hosts, core.local.identity.peer_id),
        on_change=partial(core.forward.wake, Duty.SERVICES),
    )


def _pool_placement(core: CoreParts) -> granted.PoolPlacement:
    placement = core.replicas.placement

    def follow_unshown(callback: Callable[[ReplicaKey, InstanceStatus], None]) -> None:
        core.state.reports.on_unshown = callback

    return granted.PoolPlacement(
        settings=placement.local.settings,
        create_pool=core.writers.writer.create_without_template,
        placement_of=placement.placement_of,
        tell_coordinator=placement.tell_coordinator,
        follow_queue=placement.follow_queue,
        follow_unshown=follow_unshown,
    )


def _task_slots(core: CoreParts) -> granted.TaskSlots:
    state = core.state
    return granted.TaskSlots(
        table=core.local.journal.task_objects,
        slots=core.replicas.hosting.slots,
        holders=state.reports.holders,
        writer=FeatureWriter(core.writers.claims),
        public_name=partial(state.projection.names.public_name, "Workload"),
        images=lambda namespace, template: home_images(core.local.settings.directory, state.viewpoint, namespace, template),
        note_task=state.reports.note_task,
    )


def _held_room(core: CoreParts) -> granted.HeldRoom:
    placement = core.replicas.placement
    agent = core.replicas.hosting.agent
    return granted.HeldRoom(
        replicas=lambda: [granted.ReplicaRoom(binding.key, binding.state, binding.resources) for binding in placement.bindings()],
        status_of=placement.status_of,
        permit=placement.permit,
        is_outlived=placement.is_outlived,
        is_desired=lambda key: key in agent.desired(),
        containers=agent.containers,
        subscribe_bindings=placement.subscribe_bindings,
        subscribe_statuses=placement.subscribe_statuses,
    )


def _usage_tables(core: CoreParts) -> granted.UsageTables:
    journal = core.local.journal
    return granted.UsageTables(
        meters=journal.usage,
        peaks=journal.usage_peaks,
        counter=lambda name: journal.counters.value(f"usage-{name}"),
        raise_counter=lambda name, value: journal.counters.raise_to(f"usage-{name}", value),
        holders=core.state.reports.holders,
    )


def _instance_outlines(core: CoreParts) -> InstanceOutlines:
    return InstanceOutlines(core.replicas.placement, core.replicas.hosting)


def _council_vote(core: CoreParts) -> CouncilVote:
    return CouncilVote(core.local.settings, core.local.chain)


def _key_outlook(core: CoreParts) -> granted.KeyOutlook:
    return granted.KeyOutlook(read=core.keys.budget.outlook)


GRANTS: Mapping[str, Sequence[Callable[[CoreParts], object]]] = {
    "guest_list": (_instance_outlines,),
    "usage": (_held_room, _usage_tables, _sealed_resources),
    "gitops": (_git_sources,),
    "backups": (_secrets_by_name, _claim_data),
    "autoscaling": (_measured_use,),
    "web_sites": (_secrets_by_name, _secret_writes, _site_entrance),
    "place_pools": (_pool_placement, _sealed_resources),
    "task_pools": (_secrets_by_name, _task_slots),
    "overview": (_council_vote, _key_outlook),
}
"""A line here lets a feature's mistake leak what the ports reach, so it needs a reviewer of the core."""


def make_feature(feature: str, make: Callable[[FeaturePorts], Capability], core: CoreParts) -> Capability:
    """Makes a feature's capability from its ports. Raises NotGranted if it would reach Secrets through the API instead."""
    ports = ports_for(feature, core)
    capability = make(ports)
    if type(capability).extend_api is not Capability.extend_api:
        raise NotGranted(f"{feature} has extend_api, which is for the core: return an ApiExtension from api()")
    if capability.api().managers:
        ports.granted(granted.GitSources)  # a field manager gets the Secrets that it applies, as a sync does
    return capability


def ports_for(feature: str, core: CoreParts) -> FeaturePorts:
    """Returns the common ports, with those that are granted to the feature of that name."""
    local = core.local
    state = core.state
    grants = [make(core) for make in GRANTS.get(feature, ())]
    return FeaturePorts(
        settings=local.settings,
        peer=local.identity.peer_id,
        operator=local.chain.operator,
        clock=local.clock,
        random=local.random,
        store=FeatureStore(state.store),
        writer=FeatureWriter(core.writers.writer),
        events=state.reports.events,
        projection=narrowed(state.projection, ProjectionReader),
        follower=narrowed(state.follower, ChainProgress),
        view=state.view,
        viewpoint=narrowed(state.viewpoint, NodeRoles),
        guests=narrowed(state.guests, Borrowers),
        acting=state.acting,
        mesh=narrowed(state.mesh, MeshPeers),
        wake=core.forward.wake,
        grants={type(port): port for port in grants},
    )
