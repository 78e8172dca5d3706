"""A run that is killed by SIGKILL leaves nothing on the machine, and takes nothing of others with it."""

import subprocess
import sys
import tempfile

import pytest

from tests.integration.guardian.sandbox import ROOT
from veil.host.runtime.daemon import why_unavailable

pytestmark = [
    pytest.mark.runtime,
    pytest.mark.skipif(why_unavailable() is not None, reason=f"no containers here: {why_unavailable()}"),
]

NAMESPACES = ("--mount", "--net", "--ipc", "--pid", "--fork", "--kill-child", "--mount-proc")


@pytest.mark.timeout(600)
def test_nothing_is_left_of_a_killed_run_and_all_of_others() -> None:
    with tempfile.TemporaryDirectory(prefix="") as place:
        command = ["unshare", *NAMESPACES, sys.executable, "-m", "tests.integration.guardian.sandbox", place]
        done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True)
    assert done.returncode == 0, f"{done.stdout}\n{done.stderr}"
