"""SWIM with Lifeguard as a pure state machine: frames and time go in, frames and changes come out.

It owns no socket, clock or task. Its driver calls :meth:`Swim.receive` for each frame, :meth:`Swim.tick` when :meth:`Swim.wake_s`
has come, and carries out the effects it is given back. Time is in seconds, near the Unix epoch's (for incarnations) and never
goes back. Randomness is injected, so that a simulation replays from its seed.

SWIM: Das, Gupta, Motivala 2002. Lifeguard: Dadgar, Phillips, Currey 2017. Departures: claims are signed
(:mod:`veil.cluster.mesh.swim.roster`); a member that hears of a suspicion checks for itself before it joins in, so that k
accusers are k observations; a member pings an accused one itself before it believes them; and a member that learns of another's
changed state tells others at once, not with the next gossip.
"""

import math
import random
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass

from veil.base.types import PeerId
from veil.cluster.mesh.messages import Statement, SwimFrame
from veil.cluster.mesh.ports import METADATA_MAX_BYTES, Member, PeerState
from veil.cluster.mesh.swim.awareness import Awareness
from veil.cluster.mesh.swim.broadcast import Broadcasts
from veil.cluster.mesh.swim.preset import Preset
from veil.cluster.mesh.swim.probing import PROBED, Prober
from veil.cluster.mesh.swim.roster import Roster, RosterEntry
from veil.cluster.mesh.swim.statements import Signatory
from veil.cluster.mesh.swim.suspicion import Suspicion
from veil.cluster.mesh.swim.timers import Timers
from veil.errors import LimitExceeded
from veil.model.wire.signed import Signed

ANNOUNCE_INTERVAL_S = 1.0
"""New metadata is announced at most this often: incarnations then never outrun the clock."""

LATE_SHARE = 0.25
LATE_AWARENESS = 3
"""A member whose tick is late by this share of a ping's timeout lacks processor time, and raises its awareness score.

It then waits up to four times as long for others, which may be on the same machine or under the same load.
"""

CONFIRMERS = 8
"""About this many members probe a suspected member themselves when they hear of the suspicion, however large the cluster.

They are drawn from those that have met it, and this member takes its own count of connections for their number.
"""


@dataclass(frozen=True, slots=True)
class SendFrame:
    """Asks the driver to send ``frame`` to ``peer``. It may be lost."""

    peer: PeerId
    frame: SwimFrame


@dataclass(frozen=True, slots=True)
class MemberChange:
    """Reports that the state, incarnation or metadata of a member, possibly this one, has changed."""

    member: Member


Effect = SendFrame | MemberChange


