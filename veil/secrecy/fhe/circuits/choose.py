"""The shape ``choose`` marks each candidate that has the least score, then says "none fits". It takes 2 n look-ups."""

from veil.secrecy.fhe.circuits import tables
from veil.secrecy.fhe.circuits.tables import INFEASIBLE
from veil.secrecy.fhe.circuits.torus import Numbers, joined


def choose(scores: Numbers) -> Numbers:
    """Returns the bits, shape (n + 1,).

    No candidate fits if the least score is INFEASIBLE, and the same look-up tests that.
    """
    best = tables.least(scores)
    return tables.is_zero(joined((scores - best, best - INFEASIBLE)), signed=True)
