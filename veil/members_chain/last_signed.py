"""Keeps a validator from signing a step twice, also after its machine was restored from a backup.

CometBFT signs nothing at or before the step in its file, but a machine cannot know that this file is old. So after each start it
first follows the chain without its key. Once it is level with the other validators and has the votes that they hold, its own
among them, the file is moved up to that step. The key stays the same, so a chain that waits for this validator goes on.
"""

import json
from collections.abc import Sequence
from pathlib import Path

from veil.durable import replace_file
from veil.members_chain.programs.comet import CometPeer, VotingState, VotingStep
from veil.members_chain.programs.comet_setup import comet_id
from veil.members_chain.rules.membership import quorum

LEVEL_S = 2.0
"""How long the others get to send the votes that they hold."""

PATIENCE_S = 15.0
"""How long the machine waits for more validators than a block needs, and for the blocks of a peer that claims to be ahead."""


class ListeningPeriod:
    """Decides when the validator with ``key`` has heard enough. It ``is_alone`` if it knows of no other machine."""

    def __init__(self, key: bytes, now_s: float, *, is_alone: bool) -> None:
        self._key = key
        self._is_alone = is_alone
        self._began_s = self._moved_s = self._unsure_s = now_s
        self._height = 0

    def last_step(self, state: VotingState, peers: Sequence[CometPeer], stored: int, now_s: float) -> VotingStep | None:
        """Returns the last step that the key may have signed, or None while that is not known.

        ``stored`` grows with the blocks that the machine has.
        """
        if stored != self._height:
            self._height, self._moved_s = stored, now_s
        if self._is_alone and state.validators == (self._key,):
            return VotingStep(0, 0, 0)
        others = {comet_id(key) for key in state.validators if key != self._key}
        at = [(peer.validator, state.peers_at.get(peer.id, VotingStep(0, 0))) for peer in peers]
        # On a busy chain some peer is always a moment before or behind this machine.
        near = {validator for validator, step in at if step.height and abs(step.height - state.at.height) <= 1}
        is_patient = now_s - self._began_s < PATIENCE_S
        needed = len(others) if is_patient else min(len(others), max(1, quorum(len(state.validators)) - 1))
        if len(near & others) < needed or (not near and (is_patient or (peers and now_s - self._moved_s < PATIENCE_S))):
            self._unsure_s = now_s
        ahead = {validator for validator, step in at if step > state.at}
        if now_s - self._unsure_s < LEVEL_S or len((near - ahead) & others) < needed:
            return None
        return max(state.at, state.votes.get(self._key, state.at))


def move_up(path: Path, step: VotingStep) -> None:
    """Makes CometBFT's file say that the key has signed ``step``, unless it says so much already. Raises OSError."""
    if path.exists():
        stored = json.loads(path.read_bytes())
        if VotingStep(*(int(stored[name]) for name in VotingStep._fields)) >= step:
            return
    replace_file(path, json.dumps(step._asdict() | {"height": str(step.height)}).encode())
