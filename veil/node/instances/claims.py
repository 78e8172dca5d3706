"""The node that runs a replica finds its claims on the chain: their directories, and whether a program may start on them."""

from collections import defaultdict
from collections.abc import Callable, Collection, Iterator, Mapping
from dataclasses import dataclass, field
from typing import Any

from veil.agent.status import WAITING_FOR_CLAIM
from veil.agent.volumes.data_directories import KeptData
from veil.agent.volumes.directories import ClaimDirectory
from veil.manifest.kubernetes.volume_claims import ONE_POD
from veil.store.deleted_claims import deleted_claim, deleted_claims
from veil.store.envelopes import envelope_of
from veil.store.journal import Binding
from veil.store.projection import Projection
from veil.types import ReplicaKey
from veil.wire.claims import address_in, claim_name, home_name
from veil.wire.objects import KINDS, Envelope, object_id
from veil.wire.placement.rounds import InstanceStatus
from veil.wire.steering import NOT_FETCHED, same_place

_CLAIM = KINDS["PersistentVolumeClaim"]


@dataclass(frozen=True, slots=True)
class LocalNode:
    """Holds what this node knows of itself."""

    place: str = ""
    opened_size: Callable[[bytes], int] = lambda sealed: 0
    """Returns a claim's size that was sealed to this node; 0 for one that was not."""
    said: Callable[[ReplicaKey], InstanceStatus | None] = lambda key: None
    """Returns what the agent last said of a replica."""


NOWHERE = LocalNode()
"""A node that has no claim."""


@dataclass(slots=True)
class FoundClaims:
    """Holds what the chain says of one replica's claims."""

    directories: dict[str, ClaimDirectory] = field(default_factory=dict)
    """By volume. One that is missing has the directory that its template names."""
    are_here: bool = True
    """True if all are on this node, and no restore is replacing one."""
    are_ending: bool = False
    """True if one was deleted, and waits for the replica."""
    are_gone: bool = False
    """True if one has no directory any more: a container that restarted would get an empty one."""


def find_claims(binding: Binding, template: Mapping[str, Any], projection: Projection, node: LocalNode) -> FoundClaims:
    """Returns the claims of a replica that is bound here."""
    found, workload = FoundClaims(), _envelope(projection, KINDS["Workload"], binding.namespace, binding.workload)
    if workload is not None and workload.steering.ordered:
        place, is_held = workload.steering.place(binding.replica), binding.replica in workload.steering.restoring
        found.are_here = not is_held and (place in ("", NOT_FETCHED) or same_place(place, node.place))
    for volume, asked in _claim_volumes(template):
        if "name" in asked:
            name, claim = str(asked["name"]), _named(projection, binding.namespace, asked)
        elif workload is not None and workload.steering.by_claims:
            name = claim_name(volume, binding.workload, binding.replica)
            claim = _own(projection, workload, name, len(volume))
            found.are_gone |= claim is None or not claim.steering.place(0)
        else:
            continue
        row = projection.object(_CLAIM, object_id(binding.namespace, name))
        is_present = claim is not None and claim == _envelope(projection, _CLAIM, binding.namespace, name)
        if claim is not None:
            found.directories[volume] = ClaimDirectory(_path(claim, projection), node.opened_size(claim.steering.size))
            is_present = is_present and same_place(claim.steering.place(0), node.place) and not claim.steering.restoring
        found.are_here &= is_present
        found.are_ending |= row is not None and row.deleting
    return found


def _path(claim: Envelope, projection: Projection) -> str:
    return address_in(claim).path(projection.life(claim.object_id).line)


def _named(projection: Projection, namespace: str, asked: Mapping[str, Any]) -> Envelope | None:
    """Returns the claim that a template was sealed with, and no other of that name: a program may outlast its deletion."""
    deleted = deleted_claim(projection, namespace, str(asked["name"]))
    candidates = (_envelope(projection, _CLAIM, namespace, str(asked["name"])), deleted.envelope if deleted else None)
    return next((one for one in candidates if one is not None and one.uid.hex() == asked.get("uid")), None)


