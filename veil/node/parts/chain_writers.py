"""Builds the parts that write to the chain: they keep the node's own entry, and the objects that it acts for, up to date."""

from dataclasses import dataclass
from functools import partial
from pathlib import Path

from msgspec import structs

from veil.base.types import Address, Obj
from veil.cluster.channel.channel import Channel, ChannelChain
from veil.cluster.channel.contract import ChannelContract
from veil.cluster.mesh.blobs import BlobStore
from veil.cluster.mesh.places import node_at
from veil.model.manifest.references import Objects
from veil.model.store.projection import Projection
from veil.model.wire.objects import KINDS, namespace_id, object_id
from veil.model.wire.policy import seals_by_default
from veil.model.wire.presence import agreed_digest
from veil.node.channel import ChannelSwitch
from veil.node.child_logs import CONTROLLERS_LOG
from veil.node.controllers import ControllersChild, has_work_for_controllers
from veil.node.epochs.facts import sealing_keys
from veil.node.membership import Introduction, Membership, MeshAddresses
from veil.node.parts.cluster_state import ClusterState
from veil.node.parts.forward_references import ForwardReferences
from veil.node.parts.home_images import home_images
from veil.node.parts.key_epochs import KeyEpochs
from veil.node.parts.local_resources import LocalResources
from veil.node.parts.placement_and_hosting import PlacementAndHosting
from veil.node.records.claim_endings import ClaimEndings
from veil.node.records.claim_places import ClaimPlaces
from veil.node.records.daemonset_replicas import ReplicaCounts
from veil.node.records.endings import Endings
from veil.secrecy.objects.claims.writer import ClaimWriter
from veil.secrecy.objects.metadata.resealing import NotesResealing
from veil.secrecy.objects.replication import Replication
from veil.secrecy.objects.resealing import Resealing
from veil.secrecy.objects.sweep import ContentSweep, SweepContext
from veil.secrecy.objects.writer import ChainWriter, WriterLookups


@dataclass(frozen=True, slots=True, kw_only=True)
class ChainWriters:
    """Holds the writer of objects, and the reconcilers that use it."""

    channel: ChannelSwitch
    writer: ChainWriter
    controllers: ControllersChild
    replication: Replication
    sweep: ContentSweep
    resealing: Resealing
    notes: NotesResealing
    endings: Endings
    claims: ClaimWriter
    claim_places: ClaimPlaces
    claim_endings: ClaimEndings
    replica_counts: ReplicaCounts
    membership: Membership


def make_chain_writers(
    local: LocalResources, state: ClusterState, keys: KeyEpochs, replicas: PlacementAndHosting, forward: ForwardReferences
) -> ChainWriters:
    """Makes the parts. Raises ConfigInvalid if the node has too many labels."""
    settings = local.settings
    directory = local.settings.directory
    mesh = state.mesh
    projection = state.projection
    store = state.store
    acting = state.acting
    channel = ChannelSwitch(
        directory=directory,
        chain=local.chain,
        projection=projection,
        make=partial(make_channel, local, state),
        caught_up=lambda: state.follower.caught_up,
        reach_head=state.follower.reach_head,
    )
    writer = _writer(local, state, keys, replicas, channel)
    claims = ClaimWriter(writer, store=store, projection=projection, contents=state.contents, mesh=mesh)
    replica_counts = ReplicaCounts(store, state.view, acts=acting.acts_on, apply=writer.apply)
    return ChainWriters(
        channel=channel,
        writer=writer,
        controllers=ControllersChild(
            local.endpoint.controllers_socket,
            directory / CONTROLLERS_LOG,
            everybody=local.endpoint.socket,
            operator=local.chain.operator,
            git_paths=settings.git_paths,
            git_hosts=settings.git_hosts,
            is_needed=partial(has_work_for_controllers, store, replicas.placement.coordinates, acting.acts_on)
            if local.small
            else None,
        ),
        replication=Replication(
            mesh=mesh, projection=projection, store=store, copies=writer.copies, acting=acting, clock=local.clock
        ),
        sweep=_sweep(local, state, replicas),
        resealing=Resealing(
            mesh=mesh, projection=projection, store=store, contents=state.contents, acting=acting, apply=writer.apply
        ),
        notes=NotesResealing(
            peer=local.identity.peer_id,
            projection=projection,
            store=store,
            contents=state.contents,
            acting=acting,
            annotate=writer.annotate,
        ),
        endings=Endings(
            store,
            local.clock,
            acts=acting.acts_on,
            apply=writer.apply,
            delete=writer.delete,
            is_counted=replica_counts.is_counted,
            is_cronjob_gone=partial(_is_cronjob_gone, projection, channel),
        ),
        claims=claims,
        claim_places=ClaimPlaces(
            store,
            projection,
            claims,
            state.reports.holders,
            acts=acting.acts_on,
            is_down=lambda place: node_at(mesh, place) is None,
        ),
        claim_endings=ClaimEndings(store, projection, claims, acts=acting.acts, complete_view=channel.complete_view),
        replica_counts=replica_counts,
        membership=_membership(local, state, keys, replicas, forward),
    )


