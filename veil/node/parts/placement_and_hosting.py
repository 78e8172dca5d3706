"""These parts take part in placement rounds, run the replicas that the node wins, and drain it."""

from dataclasses import dataclass, replace
from functools import partial

from eth_utils.address import to_checksum_address

from veil.base.types import Figures, ObjectId, namespace_of
from veil.cluster.members_chain.drain import ask_to_withdraw, may_validate
from veil.host.agent.machine.image_pulls import ImagePolicy
from veil.host.signatures.signers import read_signer
from veil.host.signatures.verifier import SignatureVerifier
from veil.model.store.pads import PadFiles
from veil.model.store.transcripts import Transcripts
from veil.node.allowed_images import AllowedImages
from veil.node.draining import Draining
from veil.node.free_room.exposure import Exposure, other_organisations
from veil.node.free_room.secret_reserve import SecretReserve, load_reserve
from veil.node.instances.updated_objects import UpdatedObjects
from veil.node.parts.cluster_state import ClusterState
from veil.node.parts.forward_references import ForwardReferences
from veil.node.parts.key_epochs import KeyEpochs
from veil.node.parts.local_resources import LocalResources
from veil.node.parts.machine_hosting import MachineHosting
from veil.node.ports.hosting import ForeignRuntime, Hosting, HostingPorts
from veil.node.ports.narrowing import narrowed
from veil.node.runtimes import registries_of
from veil.node.signed_images import SignedImages
from veil.secrecy.placement.rules.policies import OWNER, Traits
from veil.secrecy.placement.service import Participant, PlacementService, PlacementStorage
from veil.secrecy.placement.settings import PRESETS, for_small_member


@dataclass(frozen=True, slots=True, kw_only=True)
class PlacementAndHosting:
    """Holds placement, and what hosts the Instances that the node wins."""

    transcripts: Transcripts
    placement: PlacementService
    allowed_images: AllowedImages
    hosting: Hosting
    draining: Draining
    exposure: Exposure
    updated_objects: UpdatedObjects


def make_placement_and_hosting(
    local: LocalResources, state: ClusterState, keys: KeyEpochs, forward: ForwardReferences
) -> PlacementAndHosting:
    """Makes the parts from the operator's settings."""
    transcripts = Transcripts(
        local.settings.directory / "transcripts", local.clock, retention_s=lambda: state.view.policy().transcript_retention_s
    )
    allowed_images = AllowedImages(state.projection, state.mesh, _signed_images(local, state))
    hosting = _hosting(local, state, allowed_images, forward)
    reserve = load_reserve(
        local.settings.directory, local.identity.seed, local.settings.secret_reserve_percent, hosting.capacity.total
    )
    strangers = partial(other_organisations, state.view, state.projection, local.identity.peer_id)
    exposure = Exposure(local.journal.counters, local.clock, reserve.percent, strangers, lambda: local.lending.share is not None)
    placement = _placement(local, state, keys, hosting, transcripts, allowed_images.signed, reserve=reserve, exposure=exposure)
    placement.local.has_ledgers = lambda: forward.channel.has_ledgers and not forward.absence.has_slept
    draining = Draining(
        placement,
        name=state.viewpoint.name,
        status=state.viewpoint.status,
        clock=local.clock,
        steering=state.viewpoint.steering,
        astray=state.viewpoint.has_data_elsewhere,
        given_up=hosting.given_up,
        withdraw=lambda: ask_to_withdraw(local.settings.directory, local.clock.now_s()),
        validates=partial(may_validate, local.settings.directory),
        guests=state.guests,
    )
    return PlacementAndHosting(
        transcripts=transcripts,
        placement=placement,
        allowed_images=allowed_images,
        hosting=hosting,
        draining=draining,
        exposure=exposure,
        updated_objects=UpdatedObjects(local.settings.directory, local.identity, state.projection, local.clock),
    )


