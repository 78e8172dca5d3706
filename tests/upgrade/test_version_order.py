"""Released nodes take this release for a later one. As text, 0.10.0 comes before 0.9.0."""

import subprocess
from pathlib import Path

import pytest

from tests.pythons import python_of
from tests.upgrade.released import RELEASES, check_out
from veil import __version__

_COMPARE = """
import sys, veil
from veil.wire.{module} import release_of
print(veil.__version__, release_of(sys.argv[1]) > release_of(veil.__version__))
"""


@pytest.mark.parametrize("release", list(RELEASES)[2:])
def test_a_release_that_compares_versions_sorts_this_one_after_its_own(release: str, tmp_path: Path) -> None:
    tree = check_out(release, tmp_path)
    module = "policy" if "def release_of" in (tree / "veil/wire/policy.py").read_text() else "compatibility"
    printed = subprocess.check_output([python_of(tree), "-c", _COMPARE.format(module=module), __version__], cwd=tree, text=True)
    assert printed.split() == [release, "True"]
