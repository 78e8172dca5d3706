"""Plans what one commit asks of the cluster: which objects to make, change, leave alone, hand over and remove. It is pure.

A sync only ever removes what its inventory names and what still carries its mark, and nothing that another source of the
namespace describes in its newest commit. So the inventory names an object before it is first written. A commit that would remove
all, or most of several, or a workload with its claims, does nothing until a person agrees. Some objects are never removed
(:mod:`veil.features.gitops.retention`).
"""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import NamedTuple

from veil.base.types import Obj
from veil.features.gitops.hooks import STORED_PREFIX, is_hook
from veil.features.gitops.owner import Identity, is_owned, owner_of
from veil.features.gitops.retention import is_left_alone, why_confirmed, why_kept
from veil.model.manifest.git_sources import FROM_GIT
from veil.model.manifest.withheld import spec_without, withheld_from

SEVERAL = 4
"""From so many objects on, removing most of them needs a confirmation."""

REMOVED_SHARE_MAX = 0.5
"""What share of several objects a commit may remove without a confirmation."""

ABOUT_TO_BE_MADE = ""
"""This is the placeholder for a uid that is not known yet."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Neighbour:
    """Describes another source of the namespace.

    ``describes`` has the objects of its newest commit, or is None if that cannot be read.
    """

    name: str
    describes: frozenset[Identity] | None = None


class DescribedObject(NamedTuple):
    """Holds an object that the commit describes."""

    obj: Obj
    """This is the object as the commit has it."""
    shown: Obj
    """This is the stored object as the API would show it once ``obj`` is applied: see :mod:`veil.features.gitops.sync.trials`."""
    digest: str = ""
    """This is the digest of ``obj``."""
    written_as: str = ""
    """This is the kind that the commit has, if that shares its names with others."""
    is_left_out: bool = False
    """True if a mark keeps the object from being written. If it is stored, it stays."""
    file: str = ""
    line: int = 0
    unit: str = ""
    random: tuple[tuple[tuple[str, ...], object], ...] = ()
    """See :mod:`veil.features.gitops.build.random_values`."""


class Left(NamedTuple):
    """Names an object of the commit that another source keeps."""

    identity: Identity
    neighbour: str


@dataclass(frozen=True, slots=True, kw_only=True)
class Facts:
    """Holds what a plan is made from."""

    uid: str
    """This is the source's own uid."""
    wanted: Mapping[Identity, DescribedObject]
    """Holds the commit's objects, in the order in which they are applied."""
    live: Mapping[Identity, Obj]
    """Holds the stored objects: those that are wanted or in the inventory, and perhaps more."""
    inventory: Mapping[Identity, str] = field(default_factory=dict)
    """Holds the uids of the applied objects, from the status; ABOUT_TO_BE_MADE for an object that may have been applied."""
    digests: Mapping[Identity, str] = field(default_factory=dict)
    """Holds the digests of what was applied, as the repository described it then."""
    neighbours: Mapping[str, Neighbour] = field(default_factory=dict)
    """Holds the namespace's other sources by uid."""
    is_new: bool = True
    """True if the commit was not applied as a whole before."""


