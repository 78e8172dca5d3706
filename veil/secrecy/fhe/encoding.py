"""Defines the encoding: how figures become a table, and which of its slots a demand selects.

The encoding is public JSON, and the key epoch names its digest.

A candidate's table says for every demand how much it wants the replica and which resources it lacks. A demand selects slots of
the table, and their values are summed:

    level  +  5 if short of cpu  +  5 if short of memory  +  5 if short of disk or of GPUs

Below INFEASIBLE_LEVEL the sum is a level, the least of which wins. Cpu and memory have long lists of sizes, one slot a size:
whether there is enough of one does not depend on the other. A level depends on both and takes coarser steps: it has a slot for
each pair of *cells*, which are a few of those sizes. Disk and GPUs have a slot for each pair of sizes. A cell that
fits in neither cpu nor memory has level 0, and only there both can be short: so the sum stays below VALUES.

A size stands for all demands that are rounded up to it. Ordinarily a candidate reports enough room for a size if the largest of
those demands fits, so that it never has to refuse because of rounding. An *optimistic* candidate does so if the least of them
fits, so that nothing that fits is missed.

The slots of a demand are computed in integers, because two machines must agree on them. A level is the candidate's own claim,
which no other node recomputes.

By default the slots 0 to 195 hold the levels of 14 x 14 cells. Cpu and memory have 270 sizes each, and disk and GPUs 32 x 9. The
slot 1024 after a level holds its finer level, 0 to 5.
"""

import hashlib
from bisect import bisect_left
from functools import cached_property
from itertools import accumulate, pairwise
from math import nextafter, prod
from typing import Annotated, Literal

import msgspec
import numpy as np
import numpy.typing as npt

from veil.base.types import NOTHING, Digest, Figures
from veil.errors import CiphertextInvalid, LimitExceeded
from veil.secrecy.fhe.levels import FINER_LEVELS, FINEST_LEVELS, SCALES, Scale
from veil.secrecy.fhe.sizes import GIB, round_sizes

Table = npt.NDArray[np.uint8]

SLOTS = 2048
"""A table has this many slots: the coefficients of one ring element."""

FINER_SHIFT = SLOTS // 2
"""Demands select slots below this. A level's finer level, for the profile ``precise``, lies this far after it; other slots have 0
there."""

VALUES = 16
"""A slot has this many possible values, and so has the sum of the slots that a demand selects."""

INFEASIBLE_LEVEL = 5
"""A sum from this level on means that the candidate has no room. Three times this level is below VALUES."""

SELECTED_MAX = 4
"""A demand selects at most this many slots: for level, cpu, memory, and disk with GPUs."""

SCORE_MAX = 1.0
"""A score is below this; at or above it, a candidate is infeasible whatever is asked."""

MESSAGE_BITS: Literal[4] = 4
"""Every number in a circuit has this width: the widest that a cheap look-up takes."""

MEMORY_A_CORE = 4 * GIB
"""An ordinary machine has this much memory for each core: it says how much cpu is worth how much memory."""

CELLED = 2
"""How many resources have cells. They are the first ones in the list."""

Revision = Literal[1, 2]
"""Says how members evaluate and decrypt. In revision 2 they centre a look-up's roundings, leave out the look-ups that a wide one
makes needless, and hide partials by wider carries. Nodes before 0.9.0 refuse it."""

Name = Literal["cpu_milli", "memory_bytes", "disk_bytes", "gpu_count"]
Size = Annotated[int, msgspec.Meta(ge=0, lt=1 << 60)]
Sizes = Annotated[tuple[Size, ...], msgspec.Meta(min_length=2, max_length=FINER_SHIFT)]


