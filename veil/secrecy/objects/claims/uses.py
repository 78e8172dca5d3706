"""Says which workloads and Instances use a claim, and where a workload has to run for its claims."""

from collections import defaultdict
from collections.abc import Callable, Iterator, Sequence

from veil.base.identity import parse_peer_id
from veil.base.types import Obj
from veil.model.manifest.claims import address_of, as_own, claims_of, own_volumes, place_of_claim
from veil.model.manifest.kubernetes.volume_claims import KIND, named_claims
from veil.model.manifest.steering import ENDS_WITH, common_place, goes_by_claims, origin_of, places_of
from veil.model.manifest.withheld import withheld_from
from veil.model.rollout.instance import observed_of
from veil.model.store.readers import ObjectReader
from veil.model.wire.claims import ClaimAddress
from veil.model.wire.steering import APART, Places, place_of, same_place


def instances_of(workload: Obj, store: ObjectReader) -> list[Obj]:
    """Returns the Instances of a workload that this node knows."""
    instances = store.list("Instance", workload["metadata"]["namespace"])
    return [instance for instance in instances if instance["spec"]["workload"] == workload["metadata"]["name"]]


def running_place(instance: Obj) -> str:
    """Returns the place of the node that runs an Instance or is about to; empty if none does."""
    peer = (instance.get("status") or {}).get("peer")
    return place_of(parse_peer_id(peer)) if peer and observed_of(instance).phase in ("Creating", "Running") else ""


def instances_using(claim: Obj, store: ObjectReader) -> list[Obj]:
    """Returns the Instances whose workloads give them the claim, in whatever phase."""
    return instances_using_each([claim], store)[0]


def instances_using_each(claims: Sequence[Obj], store: ObjectReader) -> list[list[Obj]]:
    """Returns :func:`instances_using` for each claim, by one pass over the Instances of their workloads."""
    by_workload: dict[str, dict[str, list[Obj]]] = {}

    def instances_by_claim(workload: Obj) -> dict[str, list[Obj]]:
        if (key := f"{workload['metadata']['namespace']}/{workload['metadata']['name']}") not in by_workload:
            by_workload[key] = defaultdict(list)
            for instance in instances_of(workload, store):
                for name in claims_of(workload, instance["spec"]["replica"]):
                    by_workload[key][name].append(instance)
        return by_workload[key]

    def users_of(claim: Obj) -> list[Obj]:
        name = claim["metadata"]["name"]
        return [instance for workload in workloads_using(claim, store) for instance in instances_by_claim(workload)[name]]

    return [users_of(claim) for claim in claims]


def workloads_using(claim: Obj, store: ObjectReader) -> Iterator[Obj]:
    """Yields the workloads that may use the claim.

    That includes a workload whose template this node cannot read, if it has data on the claim's node.
    """
    name = claim["metadata"]["name"]
    place = place_of_claim(claim)
    for workload in store.list("Workload", claim["metadata"]["namespace"]):
        may_use = "template" in withheld_from(workload) and any(same_place(place, other) for other in places_of(workload))
        if may_use or _mount_address(workload, claim) or name in named_claims(workload["spec"].get("template") or {}):
            yield workload


def claims_by_replica(workload: Obj, store: ObjectReader) -> dict[int, list[Obj]]:
    """Returns the stored claims that belong to a StatefulSet's replicas, also to those that are not wanted now."""
    claims: dict[int, list[Obj]] = {}
    for claim in store.list(KIND, workload["metadata"]["namespace"]) if own_volumes(workload) else ():
        if (address := _mount_address(workload, claim)) is not None:
            claims.setdefault(address.replica, []).append(claim)
    return claims


def _mount_address(workload: Obj, claim: Obj) -> ClaimAddress | None:
    """Returns the volume and replica of a StatefulSet that mount the claim.

    A StatefulSet from before 0.8.0 that is not converted yet mounts only the claims that name its own directories. No StatefulSet
    mounts a claim that awaits the retention policy of a deleted StatefulSet of the same name.
    """
    address = as_own(workload, claim["metadata"]["name"])
    ends_with = origin_of(claim, ENDS_WITH)
    if address is None or (ends_with is not None and ends_with[1] == len(address.volume) and ends_with[0] != address.uid):
        return None
    return address if goes_by_claims(workload) or address_of(claim) == address else None


def places_for(workload: Obj, store: ObjectReader, finds_claims: Callable[[str], bool]) -> Places | None:
    """Returns where each replica has to run for its claims; None while the claims do not decide that.

    ``finds_claims`` says whether the node at a place mounts the directory that a claim names. A node before 0.8.0 would start the
    replica on an empty directory of the StatefulSet's own, so no node gets the replica until that node is updated.
    """
    if not own_volumes(workload):
        claims = [store.find(KIND, workload["metadata"]["namespace"], name) for name in claims_of(workload, 0)]
        place = common_place(place_of_claim(claim) for claim in claims if claim is not None)
        return ((place,) * max(1, workload["spec"].get("replicas", 1)) if place else ()) if any(claims) else None
    recorded_places = dict(enumerate(places_of(workload)))
    places = {} if goes_by_claims(workload) else dict(recorded_places)
    for replica, replica_claims in claims_by_replica(workload, store).items():
        place = common_place(map(place_of_claim, replica_claims))
        are_its_own = all(address_of(claim) == as_own(workload, claim["metadata"]["name"]) for claim in replica_claims)
        is_safe = not place or are_its_own or same_place(place, recorded_places.get(replica, "")) or finds_claims(place)
        places[replica] = place if is_safe else APART
    last_placed = max((replica for replica, place in places.items() if place), default=-1)
    return tuple(places.get(replica, "") for replica in range(last_placed + 1))
