"""The cluster's state is what a node knows of the others: the chain's projection, the mesh, and the objects made of both."""

from dataclasses import dataclass
from functools import partial

from veil.cluster.light_client.client import LightClient
from veil.cluster.mesh.addresses import parse_place
from veil.cluster.mesh.client import LibP2PMesh
from veil.cluster.mesh.listening import Addressing
from veil.cluster.mesh.loopback import is_dev_machine
from veil.host.lending.guest_book import GuestBook
from veil.model.store.objects import ObjectStore
from veil.model.store.projection import Projection
from veil.node.chain_follower import ChainFollower
from veil.node.events.chain import ChainEvents
from veil.node.guests import Guests
from veil.node.instances.reports import InstanceReports
from veil.node.membership import is_dev_chain
from veil.node.parts.forward_references import Duty, ForwardReferences
from veil.node.parts.local_resources import LocalResources
from veil.node.parts.viewpoint import Viewpoint
from veil.node.view import NodeView
from veil.secrecy.access.log import SYSTEM_LOG, AccessLog
from veil.secrecy.access.table import MESH_REQUESTS
from veil.secrecy.homes.acting import ActingHome
from veil.secrecy.objects.contents import Contents
from veil.secrecy.objects.names.keys import NameKeys
from veil.secrecy.objects.reader import ChainReader
from veil.secrecy.objects.restrictions.book import RestrictionBook
from veil.secrecy.placement.settings import PRESETS

MESH_PRESETS = {"dev": "local", "lan": "lan", "wan": "wan"}


@dataclass(frozen=True, slots=True, kw_only=True)
class ClusterState:
    """Holds the node's stores, and the parts that fill them from the chain and the mesh."""

    is_local: bool
    """True if the whole cluster is on this machine."""
    access_log: AccessLog
    projection: Projection
    restrictions: RestrictionBook
    store: ObjectStore
    mesh: LibP2PMesh
    view: NodeView
    viewpoint: Viewpoint
    guests: Guests
    acting: ActingHome
    reports: InstanceReports
    follower: ChainFollower
    light_client: LightClient | None
    """Only a small member of a members' chain has one."""
    contents: Contents
    name_keys: NameKeys
    reader: ChainReader


def make_cluster_state(local: LocalResources, forward: ForwardReferences) -> ClusterState:
    """Opens the stores. The chain's client must have been started, because only the chain knows the cluster's id."""
    settings = local.settings
    directory = local.settings.directory
    chain = local.chain
    announced = [parse_place(address).host for address in local.announce]
    is_local = is_dev_chain(chain.cluster, chain.registry) or any(map(is_dev_machine, announced))
    access_log = AccessLog(directory / "access.log", local.clock, SYSTEM_LOG)
    projection = Projection(directory / "store.db", chain.cluster)
    restrictions = RestrictionBook(directory / "restrictions", projection)
    store = ObjectStore(
        directory / "store.db",
        reserve_rv=partial(local.journal.counters.reserve, "resource-version"),
        key=local.identity.disk_key,
        clock=local.clock,
    )
    mesh = LibP2PMesh(
        local.identity,
        chain.cluster,
        requests=MESH_REQUESTS,
        blobs=directory / "blobs",
        addressing=Addressing(
            listen=local.listen,
            ports=directory / "mesh-ports",
            mdns=settings.mdns == "yes",
            announce=local.announce,
            local=is_local,
        ),
        preset=MESH_PRESETS[settings.preset],
        capture=settings.capture,
        limits=settings.mesh,
    )
    view = NodeView(projection, forward.key_epoch)
    viewpoint = Viewpoint(local.identity.peer_id, projection, view, forward)
    reports = InstanceReports(
        store,
        projection,
        local.clock,
        shows=viewpoint.shows,
        may_view=viewpoint.may_view,
        is_home=viewpoint.is_home,
        settings=PRESETS[settings.preset],
    )
    reports.on_incomplete = partial(forward.wake, Duty.CONTAINERS)
    events = ChainEvents(reports.events, local.clock, operator=chain.operator, host=settings.name, name=viewpoint.name_of)
    chain.on_sent = events.note_transaction
    contents = Contents(mesh, local.identity, projection)
    return ClusterState(
        is_local=is_local,
        access_log=access_log,
        projection=projection,
        restrictions=restrictions,
        store=store,
        mesh=mesh,
        view=view,
        viewpoint=viewpoint,
        guests=Guests(
            lending=local.lending,
            book=GuestBook(directory),
            projection=projection,
            access=view.access,
            owns=viewpoint.owns,
            clock=local.clock,
        ),
        acting=ActingHome(mesh, projection, local.clock, forward.reset_watches),
        reports=reports,
        follower=ChainFollower(chain, projection, local.clock, events.note_block),
        light_client=LightClient(directory, local.small, settings.rpc_urls[0], mesh, projection)
        if local.small and local.small.seats
        else None,
        contents=contents,
        name_keys=NameKeys(directory, local.identity, mesh, projection, partial(forward.wake, Duty.OBJECTS)),
        reader=ChainReader(store, projection, contents, mesh),
    )
