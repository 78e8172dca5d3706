"""Runs the circuit that an epoch names, on encrypted numbers. These are all the programs that an evaluator has.

The input is each candidate's *level*, of which the lowest wins (:mod:`veil.secrecy.fhe.encoding`). The output is a row of
encrypted bits that mark or order the candidates. :mod:`veil.secrecy.fhe.circuits.spec` explains the shapes and profiles. With the
``flooded`` parameters a last, wide look-up reduces the noise of the bits.
"""

from veil.secrecy.fhe.circuits import exact, tables
from veil.secrecy.fhe.circuits.choose import choose
from veil.secrecy.fhe.circuits.pairs import pairs
from veil.secrecy.fhe.circuits.precise import choose_one
from veil.secrecy.fhe.circuits.rank import rank
from veil.secrecy.fhe.circuits.spec import CircuitSpec, Parameters, allows_noisy_marks
from veil.secrecy.fhe.circuits.top import all_that_fit, top
from veil.secrecy.fhe.circuits.torus import OUTPUT_STEP, STEP, Numbers, joined
from veil.secrecy.fhe.encoding import Revision


def run(
    spec: CircuitSpec, parameters: Parameters, level: Numbers, finer: Numbers | None = None, *, revision: Revision = 1
) -> Numbers:
    """Returns the result's bits, in units of OUTPUT_STEP. Only the profile ``precise`` has ``finer``."""
    if spec.shape == "top":
        bits = _marks(spec, parameters, level)
    elif spec.exact:
        bits = exact.choose(level, noisy=allows_noisy_marks(parameters, revision))
    else:
        bits = _by_scores(spec, tables.scores(level), finer)
    return bits.quietened() if parameters == "flooded" else bits


def _by_scores(spec: CircuitSpec, scores: Numbers, finer: Numbers | None) -> Numbers:
    if spec.shape == "choose":
        return choose(scores) if finer is None else choose_one(scores, finer)
    return pairs(scores, finer) if spec.shape == "pairs" else rank(scores, finer)


def _marks(spec: CircuitSpec, parameters: Parameters, level: Numbers) -> Numbers:
    """Returns the marks of a ``top`` circuit, in units of OUTPUT_STEP.

    With ``flooded`` it scales the bits by multiplying. That gives eight times their noise, which is enough because a wide look-up
    follows. Otherwise a look-up scales them.
    """
    weight = OUTPUT_STEP // STEP if parameters == "flooded" else 1
    if spec.exact:
        bits = exact.top(level, spec.marks, weight=weight)
    else:
        bits = joined(all_that_fit(level) if spec.marks == spec.candidates else top(level, spec.marks)) * weight
    return bits if parameters == "flooded" else bits.look_up(lambda bit: bit != 0, step=OUTPUT_STEP)
