"""A holder tells the committee what it holds, at each change and at the cadence of its renewals.

A member that hears a holder gives the replica's keys to no other node (:mod:`veil.secrecy.placement.committee.holders`). So while
so many members answer that the others cannot reach the threshold, the holder knows that no other node can get its replicas. The
committee then *guards* them.

The home nodes of a workload that was sealed without shares are told of its replicas too, and of no others. Any of them can give
its keys, so they guard it only while all of them answer (:mod:`veil.secrecy.placement.rules.home`).
"""

from collections.abc import Iterable
from dataclasses import dataclass, field
from typing import NamedTuple

from veil.base.types import ObjectId, PeerId, ReplicaKey
from veil.model.store.journal import Binding
from veil.model.wire.placement.holders import HELD_MAX, EndorsedHolding, HoldingHeard, digest_of, name_of
from veil.model.wire.placement.rounds import Leaf
from veil.secrecy.placement.effects import AnnounceHolding, Effects
from veil.secrecy.placement.gate.claims import ReplicaClaim, workload_of
from veil.secrecy.placement.local import Local
from veil.secrecy.placement.rules.eligibility import is_guarded_at_home
from veil.secrecy.placement.winner.endorsements import claim_of

NEVER_S = float("-inf")


@dataclass(slots=True)
class _Member:
    """Holds what one member was told. Times are monotonic."""

    proofs: frozenset[bytes] | None = None
    """The proofs that it should have; None if it is to get the whole list."""
    names: frozenset[bytes] = frozenset()
    """The names of their claims. A new signature changes a name, but is sent only with the next regular announcement."""
    sent_s: float = NEVER_S
    is_sure: bool = False
    """True if it has agreed to the last announcement."""
    agreed_s: float = NEVER_S
    """When the newest announcement that it agreed to was sent."""
    unbroken_since_s: float = NEVER_S
    """Since when it has counted this node as a holder without a break."""
    has_probed: bool = False
    freed: list[Leaf] = field(default_factory=list)
    succeeded: list[Leaf] = field(default_factory=list)
    """``freed`` and ``succeeded`` hold the leaves that the member has not confirmed yet."""


class _Homes(NamedTuple):
    """Says which home nodes hear of a workload's replicas, and whether they guard it."""

    peers: tuple[PeerId, ...] = ()
    are_guards: bool = False


