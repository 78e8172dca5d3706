"""Evaluates in a supervised child: the node process itself never imports Concrete.

A child is used once it has given the epoch's known answer, and is started again when it dies. One evaluation runs at a
time; each has a deadline, after which the child is ended, because native code cannot be interrupted. An evaluation whose
child died is tried once more in a new one, and not again: inputs that kill children must not do so for ever.

A child that was not needed for REST_AFTER_S rests: it gives back the memory of its expanded keys, which is most of what it has
(:mod:`veil.secrecy.fhe.evaluation.key_file`).
"""

import asyncio
import logging
from collections.abc import Awaitable, Callable, Sequence
from pathlib import Path
from typing import get_args

from tenacity import AsyncRetrying, retry_if_exception_type, stop_after_attempt, wait_random_exponential

from veil.base.concurrency.task_set import TaskSet
from veil.base.types import Epoch
from veil.errors import CiphertextInvalid, ClassUnreachable, DeadlineExceeded, FheUnavailable
from veil.secrecy.fhe.encryption import vectors
from veil.secrecy.fhe.encryption.publickey import PublicKey
from veil.secrecy.fhe.evaluation import installed
from veil.secrecy.fhe.evaluation.evalchild import EvalChild
from veil.secrecy.fhe.material import EpochMaterial
from veil.secrecy.fhe.ports import EngineChoice, Evaluation

log = logging.getLogger(__name__)


START_ATTEMPTS = 3
"""A child that dies before its known answer is started this many times in all."""

EVALUATIONS_WAITING_MAX = 64
"""The evaluator refuses more than this many evaluations at once."""

START_DEADLINE_S = 60.0
EVALUATE_DEADLINE_S = 30.0

REST_AFTER_S = 10.0
"""How long an idle child waits before it rests. That is longer than the pauses between the rounds of a rollout."""

MEMORY_LIMIT_BYTES = 1400 << 20
"""The child may use this much memory. With ``flooded`` it needs about 500 MiB."""


ReadAgain = Callable[[], Awaitable[EpochMaterial]]
"""Reads the epoch's material again. Raises FheUnavailable."""


