"""A second node on one directory ends at once, and takes nothing from the first."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from veil.base.identity import Identity
from veil.errors import Conflict
from veil.node.lock import LOCK_FILE, only_node

HOLD = """
import sys
from pathlib import Path
from veil.node.lock import only_node
with only_node(Path(sys.argv[1])):
    print(flush=True)
    input()
"""


def test_a_second_one_is_refused_until_the_first_has_ended(tmp_path: Path) -> None:
    with only_node(tmp_path):
        assert (tmp_path / LOCK_FILE).stat().st_mode & 0o777 == 0o600
        with pytest.raises(Conflict, match=f"process {os.getpid()}"), only_node(tmp_path):
            pass
    with only_node(tmp_path):
        pass


def test_a_killed_one_gives_it_back(tmp_path: Path) -> None:
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
    with subprocess.Popen([sys.executable, "-c", HOLD, str(tmp_path)], **pipes) as first:  # type: ignore[call-overload]
        first.stdout.readline()
        with pytest.raises(Conflict, match=f"process {first.pid}"), only_node(tmp_path):
            pass
        first.kill()
    with only_node(tmp_path):
        pass


@pytest.mark.long(in_ci=True)
def test_veil_node_run_leaves_the_first_one_s_sockets(tmp_path: Path) -> None:
    """It never comes to the chain: nothing is asked at the endpoint."""
    Identity.generate().save(tmp_path / "peer.key")
    settings = ("VEIL_NODE_NAME=n", "VEIL_CHAIN_RPC=http://127.0.0.1:0", "VEIL_CONTRACT_ADDRESS=0x" + "11" * 20)
    (tmp_path / "node.env").write_text("\n".join(settings))
    (tmp_path / "api.sock").touch()
    before = set(tmp_path.iterdir()) | {tmp_path / LOCK_FILE}
    with only_node(tmp_path):
        command = [sys.executable, "-m", "veil", "node", "run", "--dir", str(tmp_path)]
        second = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)
    assert (second.returncode, "runs on" in second.stderr, "hint:" in second.stderr) == (1, True, True), second.stderr
    assert set(tmp_path.iterdir()) == before