class Announcements:
    """Decides what to tell which member when, and what their answers mean."""

    def __init__(self, local: Local) -> None:
        self.local = local
        self._members: dict[PeerId, _Member] = {}
        self._since_s: dict[ReplicaKey, tuple[_Homes, float]] = {}
        """When each replica was first announced to those that guard it now."""
        self._homes: dict[bytes, _Homes] = {}
        """Caches each workload's home nodes until the view changes."""
        self._told_homes: set[PeerId] = set()
        """The home nodes that were told of a replica. They stay, so that they also hear of its end."""
        self._unbroken_since_s = NEVER_S
        self._moving: list[Binding] = []

    def due(self, bindings: Iterable[Binding], moving: Iterable[Binding] = ()) -> Effects:
        """Returns the announcements that are due; ``bindings`` are all that this node wants to keep, ``moving`` the others."""
        now = self.local.now()
        kept = list(bindings)[:HELD_MAX]
        self._moving = list(moving)[: HELD_MAX - len(kept)]
        self._note_kept(kept, now)
        self._told_homes.update(*(self._homes_of(binding.object_id).peers for binding in (*kept, *self._moving)))
        committee = self.local.committee()
        self._members = {peer: self._members.get(peer) or _Member() for peer in sorted(committee | self._told_homes)}
        proofs = frozenset(binding.bound for binding in kept)
        effects: Effects = []
        for peer, member in self._members.items():
            if peer in committee:
                effects += [self._announce(peer, kept, self._moving)] if self._is_due(member, proofs, self._moving) else []
            else:
                effects += self._tell_home(peer, kept)
        return effects

    def view_changed(self) -> None:
        self._homes = {}
        self._told_homes.intersection_update(self.local.view.nodes().members)

    def is_guarded_at_home(self, key: ReplicaKey) -> bool:
        return self._homes_of(key.object_id).are_guards

    def _note_kept(self, kept: list[Binding], now: float) -> None:
        before = self._since_s
        self._since_s = {}
        for binding in kept:
            homes = self._homes_of(binding.object_id)
            guards = homes if homes.are_guards else _Homes()
            earlier = before.get(binding.key)
            self._since_s[binding.key] = earlier if earlier is not None and earlier[0] == guards else (guards, now)

    def _homes_of(self, object_id: bytes) -> _Homes:
        if object_id not in self._homes:
            view = self.local.view
            workload = workload_of(view, object_id)
            if workload is not None and workload.unshared:
                self._homes[object_id] = _Homes(view.homes(ObjectId(object_id)), is_guarded_at_home(view, workload))
            else:
                self._homes[object_id] = _Homes()
        return self._homes[object_id]

    def _tell_home(self, home: PeerId, kept: list[Binding]) -> Effects:
        """Returns the announcement that is due for a home node outside the committee."""
        kept = [binding for binding in kept if home in self._homes_of(binding.object_id).peers]
        moving = [binding for binding in self._moving if home in self._homes_of(binding.object_id).peers]
        proofs = frozenset(binding.bound for binding in kept)
        return [self._announce(home, kept, moving)] if self._is_due(self._members[home], proofs, moving) else []

    def _hearers_of(self, leaf: Leaf) -> set[PeerId]:
        return self.local.committee().union(self._homes_of(leaf.object_id).peers)

    def _is_due(self, member: _Member, proofs: frozenset[bytes], moving: list[Binding]) -> bool:
        """True if the member gets an announcement now.

        An empty one is repeated until the member has it, or until a lease has passed since the last one that it agreed to.
        """
        now = self.local.now()
        settings = self.local.settings
        if member.has_probed or member.proofs not in (None, proofs):
            return True
        is_unsure = not member.is_sure and now < member.agreed_s + settings.lease_s
        pause_s = settings.renew_s * (settings.quiet_renewals if member.is_sure and not moving else 1)
        return (bool(proofs or moving or member.freed) or is_unsure) and now >= member.sent_s + pause_s

    def _announce(self, peer: PeerId, kept: list[Binding], moving: list[Binding]) -> AnnounceHolding:
        member = self._members[peer]
        claims: dict[bytes, ReplicaClaim] = {}
        for binding in [*kept, *moving]:
            claim = claim_of(binding)
            claims[name_of(binding.bound, claim.endorsements)] = claim
        is_whole = member.proofs is None or not claims
        before = frozenset() if is_whole else member.names
        added = [claims[name] for name in sorted(claims.keys() - before)]
        holding = EndorsedHolding(
            whole=is_whole,
            added=tuple(claim.bound for claim in added),
            dropped=tuple(sorted(before - claims.keys())),
            digest=digest_of(claims),
            freed=tuple(member.freed),
            succeeded=tuple(member.succeeded),
            endorsements=tuple(claim.endorsements for claim in added),
            moving=tuple(name_of(binding.bound, claim_of(binding).endorsements) for binding in moving),
        )
        member.proofs = frozenset(binding.bound for binding in kept)
        member.names = frozenset(claims)
        member.sent_s = self.local.now()
        member.is_sure = False
        member.has_probed = False
        return AnnounceHolding(peer, holding, member.sent_s)

    def free(self, leaf: Leaf) -> None:
        """Tells all members, until they answer, that a replica which runs at most once may be placed again."""
        for peer in self._hearers_of(leaf).intersection(self._members):
            member = self._members[peer]
            member.freed = [*member.freed, leaf][-HELD_MAX:]
            member.sent_s = NEVER_S

    def note_success(self, leaf: Leaf) -> None:
        """Tells all members, until they answer, that a replica which runs at most once has succeeded."""
        for peer in self._hearers_of(leaf):
            member = self._members.setdefault(peer, _Member())
            if leaf not in member.succeeded:
                member.succeeded = [*member.succeeded, leaf][-HELD_MAX:]
                member.sent_s = NEVER_S

    def on_probe(self, sender: PeerId) -> None:
        """Makes the whole list due for a member that probes this node."""
        if (member := self._members.get(sender)) is not None:
            member.proofs = None
            member.has_probed = True

    def on_heard(self, announcement: AnnounceHolding, answer: HoldingHeard) -> None:
        """Handles a member's answer to an announcement."""
        member = self._members.get(announcement.peer)
        if member is None:
            return
        member.freed = [leaf for leaf in member.freed if leaf not in announcement.holding.freed]
        if not answer.agrees:
            member.proofs = None
            return
        member.succeeded = [leaf for leaf in member.succeeded if leaf not in announcement.holding.succeeded]
        if self.local.now() >= self._committee_guards_until_s():
            self._unbroken_since_s = self.local.now()
        if self.local.now() >= member.agreed_s + self.local.settings.holder_silent_s:
            member.unbroken_since_s = self.local.now()
        member.agreed_s = max(member.agreed_s, announcement.sent_s)
        member.is_sure = member.agreed_s == member.sent_s

    def guarded_until_s(self, key: ReplicaKey) -> float:
        """Returns until when so many of its guards count this node as a holder that the others cannot give a key away."""
        if not self.is_guarded_at_home(key):
            return self._committee_guards_until_s()
        return min((home.agreed_s for home in self._home_guards(key)), default=NEVER_S) + self.local.settings.holder_silent_s

    def _home_guards(self, key: ReplicaKey) -> list[_Member]:
        return [self._members.get(peer, _Member()) for peer in self._homes_of(key.object_id).peers]

    def _committee_guards_until_s(self) -> float:
        if self.local.epoch is None:
            return NEVER_S
        epoch = self.local.epoch.key_epoch
        agreed_s = sorted(self._members.get(PeerId(peer), _Member()).agreed_s for peer in epoch.committee)
        return agreed_s[epoch.threshold - 1] + self.local.settings.holder_silent_s

    def guarded_since_s(self, key: ReplicaKey) -> float:
        """Returns since when, without a break, no other node can have got the replica's keys; infinite if one may now."""
        if key not in self._since_s or self.local.now() >= self.guarded_until_s(key):
            return float("inf")
        guards, since_s = self._since_s[key]
        if not guards.are_guards:
            return max(since_s, self._unbroken_since_s)
        return max([since_s, *(home.unbroken_since_s for home in self._home_guards(key))])
