"""Defines which circuits there are: a profile says how finely candidates are told apart, a shape what the result means.

* ``default`` tells six levels apart; ``precise`` has finer levels too and chooses exactly one (:mod:`.fhe.circuits.precise`).
* ``choose`` marks the best candidates (:mod:`veil.secrecy.fhe.circuits.choose`), and ``top`` at least so many of the best
  (:mod:`veil.secrecy.fhe.circuits.top`). It reads no finer level, so its circuits have the profile ``default`` and serve both.
* An *exact* ``choose`` or ``top`` breaks ties in secret, where the others mark all that tie (:mod:`.fhe.circuits.exact`).
* Epochs that do not seal their marks have no ``top``. There ``pairs`` puts few candidates in an order
  (:mod:`veil.secrecy.fhe.circuits.pairs`), and ``rank`` many (:mod:`veil.secrecy.fhe.circuits.rank`).

All circuits of an epoch have the same parameters and share one key set.
"""

from collections.abc import Sequence
from typing import Literal

import msgspec

from veil.errors import ConfigInvalid
from veil.secrecy.fhe.encoding import INFEASIBLE_LEVEL, VALUES, Revision

Parameters = Literal["plain", "flooded"]
Profile = Literal["default", "precise"]
Shape = Literal["choose", "rank", "pairs", "top"]

CANDIDATES_MAX = 64

OPENED_PAIRS_MAX = 8
"""Up to this many candidates, an order is given as the outcomes of all pairs.

For more candidates, these are many more bits than the digits of ranks: an epoch could open fewer results, and a ``flooded`` one
would spend on outputs what it saves on ranks.
"""

PAIRS_MAX = 16
"""Up to this many candidates, a rank is a strict order from all pairs, whose sums have four bits. Beyond, ranks are classes."""

RANK_MINIMA = 2
"""Beyond PAIRS_MAX a rank tells the best from the second best, and these from the others that fit: three classes.

One more minimum would make the result of 64 candidates larger than a message of the mesh.
"""

CLASSES_MIN = 27
"""A rank by classes has at least this many candidates: a shorter result could be taken for one of pairs, by its length."""

EVERY_SIZE_MAX = 8
"""Up to this many candidates, an epoch has a circuit for each number of them: an empty place costs as much as a taken one."""

CIRCUITS_MAX = 120
"""An epoch names at most this many circuits (:class:`veil.model.wire.nodes.KeyEpoch`)."""

UNSEALED_CIRCUITS_MAX = 32
"""Nodes before 0.5.0 read an epoch with at most this many circuits."""

MARKS_MAX = 5
"""A ``top`` asks for at most this many marks, or for all that fit."""

EXACT_MIN = 4
"""An exact circuit has at least this many places. Among fewer, it would slow rounds down and hide little."""

SKIPPED_MAX = 3
"""An exact ``top`` skips at most this many of the best candidates. More would hide no more from a member."""

GROUP = 8
"""The search for the first of several marks takes candidates in groups of this size."""


class CircuitSpec(msgspec.Struct, frozen=True, forbid_unknown_fields=True, omit_defaults=True):
    """Describes one circuit of an epoch, with places for ``candidates``."""

    profile: Profile
    shape: Shape
    candidates: int
    marks: int = 1
    """A ``top`` asks for this many marks; a value equal to ``candidates`` means all that fit. Every other shape has 1."""
    exact: bool = False
    """True if ties make no further marks."""

    @property
    def name(self) -> str:
        """Returns a name that is unique in an epoch, for example ``default-choose-4`` or ``exact-top-3-of-16``."""
        first = "exact" if self.exact else self.profile
        if self.shape == "top":
            return f"{first}-top-{self.marks}-of-{self.candidates}"
        return f"{first}-{self.shape}-{self.candidates}"

    @property
    def result_bits(self) -> int:
        """Returns how many bits a result has; :mod:`veil.secrecy.fhe.decryption.decision` reads them."""
        if self.shape in ("choose", "top"):
            return self.candidates + 1
        if self.shape == "pairs":
            return self.candidates * (self.candidates + 1) // 2
        return self.candidates * (rank_bits(self.candidates) + 1)


