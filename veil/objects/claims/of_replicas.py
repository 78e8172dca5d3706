"""Makes the PersistentVolumeClaims of a StatefulSet's replicas, and keeps them in step with its claim templates. Pure.

A StatefulSet that a release before 0.8.0 stored has directories and no claims. It gets a claim for each directory, and then
goes by its claims. No file is touched, so a node that is away, or is killed between two of these writes, loses nothing.
"""

from collections.abc import Mapping
from uuid import UUID

from veil.kube_rules.quantity import parse_bytes
from veil.manifest.claims import STARTS_EMPTY, address_of, is_made, is_terminating, own_address, own_volumes, place_of_claim
from veil.manifest.kubernetes.statefulsets import claim_metadata, claim_spec
from veil.manifest.kubernetes.volume_claims import KIND, size_of
from veil.manifest.schemas import API_VERSION
from veil.manifest.steering import (
    ENDS_WITH,
    ORIGIN,
    PLACES,
    RESTORING,
    goes_by_claims,
    origin_of,
    origin_text,
    places_of,
    restoring_of,
)
from veil.objects.claims.uses import begun_at, claims_by_replica, instances_of
from veil.store.objects import ObjectStore
from veil.types import LABEL_WORKLOAD, Obj
from veil.wire.claims import ClaimAddress, address_at
from veil.wire.scalars import LABELS_MAX


def new_claim(workload: Obj, own: ClaimAddress, store: ObjectStore) -> Obj:
    """Returns the claim of a replica's volume. Only the node that was asked knows the template's labels: others copy them."""
    labels = claim_metadata(workload, own.volume)["labels"]
    first = store.find(KIND, own.namespace, own_address(workload, own.volume, 0).claim)
    if not labels and first is not None and address_of(first) == own_address(workload, own.volume, 0):
        labels = dict(list((first["metadata"].get("labels") or {}).items())[: LABELS_MAX - 1])
        labels.pop(STARTS_EMPTY, None)  # that was decided for the first claim's data alone
    labels[LABEL_WORKLOAD] = own.owner
    return {
        "apiVersion": API_VERSION,
        "kind": KIND,
        "metadata": {"name": own.claim, "namespace": own.namespace, "labels": labels},
        "spec": claim_spec(workload, own.volume, own_volumes(workload)[own.volume]),
        "status": {ORIGIN: origin_text(own.origin)} | ({ENDS_WITH: origin_text(own.origin)} if _has_policy(workload) else {}),
    }


def lacking_claims(workload: Obj, store: ObjectStore) -> list[Obj]:
    """Returns the claims to write for the replicas that have a node. A stored one with the name that has no data gets it."""
    wanted = []
    for own, place in _directories(workload, store).items():
        live = store.find(KIND, own.namespace, own.claim)
        if goes_by_claims(workload):
            wanted += [new_claim(workload, own, store)] if live is None else []
        elif live is None or not (place_of_claim(live) or address_of(live) == own or is_terminating(live) or not live["spec"]):
            held = {RESTORING: [0]} if own.replica in restoring_of(workload) else {}
            claim = live or new_claim(workload, own, store)
            wanted.append({**claim, "status": {**claim["status"], ORIGIN: origin_text(own.origin), PLACES: [place], **held}})
    return wanted


def unclaimed(workload: Obj, store: ObjectStore) -> list[str]:
    """Returns the names of the directories that would end with a StatefulSet, because no claim names them yet."""
    directories = () if goes_by_claims(workload) else _directories(workload, store)
    found = {own: store.find(KIND, own.namespace, own.claim) for own in directories}
    return [own.claim for own, claim in found.items() if claim is None or address_of(claim) != own]


def outdated_claims(workload: Obj, store: ObjectStore) -> list[Obj]:
    """Returns the claims that are to grow with their template, or to follow the retention policy, as they should be."""
    wanted = []
    for replica, claims in claims_by_replica(workload, store).items():
        addresses = {(own := own_address(workload, volume, replica)).claim: own for volume in own_volumes(workload)}
        for claim in (one for one in claims if one["spec"] and not is_terminating(one)):
            own = addresses[claim["metadata"]["name"]]
            if (after := _with_policy(_grown(claim, workload, own), workload, own)) != claim:
                wanted.append(after)
    return wanted


def spared_claims(live: Obj, spec: Obj, store: ObjectStore) -> list[Obj]:
    """Returns the claims that a StatefulSet's policy has to let go before it gets ``spec``, as they should be.

    A new `whenScaled: Delete` would take those that an earlier scaling has left, because `whenDeleted` has marked them.
    """
    if live["spec"].get("claimsEndWithReplica") or not spec.get("claimsEndWithReplica"):
        return []
    namespace, uid = live["metadata"]["namespace"], UUID(live["metadata"]["uid"]).bytes
    spared = []
    for claim in store.list(KIND, namespace):
        origin = None if is_terminating(claim) else origin_of(claim, ENDS_WITH)
        owner = address_at(namespace, claim["metadata"]["name"], origin) if origin else None
        if owner is not None and owner.uid == uid and owner.replica >= live["spec"]["replicas"]:
            spared.append({**claim, "status": {**claim["status"], ENDS_WITH: ""}})
    return spared


def _directories(workload: Obj, store: ObjectStore) -> Mapping[ClaimAddress, str]:
    """Returns the place of each directory that a replica has, or is about to get."""
    places = {} if goes_by_claims(workload) else dict.fromkeys(restoring_of(workload), "")
    for instance in instances_of(workload, store):
        if instance["spec"]["replica"] < workload["spec"]["replicas"] and (place := begun_at(instance)):
            places[instance["spec"]["replica"]] = place
    if not goes_by_claims(workload):
        places |= {replica: place for replica, place in enumerate(places_of(workload)) if place}
    return {own_address(workload, volume, one): places[one] for one in sorted(places) for volume in own_volumes(workload)}


def _grown(claim: Obj, workload: Obj, own: ClaimAddress) -> Obj:
    """A claim that its owner wrote keeps the size in that manifest."""
    size = own_volumes(workload)[own.volume]
    if not is_made(claim) or parse_bytes(size) <= parse_bytes(size_of(claim["spec"])):
        return claim
    return {**claim, "spec": {**claim["spec"], "resources": {"requests": {"storage": size}}}}


def _with_policy(claim: Obj, workload: Obj, own: ClaimAddress) -> Obj:
    """As in Kubernetes, a policy reaches only the claims of replicas that are wanted while it holds."""
    is_marked = origin_of(claim, ENDS_WITH) == own.origin
    if _has_policy(workload) and not is_marked and own.replica < workload["spec"]["replicas"]:
        return {**claim, "status": {**claim["status"], ENDS_WITH: origin_text(own.origin)}}
    return {**claim, "status": {**claim["status"], ENDS_WITH: ""}} if is_marked and not _has_policy(workload) else claim


def _has_policy(workload: Obj) -> bool:
    return bool(workload["spec"].get("claimsEndWithWorkload") or workload["spec"].get("claimsEndWithReplica"))
