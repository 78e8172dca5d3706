"""Adds backups and restores to the node."""

from collections.abc import Mapping
from functools import partial

from veil.api.extension import ApiExtension
from veil.base.types import Obj, ReplicaKey
from veil.cluster.mesh.serving import CheckedHandler
from veil.features.backups.api import backups_api
from veil.features.backups.messages import BACKUP, OLD_BACKUP
from veil.features.backups.node.jobs import JOBS_S, BackupJobs
from veil.features.backups.node.ledger import BackupLedger
from veil.features.backups.node.leftovers import LEFTOVERS_S, BackupLeftovers
from veil.features.backups.node.local_claims import LocalClaims
from veil.features.backups.node.orders import BackupOrders
from veil.features.backups.node.renewal import RENEWAL_S, renew_rules
from veil.features.backups.node.restores import Restores
from veil.features.backups.node.supervision import BACKUPS_S, BackupContext, BackupSupervision
from veil.features.backups.node.work import ClaimWork, access_of
from veil.features.backups.restic.engine import BackupEngine
from veil.features.kubernetes_member.namespace import KubernetesNamespace
from veil.host.agent.volumes.directories import CLAIMS
from veil.model.store.deleted_claims import deleted_claims
from veil.model.store.names import object_of
from veil.model.wire.claims import ClaimAddress
from veil.model.wire.objects import KINDS, namespace_id
from veil.model.wire.policy import least_version_in
from veil.model.wire.steering import place_of
from veil.node.loop import Periodic
from veil.node.parts.cluster_state import ClusterState
from veil.node.parts.core_parts import CoreParts
from veil.node.parts.local_resources import LocalResources
from veil.node.parts.machine_hosting import MachineHosting
from veil.node.parts.placement_and_hosting import PlacementAndHosting
from veil.node.ports.capability import Capability
from veil.secrecy.objects.claims.uses import workloads_using
from veil.secrecy.objects.writer import ChainWriter
from veil.secrecy.placement.gate.holders import data_holder
from veil.secrecy.placement.holder import DataHolder


class BackupCapability(Capability):
    """Backs up and restores claims: as a home node of their namespace, and as the node that has their data."""

    def __init__(self, node: CoreParts) -> None:
        self._jobs = _make_jobs(node.local, node.state, node.replicas)
        self._supervision = _make_supervision(node.local, node.state, node.writers.writer, self._jobs)
        self._leftovers = _make_leftovers(node.local, node.state, node.writers.writer)
        self._renew = partial(renew_rules, node.state.store, node.local.clock, node.writers.writer.apply)
        self._api = backups_api(self._supervision, node.state.store, node.writers.writer, node.local.clock)

    def loops(self) -> list[Periodic]:
        return [
            Periodic("backups of claims", self._supervision.sync, BACKUPS_S, needs_chain=True),
            Periodic("rules for backups", self._renew, RENEWAL_S, needs_chain=True),
            Periodic("leftovers of backups", self._leftovers.sync, LEFTOVERS_S, removes=True),
            Periodic("jobs on claims", self._jobs.sync, JOBS_S),
        ]

    def protocols(self) -> Mapping[str, CheckedHandler]:
        return {BACKUP: self._jobs.serve, OLD_BACKUP: self._jobs.serve_old}

    def api(self) -> ApiExtension:
        return self._api

    async def close(self) -> None:
        await self._supervision.close()
        await self._jobs.close()


def _make_jobs(local: LocalResources, state: ClusterState, replicas: PlacementAndHosting) -> BackupJobs:
    claims = LocalClaims(
        local.settings.directory / CLAIMS,
        state.projection,
        replicas.hosting.agent.sessions,
        here=place_of(local.identity.peer_id),
        desired=replicas.hosting.agent.desired,
        phase=partial(_phase, replicas),
        ending=lambda: [binding.key for binding in replicas.placement.bindings() if binding.state == "superseded"],
        guests=replicas.hosting.volumes.guest_claims if isinstance(replicas.hosting, MachineHosting) else None,
    )
    has_directories = not isinstance(local.runtime, KubernetesNamespace)
    engine = BackupEngine(local.settings.backups, local.settings.directory / "backups")
    owns = state.viewpoint.owns
    settings = local.settings.backups
    claim_work = ClaimWork(claims, engine, local.clock, owns=owns, has_directories=has_directories, settings=settings)
    return BackupJobs(state.view.access, local.clock, claim_work.carry_out, has_replaced=claim_work.has_replaced)


def _make_supervision(local: LocalResources, state: ClusterState, writer: ChainWriter, jobs: BackupJobs) -> BackupSupervision:
    store = state.store
    orders = BackupOrders(
        store,
        state.mesh,
        local.random,
        access_of=access_of,
        holder_at=partial(_holder_at, state),
        here=jobs.serve,
        name_of=state.viewpoint.name_of,
    )
    ledger = BackupLedger(store, writer.apply, is_newest=partial(_is_newest, state))
    context = BackupContext(
        acts=state.acting.acts,
        place=place_of(local.identity.peer_id),
        least_version=lambda: least_version_in(state.projection.policy()),
    )
    restores = Restores(store, orders, ledger, local.clock, local.random)
    return BackupSupervision(store, local.clock, context, orders, ledger, restores)


def _make_leftovers(local: LocalResources, state: ClusterState, writer: ChainWriter) -> BackupLeftovers:
    held = partial(_held_claims, state)
    return BackupLeftovers(
        state.store,
        local.clock,
        acts=state.acting.acts,
        apply=writer.apply,
        delete=writer.delete,
        held=held,
        has_read=state.reader.has_read,
    )


def _holder_at(state: ClusterState, place: str, namespace: str, name: str) -> DataHolder | None:
    claim = state.store.find("PersistentVolumeClaim", namespace, name)
    space = namespace_id(namespace)
    users = [object_of(workload) for workload in workloads_using(claim, state.store)] if claim is not None else []
    return data_holder(state.view, place, space, users=users, homes=state.view.access.homes(space))


def _held_claims(state: ClusterState) -> list[ClaimAddress]:
    return [claim.address for claim in deleted_claims(state.projection) if claim.is_held]


def _is_newest(state: ClusterState, obj: Obj) -> bool:
    row = state.projection.object(KINDS[obj["kind"]], object_of(obj))
    return row is not None and row.generation == obj["metadata"]["generation"]


def _phase(replicas: PlacementAndHosting, key: ReplicaKey) -> str:
    status = replicas.placement.status_of(key)
    return status.phase if status is not None else ""
