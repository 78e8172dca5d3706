"""Names the instruction sets that the kernel is compiled for, and finds those that this processor has."""

import importlib
import platform
from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class InstructionSet:
    name: str
    machine: str
    """The architecture, as `uname -m` prints it."""
    features: tuple[str, ...]
    """A processor needs these features, which have numpy's names."""
    options: tuple[str, ...]
    """The compiler gets these options."""


AVX512 = InstructionSet("AVX-512", "x86_64", ("AVX2", "FMA3", "AVX512F", "AVX512DQ"), ("-mfma", "-mavx512f", "-mavx512dq"))
AVX2 = InstructionSet("AVX2", "x86_64", ("AVX2", "FMA3"), ("-mfma", "-mavx2", "-mtune=haswell"))
NEON = InstructionSet("NEON", "aarch64", ("ASIMD",), ())


def of_architecture(machine: str = "") -> list[InstructionSet]:
    """Returns the sets of an architecture, by default this machine's, the fastest first."""
    return [candidate for candidate in (AVX512, AVX2, NEON) if candidate.machine == (machine or platform.machine())]


def of_processor() -> list[InstructionSet]:
    """Returns the sets that this processor runs, the fastest first.

    numpy has asked the processor itself, whereas /proc/cpuinfo shows the host's features under an emulator.
    """
    present = importlib.import_module("numpy._core._multiarray_umath").__cpu_features__
    return [candidate for candidate in of_architecture() if all(present.get(feature) for feature in candidate.features)]
