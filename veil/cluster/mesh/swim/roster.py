"""Keeps the state of every other member, and applies membership claims to it.

A member speaks for itself: only what it signed raises its incarnation. Others accuse it, each under their own signature, at
exactly the incarnation that it signed last: an accusation of the future would let a liar push the incarnation to the end of its
range, and one of the past is refuted already. Incarnations follow the clock (they begin at the Unix time in seconds), so a
restarted member outbids its earlier incarnations without a journal. An incarnation far ahead of the clock is refused.

No member is dead before k distinct members say so. Nodes are cheap, so that is not enough (:meth:`Roster.is_dead`): a member with
a connection to the accused goes by its own ping, and one without counts the accusers' organisations.

A member that was never heard of cannot be accused, as happens when a cluster restarts without it. Each member gives it up by
itself (:meth:`Roster.give_up_unheard`), and tells nobody.

Small members are often away and hear badly. They do not count towards k, and only the accused heeds their accusations.
"""

import math
import random
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from typing import Literal

from veil.base.types import PeerId
from veil.cluster.mesh.messages import Statement
from veil.cluster.mesh.ports import Member, PeerState
from veil.cluster.mesh.swim.statements import Signatory
from veil.cluster.mesh.swim.suspicion import Suspicion
from veil.errors import SignatureInvalid, WireInvalid
from veil.model.wire.signed import Signed

INCARNATION_AHEAD_MAX_S = 86_400
"""How far ahead of this member's clock an incarnation may be: skewed clocks pass, the end of the range does not."""

ACCUSERS_MAX = 8
"""How many suspicions of one member are kept, and how many declarations of its death.

A full list still accepts an accuser from an organisation that it lacks, until it has DEATH_ACCUSERS_MAX organisations. Otherwise
one organisation's nodes could fill it, and keep out the others that :meth:`Roster.is_dead` counts.
"""

DEATH_ACCUSERS_MAX = 3
"""The most accusers, and the most organisations among them, that it takes to declare a member dead."""

UNHEARD_MAX_S = 60.0
"""How long a member waits for another of which none has heard: twice the time that a member gets to start."""

DRAWS = 4
"""How many members are drawn for each one wanted, before all are looked at.

With three of four up, that is nearly always enough.
"""


