"""The kernel gives Concrete's bytes, with each instruction set of this processor, and Concrete gives the released ones."""

import os
import subprocess
import sys
from pathlib import Path

import numpy as np
import pytest

from tests.integration.fhe.kernel import cases
from tests.integration.fhe.kernel.probe import probe
from tests.seeds import seed_or
from veil.secrecy.ceremony.committee import PROBE_INPUTS, PROBE_RESULTS
from veil.secrecy.fhe.circuits.keyset import LookUpSizes
from veil.secrecy.fhe.circuits.spec import Parameters
from veil.secrecy.fhe.evaluation.engines import Engine
from veil.secrecy.fhe.kernel import build, instruction_sets
from veil.secrecy.fhe.kernel.roots import COUNT, roots

pytestmark = [pytest.mark.fhe, pytest.mark.timeout(480)]

SEED = seed_or(1)
ROOT = Path(__file__).parents[4]

BATCHES = (1, 2, 9, 10, 19, 33)
"""A rotation takes up to 9 rows together, and a key switch 32."""

SANITIZED = """
import sys
from pathlib import Path
from tests.integration.fhe.kernel import cases
from veil.secrecy.fhe.kernel import native
from veil.secrecy.fhe.kernel.engine import KernelEngine

engine = KernelEngine(Path(sys.argv[1]))
for sizes in cases.KINDS:
    cases.both_steps(engine, sizes, cases.random_words(1), 33)
    for value in (0, 2**63, 2**64 - 1):
        cases.both_steps(engine, sizes, cases.replacing(1, {"rows", "switched", "table", "bootstrap key"}, [value]), 1)
print(cases.fixed_look_ups(engine), flush=True)

short = cases.random_words(1)("key", (2048 * 5 * 22 - 1,))
native.call(engine._library, "veil_switch_keys", short[:22].copy(), short[:2049].copy(), short, 1, 22, 2)
"""


@pytest.fixture(scope="module")
def engines() -> dict[str, Engine]:
    return cases.engines_here()


def assert_all_agree(engines: dict[str, Engine], sizes: LookUpSizes, words: cases.Words, count: int, what: str) -> None:
    results = {name: cases.both_steps(engine, sizes, words, count) for name, engine in engines.items()}
    differing = [name for name, result in results.items() if result != results["Concrete"]]
    assert len(results) > 1
    assert not differing, f"seed {SEED}, {what}"


@pytest.mark.parametrize("sizes", cases.KINDS, ids=["ordinary", "wide"])
def test_on_random_words_in_batches_of_any_size(engines: dict[str, Engine], sizes: LookUpSizes) -> None:
    for count in BATCHES:
        assert_all_agree(engines, sizes, cases.random_words(SEED * 100 + count), count, f"{count} rows")


@pytest.mark.parametrize("sizes", cases.KINDS, ids=["ordinary", "wide"])
def test_on_extreme_rows_tables_and_keys(engines: dict[str, Engine], sizes: LookUpSizes) -> None:
    for what, words in cases.extreme_inputs(SEED):
        assert_all_agree(engines, sizes, words, 3, what)


def test_every_engine_has_the_fixed_digest(engines: dict[str, Engine]) -> None:
    """`make test-processors` expects the same of other processors."""
    assert {name: cases.fixed_look_ups(engine) for name, engine in engines.items()} == dict.fromkeys(engines, cases.FIXED_DIGEST)


@pytest.mark.parametrize("parameters", ["plain", "flooded"])
def test_whole_look_ups_have_the_bytes_that_reports_name(engines: dict[str, Engine], parameters: Parameters) -> None:
    for name, engine in engines.items():
        assert probe(parameters, engine) == (PROBE_INPUTS[parameters], PROBE_RESULTS[parameters]), name


def test_the_shipped_roots_are_roots_of_unity() -> None:
    angles = np.arange(COUNT) * np.pi
    for shipped, exact in zip(roots(), (np.exp(-2j * angles / 1024), np.exp(1j * angles / 2048)), strict=True):
        assert np.abs(shipped @ [1, 1j] - exact).max() < 2.0**-49


def test_sanitizers_find_nothing_until_a_key_is_too_short(tmp_path: Path) -> None:
    """numpy takes its arrays from malloc, so AddressSanitizer knows their ends."""
    compiler, library = build.compiler(), tmp_path / "sanitized.so"
    sanitizers = ["-fsanitize=address,undefined", "-fno-sanitize-recover=all", "-Wall", "-Wextra", "-Werror", "-Og"]
    build.compile_to(compiler, instruction_sets.of_processor()[0], library, sanitizers)
    runtime = subprocess.check_output([*compiler, "-print-file-name=libasan.so"], text=True).strip()
    environment = os.environ | {"LD_PRELOAD": runtime, "ASAN_OPTIONS": "detect_leaks=0"}
    done = subprocess.run([sys.executable, "-c", SANITIZED, library], cwd=ROOT, env=environment, capture_output=True, text=True)
    assert done.stdout.strip() == cases.FIXED_DIGEST, done.stderr
    assert "heap-buffer-overflow" in done.stderr
