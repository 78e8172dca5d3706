"""`veil` where the locale is an old one."""

import os
import subprocess
import sys

from tests.unit.docs.proofs import ROOT


def test_manifests_are_read_and_words_printed_in_utf8() -> None:
    environment = {**os.environ, "LC_ALL": "C", "PYTHONUTF8": "0", "PYTHONCOERCECLOCALE": "0"}
    command = [sys.executable, "-m", "veil", "apply", "--dry-run=client", "-f", str(ROOT / "manifests" / "hello.yaml")]
    done = subprocess.run(command, capture_output=True, env=environment, timeout=60)
    assert (done.returncode, done.stdout) == (0, b"workload.veil.dev/hello valid (dry run)\n"), done.stderr