def rank_bits(candidates: int) -> int:
    """Returns how many bits say where a candidate is in the order: its rank's digits, or one for each minimum."""
    return (candidates - 1).bit_length() if candidates <= PAIRS_MAX else RANK_MINIMA


def group_size(candidates: int) -> int:
    """Returns how many candidates a group of the profile ``precise`` has: all of them while their number fits a look-up."""
    return candidates if candidates <= GROUP else GROUP


def counted_apart(bits: int, *, cap: int, shifted: bool = False) -> list[int]:
    """Returns the sizes of the groups in which a ``top`` counts the first of ``bits``, so that the last sum is at most 16.

    Each group costs a look-up, which cuts the count so far to ``cap``. A ``shifted`` count begins with up to 4.
    """
    groups = []
    carried = (INFEASIBLE_LEVEL - 1) * shifted
    while carried + bits > VALUES:
        groups.append(VALUES - 1 - carried)
        bits = bits - groups[-1]
        carried = cap
    return groups


def stages(candidates: int) -> int:
    """Returns how many stages a tournament of so many candidates has."""
    return (candidates - 1).bit_length()


def running_groups(candidates: int, marks: int) -> range:
    """Returns the places at which an exact ``top`` cuts its running count, so that the count and SKIPPED_MAX fit a look-up."""
    most = VALUES - 1 - SKIPPED_MAX
    return range(most, candidates, most - marks - SKIPPED_MAX)


def made_exact(spec: CircuitSpec) -> CircuitSpec:
    """Returns the circuit's exact form, or the circuit with ties if it has none."""
    has_ties = spec.profile == "default" and spec.shape in ("choose", "top") and spec.marks < spec.candidates
    return msgspec.structs.replace(spec, exact=has_ties and spec.candidates >= EXACT_MIN)


def check_spec(spec: CircuitSpec) -> None:
    """Raises ConfigInvalid for circuits that do not exist."""
    if spec.exact and not made_exact(spec).exact:
        hint = f"an exact circuit has the profile 'default', and marks some of {EXACT_MIN} or more candidates"
        raise ConfigInvalid(f"there is no circuit {spec.name}", hint=hint)
    if problem := _problem(msgspec.structs.replace(spec, exact=False)):
        raise ConfigInvalid(f"there is no circuit {spec.name}", hint=problem)


def _problem(spec: CircuitSpec) -> str | None:
    """Returns why the circuit does not exist; None if it does."""
    if not 2 <= spec.candidates <= CANDIDATES_MAX:
        return f"sizes are 2 to {CANDIDATES_MAX} candidates"
    if spec.shape == "top" and spec not in _tops(spec.candidates):
        return f"a 'top' has the profile 'default', and marks 2 to {MARKS_MAX} of its candidates or all"
    if spec.shape != "top" and spec.marks != 1:
        return "only a 'top' takes a number of marks"
    if spec.profile == "precise" and spec.candidates % group_size(spec.candidates):
        return f"sizes of 'precise' are up to {GROUP}, or multiples of {GROUP}"
    if spec.shape == "pairs" and spec.candidates > OPENED_PAIRS_MAX:
        return f"sizes of 'pairs' are up to {OPENED_PAIRS_MAX}"
    if spec.shape == "rank" and PAIRS_MAX < spec.candidates < CLASSES_MIN:
        return f"sizes of a rank are up to {PAIRS_MAX}, or {CLASSES_MIN} and more"
    return None