class ChildEvaluator:
    """Implements Evaluator. Raises CiphertextInvalid when the epoch's artifacts are not usable.

    :meth:`start` raises ClassUnreachable when no engine gives the known answer, EvaluatorMissing when none is installed, and
    FheUnavailable when no child stays alive.
    """

    # Many arguments: a node sets four, and tests and benchmarks the limits.
    def __init__(
        self,
        material: EpochMaterial,
        *,
        read_again: ReadAgain | None = None,
        keys_directory: Path | None = None,
        start_attempts: int = START_ATTEMPTS,
        start_deadline_s: float = START_DEADLINE_S,
        evaluate_deadline_s: float = EVALUATE_DEADLINE_S,
        memory_limit_bytes: int = MEMORY_LIMIT_BYTES,
        threads: int | None = None,
        engine: EngineChoice = "kernel",
    ) -> None:
        """Stores the settings; :meth:`start` starts the child.

        ``read_again`` gives the material for each child. Without it the material is kept here: tens of megabytes that only a new
        child needs. The child keeps its expanded keys in ``keys_directory``, or in memory without one. ``threads`` is the child's
        number of threads, None for one on each core; where several evaluators share a machine, fewer are faster. ``engine`` is
        tried first.
        """
        self.epoch = Epoch(material.epoch)
        self._read = read_again or _reader_of(material)
        self._known_answers = material.classes
        self._key = PublicKey.from_bytes(material.public_key).name
        self._candidates = {circuit.name: circuit.candidates for circuit in material.circuits}
        self._start_attempts = start_attempts
        self._start_deadline_s = start_deadline_s
        self._evaluate_deadline_s = evaluate_deadline_s
        self._memory_limit_bytes = memory_limit_bytes
        self._threads = threads
        self._engine = engine
        self._keys_directory = keys_directory
        self._child: EvalChild | None = None
        self._closed = False
        self._turn = asyncio.Lock()
        self._waiting = TaskSet(on_error=lambda _: None)  # a caller gets the error, unless it is gone
        self._rest: asyncio.TimerHandle | None = None
        """This timer is set from when the child is needed until it is told to rest."""

    @property
    def child_pid(self) -> int | None:
        """Returns the pid of the running child, for supervision and status."""
        return self._child.pid if self._child is not None and self._child.alive else None

    @property
    def child_rss_bytes(self) -> int:
        """Returns the most memory that the child reported."""
        return self._child.rss_bytes if self._child is not None else 0

    @property
    def engine(self) -> str:
        """Says which engine evaluates in the child, as a clause for messages."""
        return self._child.engine if self._child is not None else ""

    @property
    def unconfined(self) -> list[str]:
        """Lists the rights that the child could not drop on this machine (:mod:`veil.secrecy.fhe.evaluation.confinement`)."""
        return self._child.unconfined if self._child is not None else []

    async def start(self) -> None:
        async with self._turn:
            self._closed = False
            await self._ready()
        self._stay_awake()

    def wake(self) -> None:
        """Makes a resting child read its keys, in the background."""
        if self._closed or self.child_pid is None:
            return
        if self._rest is None:
            self._waiting.start(self._change_keys())
        self._stay_awake()

    async def close(self) -> None:
        self._closed = True
        if self._rest is not None:
            self._rest.cancel()
        await self._waiting.close()
        child = self._child
        self._child = None
        if child is not None:
            await child.kill()

    async def evaluate(self, circuit: str, demand: bytes, telemetry: Sequence[bytes | None]) -> Evaluation:
        """Evaluates in turn. A caller that is cancelled leaves the evaluation running, because ending it would cost the child."""
        return await self._evaluate(circuit, demand, telemetry, for_audit=False)

    async def evaluate_for_audit(self, circuit: str, demand: bytes, telemetry: Sequence[bytes | None]) -> Evaluation:
        """Evaluates in the same way, with Concrete where that exists."""
        return await self._evaluate(circuit, demand, telemetry, for_audit=True)

    async def _evaluate(self, circuit: str, demand: bytes, telemetry: Sequence[bytes | None], *, for_audit: bool) -> Evaluation:
        self._check(circuit, demand, telemetry)
        if len(self._waiting) >= EVALUATIONS_WAITING_MAX:
            raise FheUnavailable(f"{EVALUATIONS_WAITING_MAX} evaluations are waiting", hint="try again in a few seconds")
        self._stay_awake()
        return await asyncio.shield(self._waiting.start(self._in_turn(circuit, demand, telemetry, for_audit=for_audit)))

    def _stay_awake(self) -> None:
        """Restarts the timer that lets the child rest after REST_AFTER_S."""
        if self._rest is not None:
            self._rest.cancel()
        self._rest = None if self._closed else asyncio.get_running_loop().call_later(REST_AFTER_S, self._let_rest)

    def _let_rest(self) -> None:
        self._rest = None
        self._waiting.start(self._change_keys())

    async def _change_keys(self) -> None:
        """Wakes the child or lets it rest, whichever is wanted once the lock is held. A dead child is left dead."""
        async with self._turn:
            if self._child is None or not self._child.alive:
                return
            try:
                await self._child.change_keys("rest" if self._rest is None else "wake", self._evaluate_deadline_s)
            except (FheUnavailable, DeadlineExceeded) as error:
                log.warning("%s; the next evaluation gets a new evaluator", error)

    async def _in_turn(self, circuit: str, demand: bytes, telemetry: Sequence[bytes | None], *, for_audit: bool) -> Evaluation:
        async with self._turn:
            child = await self._ready()
            try:
                return await child.evaluate(circuit, demand, telemetry, self._evaluate_deadline_s, for_audit=for_audit)
            except FheUnavailable as error:
                log.warning("%s; trying once more in a new evaluator", error)
                child = await self._ready()
                return await child.evaluate(circuit, demand, telemetry, self._evaluate_deadline_s, for_audit=for_audit)
            finally:
                self._stay_awake()

    def _check(self, circuit: str, demand: bytes, telemetry: Sequence[bytes | None]) -> None:
        candidates = self._candidates.get(circuit)
        if candidates is None:
            raise CiphertextInvalid(f"no circuit {circuit!r} in epoch {self.epoch}", hint="use one of the key epoch's circuits")
        vectors.check_candidates(telemetry, candidates)
        vectors.check_asked(demand, self._key)
        for vector in telemetry:
            if vector is not None:
                vectors.check_telemetry(vector, self._key)

    async def _ready(self) -> EvalChild:
        """Returns a living child that has given the known answer, and starts one if needed. The caller holds ``_turn``."""
        if self._closed:
            raise FheUnavailable("the evaluator is closed", hint="start it first")
        if self._child is not None and self._child.alive:
            return self._child
        engines = _engines_from(self._engine)
        material = await self._read()
        for engine in engines:
            try:
                child = await self._spawn(material, engine)
            except FheUnavailable as error:
                if engine != "kernel" or len(engines) == 1:
                    raise
                log.warning("%s; trying Concrete alone", error.message)
                continue
            if child.known_answer_digest in self._known_answers:
                log.info("evaluator %d of epoch %d is ready: %s", child.pid, self.epoch, child.engine)
                self._child = child
                self._engine = engine
                return child
            await child.kill()
            log.warning("the known answer of epoch %d is wrong when %s", self.epoch, child.engine)
        raise ClassUnreachable(
            f"this machine does not compute the known answer of epoch {self.epoch}",
            hint="let other committee members evaluate, or hold a new ceremony; if that fails too, check this machine's memory",
        )

    async def _spawn(self, material: EpochMaterial, engine: EngineChoice) -> EvalChild:
        attempts = AsyncRetrying(
            stop=stop_after_attempt(self._start_attempts),
            wait=wait_random_exponential(multiplier=0.05, max=1.0),
            retry=retry_if_exception_type(FheUnavailable),
            reraise=True,
        )
        try:
            return await attempts(
                EvalChild.spawn,
                material,
                deadline_s=self._start_deadline_s,
                memory_limit_bytes=self._memory_limit_bytes,
                threads=self._threads,
                keys_directory=self._keys_directory,
                engine=engine,
            )
        except FheUnavailable as error:
            raise FheUnavailable(
                f"no evaluator stayed alive after {self._start_attempts} starts: {error.message}",
                hint="see the node's log for what it printed; it needs memory (MEMORY_LIMIT_BYTES)",
            ) from error


def _engines_from(first: EngineChoice) -> tuple[EngineChoice, ...]:
    """Returns ``first``, and the engines that may take over from it on this machine. Raises EvaluatorMissing."""
    installed.check()
    if first != "kernel":
        installed.check_concrete("VEIL_EVALUATOR_ENGINE=concrete")
    choices = get_args(EngineChoice)
    return choices[choices.index(first) :] if installed.concrete_exists() else (first,)


def _reader_of(material: EpochMaterial) -> ReadAgain:
    async def read() -> EpochMaterial:
        return material

    return read