def accusers_for_death(members: int) -> int:
    """Returns how many of so many ``members`` have to agree that one is dead."""
    return min(DEATH_ACCUSERS_MAX, members // 2 + 1)


@dataclass(slots=True, kw_only=True)
class RosterEntry:
    """Holds what this member knows of one other member, the peer. ``incarnation`` 0 means that it was never heard of."""

    peer: PeerId
    state: PeerState = PeerState.SUSPECT
    incarnation: int = 0
    metadata: bytes = b""
    is_small: bool = False
    allowed_s: float = 0.0
    """When :meth:`Roster.allow` added the peer. A failed connection counts against a new peer only some time after that."""
    link: Literal["none", "failed", "up", "cut"] = "none"
    """The connection to the peer: not tried yet, tried in vain, there, or ended and not made again."""
    met: bool = False
    """True if it has ever sent anything. A peer that has not read the registry yet ends the connection and says nothing."""
    direct: Literal["heard", "asked", "silent"] = "heard"
    """What has happened since its last frame: nothing was asked, a ping is on its way, or a ping got no answer."""
    own: Signed | None = None
    """Its newest claim of itself, to be passed on."""
    suspects: dict[PeerId, Signed] = field(default_factory=dict)
    deaths: dict[PeerId, Signed] = field(default_factory=dict)
    suspicion: Suspicion | None = None

    def member(self) -> Member:
        return Member(peer=self.peer, state=self.state, incarnation=self.incarnation, metadata=self.metadata)

    def accusations(self) -> tuple[Signed, ...]:
        """Returns the accusations that the subject must hear to be able to refute them."""
        return (*self.deaths.values(), *self.suspects.values())

    def renew(self, claim: Statement, signed: Signed) -> None:
        """Applies a claim that the member has made about itself, which voids everything said about its past."""
        self.incarnation = claim.incarnation
        self.own = signed
        self.suspects.clear()
        self.deaths.clear()
        self.suspicion = None
        self.direct = "heard"
        if claim.kind == "left":
            self.state = PeerState.LEFT
        else:
            self.state = PeerState.ALIVE
            self.metadata = claim.metadata


class Roster:
    """Holds all registered members but this one."""

    def __init__(self, signatory: Signatory) -> None:
        self.me = signatory.peer_id
        self.refused = 0
        """How many claims were forged, out of bounds or from strangers."""
        self._signatory = signatory
        self._entries: dict[PeerId, RosterEntry] = {}
        self._all: list[RosterEntry] = []
        self._organisations: Mapping[PeerId, str] = {}
        self._organisations_for_death = 2
        self._alone_s = math.inf
        """When this member last heard too few others to give an unheard one up; infinite before it has first looked."""
        self.is_small = False
        """True if this member is a small one."""
        self.small_count = 0
        """How many members are small, this one included."""

    def __iter__(self) -> Iterator[RosterEntry]:
        return iter(self._entries.values())

    def get(self, peer: PeerId) -> RosterEntry | None:
        return self._entries.get(peer)

    def allow(
        self, peers: Iterable[PeerId], now_s: float, organisations: Mapping[PeerId, str], small: Collection[PeerId] = ()
    ) -> tuple[list[PeerId], list[PeerId]]:
        """Registers exactly ``peers``. Returns those that are new, and those that are gone."""
        # In their order: a set's differs from process to process, and a simulation shall replay in another one.
        wanted = {peer: None for peer in peers if peer != self.me}
        gone = [peer for peer in self._entries if peer not in wanted]
        new = [peer for peer in wanted if peer not in self._entries]
        for peer in gone:
            del self._entries[peer]
        for peer in new:
            self._entries[peer] = RosterEntry(peer=peer, allowed_s=now_s)
        self._all = list(self._entries.values())
        self._organisations = organisations
        self.is_small = self.me in small
        for entry in self._all:
            entry.is_small = entry.peer in small
        accusers = [peer for peer in (self.me, *wanted) if peer not in small]
        self.small_count = self.size - len(accusers)
        self._organisations_for_death = max(2, accusers_for_death(len(self._organisations_of(accusers))))
        return new, gone

    def _organisations_of(self, peers: Iterable[PeerId]) -> set[str]:
        return {self._organisations.get(peer, "") for peer in peers}

    def sample(self, rng: random.Random, count: int, fits: Callable[[RosterEntry], bool]) -> list[PeerId]:
        """Returns up to ``count`` random members that fit.

        Among many it draws instead of scanning, as it runs 5 times a second.
        """
        if len(self._all) > DRAWS * count:
            drawn = [entry.peer for entry in rng.sample(self._all, DRAWS * count) if fits(entry)]
            if len(drawn) >= count:
                return drawn[:count]
        fitting = [entry.peer for entry in self._all if fits(entry)]
        return rng.sample(fitting, min(count, len(fitting)))

    @property
    def size(self) -> int:
        """How many members are registered, this one included."""
        return len(self._entries) + 1

    @property
    def accusers_for_death(self) -> int:
        """k: a majority of the members that are not small, and DEATH_ACCUSERS_MAX at most."""
        return accusers_for_death(self.size - self.small_count)

    def is_dead(self, entry: RosterEntry) -> bool:
        """True if k members say so, and no single other organisation can have made it look so to this member.

        With a connection, its own ping has to have failed. Without one, the accusers have to include its own organisation, or
        several: a majority and at most DEATH_ACCUSERS_MAX.
        """
        if len(entry.deaths) < self.accusers_for_death:
            return False
        if entry.link == "up":
            return entry.direct == "silent"
        accusing = self._organisations_of((*entry.suspects, *entry.deaths))
        return self._organisations.get(self.me, "") in accusing or len(accusing) >= self._organisations_for_death

    def give_up_unheard(self, now_s: float) -> list[RosterEntry]:
        """Holds the members dead that nobody has heard of for UNHEARD_MAX_S, and returns them.

        Only time counts in which k members were alive, so a member that is cut off keeps waiting.
        """
        alive = (not self.is_small) + sum(entry.state is PeerState.ALIVE and not entry.is_small for entry in self)
        if alive < self.accusers_for_death or now_s < self._alone_s:
            self._alone_s = now_s
        unheard = (entry for entry in self if entry.incarnation == 0 and entry.state is PeerState.SUSPECT)
        given_up = [entry for entry in unheard if now_s - max(self._alone_s, entry.allowed_s) >= UNHEARD_MAX_S]
        for entry in given_up:
            entry.state = PeerState.DEAD
        return given_up

    def wait_anew(self) -> None:
        """Gives the unheard members their whole time again."""
        self._alone_s = math.inf

    def living(self) -> int:
        """Returns how many members are believed to be up, this one included."""
        return 1 + sum(entry.state in (PeerState.ALIVE, PeerState.SUSPECT) for entry in self)

    def linked(self) -> int:
        """Returns how many members this one is connected to, itself included."""
        return 1 + sum(entry.link == "up" for entry in self)

    def verify_if_new(self, signed: Signed, now_s: float) -> Statement | None:
        """Returns the verified claim if it says something new and its author may say it; else None.

        Whether it is new is decided first: most gossip is old, and a signature check costs 0.1 ms.
        """
        try:
            claim = self._signatory.read(signed)
            author = PeerId(signed.signer)
            subject = PeerId(claim.peer)
            if author not in self._entries and author != self.me:
                self.refused += 1
                return None
            about_itself = claim.kind in ("alive", "left")
            if about_itself != (author == subject) or claim.incarnation > now_s + INCARNATION_AHEAD_MAX_S:
                self.refused += 1
                return None
            if subject != self.me and not self._is_news(claim, author):
                return None
            self._signatory.check(signed)
        except WireInvalid, SignatureInvalid:
            self.refused += 1
            return None
        return claim

    def _is_news(self, claim: Statement, author: PeerId) -> bool:
        entry = self._entries.get(PeerId(claim.peer))
        if entry is None:
            return False
        if claim.kind == "alive":
            return claim.incarnation > entry.incarnation
        if claim.kind == "left":
            return claim.incarnation > entry.incarnation or (
                claim.incarnation == entry.incarnation and entry.state is not PeerState.LEFT
            )
        if claim.incarnation != entry.incarnation or entry.incarnation == 0:
            return False
        if entry.state in (PeerState.LEFT, PeerState.DEAD) or (author != self.me and self._entries[author].is_small):
            return False
        known = entry.suspects if claim.kind == "suspect" else entry.deaths
        if author in known or len(known) < ACCUSERS_MAX:
            return author not in known
        accusing = self._organisations_of(known)
        return len(accusing) < DEATH_ACCUSERS_MAX and self._organisations.get(author, "") not in accusing

    def signed_claims(self) -> tuple[Signed, ...]:
        """Returns all known claims, as their authors signed them: each subject's own claim before its accusations."""
        return tuple(signed for entry in self for signed in (entry.own, *entry.accusations()) if signed is not None)
