"""What one placement decision costs: ``python -m bench.placement --nodes N --resources R --profile default [--json]``.

Everything is the product's own: a key ceremony, public-key encryption, evaluators in child processes, a quorum that decrypts.
The time of a single bootstrap (PBS) is the slope of one-thread wall time over the number of bootstraps, between two circuits
under the same keys in the same run, so that what an evaluation costs besides bootstraps counts against the efficiency.
``vs_concrete`` is the processor time of an evaluator with production keys, its checks included, over that of Concrete alone.

With ``--replicas`` above 1 it reports the processor time of one evaluation instead, on one thread: of the marks that an epoch
with sealed marks computes, beside the order that other epochs compute. The two take turns, so that both see the same load.
"""

import argparse
import asyncio
import json
import os
import random
import statistics
import tempfile
import time
from collections.abc import Sequence
from contextlib import AsyncExitStack
from dataclasses import dataclass
from pathlib import Path
from typing import Any, get_args

import msgspec

from bench.packing.__main__ import PROFILES, loss_of
from bench.rounds import measure as measure_rounds
from veil.base.identity import Identity
from veil.base.types import Epoch, Figures, Secret
from veil.errors import ConfigInvalid, FheUnavailable
from veil.secrecy.fhe.circuits import clear
from veil.secrecy.fhe.circuits.spec import EVERY_SIZE_MAX, CircuitSpec, Parameters, Profile, circuits_of, lookups, made_exact
from veil.secrecy.fhe.decryption.combiner import ThresholdCombiner
from veil.secrecy.fhe.decryption.decryptor import ThresholdDecryptor
from veil.secrecy.fhe.encoding import Encoding, default_encoding
from veil.secrecy.fhe.encryptor import PublicKeyEncryptor
from veil.secrecy.fhe.evaluation.evaluator import ChildEvaluator
from veil.secrecy.fhe.keys.ceremony import CeremonyResult, hold_ceremony

MEMBERS, THRESHOLD = 5, 3
SEED = 2026
GIB = 1 << 30
NODE = Figures(cpu_milli=16_000, memory_bytes=64 * GIB, disk_bytes=1024 * GIB, gpu_count=4)
NODES_MIN, NODES_MAX = 2, 64
SIZES: tuple[int, ...] = (*range(2, EVERY_SIZE_MAX + 1), 16, 32, 64)
"""Of circuits, as epochs have them: a round takes the smallest with a place for every node, and pads."""
RESOURCES = (2, 3, 4)
ROUNDS = 5
"""Whole rounds that are measured (:mod:`bench.rounds`)."""
SEVERAL_NODES = (8, 16)
"""Decisions for several replicas are measured among so many nodes, unless ``--nodes`` says otherwise."""
SEVERAL_DEADLINE_S = 180.0
"""An order of 64 takes half a minute of one thread on an idle machine."""
SEVERAL_MEMORY_BYTES = 2 << 30
"""No evaluator reaches this limit, at which it would restart in the middle of a measurement."""


class Comparison(msgspec.Struct, frozen=True, kw_only=True):
    """Holds the medians of one decision for several replicas, by marks and by an order."""

    nodes: int
    replicas: int
    parameters: str
    circuit: str
    pbs: int
    """Counts all bootstraps, the wide ones too."""
    cpu_s: float
    order_circuit: str
    order_pbs: int
    order_cpu_s: float
    wrong: int
    load_average: float


class Figure(msgspec.Struct, frozen=True, kw_only=True):
    """One run. Units last in the names; None is what this bench does not measure."""

    nodes: int
    resources: int
    profile: str
    wall_s: float
    pbs: int
    pbs_efficiency: float
    vs_concrete: float
    production_cpu_s: float
    """One choice with production keys, on one thread."""
    packing_loss: float | None
    wrong: int
    keys_mb: float
    rss_mb: float
    telemetry_bytes: int
    encrypt_ms: float
    decrypt_ms: float
    """Partials of a quorum of t, one member after the other, and their sum."""
    checked_ms: float
    """The same for t + 1 members, each with a partial for every subset of t."""
    round_s: float | None
    """A whole round on three nodes, evaluated by all three on these cores; None when it was not asked for."""
    rounds: int
    pbs_ms: float
    cores: int
    load_average: float


@dataclass(frozen=True, slots=True)
class Decisions:
    """What a series of evaluations of one circuit took, each figure a median, and how many were not as in clear."""

    wall_s: float
    cpu_s: float
    encrypt_ms: float
    decrypt_ms: float
    checked_ms: float
    wrong: int
    telemetry_bytes: int


