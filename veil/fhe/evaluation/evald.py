"""``veil-evald`` is the child process that evaluates (``python -m veil.fhe.evaluation.evald``). Holds evaluation keys, no secret.

Its argument is :class:`EvaldSettings`, in JSON. It reads nothing else before it is confined
(:mod:`veil.fhe.evaluation.confinement`), and can import nothing afterwards.

Frames on standard input, frames on standard output, one answer for each question, in order:

* first ``[material]`` → ``[{"class": hex, "wall_s": s, "rss_bytes": n}]``: the digest of the known answer, by which
  processes whose results agree bit for bit know each other (:mod:`veil.fhe.evaluation.fourier_plan` says why they may not).
* then ``[{"circuit": name, "present": [bool, …]}, demand, vector, …]`` →
  ``[{"wall_s": s, "rss_bytes": n}, result]``, or ``[{"error": message, "hint": hint}]`` for inputs that are not well-formed.
* or ``[{"keys": "rest"}]`` or ``[{"keys": "wake"}]`` → ``[{"wall_s": s, "rss_bytes": n}]``: gives the keys' memory back, or reads
  them again. An evaluation reads them by itself.

Ends when its input ends, when its parent ends, or past its memory limit.
"""

import hashlib
import os
import sys
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, BinaryIO, Literal

import msgspec

from veil import child, memory
from veil.errors import CiphertextInvalid
from veil.fhe import frames
from veil.fhe.evaluation.confinement import confine
from veil.fhe.material import EpochMaterial

if TYPE_CHECKING:
    from veil.fhe.evaluation.epoch_circuits import EpochCircuits


class EvaldSettings(msgspec.Struct, forbid_unknown_fields=True, kw_only=True):
    """Holds what the node tells its child of the machine."""

    memory_limit_bytes: int
    threads: int = 0
    """With 0 there is one for each core."""
    keys_directory: bytes = b""
    """The expanded keys are kept there (:mod:`veil.fhe.evaluation.key_file`), or in memory without one."""


class EvaldRequest(msgspec.Struct, forbid_unknown_fields=True):
    """This is the head of a request."""

    circuit: str = ""
    present: list[bool] = []
    keys: Literal["wake", "rest"] | None = None
    """If this is set, nothing is evaluated."""


class EvaldAnswer(msgspec.Struct, omit_defaults=True):
    """This is the head of a response."""

    wall_s: float = 0.0
    rss_bytes: int = 0
    known: str = msgspec.field(default="", name="class")
    error: str = ""
    hint: str = ""
    pinned: bool = False
    """True in the first answer if every evaluator of this machine is in the same class."""
    unconfined: list[str] = []
    """Says in the first answer what this machine leaves the evaluator that it should not have."""


def main() -> int:
    """Serves until the input ends."""
    requests, responses = child.take_pipes()
    memory.keep_little()
    settings = msgspec.json.decode(sys.argv[1], type=EvaldSettings)
    make_circuits, pinned = _prepare(settings)
    with open("/proc/self/smaps") as smaps:
        child.rss_bytes()  # opens its file
        unconfined = confine()
        child.watch_memory(settings.memory_limit_bytes)
        setup = frames.read_frame(requests.read)
        if setup is None:
            return 0
        material = EpochMaterial.from_bytes(setup[0])
        evaluations, first = make_circuits(material), material.circuits[0].name
        demand, *telemetry = frames.unpack(material.known_input)
        del setup, material  # before the first evaluation unpacks the keys: else they would be here several times
        result, wall_s = evaluations.evaluate(first, demand, telemetry)
        if child.rss_bytes() > settings.memory_limit_bytes:  # a start can be over before the watch looks
            return child.EXIT_MEMORY
        memory.collect_rarely()
        memory.give_back(smaps)
        known = hashlib.sha256(result).hexdigest()
        ready = EvaldAnswer(wall_s=wall_s, rss_bytes=child.rss_bytes(), known=known, pinned=pinned, unconfined=unconfined)
        _answer(responses, ready)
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
            _answer(responses, EvaldAnswer(wall_s=wall_s, rss_bytes=child.rss_bytes()), *results)
    return 0


def _prepare(settings: EvaldSettings) -> tuple[Callable[[EpochMaterial], "EpochCircuits"], bool]:
    """Opens every file that evaluations need. Returns what makes them of an epoch, and whether the Fourier plan is pinned."""
    import numpy.fft  # noqa: F401 (numpy would import it at its first use)

    from veil.fhe import values  # the parent imports this module, and has no Concrete
    from veil.fhe.evaluation import concrete_runtime, key_file, look_ups
    from veil.fhe.evaluation.epoch_circuits import EpochCircuits

    values.schema()
    directory = os.fsdecode(settings.keys_directory)
    files = key_file.key_files(Path(directory), look_ups.KEYS_MAX) if directory else []
    return partial(EpochCircuits, files=files, threads=settings.threads), concrete_runtime.transforms().pinned


def _serve(evaluations: "EpochCircuits", question: EvaldRequest, blobs: list[bytes]) -> tuple[float, list[bytes]]:
    """Does what is asked, and returns the seconds that it took with the answer's blobs."""
    if question.keys is None:
        vectors = iter(blobs[1:])
        telemetry = [next(vectors) if present else None for present in question.present]
        result, wall_s = evaluations.evaluate(question.circuit, blobs[0], telemetry)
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
