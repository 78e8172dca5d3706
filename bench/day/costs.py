"""Holds the times that the simulation assumes. Those of circuits are from docs/internals/measured.md."""

from veil.secrecy.fhe.circuits.spec import CircuitSpec, lookups

LOOKUP_CPU_S = 0.023
CHOICE_CPU_S = 2.1
"""The processor time of one mark among 16 places, with ``flooded``."""

CHOICE = CircuitSpec("default", "choose", 16)
WIDE_LOOKUP_CPU_S = (CHOICE_CPU_S - LOOKUP_CPU_S * lookups(CHOICE, "flooded")) / CHOICE.result_bits

CORES_USED = 0.86
"""The share of its cores that an evaluator uses: two threads take 0.64 s for 48 look-ups."""

TRAVEL_S = (0.001, 0.03)
"""The least and the most time that a message takes."""

BLOCK_S = 1.0
DETECTION_S = 15.0
"""How long the mesh takes to call a dead node gone. A lease is longer, so this hardly changes a failover."""

STOP_S = 1.0
"""How long a container takes to stop."""


def evaluation_cpu_s(spec: CircuitSpec) -> float:
    """Returns the processor time of one evaluation on one member."""
    return LOOKUP_CPU_S * lookups(spec, "flooded") + WIDE_LOOKUP_CPU_S * spec.result_bits
