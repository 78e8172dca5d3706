"""Numbers an object's generations in a cluster that has a state channel.

Two accounts can change one object at the same moment, one on the chain and one in the channel, before either has seen the
other. Both would take the next number, and replicas of two templates would have one name. So the channel takes even numbers and
the chain odd ones: the higher one counts, and nobody uses it twice.
"""

from veil.types import Generation

AHEAD_MAX = 256
"""How far the channel's generations may be ahead of the chain's. The registry counts one by one, so that whoever goes back to
it has to fill what is between, at some 6,000 gas each: 1.5 million at most. The next change after so many goes to the chain by
itself."""


def in_channel(last: int) -> Generation:
    """The next one, certified by home nodes."""
    return Generation(last + 2 - last % 2)


def on_chain(last: int) -> Generation:
    """The next one, by a transaction."""
    return Generation(last + 1 + last % 2)


STANDBY_GAP = 3
"""How far above the chain's generation a standby channel begins. A transaction that waits in the pool takes the first number
when blocks come again. The second stays empty, so that the chain counts the channel's template from the channel's number."""


def on_standby(last: int, anchored: int) -> Generation:
    """Returns the next one in a standby channel, where the chain has stopped at ``anchored``."""
    return Generation(max(last + 1, anchored + STANDBY_GAP))