class Bench:
    """A fresh key epoch with the circuits ``specs``, and its ``members``."""

    def __init__(
        self, ceremony: CeremonyResult, members: Sequence[Identity], encoding: Encoding, specs: Sequence[CircuitSpec]
    ) -> None:
        self.specs = tuple(specs)
        self._encoding = encoding
        self._random = random.Random(SEED)
        self.material = ceremony.material
        self._encryptor = PublicKeyEncryptor(self.material.public_key, self.material.encoding)
        self._decryptors = [ThresholdDecryptor(Secret(one.open(box))) for one, box in zip(members, ceremony.sealed, strict=True)]
        self._combiner = ThresholdCombiner(self.material.public_key, self.material.threshold)

    async def decide(
        self, evaluator: ChildEvaluator, spec: CircuitSpec, nodes: int, rounds: int, *, warm: bool = False
    ) -> Decisions:
        """``rounds`` decisions on random figures, after one that is not counted unless the evaluator is ``warm``."""
        cpu_s = []
        wall_s, encrypt_ms, decrypt_ms, checked_ms, sizes, wrong = [], [], [], [], set(), 0
        for count in range(warm, rounds + 1):
            free = [self._figures(1.0) for _ in range(nodes)]
            scores = [self._encryptor.left_over(figures, NODE) for figures in free]
            demand = self._figures(0.5)
            begin_s = time.perf_counter()
            telemetry = [self._encryptor.telemetry(figures, score) for figures, score in zip(free, scores, strict=True)]
            encrypted_s = time.perf_counter()
            pad, table = self._encryptor.remake_pad(os.urandom(32))
            asked = self._encryptor.add(pad, self._encryptor.ask(table, demand))
            child = evaluator.child_pid
            used_s = _processor_s(child)
            done = await evaluator.evaluate(spec.name, asked, telemetry)
            if evaluator.child_pid != child:
                raise FheUnavailable("the evaluator restarted during a measurement", hint="its reason is logged above")
            used_s = _processor_s(child) - used_s
            bits, opened_ms = self._open(done.result, self.material.threshold)
            again, checking_ms = self._open(done.result, self.material.threshold + 1)
            if count:
                wall_s.append(done.wall_s)
                cpu_s.append(used_s)
                encrypt_ms.append((encrypted_s - begin_s) / nodes * 1e3)
                decrypt_ms.append(opened_ms)
                checked_ms.append(checking_ms)
            sizes |= {len(vector) for vector in telemetry}
            tables = [self._encoding.table(figures, score) for figures, score in zip(free, scores, strict=True)]
            wrong += bits != again or tuple(bits) not in clear.references(spec, tables, self._encoding.slots(demand))
        middle = statistics.median
        (size,) = sizes
        return Decisions(middle(wall_s), middle(cpu_s), middle(encrypt_ms), middle(decrypt_ms), middle(checked_ms), wrong, size)

    def _open(self, result: bytes, count: int) -> tuple[list[int], float]:
        """The bits by the first ``count`` members' partials, one member after the other, and milliseconds."""
        begin_s = time.perf_counter()
        quorum = tuple(range(1, count + 1))
        partials = {member: self._decryptors[member - 1].partial(result, quorum) for member in quorum}
        bits = self._combiner.open(result, quorum, partials).bits
        return bits, (time.perf_counter() - begin_s) * 1e3

    def _figures(self, part: float) -> Figures:
        drawn = {name: int(getattr(NODE, name) * part * self._random.random()) for name in Figures.__slots__}
        return Figures(**drawn)


def _processor_s(pid: int | None) -> float:
    """Returns the processor time that all threads of a process have used (utime and stime of proc(5))."""
    fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def _encoding_for(nodes: int, resources: int, profile: Profile) -> Encoding:
    """Returns the encoding of so many resources. Raises ConfigInvalid for sizes that are not built."""
    if profile not in PROFILES or resources not in RESOURCES or not NODES_MIN <= nodes <= NODES_MAX:
        raise ConfigInvalid(
            f"profile {profile!r} with {nodes} nodes and {resources} resources",
            hint=f"one of {', '.join(PROFILES)}; {NODES_MIN} to {NODES_MAX} nodes; one of {list(RESOURCES)} resources",
        )
    encoding = default_encoding()
    return encoding.resized(encoding.resources[:resources])


def _places(nodes: int) -> int:
    return next(size for size in SIZES if size >= nodes)