def _signed_images(local: LocalResources, state: ClusterState) -> SignedImages:
    """Makes the check of image signatures. Raises ConfigInvalid for a signer of the settings that cannot be read."""
    settings = local.settings
    verifier = SignatureVerifier(settings.directory / "verified-images", registries_of(settings), local.clock)
    return SignedImages(state.projection, state.mesh, local.clock, verifier, own=tuple(map(read_signer, settings.image_signers)))


def _hosting(local: LocalResources, state: ClusterState, images: AllowedImages, forward: ForwardReferences) -> Hosting:
    if not isinstance(local.runtime, ForeignRuntime):
        return MachineHosting(local, local.runtime, state, images, forward)
    ports = HostingPorts(
        settings=local.settings,
        clock=local.clock,
        random=local.random,
        classes=local.classes,
        images=narrowed(images, ImagePolicy),
        owns=state.viewpoint.owns,
        share=lambda: local.lending.share,
        has_read_chain=lambda: state.follower.caught_up,
        on_status=forward.status_changed,
        on_gone=forward.instance_gone,
        on_served=forward.services_waker(),
    )
    return local.runtime.hosting(ports)


def _placement(
    local: LocalResources,
    state: ClusterState,
    keys: KeyEpochs,
    hosting: Hosting,
    transcripts: Transcripts,
    signed: SignedImages,
    *,
    reserve: SecretReserve,
    exposure: Exposure,
) -> PlacementService:
    settings = local.settings
    preset = PRESETS[local.settings.preset]
    allowed_owners = _allowed_owners(local)

    def accepts(workload: ObjectId) -> bool:
        if allowed_owners and allowed_owners.isdisjoint(state.view.access.confirmed_owners(namespace_of(workload))):
            return False
        return state.guests.admits(workload) and hosting.accepts(workload) and signed.accepts(workload)

    def reserve_for(workload: ObjectId) -> Figures | None:
        return reserve.amounts if reserve.percent and not state.viewpoint.owns(workload) else None

    def count_round(workload: ObjectId) -> None:
        if local.lending.share is None:
            exposure.count_round(workload, with_reserve=reserve_for(workload) is not None)

    def borrower(workload: ObjectId) -> str | None:
        if state.viewpoint.owns(workload):
            return OWNER
        return state.guests.organisation(workload) if state.view.access.owners(namespace_of(workload)) else None

    return PlacementService(
        node=Participant(
            identity=local.identity,
            cluster=local.chain.cluster,
            view=state.view,
            clock=local.clock,
            random=local.random,
            settings=replace(for_small_member(preset) if local.small else preset, finality=settings.finality),
            next_epoch=lambda: keys.epochs.next_parts,
            has_read_chain=lambda: state.follower.caught_up,
            chain_is_live=lambda: state.follower.is_live,
            adopted_key=state.contents.lent_key,
            chain_stands=lambda: state.follower.standstill is not None,
            traits=Traits(
                priority=settings.priority,
                cost=settings.cost,
                latencies_ms=dict(settings.latencies_ms),
                quota=settings.quota,
                accepts=accepts,
                gives=hosting.gives,
                has_gpus=hosting.has_gpus,
                refuses=hosting.refuses,
                overhead_bytes=local.classes.overhead_bytes,
                share=hosting.lent,
                borrower=borrower,
                quota_of=state.guests.quota,
                keeps_data=state.guests.may_keep_data,
                terms=state.guests.admission,
                withheld=reserve_for,
                answered=count_round,
            ),
        ),
        storage=PlacementStorage(journal=local.journal, transcripts=transcripts, pads=PadFiles(settings.directory / "pads")),
        mesh=state.mesh,
        chain=local.chain,
        capacity=hosting.capacity,
        reports=state.reports,
    )


def _allowed_owners(local: LocalResources) -> frozenset[str]:
    """Returns the accounts that the settings name, with the operator's own if they name any."""
    named = {str(to_checksum_address(account)) for account in local.settings.owners}
    return frozenset(named | {local.chain.operator} if named else ())
