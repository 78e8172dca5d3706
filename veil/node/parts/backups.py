"""These parts copy and restore claims: as a home node of their namespace, and as the node that has their data."""

from dataclasses import dataclass
from functools import partial

from veil.agent.volumes.directories import CLAIMS
from veil.backups.engine import BackupEngine
from veil.node.backups.errands import Errands
from veil.node.backups.jobs import BackupJobs
from veil.node.backups.ledger import BackupLedger
from veil.node.backups.leftovers import BackupLeftovers
from veil.node.backups.local_claims import LocalClaims
from veil.node.backups.restores import Restores
from veil.node.backups.supervision import BackupStanding, BackupSupervision
from veil.node.backups.work import ClaimWork, access_of
from veil.node.parts.cluster_state import ClusterState
from veil.node.parts.execution import Execution
from veil.node.parts.foundation import Foundation
from veil.objects.writer import ChainWriter
from veil.pods.namespace import KubernetesNamespace
from veil.types import Obj, ReplicaKey
from veil.wire.objects import KINDS, object_id
from veil.wire.policy import least_version_in
from veil.wire.presence import knows_backups
from veil.wire.steering import place_of


@dataclass(frozen=True, slots=True, kw_only=True)
class BackupParts:
    """Holds both sides of copies."""

    claims: LocalClaims
    jobs: BackupJobs
    errands: Errands
    supervision: BackupSupervision


def make_backups(base: Foundation, state: ClusterState, work: Execution, writer: ChainWriter) -> BackupParts:
    """Makes the parts, and registers their protocol with the mesh."""
    store, here = state.store, place_of(base.identity.peer_id)
    acts = partial(state.acting.acts, able=knows_backups)
    claims = LocalClaims(
        base.settings.directory / CLAIMS,
        state.projection,
        work.hosting.agent.sessions,
        here=here,
        phase=partial(_phase, work),
        ending=lambda: [one.key for one in work.placement.bindings() if one.state == "superseded"],
    )
    has_directories = not isinstance(base.runtime, KubernetesNamespace)
    engine = BackupEngine(base.settings.backups, base.settings.directory / "backups")
    claim_work = ClaimWork(claims, engine, base.clock, owns=state.viewpoint.owns, has_directories=has_directories)
    jobs = BackupJobs(state.mesh, state.view.access, base.clock, claim_work.carry_out)
    errands = Errands(store, state.mesh, base.random, access_of=access_of, here=jobs.serve, name_of=state.viewpoint.name_of)
    ledger = BackupLedger(store, writer.apply, is_newest=partial(_is_newest, state))
    standing = BackupStanding(
        acts=acts,
        place=here,
        least_version=lambda: least_version_in(state.projection.policy()),
        tidy=BackupLeftovers(store, base.clock, acts=acts, apply=writer.apply, delete=writer.delete).sync,
    )
    restores = Restores(store, errands, ledger, base.clock, base.random)
    supervision = BackupSupervision(store, base.clock, standing, errands, ledger, restores)
    return BackupParts(claims=claims, jobs=jobs, errands=errands, supervision=supervision)


def _is_newest(state: ClusterState, obj: Obj) -> bool:
    metadata = obj["metadata"]
    row = state.projection.object(KINDS[obj["kind"]], object_id(metadata["namespace"], metadata["name"]))
    return row is not None and row.generation == metadata["generation"]


def _phase(work: Execution, key: ReplicaKey) -> str:
    said = work.placement.said(key)
    return said.phase if said is not None else ""