async def _bench(specs: Sequence[CircuitSpec], parameters: Parameters, encoding: Encoding) -> Bench:
    members = [Identity.generate() for _ in range(MEMBERS)]
    peers = [member.peer_id for member in members]
    ceremony = await hold_ceremony(
        Epoch(1), peers, threshold=THRESHOLD, circuits=tuple(specs), parameters=parameters, encoding=encoding
    )
    return Bench(ceremony, members, encoding, specs)


def several(nodes: int, replicas: int, profile: Profile) -> tuple[CircuitSpec, CircuitSpec]:
    """Returns the ``top`` with the most marks that ``replicas`` allow, and the order of the same size."""
    places = _places(nodes)
    marks = places if replicas >= nodes else replicas
    tops = [spec for spec in circuits_of((), (places,), sealed=True) if spec.marks <= marks]
    return made_exact(tops[-1]), circuits_of((profile,), (places,))[-1]


async def compare(nodes: int, replicas: int, resources: int, profile: Profile, parameters: Parameters, rounds: int) -> Comparison:
    """Measures marks and an order, each under an epoch of its own. Raises ConfigInvalid for sizes that are not built."""
    encoding = _encoding_for(nodes, resources, profile)
    top, order = several(nodes, replicas, profile)
    first = CircuitSpec("default", "choose", NODES_MIN)  # as in every epoch: the known input is for it
    benches = {
        top: await _bench((first, top), parameters, msgspec.structs.replace(encoding, inputs="rerandomised")),
        order: await _bench((first, order), parameters, encoding),
    }
    evaluators = {
        spec: ChildEvaluator(
            bench.material, threads=1, evaluate_deadline_s=SEVERAL_DEADLINE_S, memory_limit_bytes=SEVERAL_MEMORY_BYTES
        )
        for spec, bench in benches.items()
    }
    taken: dict[CircuitSpec, list[Decisions]] = {top: [], order: []}
    async with AsyncExitStack() as stack:
        for evaluator in evaluators.values():
            stack.push_async_callback(evaluator.close)
            await evaluator.start()  # evaluates the known input, which warms it
        for spec in (top, order) * rounds:
            taken[spec].append(await benches[spec].decide(evaluators[spec], spec, nodes, 1, warm=True))
    cpu_s = {spec: round(statistics.median(one.cpu_s for one in series), 2) for spec, series in taken.items()}
    pbs = {spec: lookups(spec, parameters) + (spec.result_bits if parameters == "flooded" else 0) for spec in taken}
    return Comparison(
        nodes=nodes,
        replicas=replicas,
        parameters=parameters,
        circuit=top.name,
        pbs=pbs[top],
        cpu_s=cpu_s[top],
        order_circuit=order.name,
        order_pbs=pbs[order],
        order_cpu_s=cpu_s[order],
        wrong=sum(one.wrong for series in taken.values() for one in series),
        load_average=round(os.getloadavg()[0], 2),
    )


async def measure(nodes: int, resources: int, profile: Profile, rounds: int, *, whole: bool = True) -> Figure:
    """Raises ConfigInvalid for sizes that are not built."""
    encoding = _encoding_for(nodes, resources, profile)
    size = _places(nodes)
    other = size // 2 if size > 4 else size * 2
    spec, beside = (CircuitSpec(profile, "choose", places) for places in (size, other))
    bench = await _bench((spec, beside), "plain", encoding)
    load_average = os.getloadavg()[0]
    cores = len(os.sched_getaffinity(0))
    evaluator = ChildEvaluator(bench.material)
    await evaluator.start()
    try:
        done = await bench.decide(evaluator, spec, nodes, rounds)
        rss_bytes = evaluator.child_rss_bytes
    finally:
        await evaluator.close()
    single_s, wrong = await _single_pbs_s(bench, rounds)
    production_s, vs_concrete, wrong_in_production = await _beside_concrete(nodes, profile, encoding, rounds)
    pbs = lookups(spec)
    return Figure(
        nodes=nodes,
        resources=resources,
        profile=profile,
        wall_s=round(done.wall_s, 3),
        pbs=pbs,
        pbs_efficiency=round(pbs * single_s / (cores * done.wall_s), 3),
        vs_concrete=round(vs_concrete, 2),
        production_cpu_s=round(production_s, 2),
        packing_loss=round(loss_of(profile), 2),
        wrong=done.wrong + wrong + wrong_in_production,
        keys_mb=round(len(bench.material.evaluation_keys) / 1e6, 1),
        rss_mb=round(rss_bytes / 1e6),
        telemetry_bytes=done.telemetry_bytes,
        encrypt_ms=round(done.encrypt_ms, 2),
        decrypt_ms=round(done.decrypt_ms, 1),
        checked_ms=round(done.checked_ms, 1),
        round_s=(await measure_rounds(rounds=ROUNDS)).round_s if whole else None,
        rounds=rounds,
        pbs_ms=round(single_s * 1e3, 2),
        cores=cores,
        load_average=round(load_average, 2),
    )