def _sweep(local: LocalResources, state: ClusterState, replicas: PlacementAndHosting) -> ContentSweep:
    context = SweepContext(
        peer=local.identity.peer_id,
        stands=lambda: state.follower.standstill is not None,
        finality=lambda: state.view.policy().finality or local.settings.finality,
        audited=replicas.transcripts.demands,
    )
    return ContentSweep(BlobStore(local.settings.directory / "blobs"), state.projection, local.clock, context)


async def _is_cronjob_gone(projection: Projection, channel: ChannelSwitch, namespace: str, name: str) -> bool:
    space = namespace_id(namespace)
    if not await channel.complete_view(space) or projection.names.lacks_key(space):
        return False
    return projection.object(KINDS["CronJob"], projection.names.id_of("CronJob", namespace, name)) is None


def make_channel(local: LocalResources, state: ClusterState, path: Path, address: Address) -> Channel:
    """Opens the state channel whose contract is at ``address``, with its database at ``path``."""
    return Channel(
        path=path,
        chain=ChannelChain(
            address=address,
            chain_id=local.chain.chain_id,
            registry=local.chain,
            contract=ChannelContract(local.chain, address),
            signer=local.signer,
            standstill=lambda: state.follower.standstill,
            expect=local.chain.expect,
        ),
        mesh=state.mesh,
        projection=state.projection,
        clock=local.clock,
    )


def _writer(
    local: LocalResources, state: ClusterState, keys: KeyEpochs, replicas: PlacementAndHosting, channel: ChannelSwitch
) -> ChainWriter:
    async def builds_of(namespace: str, template: Obj, contents: Objects, confidential: bool) -> dict[str, str]:
        """Returns the digests of the template's images, by name.

        A GitSource of another operator's namespace has this node ask registries, too (:mod:`veil.host.agent.plan.builds`).
        """
        own = state.viewpoint.owns(object_id(namespace, ""))
        loaded = home_images(local.settings.directory, state.viewpoint, namespace, template)
        needs_login = confidential and not seals_by_default(state.projection.policy())
        return loaded | await replicas.hosting.builds.of(template, contents, needs_login=needs_login, own=own, known=loaded)

    return ChainWriter(
        identity=local.identity,
        chain=local.chain,
        mesh=state.mesh,
        projection=state.projection,
        store=state.store,
        objects=channel,
        lookups=WriterLookups(
            acting=state.acting,
            name_keys=state.name_keys,
            keys=lambda: sealing_keys(keys.epochs.parts),
            concerned=replicas.placement.coordinators_of,
            has_run=replicas.placement.has_run,
            builds=builds_of,
            next_generation=channel.next_generation,
        ),
    )


def _membership(
    local: LocalResources, state: ClusterState, keys: KeyEpochs, replicas: PlacementAndHosting, forward: ForwardReferences
) -> Membership:
    def applied_policy_digest() -> bytes:
        """Returns the digest of the policy that this node applies; empty while it does not have all of it."""
        root = replicas.allowed_images.root
        return agreed_digest(state.projection.policy(), root) if root is not None else b""

    settings = local.settings
    return Membership(
        identity=local.identity,
        chain=local.chain,
        mesh=state.mesh,
        projection=state.projection,
        journal=local.journal,
        claims=keys.claims,
        introduction=Introduction(
            name=settings.name,
            labels=dict(settings.labels),
            offers=lambda: structs.replace(replicas.hosting.offers, small=local.small is not None),
            taints=dict(settings.taints),
            agreed=applied_policy_digest,
            abstains=lambda: keys.epochs.abstains,
            stands_aside=lambda: forward.absence.stands_aside,
        ),
        where=MeshAddresses(
            addresses=lambda: state.mesh.published,
            bootstrap=local.bootstrap,
            seats=lambda: state.light_client.seats if state.light_client else {},
            local=state.is_local,
        ),
    )
