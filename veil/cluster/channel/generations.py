"""Numbers an object's generations in a cluster that has a state channel.

Two accounts can change one object at the same moment, one on the chain and one in the channel, before either has seen the other.
Both would take the next number, and replicas of two templates would have one name. So the channel takes even numbers and the
chain odd ones: the higher one counts, and no number is used twice.
"""

from veil.base.types import Generation
from veil.errors import LimitExceeded

AHEAD_MAX = 256
"""How far the channel's generations may be ahead of the chain's.

The registry counts one by one, so a writer that goes back to it has to fill the generations in between, at some 6,000 gas each:
1.5 million at most. Once an object is this far ahead, its next change goes to the chain.
"""


def in_channel(last: int) -> Generation:
    """Returns the generation after ``last`` for a change that home nodes certify: the next even number."""
    return Generation(last + 2 - last % 2)


def on_chain(last: int) -> Generation:
    """Returns the generation after ``last`` for a change by a transaction: the next odd number."""
    return Generation(last + 1 + last % 2)


STANDBY_GAP = 3
"""How far above the chain's generation a standby channel begins. A transaction that waits in the pool takes the first number
when blocks come again. The second stays empty, so that the chain counts the channel's template from the channel's number."""


def on_standby(last: int, anchored: int) -> Generation:
    """Returns the generation after ``last`` in a standby channel, where the chain has stopped at ``anchored``."""
    return Generation(max(last + 1, anchored + STANDBY_GAP))


FILLED_MAX = 65_536
"""How far ahead of the chain a member accepts an object. On standby that is a change every 15 s for eleven days."""


def is_in_reach(generation: int, anchored: int) -> bool:
    """True if a ledger may have ``generation`` for an object that the chain has at ``anchored``."""
    return generation - anchored <= FILLED_MAX


def to_fill(last: int, to: int) -> range:
    """Returns the generations that take the registry from ``last`` to ``to``. Raises LimitExceeded."""
    if to > on_chain(in_channel(last + FILLED_MAX)):  # a transaction goes a little beyond the ledger
        raise LimitExceeded(
            f"the chain lacks {to - last} generations of the object, and FILLED_MAX is {FILLED_MAX}", hint="use another name"
        )
    return range(last + 1, to + 1)
