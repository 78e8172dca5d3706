"""Gives claims to a StatefulSet that a release before 0.8.0 stored, which has only directories. Pure.

It gets a claim for each directory, and then finds its data through them ("goes by its claims"). No file is touched, so a node
that is away, or is killed between two of these writes, loses nothing.
"""

from veil.base.types import Obj
from veil.model.manifest.claims import address_of, is_terminating, place_of_claim
from veil.model.manifest.kubernetes.volume_claims import KIND
from veil.model.manifest.steering import ORIGIN, PLACES, RESTORING, goes_by_claims, origin_text, places_of, restoring_of
from veil.model.store.readers import ObjectReader
from veil.model.wire.claims import ClaimAddress
from veil.secrecy.objects.claims.of_replicas import directories_at, new_claim, running_places


def adopting_claims(workload: Obj, store: ObjectReader) -> list[Obj]:
    """Returns the claims to write for the directories. An empty claim of the same name adopts the directory."""
    to_write = []
    for address, place in _directories(workload, store).items():
        live = store.find(KIND, address.namespace, address.claim)
        if live is None or not (place_of_claim(live) or address_of(live) == address or is_terminating(live) or not live["spec"]):
            restoring = {RESTORING: [0]} if address.replica in restoring_of(workload) else {}
            claim = live or new_claim(workload, address, store)
            to_write.append(
                {**claim, "status": {**claim["status"], ORIGIN: origin_text(address.origin), PLACES: [place], **restoring}}
            )
    return to_write


def unclaimed_directories(workload: Obj, store: ObjectReader) -> list[str]:
    """Returns the names of the directories that would end with a StatefulSet, because no claim names them yet."""
    claims = {address: store.find(KIND, address.namespace, address.claim) for address in _directories(workload, store)}
    return [address.claim for address, claim in claims.items() if claim is None or address_of(claim) != address]


def _directories(workload: Obj, store: ObjectReader) -> dict[ClaimAddress, str]:
    """Returns the place of each directory that a replica has, or is about to get; none once the StatefulSet goes by claims."""
    if goes_by_claims(workload):
        return {}
    places = dict.fromkeys(restoring_of(workload), "")
    places |= running_places(workload, store)
    places |= {replica: place for replica, place in enumerate(places_of(workload)) if place}
    return directories_at(workload, places)
