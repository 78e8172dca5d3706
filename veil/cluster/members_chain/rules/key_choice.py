"""Decides which key CometBFT gets on a chain that release 0.9.0 began, whose machines admit only the peer key.

Only a machine's own blocks prove the vote that ends this. A machine without blocks keeps the peer key back while it catches up,
unless machines of 0.9.0 are in its way. If one member claims the vote and one acts as 0.9.0, either may lie. The machine then
keeps the key back, because it cannot undo the other choice.
"""

from collections.abc import Sequence
from enum import Enum, auto


class KeyChoice(Enum):
    """Says which key a machine's CometBFT has, and why."""

    OLD_RELEASE = auto()
    """It has the peer key, and admits no other kind."""
    PEER_KEY = auto()
    """It has the peer key until the vote."""
    UNDECIDED = auto()
    """It has its own key while it catches up."""
    OWN_KEY = auto()
    """It has its own key for good."""

    @property
    def is_own(self) -> bool:
        return self in (KeyChoice.UNDECIDED, KeyChoice.OWN_KEY)


def first_choice(stored: KeyChoice, *, needs_blocks: bool) -> KeyChoice:
    """Returns the choice with which a service starts."""
    return KeyChoice.UNDECIDED if needs_blocks and stored is KeyChoice.PEER_KEY else stored


def next_choice(choice: KeyChoice, others: Sequence[KeyChoice], *, has_vote: bool, is_current: bool) -> KeyChoice:
    """Returns the choice after a look at the machine's blocks. ``others`` has the claims of the members that it reaches."""
    if has_vote:
        return KeyChoice.OWN_KEY
    if choice is not KeyChoice.UNDECIDED:
        return choice
    helpers = others.count(KeyChoice.OWN_KEY)
    if helpers:  # the blocks of any updated member settle that claim
        helpers += others.count(KeyChoice.PEER_KEY)
    return KeyChoice.PEER_KEY if is_current or others.count(KeyChoice.OLD_RELEASE) > helpers else choice
