"""These parts ask other members, and answer them, about everything but placement rounds."""

from dataclasses import dataclass
from functools import partial

from veil.base.identity import peer_id_text
from veil.base.types import PeerId, ReplicaKey
from veil.client.kinds import GROUP
from veil.host.agent.machine.disk_scans import DiskScans
from veil.model.rollout.names import instance_name
from veil.node.instances.present_replicas import PresentReplicas
from veil.node.parts.cluster_state import ClusterState
from veil.node.parts.forward_references import Duty, ForwardReferences
from veil.node.parts.local_resources import LocalResources
from veil.node.parts.placement_and_hosting import PlacementAndHosting
from veil.node.peers.auditing import Auditing
from veil.node.peers.containers import MeshContainers
from veil.node.peers.down_marks import DownMarks
from veil.node.peers.execs import MeshExecs
from veil.node.peers.logs import MeshLogs
from veil.node.peers.posts import MeshPosts
from veil.node.peers.rounds import MeshRounds
from veil.node.peers.use import MeshUse
from veil.node.peers.viewing import Viewing
from veil.node.peers.words import MeshFailureDetails
from veil.secrecy.access.users import ApiUser


@dataclass(frozen=True, slots=True, kw_only=True)
class PeerProtocols:
    """Holds one part for each protocol of the mesh."""

    down_marks: DownMarks
    viewing: Viewing
    auditing: Auditing
    logs: MeshLogs
    execs: MeshExecs
    use: MeshUse
    words: MeshFailureDetails
    containers: MeshContainers
    rounds: MeshRounds
    posts: MeshPosts


def make_protocols(
    local: LocalResources, state: ClusterState, replicas: PlacementAndHosting, forward: ForwardReferences
) -> PeerProtocols:
    """Makes the parts; each registers its protocol with the mesh."""
    identity = local.identity
    mesh = state.mesh
    access = state.view.access
    placement = replicas.placement
    agent = replicas.hosting.agent
    note = partial(_note_session, state)
    present = PresentReplicas(agent, replicas.hosting.meter, placement.is_outlived)
    placement.set_details(present.details)
    return PeerProtocols(
        down_marks=DownMarks(local=placement.local, mesh=mesh, chain=local.chain, holds_lease=placement.holds_lease),
        viewing=Viewing(
            mesh=mesh,
            projection=state.projection,
            access=access,
            contents=state.contents,
            reports=state.reports,
            coordinates=placement.coordinates,
            hears=placement.hears,
            on_keys=partial(forward.wake, Duty.OBJECTS),
        ),
        auditing=Auditing(
            name_of=state.projection.names.name_of,
            local=placement.local,
            access=access,
            mesh=mesh,
            transcripts=replicas.transcripts,
            bindings=placement.bindings,
            verify=local.chain.verify_placement,
        ),
        logs=MeshLogs(identity=identity, mesh=mesh, sessions=present, access=access, random=local.random),
        execs=MeshExecs(
            identity=identity,
            mesh=mesh,
            sessions=present,
            status_of=placement.status_of,
            access=access,
            holders=state.reports.holders,
            random=local.random,
            note=note,
        ),
        use=MeshUse(
            identity=identity,
            mesh=mesh,
            access=access,
            measuring=present,
            disk=DiskScans(agent.disk_bytes, local.clock),
        ),
        words=MeshFailureDetails(
            identity=identity, mesh=mesh, access=access, clock=local.clock, here=present.words, reports=state.reports
        ),
        containers=MeshContainers(mesh=mesh, access=access, clock=local.clock, here=present.containers, reports=state.reports),
        rounds=MeshRounds(
            identity=identity, mesh=mesh, view=state.view, own_rounds=placement.rounds_of, coordinators=placement.coordinators_of
        ),
        posts=MeshPosts(mesh, local.settings.directory, local.clock),
    )


def _note_session(state: ClusterState, peer: PeerId, key: ReplicaKey, what: str, user: str) -> None:
    """Logs that the home node ``peer`` does ``what`` for ``user``. Only that node vouches for the name."""
    namespace, workload = state.view.names(key.object_id)
    name = instance_name(workload, key.generation, key.replica) if workload else key.text
    on = {"resource": "instances", "apiGroup": GROUP, "namespace": namespace, "name": name, "subresource": what}
    state.access_log.note("create", user=f"node:{peer_id_text(peer)}", code=None, on=on, acts_as=ApiUser(user) if user else None)
