"""The code of released versions, taken out of the repository's own history and run as it was.

It runs with the last release's Python and libraries, and this checkout's npm packages. PYTHONPATH and the working directory
lead to its own `veil`, controllers, schemas and contracts, for all processes that it starts too.
"""

import os
import shutil
import subprocess
import tempfile
from collections.abc import Iterable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

import psutil
import pytest

from tests.e2e.cluster.dev_cluster import PATIENCE_S, ROOT, Cluster, chosen_runtime
from tests.e2e.cluster.machine import processes_of
from tests.pythons import python_of
from tests.upgrade.user import UP_TIMEOUT_S

RELEASES = {
    "0.1.0": "c9d81ba6c030556bd9fb2028119d0a26a6ed3f0e",
    "0.2.0": "a84bab29fee94171c90546e4ac58fb25906239c2",
    "0.3.0": "75cc57b7b487fbcc14750fac026bf47d350a0608",
    "0.4.0": "d07cd673272ddbb84ed94725d262f7803ed895dd",
    "0.5.0": "9c7eac666a8371ca2a2f9a12a87cb434b8b57265",
    "0.6.0": "e4cac89986fa420ad38dfcd7f3858f059e6d4d85",
    "0.7.0": "2e556ab49a47b1d76c38ff4f7d3ced49dff99bb3",
    "0.8.0": "08a197292c410dadceb671dcfcff48c888bca9d3",
    "0.9.0": "4e439584a9139bd5aa6d6f7c072378617de7926a",
}
"""The commit of each: later versions open its clusters."""

LAST = list(RELEASES)[-1]
"""Only this release runs beside the present one."""


def each_of(releases: Iterable[str]) -> list[Any]:
    """Returns parameters for a test of each. The tests of one release follow each other, and run beside those of another one."""
    return [pytest.param(release, marks=pytest.mark.xdist_group(release)) for release in releases]


EACH_EARLIER_REGISTRY = each_of(list(RELEASES)[: list(RELEASES).index("0.4.0")])
"""The releases whose registry has two contracts, and asks for no consent."""

_START_NODE = """
import asyncio, sys
from pathlib import Path
from {dev}.layout import Layout
from {dev}.up import start_node
from {runtime}.daemon import PrivateContainerd
layout, name = Layout(Path(sys.argv[1])), sys.argv[2]
record = layout.load()
if record.runtime == "containerd":
    asyncio.run(PrivateContainerd(layout.containerd(name), layout.node(name) / "containerd.log").start())
start_node(layout, record, name)
"""
"""Does what `veil dev start` does, without waiting for the node."""


def check_out(release: str, into: Path) -> Path:
    """The tree of ``release``; fails the test where the history does not reach so far back."""
    commit = RELEASES[release]
    known = subprocess.run(["git", "cat-file", "-e", f"{commit}^{{commit}}"], cwd=ROOT, capture_output=True, text=True)
    if known.returncode:
        pytest.fail(
            f"the commit {commit[:8]} of {release} is not in this repository's history ({known.stderr.strip()}): "
            "a shallow clone gets it with `git fetch --unshallow`"
        )
    archive, tree = into / "released.tar", into / "released"
    subprocess.run(["git", "archive", "--output", str(archive), commit], cwd=ROOT, check=True)
    tree.mkdir()
    subprocess.run(["tar", "--extract", "--file", str(archive), "--directory", str(tree)], check=True)
    archive.unlink()
    (tree / "contracts" / "node_modules").symlink_to(ROOT / "contracts" / "node_modules")
    return tree


class ReleasedCluster(Cluster):
    """A cluster driven by the released command."""

    def __init__(self, directory: Path, runtime: str, tree: Path) -> None:
        super().__init__(directory, runtime, source=tree)

    def start_node(self, name: str) -> None:
        """Begin it; it waits for a chain that is not there yet."""
        if (self.source / "veil" / "host").exists():
            program = _START_NODE.format(dev="veil.cli.dev_cluster", runtime="veil.host.runtime")
        else:
            program = _START_NODE.format(dev="veil.dev", runtime="veil.runtime")
        command = [python_of(self.source), "-c", program, str(self.directory), name]
        subprocess.run(
            command, check=True, cwd=self.source, env={**os.environ, "PYTHONPATH": str(self.source)}, timeout=PATIENCE_S
        )


@contextmanager
def released_cluster(release: str) -> Iterator[ReleasedCluster]:
    """A cluster of three nodes that the released version brings up; the present one takes it down."""
    home = Path(tempfile.mkdtemp(prefix="veil-up-"))
    cluster = ReleasedCluster(home / "c", chosen_runtime(), check_out(release, home))
    try:
        where = ("--dir", str(cluster.directory))
        cluster.veil("dev", "up", "--nodes", "3", "--runtime", cluster.runtime, *where, timeout_s=UP_TIMEOUT_S)
        yield cluster
    finally:
        done = Cluster(cluster.directory, cluster.runtime).veil("dev", "down", "--dir", str(cluster.directory), check=False)
        left = processes_of(cluster.directory)
        shutil.rmtree(home, ignore_errors=True)
        assert (done.returncode, left) == (0, []), done.stderr


def strangers(processes: Iterable[psutil.Process], tree: Path) -> list[str]:
    """The Python processes of a cluster that run other code than that of ``tree``."""
    found = []
    for process in processes:
        with suppress(psutil.NoSuchProcess), process.oneshot():
            command = process.cmdline()  # none of a process that is just ending
            if command and "python" in Path(command[0]).name:
                runs = (process.cwd(), process.environ().get("PYTHONPATH"))
                if runs != (str(tree), str(tree)):
                    found.append(" ".join(command))
    return found