@dataclass(frozen=True, slots=True, kw_only=True)
class SyncPlan:
    """Says what a sync does, in the order of the commit."""

    create: tuple[Obj, ...] = ()
    change: tuple[Obj, ...] = ()
    annotate: tuple[Obj, ...] = ()
    """Holds stored objects with new annotations. This node cannot read all of them, so an apply would replace containers."""
    hooks: frozenset[Identity] = frozenset()
    """Names the objects that only an event writes. Each run is another object, so the inventory has no uid for them."""
    drifted: tuple[Identity, ...] = ()
    """Names the objects of ``create`` and ``change`` that are not as they were applied."""
    unchanged: Mapping[Identity, str] = field(default_factory=dict)
    """Holds the uids of the objects that stay as they are."""
    claimed: Mapping[Identity, str] = field(default_factory=dict)
    """Holds the objects to be written that the inventory does not name as they are, each with its uid or ABOUT_TO_BE_MADE."""
    left: tuple[Left, ...] = ()
    left_alone: tuple[Identity, ...] = ()
    """Names the objects that are not written because of a mark."""
    remove: Mapping[Identity, str] = field(default_factory=dict)
    """Holds the objects to remove, each with the uid that it must still have."""
    waiting: Mapping[Identity, str] = field(default_factory=dict)
    """Holds the objects to remove unless the sources in ``unread`` describe them, each with its uid."""
    unread: tuple[str, ...] = ()
    """Holds neighbours whose newest commit cannot be read."""
    handed_over: tuple[Identity, ...] = ()
    kept: Mapping[Identity, str] = field(default_factory=dict)
    """Holds the objects that leave the inventory and stay, each with the reason."""
    guarded: Mapping[Identity, str] = field(default_factory=dict)
    """Holds the objects of ``remove`` and ``waiting`` that go only if a person agrees, each with the reason."""
    needs_confirmation: bool = False
    """True if a person has to agree before anything is done: the removals are many, or some are ``guarded``."""


def contested(facts: Facts) -> frozenset[str]:
    """Returns the uids of the neighbours whose newest commit affects the plan. Only these are worth a fetch."""
    owners = (_other_owner(facts, identity) for identity in facts.wanted)
    return frozenset(facts.neighbours) if _candidates(facts) else frozenset(uid for uid in owners if uid)


def plan(facts: Facts) -> SyncPlan:
    """Compares the commit with the cluster. The neighbours that :func:`contested` names must have been read."""
    create = []
    change = []
    annotate = []
    drifted = []
    left = []
    claimed = {}
    hooks = set()
    left_alone = _left_alone(facts)
    unchanged = {identity: uid for identity, uid in _applied(facts).items() if identity in left_alone}
    for identity, wanted in facts.wanted.items():
        if identity in left_alone:
            continue
        live = facts.live.get(identity)
        owner = _other_owner(facts, identity)
        if owner and _may_describe(facts.neighbours[owner], identity):
            left.append(Left(identity, facts.neighbours[owner].name))
            continue
        if live is None or is_hook(wanted.obj):
            if is_hook(wanted.obj):
                hooks.add(identity)
                unchanged[identity] = ABOUT_TO_BE_MADE
            else:
                create.append(wanted.obj)
                drifted.append(identity)
            if facts.inventory.get(identity) != ABOUT_TO_BE_MADE:
                claimed[identity] = ABOUT_TO_BE_MADE
            continue
        shown = wanted.shown
        live_annotations = _annotations(live)
        wanted_annotations = _annotations(shown)
        if _differs(shown, live, is_new=_is_new(facts, identity)):
            change.append(wanted.obj)
            drifted.append(identity)
        elif live_annotations != wanted_annotations and not (
            withheld_from(live) and {**live_annotations, FROM_GIT: ""} == {**wanted_annotations, FROM_GIT: ""}
        ):
            if withheld_from(live):
                annotate.append({**live, "metadata": {**live["metadata"], "annotations": wanted_annotations}})
            else:
                change.append(wanted.obj)
            # A node that takes over may lack the annotations of the one before.
            if any(wanted_annotations.get(name) != text for name, text in live_annotations.items() if name != FROM_GIT):
                drifted.append(identity)
        else:
            unchanged[identity] = _uid(live)
            continue
        if not _is_in_inventory(facts, identity, live):
            claimed[identity] = _uid(live)
    remove = {}
    waiting = {}
    kept = {}
    handed_over = []
    unread = tuple(neighbour.name for neighbour in facts.neighbours.values() if neighbour.describes is None)
    for identity, uid in _candidates(facts).items():
        if any(identity in (neighbour.describes or ()) for neighbour in facts.neighbours.values()):
            handed_over.append(identity)
        elif why := why_kept(facts.live[identity]):
            kept[identity] = why
        elif unread:
            waiting[identity] = uid
        else:
            remove[identity] = uid
    guarded = {identity: why for identity in (*remove, *waiting) if (why := why_confirmed(facts.live[identity]))}
    return SyncPlan(
        create=tuple(create),
        change=tuple(change),
        annotate=tuple(annotate),
        hooks=frozenset(hooks),
        drifted=tuple(drifted),
        unchanged=unchanged,
        claimed=claimed,
        left=tuple(left),
        left_alone=tuple(sorted(left_alone)),
        remove=remove,
        waiting=waiting,
        unread=unread if waiting else (),
        handed_over=tuple(handed_over),
        kept=kept,
        guarded=guarded,
        needs_confirmation=bool(guarded) or _are_many(sum(not holds_hooks(identity) for identity in (*remove, *waiting)), facts),
    )