async def _beside_concrete(nodes: int, profile: Profile, encoding: Encoding, rounds: int) -> tuple[float, float, int]:
    """Returns the processor seconds of a new epoch's choice, their ratio to Concrete's in turns, and the wrong decisions."""
    spec = made_exact(CircuitSpec(profile, "choose", _places(nodes)))
    circuits = (CircuitSpec("default", "choose", NODES_MIN), spec, CircuitSpec("default", "top", NODES_MIN, NODES_MIN))
    newest = msgspec.structs.replace(encoding, inputs="rerandomised", revision=2)
    bench = await _bench(tuple(dict.fromkeys(circuits)), "flooded", newest)
    async with AsyncExitStack() as stack:
        keys_directory = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        options: dict[str, Any] = {"threads": 1, "evaluate_deadline_s": SEVERAL_DEADLINE_S, "keys_directory": keys_directory}
        evaluators = ChildEvaluator(bench.material, **options), ChildEvaluator(bench.material, engine="concrete", **options)
        for evaluator in evaluators:
            stack.push_async_callback(evaluator.close)
            await evaluator.start()
        pairs = [[await bench.decide(evaluator, spec, nodes, 1, warm=True) for evaluator in evaluators] for _ in range(rounds)]
    ratio = statistics.median(ours.cpu_s / concretes.cpu_s for ours, concretes in pairs)
    return statistics.median(ours.cpu_s for ours, _ in pairs), ratio, sum(taken.wrong for pair in pairs for taken in pair)


async def _single_pbs_s(bench: Bench, rounds: int) -> tuple[float, int]:
    """Seconds of one bootstrap on one thread, and wrong decisions on the way."""
    evaluator = ChildEvaluator(bench.material, threads=1)
    await evaluator.start()
    try:
        taken = [await bench.decide(evaluator, spec, spec.candidates, rounds) for spec in bench.specs]
    finally:
        await evaluator.close()
    counts = [lookups(spec) for spec in bench.specs]
    slope_s = (taken[0].wall_s - taken[1].wall_s) / (counts[0] - counts[1])
    return slope_s, sum(one.wrong for one in taken)


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m bench.placement", description="What one placement decision costs.")
    parser.add_argument("--nodes", type=int, help="4 for one replica; 8 and 16 for several")
    parser.add_argument("--replicas", type=int, default=1, help="above 1: the processor time of marks, beside that of an order")
    parser.add_argument("--parameters", choices=get_args(Parameters), help="for several replicas; flooded unless given")
    parser.add_argument("--resources", type=int, default=4)
    parser.add_argument("--profile", choices=PROFILES, default="default")
    parser.add_argument("--rounds", type=int, default=5, help="decisions that are measured; times are medians")
    parser.add_argument("--no-round", action="store_true", help="leave round_s out: no cluster is brought up")
    parser.add_argument("--json", action="store_true", help="one line of JSON for each measurement")
    arguments = parser.parse_args()
    if min(arguments.rounds, arguments.replicas) < 1:
        parser.error("--rounds and --replicas: at least 1")
    if arguments.parameters and arguments.replicas == 1:
        parser.error("--parameters needs --replicas above 1: one replica is measured with plain")
    try:
        asyncio.run(_report(arguments))
    except ConfigInvalid as error:
        parser.error(f"{error.message}; {error.hint}")


async def _report(asked: argparse.Namespace) -> None:
    if asked.replicas == 1:
        nodes = 4 if asked.nodes is None else asked.nodes
        _show(await measure(nodes, asked.resources, asked.profile, asked.rounds, whole=not asked.no_round), as_json=asked.json)
        return
    for nodes in SEVERAL_NODES if asked.nodes is None else (asked.nodes,):
        found = await compare(nodes, asked.replicas, asked.resources, asked.profile, asked.parameters or "flooded", asked.rounds)
        _show(found, as_json=asked.json)


def _show(figure: Figure | Comparison, *, as_json: bool) -> None:
    values = msgspec.to_builtins(figure)
    if as_json:
        print(json.dumps(values))
        return
    for name, value in values.items():
        print(f"{name:16} {'-' if value is None else value}")
    print(flush=True)


if __name__ == "__main__":
    main()
