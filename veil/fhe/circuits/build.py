"""Compiles the circuits of an epoch under one key set."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any

import numpy as np

from veil.errors import CiphertextInvalid
from veil.fhe.circuits import layout, tables
from veil.fhe.circuits.choose import choose
from veil.fhe.circuits.configuration import (
    OUTPUT_WIDTHS,
    SecurityBits,
    configuration,
    has_stated_keys,
    security_of,
    with_output_width,
)
from veil.fhe.circuits.pairs import pairs
from veil.fhe.circuits.precise import choose_one
from veil.fhe.circuits.rank import rank
from veil.fhe.circuits.spec import CircuitSpec
from veil.fhe.circuits.top import all_that_fit, top
from veil.fhe.circuits.torus import CircuitText
from veil.fhe.concrete_import import fhe
from veil.fhe.encoding import VALUES
from veil.fhe.levels import FINER_LEVELS
from veil.fhe.material import Parameters

SAMPLES = 30
"""The compiler measures ranges on this many random inputs, beside the extremes. Each costs about 1 ms, and ten are enough."""

MOST = {"level": VALUES - 1, "finer": FINER_LEVELS - 1}
"""Honest inputs are at most this large: a candidate reaches it when it lacks cpu, memory and disk."""


@dataclass(frozen=True, slots=True)
class WrittenCircuit:
    """Holds the two parts that a traced circuit has too: a ``concrete.fhe.Server`` and its ``concrete.fhe.Client``."""

    server: Any
    client: Any


def compiled(specs: Sequence[CircuitSpec], parameters: Parameters = "plain") -> dict[CircuitSpec, Any]:
    """Returns the circuits, all for the stated keys. Those that differ in their public inputs alone are one and the same."""
    alike = {spec: (spec.profile, spec.shape, spec.candidates, spec.marks == spec.candidates) for spec in specs}
    distinct = {key: spec for spec, key in alike.items()}
    built = {key: build(spec, parameters, security_of(specs)) for key, spec in distinct.items()}
    return {spec: built[key] for spec, key in alike.items()}


def build(spec: CircuitSpec, parameters: Parameters = "plain", security: SecurityBits = 128) -> Any:
    """Returns a ``concrete.fhe.Circuit``, or a WrittenCircuit for a ``top``.

    Raises CiphertextInvalid where the stated keys are not enough for it.
    """
    circuit = (_written if spec.shape == "top" else _traced)(spec, parameters, configuration(parameters, security))
    if not has_stated_keys(circuit, parameters, security):
        raise CiphertextInvalid(f"the circuit {spec.name} needs other keys than are stated", hint="pin concrete-python 2.11.0")
    return circuit


def _written(spec: CircuitSpec, parameters: Parameters, settings: Any) -> WrittenCircuit:
    program = CircuitText()
    level = program.input(spec.candidates)
    outputs = all_that_fit(level) if spec.marks == spec.candidates else top(level, program.input(1))
    server = fhe.Server.create(program.text(outputs, width=OUTPUT_WIDTHS[parameters]), settings)
    return WrittenCircuit(server, fhe.Client(server.client_specs))


def _traced(spec: CircuitSpec, parameters: Parameters, settings: Any) -> Any:
    generator = np.random.default_rng(7)
    names = layout.INPUTS[spec.profile]
    extremes = [[np.full(spec.candidates, MOST[name] * end) for name in names] for end in (0, 1)]
    others = [[generator.integers(0, MOST[name] + 1, spec.candidates) for name in names] for _ in range(SAMPLES)]
    samples = [tuple(sample) if len(names) > 1 else sample[0] for sample in (*extremes, *others)]
    function = with_output_width(body(spec), parameters)
    return fhe.Compiler(function, dict.fromkeys(names, "encrypted")).compile(samples, settings)


def body(spec: CircuitSpec) -> Callable[..., Any]:
    """Returns a traced circuit on numpy arrays or on Concrete's tracers; its parameters are ``layout.INPUTS`` of the profile."""

    order = pairs if spec.shape == "pairs" else rank

    def default(level: Any) -> Any:
        outputs = choose if spec.shape == "choose" else order
        return outputs(tables.scores(level))

    def precise(level: Any, finer: Any) -> Any:
        outputs = choose_one if spec.shape == "choose" else order
        return outputs(tables.scores(level), finer)

    return precise if spec.profile == "precise" else default
