"""The node that runs a replica finds its claims on the chain: their directories, and whether a program may start on them."""

import re
from collections import defaultdict
from collections.abc import Callable, Collection, Iterator, Mapping
from dataclasses import dataclass, field
from typing import Any

from veil.base.types import ReplicaKey
from veil.host.agent.status import WAITING_FOR_CLAIM
from veil.host.agent.volumes.data_directories import KeptData
from veil.host.agent.volumes.directories import ClaimDirectory
from veil.model.manifest.kubernetes.volume_claims import KIND, ONE_POD
from veil.model.store.deleted_claims import deleted_claim, deleted_claims
from veil.model.store.envelopes import envelope_of
from veil.model.store.journal import Binding
from veil.model.store.projection import Projection
from veil.model.wire.aliases import is_alias, public_name_in
from veil.model.wire.claims import ClaimAddress, address_in, claim_name, home_name
from veil.model.wire.objects import KINDS, Envelope, object_id
from veil.model.wire.placement.rounds import InstanceStatus
from veil.model.wire.steering import NOT_FETCHED, same_place

_CLAIM = KINDS["PersistentVolumeClaim"]


@dataclass(frozen=True, slots=True)
class LocalNode:
    """Holds what this node knows of itself."""

    place: str = ""
    opened_size: Callable[[bytes], int] = lambda sealed: 0
    """Returns a claim's size that was sealed to this node; 0 for one that was not."""
    status_of: Callable[[ReplicaKey], InstanceStatus | None] = lambda key: None
    """Returns the agent's last status of a replica."""


NOWHERE = LocalNode()
"""Stands for a node that has no claim."""


@dataclass(slots=True)
class FoundClaims:
    """Holds what the chain says of one replica's claims."""

    directories: dict[str, ClaimDirectory] = field(default_factory=dict)
    """The directories by volume. A volume that is missing here has the directory that its template names."""
    are_here: bool = True
    """True if all claims are on this node, and no restore is replacing one."""
    are_ending: bool = False
    """True if a claim was deleted, and waits for the replica to end."""
    are_gone: bool = False
    """True if a claim has lost its directory: a container that restarted would get an empty one."""


def find_claims(binding: Binding, template: Mapping[str, Any], projection: Projection, node: LocalNode) -> FoundClaims:
    """Returns the claims of a replica that is bound here."""
    claims = FoundClaims()
    workload = _envelope(projection, KINDS["Workload"], binding.namespace, binding.workload)
    if workload is not None and workload.steering.ordered:
        place = workload.steering.place(binding.replica)
        is_held = binding.replica in workload.steering.restoring
        claims.are_here = not is_held and (place in ("", NOT_FETCHED) or same_place(place, node.place))
    for volume, reference in _claim_volumes(template):
        if "name" in reference:
            name = public_name_in(binding.aliases, KIND, str(reference["name"]))
            uid = str(reference.get("uid"))
            claim = _named_claim(projection, binding.namespace, name, uid)
        elif workload is not None and workload.steering.by_claims:
            name = public_name_in(binding.aliases, KIND, claim_name(volume, binding.name, binding.replica))
            uid = workload.uid.hex()
            claim = _own_claim(projection, workload, name, len(volume))
            claims.are_gone |= claim is None or not claim.steering.place(0)
        else:
            continue
        row = projection.object(_CLAIM, object_id(binding.namespace, name))
        is_present = claim is not None and claim == _envelope(projection, _CLAIM, binding.namespace, name)
        if claim is not None:
            claims.directories[volume] = ClaimDirectory(_path(claim, projection), node.opened_size(claim.steering.size))
            is_present = is_present and same_place(claim.steering.place(0), node.place) and not claim.steering.restoring
        elif is_alias(name) and re.fullmatch("[0-9a-f]{32}", uid):  # the template alone does not name its directory
            address = ClaimAddress(binding.namespace, name, bytes.fromhex(uid))
            claims.directories[volume] = ClaimDirectory(address.path(projection.life(binding.object_id).line), 0)
        claims.are_here &= is_present
        claims.are_ending |= row is not None and row.deleting
    return claims


def _path(claim: Envelope, projection: Projection) -> str:
    return address_in(claim).path(projection.life(claim.object_id).line)


def _named_claim(projection: Projection, namespace: str, name: str, uid: str) -> Envelope | None:
    """Returns the claim that a template was sealed with, and no other of that name: a program may outlast its deletion."""
    deleted = deleted_claim(projection, namespace, name)
    candidates = (_envelope(projection, _CLAIM, namespace, name), deleted.envelope if deleted else None)
    return next((claim for claim in candidates if claim is not None and claim.uid.hex() == uid), None)


