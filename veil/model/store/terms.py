"""Computes a block's term, the period for which a shard keeps its coordinators. All readers of the chain get the same one.

Where the cluster's policy says so (its field ``terms``) a term is an hour of the chain's time. Elsewhere it is
TERM_BLOCKS blocks: a minute on a rollup, shorter than a round may take there, and an hour on Ethereum.

The policy as it was before a block says how that block is counted, so that a cluster changes over between two blocks. Hours are
numbered from FIRST_HOUR on, above any number that blocks lead to: terms only rise. For the same reason there is no way back to
blocks, whatever a later policy says.
"""

from veil.base.types import Term

TERM_S = 3600
"""How long a term lasts: over a hundred leases.

A new coordinator may have to listen for one whole lease before it places a dead node's replicas again.
"""

TERM_BLOCKS = 256

FIRST_HOUR = 1 << 32


def term_of(number: int, timestamp_s: int, *, hourly: bool) -> Term:
    """Returns the term of the block ``number``."""
    return Term(FIRST_HOUR + timestamp_s // TERM_S) if hourly else Term(number // TERM_BLOCKS)


def is_hour(term: Term) -> bool:
    return term >= FIRST_HOUR
