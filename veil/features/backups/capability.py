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
from veil.model.store.names import object_of
from veil.model.wire.objects import KINDS, namespace_id
from veil.model.wire.policy import least_version_in
from veil.model.wire.steering import place_of
from veil.node.loop import Periodic
from veil.node.ports.capability import Capability
from veil.node.ports.feature import FeaturePorts
from veil.node.ports.granted import ClaimData, SecretsByName
from veil.secrecy.objects.claims.uses import workloads_using
from veil.secrecy.placement.gate.holders import data_holder
from veil.secrecy.placement.holder import DataHolder


class BackupCapability(Capability):
    """Backs up and restores claims: as a home node of their namespace, and as the node that has their data."""

    def __init__(self, node: FeaturePorts) -> None:
        self._jobs = _make_jobs(node)
        self._supervision = _make_supervision(node, self._jobs)
        self._leftovers = _make_leftovers(node)
        self._renew = partial(renew_rules, node.store, node.clock, node.writer.apply)
        self._api = backups_api(self._supervision, node.store, node.writer, node.clock)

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


def _make_jobs(node: FeaturePorts) -> BackupJobs:
    data = node.granted(ClaimData)
    claims = LocalClaims(
        data.directory,
        node.projection,
        data.sessions,
        here=place_of(node.peer),
        desired=data.desired,
        phase=partial(_phase, data),
        ending=data.ending,
        guests=data.guest_claims,
    )
    engine = BackupEngine(node.settings.backups, node.settings.directory / "backups")
    owns = node.viewpoint.owns
    settings = node.settings.backups
    claim_work = ClaimWork(claims, engine, node.clock, owns=owns, has_directories=data.has_directories, settings=settings)
    return BackupJobs(node.view.access, node.clock, claim_work.carry_out, has_replaced=claim_work.has_replaced)


def _make_supervision(node: FeaturePorts, jobs: BackupJobs) -> BackupSupervision:
    store = node.store
    orders = BackupOrders(
        store,
        node.mesh,
        node.random,
        find_secret=node.granted(SecretsByName).find,
        access_of=access_of,
        holder_at=partial(_holder_at, node),
        here=jobs.serve,
        name_of=node.viewpoint.name_of,
    )
    ledger = BackupLedger(store, node.writer.apply, is_newest=partial(_is_newest, node))
    context = BackupContext(
        acts=node.acting.acts,
        place=place_of(node.peer),
        least_version=lambda: least_version_in(node.projection.policy()),
    )
    restores = Restores(store, orders, ledger, node.clock, node.random)
    return BackupSupervision(store, node.clock, context, orders, ledger, restores)


def _make_leftovers(node: FeaturePorts) -> BackupLeftovers:
    data = node.granted(ClaimData)
    return BackupLeftovers(
        node.store,
        node.clock,
        acts=node.acting.acts,
        apply=node.writer.apply,
        delete=node.writer.delete,
        held=data.held,
        has_read=data.has_read,
    )


def _holder_at(node: FeaturePorts, place: str, namespace: str, name: str) -> DataHolder | None:
    claim = node.store.find("PersistentVolumeClaim", namespace, name)
    space = namespace_id(namespace)
    users = [object_of(workload) for workload in workloads_using(claim, node.store)] if claim is not None else []
    return data_holder(node.view, place, space, users=users, homes=node.view.access.homes(space))


def _is_newest(node: FeaturePorts, obj: Obj) -> bool:
    row = node.projection.object(KINDS[obj["kind"]], object_of(obj))
    return row is not None and row.generation == obj["metadata"]["generation"]


def _phase(data: ClaimData, key: ReplicaKey) -> str:
    status = data.status_of(key)
    return status.phase if status is not None else ""


CAPABILITY = BackupCapability