def _own_claim(projection: Projection, workload: Envelope, name: str, volume_chars: int) -> Envelope | None:
    """Returns a replica's own claim, unless it may be about to end with an earlier StatefulSet of that name."""
    claim = _envelope(projection, _CLAIM, workload.namespace, name)
    ends_with = claim.steering.ends_with if claim is not None else None
    return None if ends_with is not None and ends_with[1] == volume_chars and ends_with[0] != workload.uid else claim


def _envelope(projection: Projection, kind: int, namespace: str, name: str) -> Envelope | None:
    row = projection.object(kind, object_id(namespace, name))
    envelope = envelope_of(row) if row is not None and row.envelope else None
    return projection.with_annex(envelope) if envelope is not None else None


def _claim_volumes(template: Mapping[str, Any]) -> Iterator[tuple[str, Mapping[str, Any]]]:
    """Yields the name and claim of each volume. A malformed one is skipped, so that only its own template fails, in the agent."""
    volumes = template.get("volumes") or ()
    return (
        (str(volume["name"]), volume["claim"]) for volume in volumes if "name" in volume and isinstance(volume.get("claim"), dict)
    )


def replicas_waiting_for_claims(
    bound: Collection[tuple[Binding, Mapping[str, Any]]], continuing: Collection[ReplicaKey], node: LocalNode
) -> set[ReplicaKey]:
    """Returns the replicas that wait for another one to leave a claim, of those that are ``bound`` here with these templates.

    One program at a time has a claim that is ReadWriteOncePod. A replica's own claim is also kept from the replica of that number
    of a deleted StatefulSet, which may still be ending.
    """
    users = defaultdict[tuple[str, str], list[Binding]](list)
    exclusive = set[tuple[str, str]]()
    successions = defaultdict[tuple[bytes, int], list[Binding]](list)
    for binding, template in bound:
        status = node.status_of(binding.key)
        if binding.state == "reserved" or (status is not None and status.phase in ("Succeeded", "Failed")):
            continue
        volumes = dict(_claim_volumes(template))
        names = set()
        for volume, claim in volumes.items():
            names.add(str(claim.get("name") or claim_name(volume, binding.name, binding.replica)))
            if claim.get(ONE_POD) and "name" in claim:
                exclusive.add((binding.namespace, str(claim["name"])))
        for name in names:
            users[binding.namespace, name].append(binding)
        if any("name" not in claim for claim in volumes.values()):
            successions[binding.object_id, binding.replica].append(binding)
    waiting: set[ReplicaKey] = set()
    for group in [users[full_name] for full_name in exclusive] + list(successions.values()):
        rivals = [binding.key for binding in group]
        if len(rivals) > 1:
            waiting |= set(rivals) - {_holder(rivals, continuing, node)}
    return waiting


def _holder(rivals: Collection[ReplicaKey], continuing: Collection[ReplicaKey], node: LocalNode) -> ReplicaKey | None:
    """Returns which of the competing replicas has the claim, or gets it.

    After a restart, none gets it until each has a status.
    """
    statuses = {key: node.status_of(key) for key in sorted(rivals)}
    running = [
        key for key, status in statuses.items() if key not in continuing or (status is not None and status.phase == "Running")
    ]
    if running or None in statuses.values():
        return next(iter(running), None)
    return min(statuses, key=lambda key: (status := statuses[key]) is not None and status.reason == WAITING_FOR_CLAIM)


def kept_data(projection: Projection, place: str = "") -> KeptData:
    """Returns which data the chain wants nodes to keep, and which of it is at ``place``."""
    workloads, claims = (filter(None, map(envelope_of, projection.objects(kind))) for kind in (KINDS["Workload"], _CLAIM))
    deleted = list(deleted_claims(projection))
    wanted = [*claims, *(claim.envelope for claim in deleted if claim.is_held)]
    named = {_path(claim, projection) for claim in wanted}
    here = {_path(claim, projection) for claim in wanted if place and same_place(claim.steering.place(0), place)}
    homes = {
        home_name(workload.object_id, workload.uid.hex(), projection.life(workload.object_id).line) for workload in workloads
    }
    homes |= {path.partition("/")[0] for path in named}
    expired = frozenset(_path(claim.envelope, projection) for claim in deleted) - named
    return KeptData(homes=frozenset(homes), expired=expired, here=frozenset(here))
