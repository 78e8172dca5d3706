"""Computes how much floods hide, and how many decryptions that allows, for each parameter set.

An output's own noise e depends on the secret key, and an opening shows e plus the floods of the subset's honest members. An
attacker who knows the shares of threshold - 1 members knows their floods too. The bound (docs/internals/fhe.md has it at length):
for a flood with Fisher information I, a shift by e changes the square roots of its probabilities by at most e * sqrt(I) / 2 in
the Euclidean norm, the sum of h floods has information I / h at most (Stam), Hellinger affinities of steps multiply, and so what
is seen differs from what could be simulated without e by at most sqrt(I * sum of e^2 over all openings, weighted) / 2.
"""

import math

from veil.secrecy.fhe.circuits.spec import Parameters
from veil.secrecy.fhe.decryption.quorum import QUORUM_EXTRA_MAX
from veil.secrecy.fhe.decryption.threshold import HALF_WINDOW
from veil.secrecy.fhe.encoding import Revision

UNIFORMS = 4
"""A flood is the sum of this many uniform terms. Three are the fewest with a finite Fisher information; more make a hard bound
wider than need be."""

FISHER = 1.04
"""A sum of four uniform values has this Fisher information times its variance (a Gaussian's is 1); a test computes it."""

OUTPUT_NOISE_LOG2: dict[Parameters, float] = {"plain": 49.0, "flooded": 36.0}
"""An output's own noise (root mean square) has this base-2 logarithm; ``python -m bench.parameters --measure`` measures it.

That of ``flooded`` is rounded up, because the bound rests on it.
"""

KEY_NOISE_PART = 0.2
"""At most this part of that noise's variance comes from the bootstrapping key. Joint keys have that part once for each dealer."""

OUTPUT_NOISE_MAX = 1 << 57
"""An output's own noise has this much room beside the floods: 2^8 deviations of the larger."""

WRONG_LOG2 = -64
"""The floods of an opening pass their room with less than this probability (base-2 logarithm): the openings then disagree."""

FIRST_CARRY_BITS = 55
"""A carry has this many bits in revision 1, which suits every threshold. Budgets count with it in all revisions."""

HIDDEN_BITS = 12
"""A mask's scalar product is below 2^75, so with the body it passes 2^64 by a number of at most this many bits."""

ADVANTAGE_MAX = 2.0**-10
"""All decryptions of an epoch together give an attacker at most this advantage in telling them from simulated ones."""

NATS_MAX = 1.0
"""An epoch's decryptions may reveal this much about the noise where ADVANTAGE_MAX is out of reach (``plain``)."""


def carry_bits(threshold: int, revision: Revision) -> int:
    """Returns the size of the uniform multiple of 2^64 that hides by how much a scalar product passes 2^64.

    The carries of ``threshold`` members together have to stay below half the field, 2^126. An epoch keeps its size: two partials
    of one row with carries of different sizes would reveal both.
    """
    return FIRST_CARRY_BITS if revision == 1 else 62 - threshold.bit_length()


