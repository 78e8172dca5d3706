"""Writes a circuit on encrypted numbers modulo 32, in the language that Concrete compiles (MLIR).

Concrete's tracer has every number stay below the padding bit, and cannot say half a step. The shape ``top`` needs both. Past
the padding bit a look-up gives the negative of its table, so a table of 0 and 1 gives -1 there. A table of -1/2 and 1/2, with
1/2 added afterwards, gives 0 or 1 for every ciphertext. So numbers are kept in half steps, with one more bit. A look-up reads
the same ciphertext as four bits, which costs nothing. Concrete's optimiser checks the noise as it does for traced circuits.
"""

from collections.abc import Sequence
from dataclasses import dataclass

from veil.fhe.encoding import MESSAGE_BITS, VALUES

HALVES_BITS = MESSAGE_BITS + 1
"""A number has this many bits in half steps."""


@dataclass(frozen=True, slots=True)
class _Tensor:
    """Names a vector in the program: ciphertexts of ``bits`` bits each, or clear integers."""

    name: str
    size: int
    element: str

    @property
    def type(self) -> str:
        return f"tensor<{self.size}x{self.element}>"


def _encrypted(bits: int) -> str:
    return f"!FHE.eint<{bits}>"


class CircuitText:
    """Collects the inputs and operations of one circuit."""

    def __init__(self) -> None:
        self._inputs: list[_Tensor] = []
        self._lines: list[str] = []

    def input(self, size: int) -> "Numbers":
        """Returns the circuit's next input: ``size`` numbers of four bits."""
        self._inputs.append(_Tensor(f"%input{len(self._inputs)}", size, _encrypted(MESSAGE_BITS)))
        return Numbers(self, self._read_as(self._inputs[-1], HALVES_BITS))

    def text(self, outputs: Sequence["Numbers"], *, width: int) -> str:
        """Returns the whole program. Each of ``outputs`` is 0 or 1, and one more look-up makes it the highest of ``width`` bits.

        That look-up reads a single bit for a wide output, which selects the bootstrapping key of wide outputs.
        """
        bits = self._apply("concat", [one.tensor for one in outputs], size=sum(map(len, outputs)), attributes="{axis = 0 : i64}")
        if width == 1:
            result = self._look_up(bits, [0] + [1] * (VALUES - 1), reads=MESSAGE_BITS, writes=width)
        else:
            raised = self._apply("mul_eint_int", [bits, self._constant([VALUES // 2], HALVES_BITS + 1)])
            result = self._look_up(raised, [0, 1 << (width - 1)], reads=1, writes=width)
        inputs = ", ".join(f"{one.name}: {one.type}" for one in self._inputs)
        head = f"func.func @main({inputs}) -> {result.type} {{"
        return "\n".join([head, *self._lines, f"return {result.name} : {result.type}", "}"])

    def _look_up(self, given: _Tensor, table: Sequence[int], *, reads: int, writes: int) -> _Tensor:
        return self._apply("apply_lookup_table", [self._read_as(given, reads), self._constant(table, 64)], bits=writes)

    def _read_as(self, given: _Tensor, bits: int) -> _Tensor:
        return self._apply("reinterpret_precision", [given], bits=bits)

    def _constant(self, numbers: Sequence[int], bits: int) -> _Tensor:
        made = self._next(len(numbers), f"i{bits}")
        self._lines.append(f"{made.name} = arith.constant dense<{list(numbers)}> : {made.type}")
        return made

    def _slice(self, given: _Tensor, start: int, size: int) -> _Tensor:
        made = self._next(size, given.element)
        self._lines.append(f"{made.name} = tensor.extract_slice {given.name}[{start}] [{size}] [1] : {given.type} to {made.type}")
        return made

    def _apply(
        self, operation: str, given: Sequence[_Tensor], *, size: int = 0, bits: int = HALVES_BITS, attributes: str = ""
    ) -> _Tensor:
        """Returns the result of an operation; without a ``size`` it is as long as the longest encrypted operand."""
        made = self._next(size or max(one.size for one in given if one.element.startswith("!")), _encrypted(bits))
        names, types = ", ".join(one.name for one in given), ", ".join(one.type for one in given)
        self._lines.append(f'{made.name} = "FHELinalg.{operation}"({names}) {attributes} : ({types}) -> {made.type}')
        return made

    def _next(self, size: int, element: str) -> _Tensor:
        return _Tensor(f"%{len(self._lines)}", size, element)


@dataclass(frozen=True, slots=True)
class Numbers:
    """Holds a vector of encrypted numbers modulo 32. In a sum or a difference, a vector of one goes with every place."""

    program: CircuitText
    tensor: _Tensor

    def __len__(self) -> int:
        return self.tensor.size

    def __getitem__(self, places: slice) -> "Numbers":
        taken = range(len(self))[places]
        return Numbers(self.program, self.program._slice(self.tensor, taken.start, len(taken)))

    def __add__(self, other: "Numbers") -> "Numbers":
        return Numbers(self.program, self.program._apply("add_eint", [self.tensor, other.tensor]))

    def __sub__(self, other: "Numbers") -> "Numbers":
        return Numbers(self.program, self.program._apply("sub_eint", [self.tensor, other.tensor]))

    def sum(self) -> "Numbers":
        """Returns the sum, as a vector of one."""
        return Numbers(
            self.program, self.program._apply("sum", [self.tensor], size=1, attributes="{axes = [], keep_dims = true}")
        )

    def at_most(self, limit: int, *, weight: int = 1) -> "Numbers":
        """Returns ``weight`` for ``limit`` and the 15 numbers below it, and 0 for the 16 above. It takes one look-up a place.

        The result is one of these two whatever the ciphertext holds.
        """
        signs = self._halves([weight if value <= limit else -weight for value in range(VALUES)])
        centre = self.program._constant([weight], HALVES_BITS + 1)
        return Numbers(self.program, self.program._apply("add_eint_int", [signs, centre]))

    def capped(self, most: int) -> "Numbers":
        """Returns the number, or ``most`` where that is less. It takes one look-up a place, and numbers 0 to 15 only."""
        return Numbers(self.program, self._halves([2 * min(value, most) for value in range(VALUES)]))

    def _halves(self, table: Sequence[int]) -> _Tensor:
        return self.program._look_up(self.tensor, table, reads=MESSAGE_BITS, writes=HALVES_BITS)