def holds_hooks(identity: Identity) -> bool:
    """True for a Secret in which a sync keeps delete hooks."""
    return identity[0] == "Secret" and identity[2].startswith(STORED_PREFIX)


def _left_alone(facts: Facts) -> set[Identity]:
    return {
        identity
        for identity, wanted in facts.wanted.items()
        if wanted.is_left_out or is_left_alone(wanted.obj, facts.live.get(identity))
    }


def _differs(shown: Obj, live: Obj, *, is_new: bool) -> bool:
    """True if spec or labels of the object as it would be shown differ from those of ``live``.

    What this node cannot read of ``live`` is no drift: writing it again would replace every container. Such fields are compared
    only if the repository has changed the object (``is_new``).
    """
    unread = frozenset[str]() if is_new else withheld_from(live)
    return _compared_parts(shown, unread) != _compared_parts(live, unread)


def _is_new(facts: Facts, identity: Identity) -> bool:
    """True if the commit describes the object differently than when it was applied."""
    digest = facts.wanted[identity].digest
    return facts.is_new and not (digest and digest == facts.digests.get(identity))


def _compared_parts(obj: Obj, unread: frozenset[str]) -> tuple[object, object]:
    return spec_without(unread, obj) if unread else obj.get("spec") or {}, obj["metadata"].get("labels") or {}


def _annotations(obj: Obj) -> Mapping[str, str]:
    return obj["metadata"].get("annotations") or {}


def _other_owner(facts: Facts, identity: Identity) -> str:
    live = facts.live.get(identity)
    return owner_of(live, facts.neighbours, identity) if live is not None else ""


def _may_describe(neighbour: Neighbour, identity: Identity) -> bool:
    return neighbour.describes is None or identity in neighbour.describes


def _candidates(facts: Facts) -> dict[Identity, str]:
    """Returns the stored objects that this source has applied and that the commit lacks, each with its uid."""
    return {identity: uid for identity, uid in _applied(facts).items() if identity not in facts.wanted}


def _applied(facts: Facts) -> dict[Identity, str]:
    """Returns the objects of the inventory that still exist and are this source's, each with its uid.

    The mark alone is not enough, because people export manifests and apply them again.
    """
    stored = {identity: live for identity in facts.inventory if (live := facts.live.get(identity)) is not None}
    return {
        identity: _uid(live)
        for identity, live in stored.items()
        if _is_in_inventory(facts, identity, live) and is_owned(live, facts.uid, identity)
    }


def _is_in_inventory(facts: Facts, identity: Identity, live: Obj) -> bool:
    """True if the inventory has this object with its uid, or as about to be made."""
    return facts.inventory.get(identity) in (ABOUT_TO_BE_MADE, _uid(live))


def _uid(live: Obj) -> str:
    return str(live["metadata"].get("uid", ""))


def _are_many(removed: int, facts: Facts) -> bool:
    """True if the removals need a confirmation.

    One object that is replaced by others was renamed. Several that are all replaced may come from a wrong path.
    """
    if not removed:
        return False
    removable = sum(
        identity in facts.wanted or not why_kept(facts.live[identity])
        for identity in _applied(facts)
        if not holds_hooks(identity)
    )
    is_empty = all(wanted.is_left_out for wanted in facts.wanted.values())
    return (
        is_empty or (removed > 1 and removed == removable) or (removable >= SEVERAL and removed > removable * REMOVED_SHARE_MAX)
    )
