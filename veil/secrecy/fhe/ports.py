"""Defines what placement asks of the cryptography: numbers in, ciphertexts, bits out. Knows nothing of nodes or workloads.

A *vector* is the opaque ciphertext of one candidate's table, or of the slots that one demand selects, of constant size. A
*result* is the concatenation of bit ciphertexts; :mod:`veil.secrecy.fhe.decryption.decision` says what the bits mean.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Literal, Protocol

from veil.base.types import Digest, Epoch, Figures
from veil.secrecy.fhe.encoding import Table
from veil.secrecy.fhe.pads.batch import OwnBatch


@dataclass(frozen=True, slots=True, kw_only=True)
class Evaluation:
    """Holds the result of one evaluation, its digest, and how long it took."""

    result: bytes
    digest: Digest
    wall_s: float


class Encryptor(Protocol):
    """Encrypts under the epoch's PUBLIC key; needs numpy only. Raises FheUnavailable, CiphertextInvalid."""

    epoch: Epoch

    def left_over(self, free: Figures, capacity: Figures) -> float:
        """Returns how empty a node is: 0 (full) to nearly 1. Never 1 or above."""
        ...

    def telemetry(self, free: Figures, score: float | None, *, optimistic: bool = False) -> bytes:
        """Returns one fresh vector of what is free, rounded down, or up where ``optimistic`` (then the node may have to refuse).

        The least ``score`` (in [0, 1), rounded to levels) wins; from 1.0 on the candidate is infeasible whatever is asked. None
        is best-fit: the less would be left over of what is free, the better.
        """
        ...

    def demand(self, demand: Figures, secret: bytes = b"") -> bytes:
        """Returns one vector of what is asked, with sizes rounded up.

        The same ``secret``, 32 random bytes, makes the same vector again; without one it is fresh. Raises LimitExceeded past the
        largest encodable size.
        """
        ...

    def check_telemetry(self, vector: bytes) -> None:
        """Raises CiphertextInvalid unless ``vector`` has the form (length, epoch, key) of a telemetry vector."""
        ...

    def check_demand(self, vector: bytes) -> None: ...

    @property
    def repeats_demands(self) -> bool:
        """True if winners make a demand again, from the figures and their content key, before they accept a replica."""
        ...

    @property
    def pads_demands(self) -> bool:
        """True if demands come as differences under pads in this epoch, and in no other way."""
        ...

    def ask(self, pad: Table, demand: Figures) -> bytes:
        """Returns a demand's table minus the pad's table. :meth:`add` makes the demand vector of that and the pad.

        Using one pad twice reveals the difference of the two demands. Raises LimitExceeded past the largest encodable size.
        """
        ...

    def remake_pad(self, seed: bytes) -> tuple[bytes, Table]:
        """Returns the pad that was made of ``seed``, as members have it, and its table."""
        ...

    @property
    def uses_pads(self) -> bool:
        """True if telemetry comes as differences under pads in this epoch, and in no other way."""
        ...

    def make_pads(self, maker: bytes) -> OwnBatch:
        """Returns a fresh batch that counts for ``maker`` alone. Takes a core for a second or more."""
        ...

    def check_pads(self, maker: bytes, content: bytes) -> tuple[bytes, ...]:
        """Returns the pads of a batch that ``maker`` made. Blocks. Raises CiphertextInvalid."""
        ...

    def difference(self, pad: Table, free: Figures, score: float | None, *, optimistic: bool = False) -> bytes:
        """Returns the table of :meth:`telemetry` minus the pad's.

        Using one pad twice reveals the difference of the two tables.
        """
        ...

    def add(self, pad: bytes, difference: bytes) -> bytes:
        """Returns the telemetry vector that a pad and a difference make. Raises CiphertextInvalid for a malformed difference."""
        ...


EngineChoice = Literal["kernel", "concrete", "concrete-with-own-sines"]
"""Says what computes look-ups. ``kernel`` means Concrete where nothing is compiled. The last is for an epoch that a release
before 0.9.0 made under a C library with other sines than those that come with Veil."""


class Evaluator(Protocol):
    """Evaluates registered circuits on ciphertexts; holds evaluation keys only. Raises FheUnavailable, CiphertextInvalid."""

    async def start(self) -> None:
        """Returns once the evaluator has given the epoch's known answer."""
        ...

    async def close(self) -> None: ...

    def wake(self) -> None:
        """Announces that an evaluation is likely soon, and returns at once. Without this call, an evaluation may take longer."""
        ...

    async def evaluate(self, circuit: str, demand: bytes, telemetry: Sequence[bytes | None]) -> Evaluation:
        """Evaluates a circuit on ``telemetry`` in the order of the candidates; None and missing ones are padded as infeasible."""
        ...

    async def evaluate_for_audit(self, circuit: str, demand: bytes, telemetry: Sequence[bytes | None]) -> Evaluation:
        """Evaluates with Concrete where that exists, so that an audit does not rest on the kernel that it checks."""
        ...


class Decryptor(Protocol):
    """Holds one committee member's share of the epoch's secret key. Its caller checks first what may be decrypted."""

    member: int
    """The member has this 1-based Shamir index."""

    def partial(self, result: bytes, quorum: Sequence[int]) -> bytes:
        """Returns this member's partial decryptions of every bit of ``result``.

        There is one for each subset of ``quorum`` that has the threshold's size and includes this member. A quorum has threshold
        to threshold + 2 members. The same result and quorum always give the same bytes, and a subset's part is the same in each
        quorum. Raises CiphertextInvalid for a foreign result or quorum.
        """
        ...

    def partials(self, result: bytes, quorum: Sequence[int], groups: Sequence[Sequence[int]]) -> list[bytes]:
        """Returns one partial for each group of row numbers (from 0; -1 is the last row), which opens those rows and no others.

        :meth:`Combiner.open_rows` opens it without the result. A row has the same part in every group and in :meth:`partial`,
        so asking for it again reveals nothing new. Raises CiphertextInvalid for a foreign result or quorum, an empty group, and a
        row that the result does not have.
        """
        ...


@dataclass(frozen=True, slots=True)
class Opened:
    """Holds what a quorum's partials say."""

    bits: list[int]
    """Of a whole result, the candidates' bits come first and "none fits" last. Of a group of rows, they are in its order."""
    checked: bool
    """True if several subsets opened, so that a single liar cannot have changed the bits. False for a quorum of the threshold."""
    liars: tuple[int, ...]
    """Names the member that sent wrong partials. It is also empty if that member lied in too few subsets to be singled out."""


class Combiner(Protocol):
    """Puts partials together; holds nothing secret."""

    def open(self, result: bytes, quorum: Sequence[int], partials: Mapping[int, bytes]) -> Opened:
        """Returns the bits, from the partials that members of ``quorum`` made for it.

        Not all members need to have answered, but with only the threshold's number the bits are not checked. Raises
        FheUnavailable when there are fewer; PartialInvalid (with the member) for a malformed one; DecryptionDisputed when they
        contradict each other, or are no bits, and no single member explains it.
        """
        ...

    def open_rows(self, quorum: Sequence[int], partials: Mapping[int, bytes], count: int) -> Opened:
        """Returns the bits of one group of ``count`` rows, from what :meth:`Decryptor.partials` made for it.

        Verdicts and errors are those of :meth:`open`. A partial of other rows or of another result counts as a wrong one. Only
        the members' signatures can tell the caller which rows of which result all of them opened.
        """
        ...