class ResourceScale(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """Lists one resource's sizes, ascending from 0, in the unit that its name gives.

    ``cells`` are a subset of the sizes that includes the first and the last.
    """

    name: Name
    sizes: Sizes
    cells: Sizes | None = None

    @property
    def maximum(self) -> int:
        return self.sizes[-1]


class Encoding(msgspec.Struct, frozen=True, forbid_unknown_fields=True, omit_defaults=True, dict=True):
    """Describes tables and slots: first the levels, then cpu, memory, disk with GPUs.

    ``version`` and ``design`` change with the layout and with what a level means, so that no machine mistakes one for another.
    """

    version: Literal[4]
    design: Literal["tables"]
    message_bits: Literal[4]
    resources: Annotated[tuple[ResourceScale, ...], msgspec.Meta(min_length=2, max_length=4)]
    """The first two have cells, and what is left over of them decides the level.

    Of up to two more, there only has to be enough.
    """
    reference: dict[Name, Size]
    """Every node measures what it has left over of the first two resources in these units, which are public."""
    telemetry: Literal["vectors", "pads"] = "vectors"
    """Says how a table reaches the committee: as a ciphertext made for the round, or as a difference under a pad that was checked
    before. Versions that know no pads refuse an epoch with them."""
    demands: Literal["fresh", "repeated", "pads"] = "fresh"
    """Says how a demand is made.

    With ``repeated``, a winner makes the demand again from the workload's figures, and accepts no replica that was asked for with
    a different demand. With ``pads``, a demand is also a table, which comes as a difference under a pad as telemetry does.
    """
    levels: Scale = "left-over"
    """Says what levels measure where the workload's policy is best-fit: all nodes of an epoch have to mean the same."""
    inputs: Literal["as-sent", "rerandomised"] = "as-sent"
    """Says whether evaluators rerandomise the inputs of circuits.

    With ``rerandomised`` they add an encryption of zero to each input, so that no sender can choose the errors of look-ups
    (:mod:`veil.secrecy.fhe.evaluation.inputs`). That changes the bytes of results, so all evaluators must agree.
    """
    revision: Revision = 1

    @cached_property
    def _sizes(self) -> list[npt.NDArray[np.int64]]:
        return [np.array(resource.sizes, np.int64) for resource in self.resources]

    @cached_property
    def _cells(self) -> list[npt.NDArray[np.int64]]:
        return [np.array(resource.cells, np.int64) for resource in self.resources[:CELLED]]

    @cached_property
    def _units(self) -> list[int]:
        return [self.reference[resource.name] for resource in self.resources[:CELLED]]

    @cached_property
    def _largest_demands(self) -> npt.NDArray[np.float64]:
        """Returns the largest demand of each pair of cells, as fractions of the reference.

        The shape is (cpu and memory, cells of cpu, cells of memory).
        """
        parts = [cells / unit for cells, unit in zip(self._cells, self._units, strict=True)]
        return np.stack(np.meshgrid(*parts, indexing="ij"))

    @cached_property
    def _starts(self) -> list[int]:
        """Returns the slot at which each part of the table begins, and then the slot at which the last part ends."""
        counts = [len(resource.sizes) for resource in self.resources]
        others = [prod(counts[CELLED:])] if counts[CELLED:] else []
        cells = prod(len(resource.cells or ()) for resource in self.resources[:CELLED])
        return list(accumulate([cells, *counts[:CELLED], *others], initial=0))

    @property
    def used(self) -> int:
        """Returns how many slots, from the first, a demand can select."""
        return self._starts[-1]

    def to_json(self) -> bytes:
        """Returns the canonical text whose digest is published."""
        return msgspec.json.encode(self, order="sorted")

    @property
    def digest(self) -> Digest:
        return Digest(hashlib.sha256(self.to_json()).digest())

    def resized(self, resources: tuple[ResourceScale, ...], reference: dict[Name, int] | None = None) -> Encoding:
        """Returns this encoding with other sizes or fewer resources.

        The default reference is the largest cpu size, with MEMORY_A_CORE for each core.
        """
        units = {resource.name: resource.maximum for resource in resources[:CELLED]}
        if "memory_bytes" in units and "cpu_milli" in units:
            units["memory_bytes"] = max(1, units["cpu_milli"] * MEMORY_A_CORE // 1000)
        return msgspec.structs.replace(self, resources=resources, reference=reference or units)

    def table(self, free: Figures, score: float | None, *, optimistic: bool = False) -> Table:
        """Returns what this candidate answers to every demand: (SLOTS,), each 0 to INFEASIBLE_LEVEL.

        ``score`` is how little the candidate wants the replica, whatever is asked; from SCORE_MAX on it has no room. None is
        best-fit: the level comes from what would be left over (:mod:`veil.secrecy.fhe.levels`).
        """
        table = np.zeros(SLOTS, np.uint8)
        levels = self._starts[1]
        if score is not None and not score < SCORE_MAX:
            table[:levels] = INFEASIBLE_LEVEL
            return table
        cells_fit = [cells <= self._figure(place, free) for place, cells in enumerate(self._cells)]
        finest = self._best_fit(free) if score is None else finest_level(score)
        finest = np.where(np.logical_or.outer(*cells_fit), finest, 0).ravel()
        table[:levels] = finest // FINER_LEVELS
        table[FINER_SHIFT : FINER_SHIFT + levels] = finest % FINER_LEVELS
        fits = [self._fits(place, free, optimistic=optimistic) for place in range(len(self.resources))]
        if len(fits) > CELLED:
            fits[CELLED:] = [np.logical_and.outer(*fits[CELLED:]).ravel() if len(fits) > CELLED + 1 else fits[CELLED]]
        table[levels : self.used] = np.where(np.concatenate(fits), 0, INFEASIBLE_LEVEL)
        return table

    def padding(self) -> Table:
        """Returns the table of an empty place: infeasible whatever is asked, even nothing."""
        return self.table(NOTHING, SCORE_MAX)

    def slots(self, demand: Figures) -> tuple[int, ...]:
        """Returns the slots that a demand selects: of level, cpu, memory and, where there are further resources, those.

        Raises LimitExceeded past the largest size (the figure itself stays out of the message).
        """
        size_indices = [self._rounded_up(resource, getattr(demand, resource.name)) for resource in self.resources]
        cells = [bisect_left(resource.cells or (), getattr(demand, resource.name)) for resource in self.resources[:CELLED]]
        places = [cells[0] * len(self.resources[1].cells or ()) + cells[1], *size_indices[:CELLED]]
        if size_indices[CELLED:]:
            places.append(
                size_indices[CELLED] * len(self.resources[-1].sizes) + size_indices[-1]
                if len(size_indices) > CELLED + 1
                else size_indices[CELLED]
            )
        return tuple(start + place for start, place in zip(self._starts, places, strict=False))

    def left_over_score(self, free: Figures, capacity: Figures) -> float:
        """Returns 0 (full) to nearly 1 (empty): the mean of cpu and memory as fractions of the node's capacity."""
        wholes = {resource.name: getattr(capacity, resource.name) for resource in self.resources[:CELLED]}
        parts = [min(1.0, self._figure(place, free) / whole) if whole > 0 else 0.0 for place, whole in enumerate(wholes.values())]
        return min(nextafter(SCORE_MAX, 0), float(np.mean(parts)))

    def _figure(self, place: int, free: Figures) -> int:
        figure: int = getattr(free, self.resources[place].name)
        return max(0, figure)

    def _fits(self, place: int, free: Figures, *, optimistic: bool) -> npt.NDArray[np.bool_]:
        """Says for each size of a resource whether every demand that is rounded up to it fits, or (``optimistic``) any."""
        sizes = self._sizes[place]
        figure = self._figure(place, free)
        return np.append(True, sizes[:-1] < figure) if optimistic else np.asarray(sizes <= figure)

    def _best_fit(self, free: Figures) -> npt.NDArray[np.int64]:
        """Returns for each pair of cells the finest level after the largest demand in it."""
        free_parts = [self._figure(place, free) / unit for place, unit in enumerate(self._units)]
        return SCALES[self.levels](np.array(free_parts)[:, None, None], self._largest_demands)

    def _rounded_up(self, resource: ResourceScale, figure: int) -> int:
        if figure < 0 or figure > resource.maximum:
            units = {"bytes": f" ({resource.maximum / GIB:g}Gi)", "milli": f" ({resource.maximum / 1000:g} CPUs)"}
            as_written = units.get(resource.name.rpartition("_")[2], "")
            raise LimitExceeded(
                f"one replica asks for more {resource.name} than this key epoch can encode: "
                f"at most {resource.maximum}{as_written}",
                hint="ask for less, or hold a key ceremony with larger sizes",
            )
        return bisect_left(resource.sizes, figure)


def finest_level(score: float) -> int:
    """Returns the finest level, 0 to FINEST_LEVELS - 1, of a score below SCORE_MAX."""
    return int(max(0.0, score) * FINEST_LEVELS)


CELLS = 14
"""Cpu and memory each have this many cells: 10 pack worse, 18 not better."""

DISK_GPU_SLOTS = 288
"""Pairs of disk and GPU sizes take at most this many slots, with GPU_SIZES_MAX sizes of GPUs: cpu and memory get the others."""

GPU_SIZES_MAX = 16


def sized(maxima: dict[Name, int]) -> tuple[ResourceScale, ...]:
    """Returns scales for resources up to these maxima, with as many round sizes as there are slots for.

    They keep the order of ``maxima``, in which cpu and memory come first.
    """
    gpus = min(GPU_SIZES_MAX, maxima.get("gpu_count", 0) + 1)
    others = DISK_GPU_SLOTS if len(maxima) > CELLED else 0
    counts = {"disk_bytes": DISK_GPU_SLOTS // gpus, "gpu_count": gpus}
    fine = (FINER_SHIFT - CELLS**2 - others) // CELLED
    return tuple(
        ResourceScale(
            name,
            round_sizes(name, maximum, counts.get(name, fine)),
            None if name in counts else round_sizes(name, maximum, CELLS),
        )
        for name, maximum in maxima.items()
    )


def default_encoding(reference: dict[Name, int] | None = None) -> Encoding:
    """Returns sizes for replicas of up to 32 cores, 256 GiB of memory, 4 TiB of disk and 8 GPUs, on machines of any size.

    ``reference`` is about the mean node of the cluster, by default 32 cores and 128 GiB; eight times as much or as little
    costs up to 2 % (docs/concepts/placement.md). It is public, hence an operator's choice, never a measurement.
    """
    resources = sized({"cpu_milli": 32_000, "memory_bytes": 256 * GIB, "disk_bytes": 4096 * GIB, "gpu_count": 8})
    return Encoding(4, "tables", MESSAGE_BITS, resources, {}, levels="even").resized(resources, reference)


def parse_encoding(text: bytes) -> Encoding:
    """Reads an encoding. Raises CiphertextInvalid for a description that is unknown, contradictory or not canonical."""
    try:
        encoding = msgspec.json.decode(text, type=Encoding)
    except (msgspec.DecodeError, UnicodeDecodeError, RecursionError) as error:
        raise CiphertextInvalid(
            f"the epoch's encoding is not understood: {error}", hint="update veil or check the epoch"
        ) from error
    if problem := _contradiction(encoding, text):
        raise CiphertextInvalid(f"the epoch's encoding is invalid: {problem}", hint="check the epoch's publisher")
    return encoding


def _contradiction(encoding: Encoding, text: bytes) -> str | None:
    """Returns what is wrong with a description whose fields all have the right types; None if nothing is."""
    celled = {resource.name for resource in encoding.resources[:CELLED]}
    if len({resource.name for resource in encoding.resources}) != len(encoding.resources):
        return "a resource is listed twice"
    for place, resource in enumerate(encoding.resources):
        for sizes in (resource.sizes, resource.cells or resource.sizes):
            if sizes[0] != 0 or not all(smaller < larger for smaller, larger in pairwise(sizes)):
                return f"the sizes of {resource.name} do not ascend from 0"
        if (resource.cells is not None) != (place < CELLED):
            return f"the first {CELLED} resources have cells and no others have, unlike {resource.name}"
        if resource.cells and not (set(resource.cells) <= set(resource.sizes) and resource.cells[-1] == resource.maximum):
            return f"the cells of {resource.name} are not sizes up to the largest"
    if encoding.used > FINER_SHIFT:
        return f"it needs {encoding.used} slots, and there are {FINER_SHIFT}"
    if encoding.demands == "pads" and encoding.telemetry != "pads":
        return "demands are pads, and telemetry is not"
    if set(encoding.reference) != celled or not all(encoding.reference.values()):
        return "the reference is not of the resources that have cells"
    return None if encoding.to_json() == text else "it is not in canonical form"
