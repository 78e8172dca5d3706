"""What py_ecc does to a process when it is imported must not happen to those that use the chain."""

import subprocess
import sys

import pytest

NESTED_JSON = "import msgspec\ntry: msgspec.json.decode(b'[' * 200_000)\nexcept RecursionError: print('refused')"


@pytest.mark.long(in_ci=True)
@pytest.mark.parametrize("module", ["veil.cluster.chain.accounts", "veil.cluster.chain.provider"])
def test_nested_input_is_refused_and_ends_nobody(module: str) -> None:
    code = f"import {module}\n{NESTED_JSON}"
    done = subprocess.run([sys.executable, "-W", "ignore", "-c", code], capture_output=True, text=True, timeout=60)
    assert (done.returncode, done.stdout.strip()) == (0, "refused")


@pytest.mark.long(in_ci=True)
def test_no_pairings_are_computed_at_a_start_and_who_wants_them_has_them() -> None:
    code = "import sys, veil.cluster.chain.provider; print('py_ecc.fields' in sys.modules)\n"
    code += "import py_ecc.bls as b; b.G2Basic.SkToPk(1)"
    done = subprocess.run([sys.executable, "-W", "ignore", "-c", code], capture_output=True, text=True, timeout=60)
    assert (done.returncode, done.stdout) == (0, "False\n"), done.stderr
