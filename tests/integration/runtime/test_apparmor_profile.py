"""AppArmor's own parser accepts the profile. `make test-machine` shows what a kernel makes of it."""

import shutil
import subprocess
from pathlib import Path

import pytest

from veil.runtime.containerd.isolation.apparmor import SOURCE

UNPACKED = Path(__file__).parents[3] / ".setup" / "apparmor_parser"


@pytest.mark.parametrize(("rule", "is_accepted"), [("deny mount,", True), ("deny mounts,", False)])
def test_the_profile_compiles_and_one_with_a_wrong_rule_does_not(rule: str, is_accepted: bool) -> None:
    parser = shutil.which("apparmor_parser") or next(UNPACKED.glob("**/sbin/apparmor_parser"), None)
    if parser is None:
        pytest.skip("run `make .setup/apparmor_parser`")
    base = (UNPACKED if Path(parser).is_relative_to(UNPACKED) else Path("/")) / "etc/apparmor.d"
    command = [parser, "--skip-kernel-load", "--skip-cache", f"--base={base}", f"--kernel-features={base}/abi/3.0"]
    done = subprocess.run(command, input=SOURCE.read_text().replace("deny mount,", rule), capture_output=True, text=True)
    assert (done.returncode == 0) == is_accepted, done.stderr