class Swim:
    """Runs this member's part of the protocol."""

    def __init__(self, *, preset: Preset, signatory: Signatory, rng: random.Random, now_s: float) -> None:
        self.roster = Roster(signatory)
        self.awareness = Awareness(preset.awareness_max)
        self._preset = preset
        self._signatory = signatory
        self._rng = rng
        self._me = signatory.peer_id
        self._timers = Timers()
        self._news = Broadcasts()
        self._gossiping = False
        self._effects: list[Effect] = []
        self._incarnation = max(1, int(now_s))
        self._metadata = b""
        self._announced_s = now_s
        self._gossiped_early_s = -math.inf
        self._announcing = False
        self._left = False
        self._prober = Prober(
            preset=preset, roster=self.roster, awareness=self.awareness, timers=self._timers, rng=rng, send=self._send
        )
        self._prober.on_failure = self._accuse
        self._own = self._sign_own_claim("alive")
        self._timers.at(now_s + rng.uniform(0, preset.probe_interval_s), self._probe)
        self._timers.at(now_s + rng.uniform(0.5, 1.5) * preset.push_pull_interval_s, self._push_pull)

    def wake_s(self) -> float | None:
        """Returns when :meth:`tick` is next needed."""
        return self._timers.next_s()

    def tick(self, now_s: float) -> list[Effect]:
        """Does what is due."""
        due_s = self._timers.next_s()
        late_s = now_s - due_s if due_s is not None else 0.0
        if late_s > self._preset.probe_interval_s:
            self._forgive(late_s)
        elif late_s > LATE_SHARE * self._preset.probe_timeout_s and self.awareness.score < LATE_AWARENESS:
            self.awareness.add(1)
        while (action := self._timers.pop_due(now_s)) is not None:
            action(now_s)
        return self._drain(now_s)

    def receive(self, sender: PeerId, frame: SwimFrame, now_s: float) -> list[Effect]:
        """Handles one frame from the authenticated ``sender``."""
        entry = self.roster.get(sender)
        if entry is None or self._left:
            return []
        entry.met = True
        entry.direct = "heard"
        for signed in frame.claims:
            self._receive_claim(signed, now_s)
        if frame.kind in ("ack", "nack"):
            self._prober.answered(sender, frame.sequence, frame.kind == "ack", now_s)
        elif frame.kind == "ping":
            self._send(sender, SwimFrame(kind="ack", sequence=frame.sequence))
        elif frame.kind == "probe":
            self._prober.relay(sender, frame.sequence, PeerId(frame.target), now_s)
        elif frame.kind == "pull":
            self._send_whole_state(sender, "push")
        return self._drain(now_s)

    def allow(
        self,
        peers: Iterable[PeerId],
        now_s: float,
        organisations: Mapping[PeerId, str] | None = None,
        small: Collection[PeerId] = (),
    ) -> list[Effect]:
        """Registers exactly ``peers``. Members that ``organisations`` does not list, this one too, count as one organisation."""
        _, gone = self.roster.allow(peers, now_s, organisations or {}, small)
        for peer in gone:
            self._news.forget(peer)
        self._prober.reset_rotation()
        return self._drain(now_s)

    def connected(self, peer: PeerId, now_s: float) -> list[Effect]:
        """Notes a new connection to ``peer``.

        The two exchange their whole state, which is how a member joins; the smaller ID begins.
        """
        entry = self.roster.get(peer)
        if entry is not None and not self._left:
            entry.link = "up"
            entry.direct = "heard"
            if self._me < peer:
                self._send_whole_state(peer, "pull")
        return self._drain(now_s)

    def disconnected(self, peer: PeerId, now_s: float) -> list[Effect]:
        """Notes that the connection to ``peer`` has ended, and probes it at once. That end is a hint, never a proof.

        Until there is a new connection, a suspicion that this member comes to by its own probe is shorter: kernels end the
        connections of a killed process within milliseconds, and a living peer dials again. An early death still takes k members
        whose own connection ended.
        """
        entry = self.roster.get(peer)
        if entry is not None and not self._left:
            entry.link = "cut" if entry.met else "failed"
            if entry.state is PeerState.ALIVE:
                self._prober.probe(entry, now_s)
        return self._drain(now_s)

    def unreachable(self, peer: PeerId) -> None:
        """Notes that no connection to ``peer`` could be made. Other members have to say whether it lives."""
        entry = self.roster.get(peer)
        if entry is not None and entry.link == "none":
            entry.link = "failed"

    def set_metadata(self, metadata: bytes, now_s: float) -> list[Effect]:
        """Sets the metadata, which is announced as soon as ANNOUNCE_INTERVAL_S allows. Raises LimitExceeded."""
        if len(metadata) > METADATA_MAX_BYTES:
            raise LimitExceeded(
                f"metadata of {len(metadata)} bytes; at most METADATA_MAX_BYTES={METADATA_MAX_BYTES} are accepted"
            )
        self._metadata = metadata
        if not self._announcing and not self._left:
            self._announcing = True
            self._timers.at(max(now_s, self._announced_s + ANNOUNCE_INTERVAL_S), self._announce)
        return self.tick(now_s)

    def leave(self, now_s: float) -> list[Effect]:
        """Tells all members that this one leaves on purpose. After that, the machine does nothing more."""
        self._own = self._sign_own_claim("left")
        for entry in self.roster:
            if entry.state in (PeerState.ALIVE, PeerState.SUSPECT):
                self._effects.append(SendFrame(entry.peer, SwimFrame(kind="gossip", claims=(self._own,))))
        self._left = True
        return self._drain(now_s)

    def members(self) -> list[Member]:
        """Returns all registered members, this one first."""
        state = PeerState.LEFT if self._left else PeerState.ALIVE
        own = Member(peer=self._me, state=state, incarnation=self._incarnation, metadata=self._metadata)
        return [own, *(entry.member() for entry in self.roster)]

    # What others say

    def _receive_claim(self, signed: Signed, now_s: float) -> None:
        claim = self.roster.verify_if_new(signed, now_s)
        if claim is None:
            return
        subject = PeerId(claim.peer)
        if subject == self._me:
            self._refute(claim, signed, now_s)
            return
        entry = self.roster.get(subject)
        if entry is not None:
            self._apply(entry, claim, signed, now_s)

    def _apply(self, entry: RosterEntry, claim: Statement, signed: Signed, now_s: float) -> None:
        """Applies a claim that :meth:`Roster.verify_if_new` found to be new."""
        before = entry.member()
        author = PeerId(signed.signer)
        self._news.add(entry.peer, claim.kind, author, signed)
        if claim.kind in ("alive", "left"):
            entry.renew(claim, signed)
        else:
            self._count_accusation(entry, claim, author, signed, now_s)
        self._report_change(entry, before, now_s)

    def _report_change(self, entry: RosterEntry, before: Member, now_s: float) -> None:
        if entry.member() != before:
            self._effects.append(MemberChange(entry.member()))
        if entry.state is not before.state or not before.incarnation:
            self._hurry(now_s)

    def _count_accusation(self, entry: RosterEntry, claim: Statement, author: PeerId, signed: Signed, now_s: float) -> None:
        (entry.suspects if claim.kind == "suspect" else entry.deaths)[author] = signed
        if self.roster.is_dead(entry):
            entry.state = PeerState.DEAD
            entry.suspicion = None
            return
        accusers = len(entry.suspects.keys() | entry.deaths.keys())
        if entry.suspicion is None:
            entry.state = PeerState.SUSPECT
            preset = self._preset.towards(is_small=entry.is_small)
            shortest_s, longest_s = preset.suspicion_s(self.roster.living(), entry.link == "cut")
            wanted = min(self.roster.accusers_for_death - 1, self.roster.living() - 2)
            entry.suspicion = Suspicion(
                since_s=now_s, shortest_s=shortest_s, longest_s=longest_s, confirmations_wanted=wanted, accusers=accusers
            )
            self._watch(entry, entry.suspicion, now_s)
        entry.suspicion.accusers = accusers
        self._await_end(entry, entry.suspicion)
        may_confirm = author != self._me and self._me not in entry.suspects
        if may_confirm and (self._rng.random() < CONFIRMERS / self.roster.linked() or entry.link != "up"):
            self._prober.probe(entry, now_s)

    def _watch(self, entry: RosterEntry, suspicion: Suspicion, now_s: float) -> None:
        """Pings a suspected member until it refutes or is silent. It begins with the suspicion, so it delays no death.

        The ping carries the accusations. No other member's ack counts for it, and its failure makes no accusation.
        """

        def look(now_s: float) -> None:
            if entry.suspicion is not suspicion or self._left:
                return
            before = entry.member()
            entry.direct = "silent" if entry.direct == "asked" else entry.direct
            if self.roster.is_dead(entry):
                entry.state = PeerState.DEAD
                entry.suspicion = None
                self._report_change(entry, before, now_s)
            else:
                self._watch(entry, suspicion, now_s)

        if entry.link == "up" and entry.direct == "heard":
            entry.direct = "asked"
            self._send(entry.peer, SwimFrame(kind="ping"))
        timeout_s = self._preset.towards(is_small=entry.is_small).probe_timeout_s
        self._timers.at(now_s + self.awareness.scale(timeout_s), look)

    def _refute(self, claim: Statement, signed: Signed, now_s: float) -> None:
        """Answers an accusation, or a claim of this member from before a restart, with a higher incarnation."""
        if claim.kind in ("suspect", "dead"):
            if claim.incarnation != self._incarnation:
                return
            self.awareness.add(1)
        elif claim.incarnation < self._incarnation or signed == self._own:
            return
        self._incarnation = max(self._incarnation, claim.incarnation)
        self._announce(now_s)

    # What this member says

    def _sign_own_claim(self, kind: str) -> Signed:
        metadata = self._metadata if kind == "alive" else b""
        claim = Statement(kind=kind, peer=self._me, incarnation=self._incarnation, metadata=metadata)  # type: ignore[arg-type]
        signed = self._signatory.sign(claim)
        self._news.add(self._me, kind, self._me, signed)
        return signed

    def _announce(self, now_s: float) -> None:
        if self._left:
            return
        self._announcing = False
        self._announced_s = now_s
        self._incarnation += 1
        self._own = self._sign_own_claim("alive")
        self._effects.append(MemberChange(self.members()[0]))

    def _accuse(self, entry: RosterEntry, now_s: float) -> None:
        """Suspects ``entry``, because this member's own probe of it has failed."""
        if entry.incarnation == 0 or self._me in entry.suspects or entry.state not in (PeerState.ALIVE, PeerState.SUSPECT):
            return
        self._make_accusation(entry, "suspect", now_s)

    def _make_accusation(self, entry: RosterEntry, kind: str, now_s: float) -> None:
        claim = Statement(kind=kind, peer=entry.peer, incarnation=entry.incarnation)  # type: ignore[arg-type]
        self._apply(entry, claim, self._signatory.sign(claim), now_s)

    def _await_end(self, entry: RosterEntry, suspicion: Suspicion) -> None:
        def end(now_s: float) -> None:
            if entry.suspicion is not suspicion or self._left:
                return
            if suspicion.ends_s() > now_s:
                self._await_end(entry, suspicion)
            elif self._me not in entry.suspects:
                self._prober.probe(entry, now_s)
            elif self._me not in entry.deaths:
                self._make_accusation(entry, "dead", now_s)

        self._timers.at(suspicion.ends_s(), end)

    def _send(self, peer: PeerId, frame: SwimFrame) -> None:
        """Sends a frame with queued claims attached. A suspected member gets its accusations first (Lifeguard's buddy system)."""
        entry = self.roster.get(peer)
        accusations = entry.accusations() if entry is not None else ()
        news = self._news.take(self._preset.retransmits(self.roster.size))
        carried = SwimFrame(kind=frame.kind, sequence=frame.sequence, target=frame.target, claims=(*accusations, *news))
        self._effects.append(SendFrame(peer, carried))

    def _send_whole_state(self, peer: PeerId, kind: str) -> None:
        claims = (self._own, *self.roster.signed_claims())
        self._effects.append(SendFrame(peer, SwimFrame(kind=kind, claims=claims)))  # type: ignore[arg-type]

    # What is done at intervals

    def _probe(self, now_s: float) -> None:
        if self._left:
            return
        self._timers.at(now_s + self.awareness.scale(self._preset.probe_interval_s), self._probe)
        self._effects += [MemberChange(entry.member()) for entry in self.roster.give_up_unheard(now_s)]
        self._prober.probe_next(now_s)

    def _gossip(self, now_s: float) -> None:
        self._gossiping = False
        if not self._left:
            self._pass_on()

    def _pass_on(self) -> None:
        for peer in self.roster.sample(self._rng, self._preset.gossip_nodes, _is_reachable):
            if self._news:
                self._send(peer, SwimFrame(kind="gossip"))

    def _hurry(self, now_s: float) -> None:
        """Passes on at once that a member came, went or is suspected.

        That at most doubles the gossip, whatever happens at once.
        """
        if now_s - self._gossiped_early_s >= self.awareness.scale(self._preset.gossip_interval_s):
            self._gossiped_early_s = now_s
            self._pass_on()

    def _push_pull(self, now_s: float) -> None:
        if self._left:
            return
        self._timers.at(now_s + self._rng.uniform(0.5, 1.5) * self._preset.push_pull_interval_s, self._push_pull)
        # The dead are asked too: one that was only cut off hears that it was given up, and refutes.
        for peer in self.roster.sample(self._rng, 1, _is_pulled):
            self._send_whole_state(peer, "pull")

    def _forgive(self, lateness_s: float) -> None:
        """Discounts the time for which this process stood still (SIGSTOP, a suspended machine): silence in it proves nothing."""
        self.awareness.add(self._preset.awareness_max)
        self._prober.forget()
        self.roster.wait_anew()
        for entry in self.roster:
            if entry.suspicion is not None:
                entry.suspicion.forgive(lateness_s)
                entry.direct = "heard"

    def _drain(self, now_s: float) -> list[Effect]:
        """Returns the pending effects. While there is news it schedules gossip, more slowly for a member in bad health."""
        if self._news and not self._gossiping and not self._left:
            self._gossiping = True
            self._timers.at(now_s + self.awareness.scale(self._preset.gossip_interval_s), self._gossip)
        effects = self._effects
        self._effects = []
        return effects


def _is_pulled(entry: RosterEntry) -> bool:
    """True if this member exchanges its whole state with that one. A small member asks by itself, and so sets its own traffic."""
    return entry.link == "up" and entry.state is not PeerState.LEFT and not entry.is_small


def _is_reachable(entry: RosterEntry) -> bool:
    """True if frames reach the member, as far as is known here. News that was sent in vain would count as passed on."""
    return entry.link == "up" and entry.state in PROBED
