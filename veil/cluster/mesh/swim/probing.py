"""Probes a member by a ping, then by pings through other members, and pings on their behalf too.

Members are probed in a random order, each once before any twice, so that the time to the first probe of a dead member is bounded
(SWIM, section 4.3). A helper that gets no answer says so (nack), so a prober that hears neither ack nor nack takes the fault for
its own.

Small members have a rotation of their own. So they do not delay the probes of other members, however many they are, and all
others together probe each of them once in the interval of the preset WAN.
"""

import random
from collections.abc import Callable
from dataclasses import dataclass, field
from functools import partial

from veil.base.types import PeerId
from veil.cluster.mesh.messages import SwimFrame
from veil.cluster.mesh.ports import PeerState
from veil.cluster.mesh.swim.awareness import Awareness
from veil.cluster.mesh.swim.preset import WAN, Preset
from veil.cluster.mesh.swim.roster import Roster, RosterEntry
from veil.cluster.mesh.swim.timers import Timers

NACK_SHARE = 0.8
"""A helper gives up after this share of the probe timeout, so that its nack comes in time (Lifeguard, section IV.A)."""

MEETING_S = 30.0
"""A member to which the first connection failed is not probed for this long after it was registered: it may only be starting."""

RELAYS_MAX = 1024
"""How many pings this member makes for others at a time."""

PROBED = (PeerState.ALIVE, PeerState.SUSPECT)


@dataclass(slots=True, kw_only=True)
class _Probe:
    entry: RosterEntry
    ends_s: float
    helpers: list[PeerId] = field(default_factory=list)
    nacks: set[PeerId] = field(default_factory=set)


@dataclass(frozen=True, slots=True, kw_only=True)
class _Relay:
    asker: PeerId
    sequence: int
    target: PeerId


class Prober:
    """Keeps all probes in flight."""

    def __init__(
        self,
        *,
        preset: Preset,
        roster: Roster,
        awareness: Awareness,
        timers: Timers,
        rng: random.Random,
        send: Callable[[PeerId, SwimFrame], None],
    ) -> None:
        self.on_failure: Callable[[RosterEntry, float], None] = lambda entry, now_s: None
        self._preset = preset
        self._roster = roster
        self._awareness = awareness
        self._timers = timers
        self._rng = rng
        self._send = send
        self._sequence = 0
        self._probes: dict[int, _Probe] = {}
        self._relays: dict[int, _Relay] = {}
        self._rotation: list[PeerId] = []
        self._small_rotation: list[PeerId] = []
        self._small_due_s = 0.0

    def reset_rotation(self) -> None:
        """Restarts the rotations after a change of membership, so that new members do not wait for a whole round."""
        self._rotation.clear()
        self._small_rotation.clear()

    def forget(self) -> None:
        """Ends all probes in flight without a verdict."""
        self._probes.clear()
        self._relays.clear()

    def probe_next(self, now_s: float) -> None:
        """Probes the next member of the rotation, and the next small member if that is due."""
        self._probe_next_of(self._rotation, now_s, are_small=False)
        if (small := self._roster.small_count) and not self._roster.is_small and now_s >= self._small_due_s:
            self._small_due_s = now_s + WAN.probe_interval_s * (self._roster.size - small) / small
            self._probe_next_of(self._small_rotation, now_s, are_small=True)

    def _probe_next_of(self, rotation: list[PeerId], now_s: float, *, are_small: bool) -> None:
        for _ in range(2):
            while rotation:
                entry = self._roster.get(rotation.pop())
                if entry is not None and entry.state in PROBED:
                    self.probe(entry, now_s)
                    return
            probed = (entry for entry in self._roster if entry.state in PROBED and entry.is_small == are_small)
            rotation += [entry.peer for entry in probed if self._has_met(entry, now_s)]
            self._rng.shuffle(rotation)

    def probe(self, entry: RosterEntry, now_s: float) -> None:
        """Probes ``entry`` now, unless that is going on already, or it is too early to have met."""
        if not self._has_met(entry, now_s) or any(probe.entry is entry for probe in self._probes.values()):
            return
        sequence = self._next()
        preset = self._preset.towards(is_small=entry.is_small)
        ends_s = now_s + self._awareness.scale(preset.probe_interval_s)
        self._probes[sequence] = _Probe(entry=entry, ends_s=ends_s)
        self._send(entry.peer, SwimFrame(kind="ping", sequence=sequence))
        self._timers.at(now_s + self._awareness.scale(preset.probe_timeout_s), partial(self._ask_helpers, sequence))

    def answered(self, sender: PeerId, sequence: int, acked: bool, now_s: float) -> None:
        """Handles an ack or a nack."""
        relay = self._relays.get(sequence)
        if relay is not None and acked and sender == relay.target:
            del self._relays[sequence]
            self._send(relay.asker, SwimFrame(kind="ack", sequence=relay.sequence))
            return
        probe = self._probes.get(sequence)
        if probe is None:
            return
        if acked and (sender == probe.entry.peer or sender in probe.helpers):
            del self._probes[sequence]
            self._awareness.add(-1)
        elif not acked and sender in probe.helpers:
            probe.nacks.add(sender)

    def relay(self, asker: PeerId, sequence: int, target: PeerId, now_s: float) -> None:
        """Pings ``target`` on behalf of ``asker``."""
        if (entry := self._roster.get(target)) is None or len(self._relays) >= RELAYS_MAX:
            self._send(asker, SwimFrame(kind="nack", sequence=sequence))
            return
        own = self._next()
        self._relays[own] = _Relay(asker=asker, sequence=sequence, target=target)
        self._send(target, SwimFrame(kind="ping", sequence=own))
        timeout_s = self._preset.towards(is_small=entry.is_small).probe_timeout_s
        self._timers.at(now_s + NACK_SHARE * timeout_s, partial(self._give_up_relay, own))

    def _ask_helpers(self, sequence: int, now_s: float) -> None:
        probe = self._probes.get(sequence)
        if probe is None:
            return
        probe.helpers = self._roster.sample(
            self._rng,
            self._preset.indirect_probes,
            lambda entry: (
                entry.state is PeerState.ALIVE and entry.link == "up" and entry is not probe.entry and not entry.is_small
            ),
        )
        for helper in probe.helpers:
            self._send(helper, SwimFrame(kind="probe", sequence=sequence, target=probe.entry.peer))
        # A late call must still leave the helpers their time.
        ends_s = max(probe.ends_s, now_s + self._preset.towards(is_small=probe.entry.is_small).probe_timeout_s)
        self._timers.at(ends_s, partial(self._conclude, sequence))

    def _conclude(self, sequence: int, now_s: float) -> None:
        probe = self._probes.pop(sequence, None)
        if probe is None:
            return
        if probe.entry.incarnation:
            # Without helpers this member cannot tell whose fault it is. It counts the failure against itself, as memberlist does.
            self._awareness.add(len(probe.helpers) - len(probe.nacks) if probe.helpers else 1)
        self.on_failure(probe.entry, now_s)

    def _give_up_relay(self, sequence: int, now_s: float) -> None:
        relay = self._relays.pop(sequence, None)
        if relay is not None:
            self._send(relay.asker, SwimFrame(kind="nack", sequence=relay.sequence))

    def _has_met(self, entry: RosterEntry, now_s: float) -> bool:
        """True if silence of ``entry`` means anything. A member that has not met it yet leaves it to those that have."""
        return entry.link in ("up", "cut") or (entry.link == "failed" and now_s >= entry.allowed_s + MEETING_S)

    def _next(self) -> int:
        self._sequence += 1
        return self._sequence