def uniform_bound(subset: int) -> int:
    """Returns the bound on each term of one member's flood when ``subset`` members open."""
    room = HALF_WINDOW - OUTPUT_NOISE_MAX
    terms = UNIFORMS * subset
    tail = math.sqrt(2 * math.log(2) * (1 - WRONG_LOG2))  # a uniform value of -b..b is sub-Gaussian with variance b^2 / 3
    return max(room // terms, int(room / (tail * math.sqrt(terms / 3))))


def flood_deviation_log2(subset: int) -> float:
    """Returns the base-2 logarithm of the standard deviation of one member's flood when ``subset`` members open."""
    return math.log2(uniform_bound(subset)) + 0.5 * math.log2(UNIFORMS / 3)


def openings(members: int, threshold: int) -> int:
    """Counts the subsets that may open a bit, if each honest member answers for a largest quorum of its own and its subsets."""
    largest = min(members, threshold + QUORUM_EXTRA_MAX)
    return math.comb(largest, threshold) * (members - threshold + 1)


def averaging(members: int, threshold: int) -> float:
    """Returns the factor by which averaging over all subsets shrinks a flood's variance, given threshold - 1 stolen shares.

    Each honest member answers for one quorum of up to threshold + 2 members and for its subsets, as many as there are, and the
    attacker may name another quorum to each. A subset with h honest members is averaged with weight 1/h, and needs all h to
    answer, so 1/h of that weight is each one's.
    """
    largest = min(members, threshold + QUORUM_EXTRA_MAX)
    others = threshold - 1
    honest = largest - others
    per_member = sum(
        math.comb(honest - 1, count - 1) * math.comb(others, threshold - count) / count**2
        for count in range(1, min(honest, threshold) + 1)
    )
    return (members - others) * per_member


def output_noise_log2(parameters: Parameters, dealers: int = 1) -> float:
    """Returns the base-2 logarithm of an output's own noise under keys of so many dealers."""
    return OUTPUT_NOISE_LOG2[parameters] + 0.5 * math.log2(1 + KEY_NOISE_PART * (dealers - 1))


def flooding_bits(parameters: Parameters, members: int, threshold: int, dealers: int = 1) -> int:
    """Returns by how many bits floods exceed an output's own noise, averaged over all subsets; rounded down, at least 0."""
    return max(0, int(-0.5 * math.log2(_weight(parameters, members, threshold, dealers))))


def advantage(parameters: Parameters, members: int, threshold: int, bits: int, dealers: int = 1) -> float:
    """Bounds the advantage of telling the openings of ``bits`` output bits from simulated ones; above 1 it says nothing."""
    return _flood_norm(parameters, members, threshold, bits, dealers) + _carry_distance(members, threshold, bits, 1)


def key_found(parameters: Parameters, members: int, threshold: int, bits: int, revision: Revision = 1) -> float:
    """Bounds the probability that the openings of ``bits`` output bits give an attacker the key, or anything else that it has no
    chance to find from simulated ones.

    The root of an event's probability moves by at most the norm, so floods count squared: below 2^-20 within ADVANTAGE_MAX.
    Carries count in full.
    """
    return _flood_norm(parameters, members, threshold, bits, 1) ** 2 + _carry_distance(members, threshold, bits, revision)


def max_decryptions(parameters: Parameters, members: int, threshold: int, bits_per_result: int, dealers: int = 1) -> int:
    """Returns how many results of ``bits_per_result`` bits an epoch may open.

    ``flooded``: the most with an advantage of at most ADVANTAGE_MAX. ``plain`` has no such number: for it, the most that reveal
    at most NATS_MAX about the noise, which is a stated budget and no proof. The known answer that joint dealers open among
    themselves is subtracted.
    """
    most = _results_max(parameters, members, threshold, bits_per_result, dealers)
    if dealers == 1:
        return most
    known_answer = _weight(parameters, dealers, dealers, dealers) / _weight(parameters, members, threshold, dealers)
    return max(0, most - math.ceil(known_answer))


def _results_max(parameters: Parameters, members: int, threshold: int, bits_per_result: int, dealers: int) -> int:
    if parameters == "plain":
        nats = 0.5 * FISHER * bits_per_result * _weight(parameters, members, threshold, dealers)
        return int(NATS_MAX / nats)
    low = 0
    high = 1 << 40
    while low < high:
        middle = (low + high + 1) // 2
        sound = advantage(parameters, members, threshold, middle * bits_per_result, dealers) <= ADVANTAGE_MAX
        if sound:
            low = middle
        else:
            high = middle - 1
    return low


def _flood_norm(parameters: Parameters, members: int, threshold: int, bits: int, dealers: int) -> float:
    """Bounds how far the outputs' own noise moves the square roots of a view's probabilities, in the Euclidean norm."""
    return 0.5 * math.sqrt(FISHER * bits * _weight(parameters, members, threshold, dealers))


def _carry_distance(members: int, threshold: int, bits: int, revision: Revision) -> float:
    return bits * openings(members, threshold) * 2.0 ** (HIDDEN_BITS - carry_bits(threshold, revision))


def _weight(parameters: Parameters, members: int, threshold: int, dealers: int) -> float:
    """Returns the variance of an output's own noise over that of the floods, averaged over all openings."""
    ratio = math.exp2(output_noise_log2(parameters, dealers) - flood_deviation_log2(threshold))
    return averaging(members, threshold) * ratio * ratio
