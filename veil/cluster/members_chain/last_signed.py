"""Keeps a validator from signing a step twice, also after its machine was restored from a backup.

CometBFT signs nothing at or before the step in its file, but a machine cannot know that this file is old. So after each start it
first follows the chain without its key. Once it has caught up with the other validators and has the votes that they hold, its own
among them, the file is advanced to that step. The key stays the same, so a chain that waits for this validator goes on.
"""

import json
from collections.abc import Callable, Iterable, Sequence
from pathlib import Path

from veil.base import presence
from veil.base.durable import replace_file
from veil.cluster.members_chain.programs.comet import CometPeer, VotingState, VotingStep
from veil.cluster.members_chain.programs.comet_setup import comet_id
from veil.cluster.members_chain.rules.genesis import ValidatorMachine
from veil.cluster.members_chain.rules.power import quorum

NOTHING = VotingStep(0, 0, 0)

LEVEL_S = 2.0
"""How long the others get to send the votes that they hold."""

FRESH_HEIGHTS = 3
"""A busy chain never rests. After this many heights in step with this machine, the key cannot have signed the next one."""

PATIENCE_S = 15.0
"""How long the machine waits for more validators than a block needs, and how long a sole validator waits for newer blocks."""


class ListeningPeriod:
    """Decides when the validator with ``key`` has heard enough to know the last step that it may have signed.

    ``signed`` is the step in its file. It ``is_alone`` if it knows of no other machine. One that ``is_restored`` always
    waits for another machine: its first blocks name the founder as the only validator.
    """

    def __init__(self, key: bytes, signed: VotingStep, now_s: float, *, is_alone: bool, is_restored: bool = False) -> None:
        self._key = key
        self._signed = signed
        self._is_alone = is_alone and not is_restored
        self._is_restored = is_restored
        self._began_s = now_s
        self._moved_s = now_s
        self._unsure_s = now_s
        self._place = (0, NOTHING)
        self._unsure_height: int | None = None

    def last_step(self, state: VotingState, peers: Sequence[CometPeer], blocks: int, now_s: float) -> VotingStep | None:
        """Returns the last step that the key may have signed, or None while that is not known. The machine has ``blocks``."""
        if self._is_alone and state.validators.keys() == {self._key}:
            return self._signed
        if (blocks, state.at) != self._place:
            self._place = (blocks, state.at)
            self._moved_s = now_s
        peer_steps = [(peer.validator, state.peers_at.get(peer.id, NOTHING)) for peer in peers]
        near = [(validator, step) for validator, step in peer_steps if step.height and abs(step.height - state.at.height) <= 1]
        if self._unsure_height is None or not self._has_heard_enough({validator_id for validator_id, _ in near}, state, now_s):
            self._unsure_height = state.at.height
        if not self._has_heard_enough({validator_id for validator_id, step in near if step <= state.at}, state, now_s):
            self._unsure_s = now_s
            return None
        has_rested = now_s - max(self._unsure_s, self._moved_s) >= LEVEL_S
        if state.at.height + 1 < self._signed.height or not (
            has_rested or state.at.height >= self._unsure_height + FRESH_HEIGHTS
        ):
            return None
        return max(state.at, state.votes.get(self._key, NOTHING))

    def _has_heard_enough(self, heard: set[str], state: VotingState, now_s: float) -> bool:
        others = {comet_id(key): power for key, power in state.validators.items() if key != self._key}
        if not others:
            return bool(heard) or (now_s - self._moved_s >= PATIENCE_S and not self._is_restored)
        if now_s - self._began_s < PATIENCE_S:
            return heard >= others.keys()
        own_power = state.validators.get(self._key, min(others.values()))  # a withdrawn key may be about to return
        heard_power = sum(others.get(validator, 0) for validator in heard)
        total_power = sum(state.validators.values())
        is_in_every_quorum = total_power - heard_power < quorum(total_power)  # so one of them knows the newest block
        return is_in_every_quorum and heard_power + own_power >= quorum(total_power)


def without_impostors(
    peers: Iterable[CometPeer], machines: Iterable[ValidatorMachine], machine_of: Callable[[str], str]
) -> list[CometPeer]:
    """Leaves out the peers that claim another machine's key. CometBFT proves a peer's id, but not its validator."""
    holders = {comet_id(machine.key): comet_id(machine.peer) for machine in machines if machine.key}
    return [peer for peer in peers if holders.get(peer.validator) in (None, machine_of(peer.id))]


def move_up(path: Path, step: VotingStep = NOTHING) -> VotingStep:
    """Makes CometBFT's file say that the key has signed at least ``step``, and returns what it says. Raises OSError."""
    if presence.exists(path):
        fields = json.loads(path.read_bytes())
        if (stored := VotingStep(*(int(fields[name]) for name in VotingStep._fields))) >= step:
            return stored
    replace_file(path, json.dumps(step._asdict() | {"height": str(step.height)}).encode())
    return step
