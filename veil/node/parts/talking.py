"""What members ask each other besides rounds."""

from veil.agent.machine.disk_scans import DiskLooks
from veil.agent.machine.use import Measuring
from veil.api.server import ApiServer
from veil.client.kinds import GROUP
from veil.identity import peer_id_text
from veil.node.gitops.sources import Sources
from veil.node.loop import LevelLoop
from veil.node.parts.working import Working
from veil.node.peers.auditing import Auditing
from veil.node.peers.callbacks import Calling
from veil.node.peers.down_marks import DownMarks
from veil.node.peers.execs import MeshExecs
from veil.node.peers.logs import MeshLogs
from veil.node.peers.reachability import Reachability
from veil.node.peers.rounds import MeshRounds
from veil.node.peers.services import ServiceDirectory
from veil.node.peers.use import MeshUse
from veil.node.peers.viewing import Viewing
from veil.node.peers.words import MeshWords
from veil.rollout.names import instance_name
from veil.types import PeerId, ReplicaKey


class Talking(Working):
    """Questions of others and to others."""

    api: ApiServer
    _assembling: LevelLoop

    def _note_session(self, peer: PeerId, key: ReplicaKey, what: str) -> None:
        """A home node does ``what`` for somebody; who that is, its own access log says."""
        namespace, workload = self.view.names(key.object_id)
        name = instance_name(workload, key.generation, key.replica) if workload else key.text
        on = {"resource": "instances", "apiGroup": GROUP, "namespace": namespace, "name": name, "subresource": what}
        self.access_log.note("create", user=f"node:{peer_id_text(peer)}", code=None, on=on)

    def _make_talk(self) -> None:
        """What members ask each other besides rounds."""
        self.down_marks = DownMarks(
            local=self.placement.local, mesh=self.mesh, chain=self.chain, holds_lease=self.placement.holds_lease
        )
        self.viewing = Viewing(
            mesh=self.mesh,
            projection=self.projection,
            access=self.view.access,
            contents=self.contents,
            reports=self.reports,
            coordinates=self.placement.coordinates,
            on_keys=lambda: self._assembling.poke(),
        )
        self.sources = Sources(
            mesh=self.mesh,
            projection=self.projection,
            access=self.view.access,
            store=self.store,
            on_turn=lambda: self.api.reset_watches(),
        )
        self.auditing = Auditing(
            local=self.placement.local,
            access=self.view.access,
            mesh=self.mesh,
            transcripts=self.transcripts,
            bindings=self.placement.bindings,
            verify=self.chain.verify_placement,
        )
        running = self.services
        self.doors = Reachability(
            self.mesh,
            self.projection,
            self._clock,
            port=lambda: running.port if running is not None else 0,
            local=self._is_local,
        )
        self.calling = Calling(
            identity=self.identity,
            cluster=self.chain.cluster,
            mesh=self.mesh,
            projection=self.projection,
            clock=self._clock,
            doors=self.doors,
            running=running,
        )
        self.service_directory = ServiceDirectory(
            identity=self.identity,
            cluster=self.chain.cluster,
            mesh=self.mesh,
            projection=self.projection,
            access=self.view.access,
            store=self.store,
            reports=self.reports,
            clock=self._clock,
            running=running,
            doors=self.doors,
        )
        self.logs = MeshLogs(
            identity=self.identity, mesh=self.mesh, sessions=self.agent.sessions, access=self.view.access, random=self._random
        )
        self.execs = MeshExecs(
            identity=self.identity,
            mesh=self.mesh,
            sessions=self.agent.sessions,
            access=self.view.access,
            random=self._random,
            note=self._note_session,
        )
        measuring = Measuring(self.runtime, self._clock, self.settings.name)
        disk = DiskLooks(self.agent.disk_bytes, self._clock)
        self.use = MeshUse(identity=self.identity, mesh=self.mesh, access=self.view.access, measuring=measuring, disk=disk)
        self.words = MeshWords(
            identity=self.identity,
            mesh=self.mesh,
            access=self.view.access,
            clock=self._clock,
            here=self.agent.words,
            reports=self.reports,
        )
        self.rounds = MeshRounds(
            identity=self.identity,
            mesh=self.mesh,
            view=self.view,
            noted=self.placement.rounds_of,
            coordinators=self.placement.coordinators_of,
        )
