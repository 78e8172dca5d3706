"""`make proofs` runs every slow proof, whatever becomes of those before it."""

import os
import subprocess
from pathlib import Path

import pytest

from tests.makefile import TARGETS
from tests.suite.parts import ROOT

ENVIRONMENT = {"PATH": os.environ["PATH"]}
"""It lacks the variables of a `make` that runs these tests."""

TINY = "test-red:\n\t@echo the cause; echo 1 failed; false\ntest-green:\n\t@echo 2 passed, 1 skipped; echo\n"
RED, GREEN = ("test-red", "FAILED", "1 failed"), ("test-green", "passed", "2 passed, 1 skipped")


@pytest.mark.parametrize(("rows", "code"), [([GREEN], 0), ([RED, GREEN], 1), ([GREEN, ("test-none", "FAILED")], 1)])
def test_it_goes_on_after_a_failure_and_ends_with_a_table(tmp_path: Path, rows: list[tuple[str, ...]], code: int) -> None:
    (tmp_path / "Makefile").write_text(TINY)
    command = [ROOT / "tests" / "run-proofs", *(row[0] for row in rows)]
    done = subprocess.run(command, cwd=tmp_path, env=ENVIRONMENT, capture_output=True, text=True)
    before, table = done.stdout.split("LAST LINE\n")
    cells = [line.split(maxsplit=3) for line in table.splitlines()]
    assert [(target, result, *last) for target, result, _minutes, *last in cells] == rows
    assert (done.returncode, "the cause" in before) == (code, RED in rows)
    assert "2 passed" in (tmp_path / ".artifacts" / "proofs" / "test-green.log").read_text()


def test_it_is_given_every_test_target_but_those_that_another_includes() -> None:
    program, *given = subprocess.check_output(["make", "-n", "proofs"], cwd=ROOT, env=ENVIRONMENT, text=True).split()
    assert program == "tests/run-proofs"
    included = ("test-rest", "test-slow", "test-closed-sites-kubernetes")
    assert given == [target for target in TARGETS if target.startswith(("test-", "fire")) and target not in included]
    assert {"test-all", "test-kubernetes"} < set(given)
