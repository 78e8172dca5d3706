"""Makes the PersistentVolumeClaims of a StatefulSet's replicas, and keeps them in step with its claim templates. Pure."""

from collections.abc import Mapping
from uuid import UUID

from veil.base.types import LABEL_WORKLOAD, Obj
from veil.model.kube_rules.quantity import parse_bytes
from veil.model.manifest.claims import STARTS_EMPTY, address_of, is_made, is_terminating, own_address, own_volumes
from veil.model.manifest.kubernetes.statefulsets import claim_metadata, claim_spec
from veil.model.manifest.kubernetes.volume_claims import KIND, size_of
from veil.model.manifest.schemas import API_VERSION
from veil.model.manifest.steering import (
    ENDS_WITH,
    ORIGIN,
    goes_by_claims,
    origin_of,
    origin_text,
)
from veil.model.store.readers import ObjectReader
from veil.model.wire.claims import ClaimAddress, address_at
from veil.model.wire.scalars import LABELS_MAX
from veil.secrecy.objects.claims.uses import claims_by_replica, instances_of, running_place


def new_claim(workload: Obj, address: ClaimAddress, store: ObjectReader) -> Obj:
    """Returns the claim for a replica's volume.

    Only the node that received the StatefulSet knows the template's labels. Other nodes copy them from the first claim.
    """
    labels = claim_metadata(workload, address.volume)["labels"]
    first_claim = store.find(KIND, address.namespace, own_address(workload, address.volume, 0).claim)
    if not labels and first_claim is not None and address_of(first_claim) == own_address(workload, address.volume, 0):
        labels = dict(list((first_claim["metadata"].get("labels") or {}).items())[: LABELS_MAX - 1])
        labels.pop(STARTS_EMPTY, None)  # that was decided for the first claim's data alone
    labels[LABEL_WORKLOAD] = address.owner
    return {
        "apiVersion": API_VERSION,
        "kind": KIND,
        "metadata": {"name": address.claim, "namespace": address.namespace, "labels": labels},
        "spec": claim_spec(workload, address.volume, own_volumes(workload)[address.volume]),
        "status": {ORIGIN: origin_text(address.origin)}
        | ({ENDS_WITH: origin_text(address.origin)} if _has_policy(workload) else {}),
    }


def lacking_claims(workload: Obj, store: ObjectReader) -> list[Obj]:
    """Returns the claims to write for the replicas that have a node, if the StatefulSet goes by its claims."""
    if not goes_by_claims(workload):
        return []
    to_write = []
    for address in directories_at(workload, running_places(workload, store)):
        if store.find(KIND, address.namespace, address.claim) is None:
            to_write.append(new_claim(workload, address, store))
    return to_write


def outdated_claims(workload: Obj, store: ObjectReader) -> list[Obj]:
    """Returns updated copies of the claims that have to grow with their template, or to follow the retention policy."""
    to_write = []
    for replica, claims in claims_by_replica(workload, store).items():
        addresses = [own_address(workload, volume, replica) for volume in own_volumes(workload)]
        by_name = {address.claim: address for address in addresses}
        for claim in claims:
            if not claim["spec"] or is_terminating(claim):
                continue
            address = by_name[claim["metadata"]["name"]]
            if (updated := _with_policy(_with_template_size(claim, workload, address), workload, address)) != claim:
                to_write.append(updated)
    return to_write


def spared_claims(live: Obj, spec: Obj, store: ObjectReader) -> list[Obj]:
    """Returns updated copies of the claims to exempt from the retention policy before a StatefulSet gets ``spec``.

    A new `whenScaled: Delete` would delete the claims that an earlier scaling has left, because `whenDeleted` has marked them.
    """
    if live["spec"].get("claimsEndWithReplica") or not spec.get("claimsEndWithReplica"):
        return []
    namespace = live["metadata"]["namespace"]
    uid = UUID(live["metadata"]["uid"]).bytes
    spared = []
    for claim in store.list(KIND, namespace):
        origin = None if is_terminating(claim) else origin_of(claim, ENDS_WITH)
        owner = address_at(namespace, claim["metadata"]["name"], origin) if origin else None
        if owner is not None and owner.uid == uid and owner.replica >= live["spec"]["replicas"]:
            spared.append({**claim, "status": {**claim["status"], ENDS_WITH: ""}})
    return spared


def running_places(workload: Obj, store: ObjectReader) -> dict[int, str]:
    """Returns the place of each wanted replica that has a node."""
    places = {}
    for instance in instances_of(workload, store):
        if instance["spec"]["replica"] < workload["spec"]["replicas"] and (place := running_place(instance)):
            places[instance["spec"]["replica"]] = place
    return places


def directories_at(workload: Obj, places: Mapping[int, str]) -> dict[ClaimAddress, str]:
    """Returns the place of each directory of the replicas in ``places``."""
    return {
        own_address(workload, volume, replica): places[replica] for replica in sorted(places) for volume in own_volumes(workload)
    }


def _with_template_size(claim: Obj, workload: Obj, address: ClaimAddress) -> Obj:
    """Returns the claim, grown to its template's size. A claim that its owner wrote keeps its size."""
    size = own_volumes(workload)[address.volume]
    if not is_made(claim) or parse_bytes(size) <= parse_bytes(size_of(claim["spec"])):
        return claim
    return {**claim, "spec": {**claim["spec"], "resources": {"requests": {"storage": size}}}}


def _with_policy(claim: Obj, workload: Obj, address: ClaimAddress) -> Obj:
    """Marks or unmarks the claim for the retention policy. As in Kubernetes, only claims of wanted replicas get the mark."""
    is_marked = origin_of(claim, ENDS_WITH) == address.origin
    if _has_policy(workload) and not is_marked and address.replica < workload["spec"]["replicas"]:
        return {**claim, "status": {**claim["status"], ENDS_WITH: origin_text(address.origin)}}
    return {**claim, "status": {**claim["status"], ENDS_WITH: ""}} if is_marked and not _has_policy(workload) else claim


def _has_policy(workload: Obj) -> bool:
    return bool(workload["spec"].get("claimsEndWithWorkload") or workload["spec"].get("claimsEndWithReplica"))
