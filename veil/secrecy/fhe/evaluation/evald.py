"""``veil-evald`` is the child process that evaluates. It holds evaluation keys, and no secret.

Its argument is :class:`EvaldSettings`, in JSON. It reads nothing else before it is confined
(:mod:`veil.secrecy.fhe.evaluation.confinement`), and can import nothing afterwards.

Frames on standard input, frames on standard output, one answer for each question, in order:

* first ``[material]`` → ``[{"wall_s": s, "rss_bytes": n, "engine": words}, result]``: the result of the epoch's known input.
* then ``[{"circuit": name, "present": [bool, …]}, demand, vector, …]`` →
  ``[{"wall_s": s, "rss_bytes": n, "engine": words}, result]``, or ``[{"error": message, "hint": hint}]`` for malformed inputs.
* or ``[{"keys": "rest"}]`` or ``[{"keys": "wake"}]`` → ``[{"wall_s": s, "rss_bytes": n}]``: gives the keys' memory back, or reads
  them again. An evaluation reads them by itself.

Ends when its input ends, when its parent ends, or past its memory limit.
"""

import os
import sys
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, BinaryIO, Literal

import msgspec

from veil.base.processes import child, memory
from veil.errors import CiphertextInvalid, FheUnavailable
from veil.secrecy.fhe import frames
from veil.secrecy.fhe.evaluation.confinement import confine
from veil.secrecy.fhe.material import EpochMaterial
from veil.secrecy.fhe.ports import EngineChoice

if TYPE_CHECKING:
    from veil.secrecy.fhe.evaluation.epoch_circuits import EpochCircuits


class EvaldSettings(msgspec.Struct, forbid_unknown_fields=True, kw_only=True):
    """Holds what the node tells its child of the machine."""

    memory_limit_bytes: int
    threads: int = 0
    """With 0 there is one for each core."""
    keys_directory: bytes = b""
    """The expanded keys are kept there (:mod:`veil.secrecy.fhe.evaluation.key_file`), or in memory without one."""
    engine: EngineChoice = "kernel"


class EvaldRequest(msgspec.Struct, forbid_unknown_fields=True):
    """Holds the first part of a request's frame."""

    circuit: str = ""
    present: list[bool] = []
    for_audit: bool = False
    keys: Literal["wake", "rest"] | None = None
    """If this is set, nothing is evaluated."""


class EvaldAnswer(msgspec.Struct, omit_defaults=True):
    """Holds the first part of a response's frame."""

    wall_s: float = 0.0
    rss_bytes: int = 0
    engine: str = ""
    """Says which engine evaluates now, as a clause for messages."""
    error: str = ""
    hint: str = ""
    unconfined: list[str] = []
    """In the first answer, this lists the rights that the evaluator keeps because the machine does not allow it to drop them."""


def main() -> int:
    """Serves until the input ends."""
    requests, responses = child.take_pipes()
    memory.keep_little()
    settings = msgspec.json.decode(sys.argv[1], type=EvaldSettings)
    try:
        make_circuits = _prepare(settings)
    except FheUnavailable as error:
        sys.stderr.write(f"{error.message}; {error.hint}\n")
        return 1
    with open("/proc/self/smaps") as smaps:
        child.rss_bytes()  # opens its file
        unconfined = confine()
        child.watch_memory(settings.memory_limit_bytes)
        setup = frames.read_frame(requests.read)
        if setup is None:
            return 0
        material = EpochMaterial.from_bytes(setup[0])
        evaluations = make_circuits(material)
        first = material.circuits[0].name
        demand, *telemetry = frames.unpack(material.known_input)
        del setup, material  # before the first evaluation unpacks the keys: else they would be here several times
        result, wall_s = evaluations.evaluate(first, demand, telemetry)
        if child.rss_bytes() > settings.memory_limit_bytes:  # a start can be over before the memory watch checks
            return child.EXIT_MEMORY
        memory.collect_rarely()
        memory.give_back(smaps)
        keys = evaluations.keys
        _answer(
            responses,
            EvaldAnswer(wall_s=wall_s, rss_bytes=child.rss_bytes(), engine=keys.description, unconfined=unconfined),
            result,
        )
        while (request := frames.read_frame(requests.read)) is not None:
            question = msgspec.json.decode(request[0], type=EvaldRequest)
            try:
                wall_s, results = _serve(evaluations, question, request[1:])
            except CiphertextInvalid as error:
                _answer(responses, EvaldAnswer(error=error.message, hint=error.hint))
                continue
            if question.keys == "rest":
                smaps.seek(0)
                memory.give_back(smaps)
            _answer(responses, EvaldAnswer(wall_s=wall_s, rss_bytes=child.rss_bytes(), engine=keys.description), *results)
    return 0


def _prepare(settings: EvaldSettings) -> Callable[[EpochMaterial], EpochCircuits]:
    """Opens every file that evaluations need. Returns the function that makes an epoch's circuits. Raises FheUnavailable."""
    import numpy.fft  # noqa: F401 (numpy would import it at its first use)

    from veil.secrecy.fhe import values  # the parent imports this module, and needs none of these
    from veil.secrecy.fhe.evaluation import evaluation_keys, key_file
    from veil.secrecy.fhe.evaluation.engines import load_engines
    from veil.secrecy.fhe.evaluation.epoch_circuits import EpochCircuits

    values.schema()
    directory = os.fsdecode(settings.keys_directory)
    files = key_file.key_files(Path(directory), evaluation_keys.KEYS_MAX) if directory else []
    return partial(EpochCircuits, engines=load_engines(settings.engine), files=files, threads=settings.threads)


def _serve(evaluations: EpochCircuits, question: EvaldRequest, blobs: list[bytes]) -> tuple[float, list[bytes]]:
    """Does what is asked, and returns the seconds that it took with the answer's blobs."""
    if question.keys is None:
        vectors = iter(blobs[1:])
        telemetry = [next(vectors) if present else None for present in question.present]
        result, wall_s = evaluations.evaluate(question.circuit, blobs[0], telemetry, for_audit=question.for_audit)
        return wall_s, [result]
    begin_s = time.monotonic()
    if question.keys == "wake":
        evaluations.keys.wake()
    else:
        evaluations.keys.rest()
    return time.monotonic() - begin_s, []


def _answer(responses: BinaryIO, head: EvaldAnswer, *blobs: bytes) -> None:
    data = memoryview(frames.framed([msgspec.json.encode(head), *blobs]))
    while data:
        data = data[responses.write(data) :]


if __name__ == "__main__":
    sys.exit(main())
