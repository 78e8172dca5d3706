"""Plays seeds on the doubles with the code of this checkout, or with that of 0.9.0."""

import os
import shutil
import subprocess
from collections.abc import Iterable
from pathlib import Path

from tests.histories.history import History
from tests.pythons import python_of
from tests.upgrade.released import check_out

ROOT = Path(__file__).parents[3]

MODULES_IN_0_9_0 = {
    "tests.unit.cluster.": "tests.unit.",
    "veil.base.": "veil.",
    "veil.cluster.": "veil.",
    "veil.model.": "veil.",
}


def play(tree: Path, seeds: Iterable[int], folder: Path) -> list[History]:
    """Returns the histories, which are also saved in ``folder``."""
    words = [str(seed) for seed in seeds]
    environment = {**os.environ, "PYTHONPATH": str(tree), "PYTHONHASHSEED": "0"}
    command = [python_of(tree), "-m", "tests.histories.doubles.play", str(folder), *words]
    subprocess.run(command, cwd=tree, env=environment, check=True)
    return [History.load(folder / f"{word}.json") for word in words]


def tree_of_0_9_0(directory: Path) -> Path:
    """Returns the release's code and doubles, with today's clients and faults."""
    tree = check_out("0.9.0", directory)
    for path in shutil.copytree(ROOT / "tests" / "histories", tree / "tests" / "histories").rglob("*.py"):
        source = path.read_text()
        for present, released in MODULES_IN_0_9_0.items():
            source = source.replace(present, released)
        path.write_text(source)
    return tree
