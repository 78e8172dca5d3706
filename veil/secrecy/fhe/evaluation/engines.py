"""Chooses what computes look-ups on this machine: Concrete, Veil's kernel, or the kernel with Concrete as its check."""

from dataclasses import dataclass
from typing import Protocol

from veil.secrecy.fhe.circuits.keyset import LookUpSizes
from veil.secrecy.fhe.circuits.torus import Rows
from veil.secrecy.fhe.evaluation import installed
from veil.secrecy.fhe.evaluation.concrete_runtime import ConcreteEngine
from veil.secrecy.fhe.kernel import build
from veil.secrecy.fhe.kernel.engine import KernelEngine
from veil.secrecy.fhe.ports import EngineChoice


class Engine(Protocol):
    """Does the two steps of a look-up, on the calling thread. All engines give the same bytes."""

    def to_fourier(self, sizes: LookUpSizes, rows: Rows, into: Rows, *, bits: int) -> None:
        """Transforms the part of a bootstrapping key that encrypts ``bits`` bits, into a form that only this engine reads."""

    def switch(self, sizes: LookUpSizes, key: Rows, rows: Rows) -> Rows:
        """Returns the same ciphertexts under the smaller secret of a look-up."""

    def bootstrap(self, sizes: LookUpSizes, key: Rows, rows: Rows, table: Rows) -> Rows:
        """Returns for each switched row an encryption of the coefficient of the polynomial ``table`` that it selects."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Engines:
    """Holds the engines of a process."""

    reference: Engine
    """This engine's results count. It is Concrete, where that exists."""
    fast: Engine | None = None
    """This engine works in the reference's place for as long as samples agree."""
    description: str
    """Says which engine evaluates, as a clause for messages."""


def load_engines(choice: EngineChoice = "kernel") -> Engines:
    """Loads the libraries. Raises FheUnavailable, and OSError for one that is damaged."""
    installed.check()
    if choice != "kernel":
        sines_note = "" if choice == "concrete" else ", with the sines of this machine's C library"
        return Engines(
            reference=ConcreteEngine(shipped_roots=choice == "concrete"), description=f"Concrete evaluates{sines_note}"
        )
    instructions = build.fastest_compiled()
    if instructions is None:
        return Engines(
            reference=ConcreteEngine(), description=f"Concrete evaluates; `{installed.INSTALL}` adds the faster kernel"
        )
    kernel = KernelEngine(build.library_path(instructions))
    kernel_clause = f"the kernel for {instructions.name} evaluates"
    if not installed.concrete_exists():
        return Engines(reference=kernel, description=kernel_clause)
    return Engines(reference=ConcreteEngine(), fast=kernel, description=f"{kernel_clause}, and Concrete checks it")
