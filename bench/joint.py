"""Measures what joint keys cost: ``python -m bench.joint [--parameters plain] [--dealers 3] [--pairs 15]``.

It times one run of each number of dealers, all in this process: every dealer does that much to replay an opened run. Then it
evaluates under the keys of the most dealers and under a single dealer's, in pairs whose order alternates.
"""

import argparse
import asyncio
import contextlib
import statistics
import sys
import time
from collections.abc import Sequence
from typing import get_args

import psutil
from nacl.public import PrivateKey

from tests.integration.fhe.answers import SLOTS_ASKED, answers
from tests.integration.fhe.joint import deal_among, one_run, terms_of
from veil.base.types import Epoch
from veil.secrecy.fhe.circuits.spec import CircuitSpec, Parameters
from veil.secrecy.fhe.encryption import selection
from veil.secrecy.fhe.encryption.publickey import PublicKey
from veil.secrecy.fhe.evaluation.evaluator import ChildEvaluator
from veil.secrecy.fhe.keys.ceremony_plan import make_plan
from veil.secrecy.fhe.material import EpochMaterial

SPECS = (CircuitSpec("default", "choose", 8), CircuitSpec("default", "top", 8, 3))

SLOWER_MAX = 0.05
"""An evaluation under joint keys may take this much longer, by the median of the pairs."""


def runs(parameters: Parameters, numbers: Sequence[int]) -> None:
    """Prints the time, the processor time and the traffic of one run for each number of dealers."""
    plan = make_plan(1, 3, 2, SPECS, parameters)
    for dealers in numbers:
        terms = terms_of(plan, dealers, [PrivateKey.generate() for _ in range(plan.members)])
        begin_s, cpu_begin_s = time.monotonic(), time.process_time()
        one_run(terms)
        wall_s, cpu_s = time.monotonic() - begin_s, time.process_time() - cpu_begin_s
        between = sum(terms.message_bytes(step, 0, 1) for step in range(terms.steps))
        print(
            f"{parameters}, a run of {dealers} dealers: {wall_s:.1f} s, {cpu_s:.1f} s of CPU; "
            f"{between / 1e6:.0f} MB from each to each, parts of {terms.part_bytes / 1e6:.0f} MB",
            flush=True,
        )


async def evaluations(parameters: Parameters, dealers: int, pairs: int) -> bool:
    """Prints both times for each circuit. True if joint keys are within SLOWER_MAX for all."""
    materials = [(await deal_among(count, Epoch(1), circuits=SPECS, parameters=parameters)).material for count in (1, dealers)]
    is_within = True
    async with contextlib.AsyncExitStack() as running:
        evaluators = [ChildEvaluator(material) for material in materials]
        for evaluator in evaluators:
            running.push_async_callback(evaluator.close)
            await evaluator.start()
        for spec in SPECS:
            walls_s: tuple[list[float], list[float]] = ([], [])
            before_s = [_cpu_s(evaluator) for evaluator in evaluators]
            for pair in range(pairs):
                for side in (pair % 2, 1 - pair % 2):
                    walls_s[side].append(await _evaluate(evaluators[side], materials[side], spec))
            cpus_s = [_cpu_s(evaluator) - begin_s for evaluator, begin_s in zip(evaluators, before_s, strict=True)]
            low, middle, high = statistics.quantiles([joint / single - 1 for single, joint in zip(*walls_s, strict=True)])
            print(
                f"{parameters}, {spec.name}: {statistics.median(walls_s[0]):.3f} s under one dealer's keys, "
                f"{statistics.median(walls_s[1]):.3f} s under those of {dealers}; "
                f"{pairs} pairs differ by {middle:+.1%} (quartiles {low:+.1%} and {high:+.1%}), "
                f"their CPU by {cpus_s[1] / cpus_s[0] - 1:+.1%}",
                flush=True,
            )
            is_within &= middle <= SLOWER_MAX
    return is_within


def _cpu_s(evaluator: ChildEvaluator) -> float:
    """Returns the processor time of the evaluator's child so far, which other programs disturb less than its wall time."""
    return float(sum(psutil.Process(evaluator.child_pid).cpu_times()[:2]))


async def _evaluate(evaluator: ChildEvaluator, material: EpochMaterial, spec: CircuitSpec) -> float:
    key = PublicKey.from_bytes(material.public_key)
    demand = selection.encrypt_table(key, selection.selecting(SLOTS_ASKED))
    telemetry = [selection.encrypt_table(key, answers(place)) for place in range(spec.candidates)]
    return (await evaluator.evaluate(spec.name, demand, telemetry)).wall_s


def main() -> int:
    """Returns 1 if an evaluation under joint keys is more than SLOWER_MAX slower."""
    parser = argparse.ArgumentParser(prog="python -m bench.joint", description="Measures what joint keys cost.")
    parser.add_argument("--parameters", nargs="+", choices=get_args(Parameters), default=get_args(Parameters))
    parser.add_argument("--dealers", nargs="+", type=int, choices=range(2, 6), default=(2, 3, 5))
    parser.add_argument("--pairs", type=int, default=20, help="evaluations of each circuit under each key set, at least 2")
    asked = parser.parse_args()
    if asked.pairs < 2:
        parser.error("quartiles need at least 2 pairs")
    verdicts = []
    for parameters in asked.parameters:
        runs(parameters, asked.dealers)
        verdicts.append(asyncio.run(evaluations(parameters, max(asked.dealers), asked.pairs)))
    print(f"joint keys are {'within' if all(verdicts) else 'NOT within'} {SLOWER_MAX:.0%} of a single dealer's")
    return int(not all(verdicts))


if __name__ == "__main__":
    sys.exit(main())