def circuits_of(profiles: Sequence[Profile], sizes: Sequence[int], *, sealed: bool = False) -> tuple[CircuitSpec, ...]:
    """Returns all circuits of these profiles and sizes, those that choose first. Raises ConfigInvalid where none chooses.

    An epoch whose marks are ``sealed`` has the shape ``top``, and any other one has orders.
    """
    choosing = [CircuitSpec(profile, "choose", size) for profile in profiles for size in sizes]
    for spec in choosing:
        check_spec(spec)
    if sealed:
        return (*choosing, *(spec for size in sizes for spec in _tops(size)))
    ordering = [CircuitSpec(spec.profile, _ordering(spec.candidates), spec.candidates) for spec in choosing]
    return (*choosing, *(spec for spec in ordering if _problem(spec) is None))


def epoch_circuits(profiles: Sequence[Profile], sizes: Sequence[int], *, sealed: bool = False) -> tuple[CircuitSpec, ...]:
    """Returns :func:`circuits_of` for these sizes and all smaller ones up to EVERY_SIZE_MAX.

    The smaller sizes are left out if the epoch could not name so many circuits. With ``sealed`` marks the circuits are exact.
    """
    smaller = [size for size in range(2, min(EVERY_SIZE_MAX + 1, max(sizes, default=0))) if size not in sizes]
    circuits = circuits_of(profiles, sorted((*sizes, *smaller)), sealed=sealed)
    most = CIRCUITS_MAX if sealed else UNSEALED_CIRCUITS_MAX
    chosen = circuits if len(circuits) <= most else circuits_of(profiles, sizes, sealed=sealed)
    return tuple(map(made_exact, chosen)) if sealed else chosen


def _tops(candidates: int) -> list[CircuitSpec]:
    """Returns every ``top`` of this size, by its number of marks."""
    return [CircuitSpec("default", "top", candidates, marks) for marks in (*range(2, min(candidates, MARKS_MAX + 1)), candidates)]


def _ordering(candidates: int) -> Shape:
    """Returns the shape by which an epoch orders this many candidates."""
    return "pairs" if candidates <= OPENED_PAIRS_MAX else "rank"


def allows_noisy_marks(parameters: Parameters, revision: Revision) -> bool:
    """True if an exact ``choose`` leaves it to the wide look-up to lower the noise of its marks."""
    return parameters == "flooded" and revision >= 2


def lookups(spec: CircuitSpec, parameters: Parameters = "plain", revision: Revision = 1) -> int:
    """Counts the programmable bootstraps of one evaluation, without those of wide outputs."""
    if spec.shape == "top":
        return _top_lookups(spec) + (spec.result_bits if parameters == "plain" else 0)
    count = spec.candidates
    tree = count - 1
    if spec.exact:
        last = count // 2 + 1 if allows_noisy_marks(parameters, revision) else spec.result_bits
        return count + (tree - 1) + stages(count) + (tree - count // 2) + last
    finer = spec.profile == "precise"
    if spec.shape != "choose" and count <= PAIRS_MAX:
        digits = rank_bits(count) if spec.shape == "rank" else 0
        return count + (1 + finer) * (count * tree // 2) + 3 * finer * count + count * (digits + 1)
    if spec.shape == "rank":
        minima = RANK_MINIMA * (tree + count)
        return count + minima + (2 * count if finer else (RANK_MINIMA - 1) * count) + count
    if finer:
        groups = count // group_size(count)
        return count + tree + 1 + 2 * count + tree + 2 * count + (groups if groups > 1 else 0)
    return count + tree + count + 1


def _top_lookups(spec: CircuitSpec) -> int:
    """Counts the look-ups of a ``top`` before its outputs. Each output takes one more in both parameter sets."""
    count = spec.candidates
    shifted = spec.marks < spec.candidates
    marking = count + len(counted_apart(count, cap=1, shifted=shifted)) + 1
    if spec.exact:
        marking = 2 * count + len(running_groups(count, spec.marks)) + 3
    return marking + 2 * shifted * (count + len(counted_apart(count, cap=MARKS_MAX)) + 1)
