"""Finds out which determinism classes this machine's evaluators reach, before there is an epoch.

Two machines whose processors take different paths through the Fourier transform give results that differ in the last bits, and
then members cannot check each other. An epoch's own known answer tells classes apart, but only once its keys exist. So a
few look-ups are made with the epochs' own settings (hence the same polynomials and decompositions), on keys
and ciphertexts that are the output of a hash function: nobody has a secret for them, they are the same everywhere, and to the
arithmetic they look like real ones. The digest of the result is the class. Equal digests predict equal results of a real epoch;
the ceremony's known answer is still what is checked when an evaluator starts.

Real keys from fixed seeds would not do: Concrete's key generation gives different keys each time.
"""

import asyncio
import sys
from dataclasses import dataclass

import msgspec

from veil import subprocesses
from veil.errors import DeadlineExceeded, FheUnavailable
from veil.fhe import frames
from veil.fhe.circuits.spec import Parameters
from veil.fhe.evaluation import installed
from veil.fhe.evaluation.evalchild import child_environment
from veil.types import Digest

PROBE_DEADLINE_S = 120.0
"""One child has this long: making up keys and one small evaluation take 1 to 3 s on an idle machine."""

PROBES_MAX = 6
"""This many children are started where the Fourier plan cannot be pinned: each draws one of a few classes."""


class DeterminismProbe(msgspec.Struct, frozen=True, kw_only=True):
    """Holds what one child found, with digests in hexadecimal."""

    inputs: str
    known: str
    pinned: bool


@dataclass(frozen=True, slots=True, kw_only=True)
class Reachable:
    """Lists the classes that evaluators of this machine were seen in, for one parameter set."""

    parameters: Parameters
    inputs: Digest
    """This digest covers circuit, keys and ciphertexts: classes of different inputs cannot be compared."""
    classes: tuple[Digest, ...]
    """The classes are sorted. There is one where the Fourier plan can be pinned."""
    pinned: bool


async def reachable_classes(parameters: Parameters) -> Reachable:
    """Probes this machine's classes in 1 to 3 s, or six times that where the plan cannot be pinned. Raises EvaluatorMissing,
    FheUnavailable, DeadlineExceeded."""
    installed.check()
    found = [await _probe(parameters)]
    while not found[0].pinned and len(found) < PROBES_MAX:
        found.append(await _probe(parameters))
    if len({one.inputs for one in found}) != 1:
        raise FheUnavailable("the probe gives different results on this machine", hint="install veil's pinned dependencies again")
    return Reachable(
        parameters=parameters,
        inputs=Digest(bytes.fromhex(found[0].inputs)),
        classes=tuple(sorted({Digest(bytes.fromhex(one.known)) for one in found})),
        pinned=found[0].pinned,
    )


async def _probe(parameters: Parameters) -> DeterminismProbe:
    process = await subprocesses.start(
        sys.executable,
        "-m",
        "veil.fhe.evaluation.probe_child",
        stdin=asyncio.subprocess.PIPE,
        stdout=asyncio.subprocess.PIPE,
        stderr=asyncio.subprocess.PIPE,
        env=child_environment(),
    )
    try:
        output, errors = await subprocesses.finish(process, frames.framed([parameters.encode()]), deadline_s=PROBE_DEADLINE_S)
    except TimeoutError as error:
        raise DeadlineExceeded(f"the probe took over {PROBE_DEADLINE_S:.0f} s", hint="use a less busy machine") from error
    if process.returncode != 0:
        last = (errors.decode(errors="replace").strip().splitlines() or ["no output"])[-1]
        raise FheUnavailable(
            f"the probe ended with code {process.returncode}: {last}", hint="make sure that 1 GiB of memory is free"
        )
    (answer,) = frames.unpack(output[frames.LENGTH.size :])
    return msgspec.json.decode(answer, type=DeterminismProbe)