def _own(projection: Projection, workload: Envelope, name: str, volume_chars: int) -> Envelope | None:
    """Returns a replica's own claim, unless it may be about to end with an earlier StatefulSet of that name."""
    claim = _envelope(projection, _CLAIM, workload.namespace, name)
    ends_with = claim.steering.ends_with if claim is not None else None
    return None if ends_with is not None and ends_with[1] == volume_chars and ends_with[0] != workload.uid else claim


def _envelope(projection: Projection, kind: int, namespace: str, name: str) -> Envelope | None:
    row = projection.object(kind, object_id(namespace, name))
    envelope = envelope_of(row) if row is not None and row.envelope else None
    return projection.with_annex(envelope) if envelope is not None else None


def _claim_volumes(template: Mapping[str, Any]) -> Iterator[tuple[str, Mapping[str, Any]]]:
    """Passes over a malformed volume: the agent refuses that template, and has to hear of all others."""
    volumes = template.get("volumes") or ()
    return ((str(one["name"]), one["claim"]) for one in volumes if "name" in one and isinstance(one.get("claim"), dict))


def kept_out(
    bound: Collection[tuple[Binding, Mapping[str, Any]]], going_on: Collection[ReplicaKey], node: LocalNode
) -> set[ReplicaKey]:
    """Returns the replicas that wait for another one to leave a claim, of those that are ``bound`` here with these templates.

    One program at a time has a claim that is ReadWriteOncePod. A replica's own claim is also kept from the replica of that number
    of a deleted StatefulSet, which may still be ending.
    """
    users, is_sole = defaultdict[tuple[str, str], list[Binding]](list), set[tuple[str, str]]()
    successions = defaultdict[tuple[bytes, int], list[Binding]](list)
    for binding, template in bound:
        said = node.said(binding.key)
        if binding.state == "reserved" or (said is not None and said.phase in ("Succeeded", "Failed")):
            continue
        volumes = dict(_claim_volumes(template))
        for name in {str(one.get("name") or claim_name(its, binding.workload, binding.replica)) for its, one in volumes.items()}:
            users[binding.namespace, name].append(binding)
        is_sole |= {(binding.namespace, str(one["name"])) for one in volumes.values() if one.get(ONE_POD) and "name" in one}
        if any("name" not in one for one in volumes.values()):
            successions[binding.object_id, binding.replica].append(binding)
    rivals = [[one.key for one in group] for group in (*(users[one] for one in is_sole), *successions.values())]
    return {key for keys in rivals if len(keys) > 1 for key in set(keys) - {_holder(keys, going_on, node)}}


def _holder(rivals: Collection[ReplicaKey], going_on: Collection[ReplicaKey], node: LocalNode) -> ReplicaKey | None:
    """Returns the one that has the claim, or gets it. Until the agent has looked at all after a restart, none starts."""
    statuses = {key: node.said(key) for key in sorted(rivals)}
    running = [key for key, said in statuses.items() if key not in going_on or (said is not None and said.phase == "Running")]
    if running or None in statuses.values():
        return next(iter(running), None)
    return min(statuses, key=lambda key: (said := statuses[key]) is not None and said.reason == WAITING_FOR_CLAIM)


def kept_data(projection: Projection, place: str = "") -> KeptData:
    """Returns which data the chain wants nodes to keep, and which of it is at ``place``."""
    workloads, claims = (filter(None, map(envelope_of, projection.objects(kind))) for kind in (KINDS["Workload"], _CLAIM))
    deleted = list(deleted_claims(projection))
    wanted = [*claims, *(one.envelope for one in deleted if one.is_held)]
    named = {_path(claim, projection) for claim in wanted}
    here = {_path(claim, projection) for claim in wanted if place and same_place(claim.steering.place(0), place)}
    homes = {home_name(one.object_id, one.uid.hex(), projection.life(one.object_id).line) for one in workloads}
    homes |= {path.partition("/")[0] for path in named}
    expired = frozenset(_path(one.envelope, projection) for one in deleted) - named
    return KeptData(homes=frozenset(homes), expired=expired, here=frozenset(here))
