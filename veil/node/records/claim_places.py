"""Creates replicas' volume claims, binds them to nodes, and keeps each workload where its claims are. A home node runs this.

A claim is bound to the node that wins the first replica that uses it. The chain names that node as the claim's *place*. A replica
starts only at the place of its claims. So if two replicas that share a claim are placed on different nodes, the second one's node
gives its replica away.
"""

from collections.abc import Callable, Iterable, Iterator

from veil.base.types import Obj
from veil.model.manifest.claims import as_own, claims_of, is_terminating, own_volumes, place_of_claim
from veil.model.manifest.kubernetes.task_pools import is_task
from veil.model.manifest.kubernetes.volume_claims import KIND
from veil.model.manifest.steering import (
    BY_CLAIMS,
    ORIGIN,
    PLACES,
    RESTORING,
    common_place,
    goes_by_claims,
    has_data,
    origin_text,
    places_of,
    restoring_of,
    same_places,
)
from veil.model.rollout.instance import desired_of, observed_of
from veil.model.store.envelopes import envelope_of
from veil.model.store.names import object_of
from veil.model.store.objects import ObjectStore
from veil.model.store.organisations import is_among, organisations_for
from veil.model.store.projection import Projection
from veil.model.wire.objects import KINDS
from veil.model.wire.steering import APART, is_at
from veil.node.instances.holders import Holders
from veil.node.records.batch import reconcile_each
from veil.secrecy.objects.claims.of_replicas import lacking_claims, outdated_claims
from veil.secrecy.objects.claims.uses import claims_by_replica, instances_of, running_place
from veil.secrecy.objects.claims.views import blocking_claim
from veil.secrecy.objects.claims.writer import ClaimWriter
from veil.secrecy.released.directories import adopting_claims, unclaimed_directories


class ClaimPlaces:
    """Writes claims and places. ``acts`` says whether this node is in charge of a workload.

    ``is_down`` says whether the node at a place is dead or has left.
    """

    def __init__(
        self,
        store: ObjectStore,
        projection: Projection,
        writer: ClaimWriter,
        holders: Holders,
        *,
        acts: Callable[[Obj], bool],
        is_down: Callable[[str], bool],
    ) -> None:
        self._store = store
        self._projection = projection
        self._writer = writer
        self._holders = holders
        self._acts = acts
        self._is_down = is_down

    async def sync(self) -> None:
        """Reconciles all workloads with data, and their claims. Each step reads what the one before has written."""
        write = self._writer.write
        store = self._store
        new_claims = []
        for workload in self._workloads():
            new_claims += lacking_claims(workload, store) + adopting_claims(workload, store)
        await reconcile_each(new_claims, write, for_what="the claim")
        await reconcile_each(self._bind_claims(self._workloads()), write, for_what="which node it is on")
        await reconcile_each(
            [claim for workload in self._workloads() for claim in outdated_claims(workload, store)],
            write,
            for_what="its template",
        )
        await reconcile_each(filter(None, map(self._with_claim_status, self._workloads())), write, for_what="where its data is")

    def _workloads(self) -> list[Obj]:
        return list(filter(self._acts, self._store.grouped("Workload", _has_claims).of(True)))

    def _bind_claims(self, workloads: Iterable[Obj]) -> list[Obj]:
        """Returns the claims that have no node yet and can get one, each with that node in its status.

        No claim gets a node that is down: it has no data there, and a restore may be moving the replica's other claims away.
        """
        bound: dict[str, Obj] = {}
        for workload in workloads:
            for stored, first_place in self._claim_groups(workload):
                claims = [bound.get(claim["metadata"]["uid"], claim) for claim in stored]
                place = common_place(map(place_of_claim, claims)) or (first_place if self._may_run(workload, first_place) else "")
                unbound = [claim for claim in claims if not place_of_claim(claim)]
                if place not in ("", APART) and not self._is_down(place) and all(map(self._may_bind, unbound)):
                    bound |= {claim["metadata"]["uid"]: self._bind_claim(place, claim, workload) for claim in unbound}
        return list(bound.values())

    def _may_run(self, workload: Obj, place: str) -> bool:
        """True if the workload's organisations include the node at ``place``, which would get the key to the claim's backups."""
        row = self._projection.object(KINDS["Workload"], object_of(workload))
        envelope = envelope_of(row) if row is not None and place else None
        if envelope is None or not (named := organisations_for(self._projection, envelope)):
            return envelope is not None
        return any(is_at(place, peer) and is_among(node, named) for peer, node in self._projection.members().items())

    def _bind_claim(self, place: str, claim: Obj, workload: Obj) -> Obj:
        """Returns the claim with its place. On a node before 0.8.0 it also names the StatefulSet's directory, which is in use."""
        status = {**claim.get("status", {}), PLACES: [place]}
        if (own := as_own(workload, claim["metadata"]["name"])) and not self._writer.finds_claims(place):
            status[ORIGIN] = origin_text(own.origin)
        return {**claim, "status": status}

    def _may_bind(self, claim: Obj) -> bool:
        return bool(claim["spec"]) and not is_terminating(claim) and blocking_claim(claim, self._projection) is None

    def _claim_groups(self, workload: Obj) -> Iterator[tuple[list[Obj], str]]:
        """Yields the claims that have to share a node, and the node that is to run the first replica that has them."""
        by_age = sorted(instances_of(workload, self._store), key=lambda instance: int(instance["spec"]["generation"]))
        newest = {instance["spec"]["replica"]: instance for instance in by_age}  # a former holder can still claim an older one
        held = filter(self._holders.find, newest.values())
        instances = sorted(held, key=lambda instance: int(instance["spec"]["replica"]))
        if own_volumes(workload):
            begun = {instance["spec"]["replica"]: instance for instance in instances if running_place(instance)}
            for replica, claims in claims_by_replica(workload, self._store).items():
                if not all(map(place_of_claim, claims)):
                    yield claims, self._new_place(begun[replica], workload) if replica in begun else ""
            return
        generation = desired_of(workload).generation
        places = (running_place(instance) for instance in instances if observed_of(instance).generation == generation)
        stored = (self._store.find(KIND, workload["metadata"]["namespace"], name) for name in claims_of(workload, 0))
        yield [claim for claim in stored if claim is not None], next(filter(None, places), "")

    def _new_place(self, instance: Obj, workload: Obj) -> str:
        """Returns where a replica's new claims go; empty while its program still has the directory of a deleted one.

        Its node stops that program when it sees a claim without a node.
        """
        place = running_place(instance)
        runs = observed_of(instance).phase == "Running"
        return "" if runs and goes_by_claims(workload) and self._writer.finds_claims(place) else place

    def _with_claim_status(self, workload: Obj) -> Obj | None:
        """Returns the workload with its claims' places and restores in its status; None if the status is up to date.

        Nodes before 0.8.0 learn of a restore from the StatefulSet, so it repeats which of its claims are being restored.
        """
        places = self._writer.places(workload)
        change = dict[str, object]()
        if places is not None and not same_places(places, places_of(workload)):
            change[PLACES] = list(places)
        if own_volumes(workload) and not unclaimed_directories(workload, self._store):
            held = sorted(
                replica for replica, claims in claims_by_replica(workload, self._store).items() if any(map(restoring_of, claims))
            )
            if held != list(restoring_of(workload)):
                change[RESTORING] = held
            if not goes_by_claims(workload) and not self._writer.obstacle():
                change[BY_CLAIMS] = True
        return {**workload, "status": {**(workload.get("status") or {}), **change}} if change else None


def _has_claims(workload: Obj) -> bool:
    return not is_task(workload) and has_data(workload["spec"])
