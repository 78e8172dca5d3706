"""Every engine gives one digest on processors of Intel, AMD and Arm, as QEMU emulates them."""

import re
import subprocess
import sys
from pathlib import Path

import pytest

from tests.integration.fhe.kernel.cases import FIXED_DIGEST
from tests.processors.arm64 import ROOT, on_arm64
from veil.secrecy.fhe.evaluation.confinement import ALLOWED, RESTRICTED

pytestmark = pytest.mark.timeout(900)

CASES = ("-m", "tests.integration.fhe.kernel.cases")


def on_x86(model: str, *arguments: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run(["qemu-x86_64", "-cpu", model, sys.executable, *arguments], cwd=ROOT, capture_output=True, text=True)


def digests(done: subprocess.CompletedProcess[str]) -> dict[str, str]:
    assert done.returncode == 0, done.stderr
    return dict(line.split() for line in done.stdout.splitlines())


@pytest.mark.parametrize("model", ["Haswell", "EPYC-Rome"])
def test_on_x86_without_avx512(model: str) -> None:
    assert digests(on_x86(model, *CASES)) == {"AVX2": FIXED_DIGEST, "Concrete": FIXED_DIGEST}


def test_on_neoverse() -> None:
    assert on_arm64("-m", "veil", "evaluator", "install").returncode == 0
    assert digests(on_arm64(*CASES)) == {"NEON": FIXED_DIGEST}


def test_a_processor_without_avx2_is_told_so() -> None:
    done = on_x86("Westmere", "-m", "veil", "evaluator", "install")
    assert done.returncode == 2
    assert "lacks AVX2" in done.stderr
    assert "-cpu host" in done.stderr


@pytest.mark.parametrize(
    ("column", "header"),
    [(0, "/usr/include/x86_64-linux-gnu/asm/unistd_64.h"), (1, "/usr/aarch64-linux-gnu/include/asm-generic/unistd.h")],
    ids=["x86_64", "aarch64"],
)
def test_the_filter_has_linuxs_numbers(column: int, header: str) -> None:
    """QEMU installs no filter for the program that it runs."""
    defined = re.findall(r"^#define __NR(?:3264)?_(\w+) (\d+)$", Path(header).read_text(), re.MULTILINE)
    numbers = {{"fstatat": "newfstatat"}.get(name, name): int(number) for name, number in defined}
    assert {name: both[column] for name, both in (ALLOWED | RESTRICTED).items()}.items() <= numbers.items()
