"""Concrete evaluates by a setting, for audits, where nothing is compiled, and in the place of a kernel that is wrong."""

import dataclasses
import subprocess
import sys
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

import pytest

from veil.secrecy.fhe import frames
from veil.secrecy.fhe.evaluation import evalchild
from veil.secrecy.fhe.evaluation.evalchild import EvalChild
from veil.secrecy.fhe.evaluation.evaluation_keys import TAKEN_OVER
from veil.secrecy.fhe.evaluation.evaluator import MEMORY_LIMIT_BYTES, START_DEADLINE_S, ChildEvaluator
from veil.secrecy.fhe.kernel import build
from veil.secrecy.fhe.material import EpochMaterial

pytestmark = [pytest.mark.fhe, pytest.mark.timeout(240)]

FINER_SINES = """
long double sinl(long double), cosl(long double);
void sincos(double x, double *s, double *c) { *s = sinl(x); *c = cosl(x); }
"""

NOTHING_COMPILED = "from veil.secrecy.fhe.kernel import build; build.fastest_compiled = lambda: None"

CRASHING_KERNEL = "import os, veil.secrecy.fhe.kernel.engine as kernel; kernel.KernelEngine.switch = lambda *_: os._exit(132)"

WRONG_KERNEL = """
from veil.secrecy.fhe.evaluation import evaluation_keys
from veil.secrecy.fhe.kernel.engine import KernelEngine
right, calls, evaluation_keys.SAMPLE_ROWS = KernelEngine.bootstrap, [], {sample_rows}
def wrong(*arguments):
    calls.append(None)
    return right(*arguments) ^ (len(calls) > {right_calls})
KernelEngine.bootstrap = wrong
"""


def in_children(monkeypatch: pytest.MonkeyPatch, folder: Path, code: str) -> None:
    """Has each evaluator run ``code`` first."""
    program = folder / "python"
    program.write_text(
        f"#!{sys.executable}\n{code}\nimport sys\nfrom veil.secrecy.fhe.evaluation import evald\ndel sys.argv[:2]\nevald.main()"
    )
    program.chmod(0o755)
    monkeypatch.setattr(sys, "executable", str(program))


@asynccontextmanager
async def started(material: EpochMaterial, **options: Any) -> AsyncIterator[ChildEvaluator]:
    evaluator = ChildEvaluator(material, threads=1, **options)
    try:
        await evaluator.start()
        yield evaluator
    finally:
        await evaluator.close()


def known_question(material: EpochMaterial) -> tuple[str, bytes, list[bytes]]:
    demand, *telemetry = frames.unpack(material.known_input)
    return material.circuits[0].name, demand, telemetry


async def test_the_kernel_evaluates_unless_the_setting_says_concrete(world, evaluator: ChildEvaluator) -> None:
    assert evaluator.engine == f"the kernel for {build.fastest_compiled().name} evaluates, and Concrete checks it"
    async with started(world.ceremony.material, engine="concrete") as by_setting:
        assert by_setting.engine == "Concrete evaluates"


async def test_concrete_evaluates_where_nothing_is_compiled(world, monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    in_children(monkeypatch, tmp_path, NOTHING_COMPILED)
    async with started(world.ceremony.material) as evaluator:
        assert evaluator.engine == "Concrete evaluates; `veil evaluator install` adds the faster kernel"


async def test_concrete_evaluates_where_the_kernel_crashes(world, monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    in_children(monkeypatch, tmp_path, CRASHING_KERNEL)
    async with started(world.ceremony.material, start_attempts=1) as evaluator:
        assert evaluator.engine == "Concrete evaluates"


@pytest.mark.parametrize(
    ("right_calls", "engine"), [(0, TAKEN_OVER), (1, "Concrete evaluates")], ids=["the first sample", "the known answer"]
)
async def test_a_start_finds_a_wrong_kernel(world, monkeypatch, tmp_path: Path, right_calls: int, engine: str) -> None:
    in_children(monkeypatch, tmp_path, WRONG_KERNEL.format(right_calls=right_calls, sample_rows=2**60))
    async with started(world.ceremony.material) as evaluator:
        assert evaluator.engine == engine


async def test_a_sample_finds_a_kernel_that_goes_wrong_later(world, monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    material = world.ceremony.material
    in_children(monkeypatch, tmp_path, WRONG_KERNEL.format(right_calls=5, sample_rows=1))
    async with started(material) as evaluator:
        assert "kernel for" in evaluator.engine
        assert (await evaluator.evaluate(*known_question(material))).digest in material.classes
        assert evaluator.engine == TAKEN_OVER


async def test_an_audit_does_not_rest_on_the_kernel(world, monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    material = world.ceremony.material
    in_children(monkeypatch, tmp_path, WRONG_KERNEL.format(right_calls=5, sample_rows=2**60))
    async with started(material) as evaluator:
        assert (await evaluator.evaluate(*known_question(material))).digest not in material.classes
        assert (await evaluator.evaluate_for_audit(*known_question(material))).digest in material.classes


async def test_another_c_library_changes_nothing_and_its_older_epochs_go_on(world, monkeypatch, tmp_path: Path) -> None:
    library, material = tmp_path / "finer.so", world.ceremony.material
    subprocess.run(
        [*build.compiler(), "-shared", "-fPIC", "-xc", "-", "-o", library, "-lm"], input=FINER_SINES, text=True, check=True
    )
    environment = evalchild.child_environment() | {"LD_PRELOAD": str(library)}
    monkeypatch.setattr(evalchild, "child_environment", lambda: environment)
    async with started(material) as evaluator:
        assert evaluator.engine.endswith("Concrete checks it")

    as_released = await EvalChild.spawn(
        material, deadline_s=START_DEADLINE_S, memory_limit_bytes=MEMORY_LIMIT_BYTES, engine="concrete-with-own-sines"
    )
    await as_released.kill()
    assert as_released.known_answer_digest not in material.classes
    async with started(dataclasses.replace(material, classes=(as_released.known_answer_digest,))) as evaluator:
        assert evaluator.engine == "Concrete evaluates, with the sines of this machine's C library"
