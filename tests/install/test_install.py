"""Veil as its users install it: from its wheel, with pip, into a fresh environment.

Prints what each step took. Seconds depend on the machine, so their causes are held: the size, and what has to be compiled.
"""

import subprocess
import sys
import tempfile
from pathlib import Path

import pytest

from tests.install.environments import COINCURVE, CONSTRAINTS, ROOT, Environment, untested

NODE_MB, MEMBER_MB = 420, 520
"""At most, without and with what evaluates."""

NEED_THE_EVALUATOR = (
    "secrecy/ceremony/joint",
    "secrecy/fhe/circuits/test_scores.py",
    "secrecy/fhe/joint/test_epoch.py",
    "secrecy/fhe/joint/test_run.py",
    "node/renewal",
)
"""Unit tests that evaluate or deal keys."""
TOOLS = ("hatchling", "hypothesis", "looptime", "pytest", "pytest-asyncio", "pytest-timeout")

DEAL_AND_EVALUATE = """
import asyncio
from veil.secrecy.fhe.evaluation.evaluator import ChildEvaluator
from veil.secrecy.fhe.keys.ceremony import hold_ceremony
from veil.base.identity import Identity

async def main():
    dealt = await hold_ceremony(1, [Identity.generate().peer_id], threshold=1, parameters="flooded")
    evaluator = ChildEvaluator(dealt.material)
    await evaluator.start()
    print(evaluator.engine)
    await evaluator.close()

asyncio.run(main())
"""

pytestmark = pytest.mark.timeout(1800)


@pytest.fixture(scope="session")
def wheel(tmp_path_factory: pytest.TempPathFactory) -> Path:
    directory = tmp_path_factory.mktemp("wheel")
    subprocess.run([sys.executable, "-m", "hatchling", "build", "-t", "wheel", "-d", directory], cwd=ROOT, check=True)
    (built,) = directory.glob("*.whl")
    return built


def test_a_node_and_then_a_member_of_a_committee(wheel: Path, tmp_path: Path) -> None:
    environment = Environment(tmp_path / "member")
    environment.run("python", COINCURVE)
    environment.timed("a node", NODE_MB, "pip", "install", "--no-cache-dir", "--constraint", CONSTRAINTS, wheel)
    assert untested(environment.directory) == {"veil"}
    environment.run("veil", "apply", "--dry-run=client", "-f", "manifests/hello.yaml")
    environment.timed("a member, with the evaluator,", MEMBER_MB, "veil", "evaluator", "install")
    assert environment.run("python", "-c", DEAL_AND_EVALUATE).strip().endswith("evaluates, and Concrete checks it")
    assert not list(environment.directory.glob("lib/*/site-packages/concrete*"))


def test_from_a_git_url(tmp_path: Path) -> None:
    """What is committed, without what it depends on: that is the same."""
    environment = Environment(tmp_path / "git")
    environment.run("pip", "install", "--no-deps", f"git+file://{ROOT}")
    assert list(environment.directory.glob("lib/*/site-packages/veil/manifests/hello.yaml"))


def test_a_release_by_its_commit(tmp_path: Path) -> None:
    environment = Environment(tmp_path / "release")
    environment.run("pip", "install", "--no-deps", "--ignore-requires-python", f"git+file://{ROOT}@75cc57b7")
    assert "Version: 0.3.0" in environment.run("pip", "show", "veil")
    environment.run("pip", "install", "--no-deps", "--upgrade", f"git+file://{ROOT}")
    assert "Version: 0.3.0" not in environment.run("pip", "show", "veil")


def test_all_of_a_node_works_without_concrete(wheel: Path, tmp_path: Path) -> None:
    """Its unit tests that `make test` runs."""
    environment = Environment(tmp_path / "tested")
    environment.run("python", COINCURVE)
    environment.run("pip", "install", wheel, *TOOLS)
    tests = [f"tests/unit/{part}" for part in ("api", "node", "secrecy", "host/agent", "host/runtime", "model/store")]
    ignored = [f"--ignore=tests/unit/{path}" for path in NEED_THE_EVALUATOR]
    with tempfile.TemporaryDirectory() as short:  # pytest's own choice would leave no room for the paths of sockets
        options = ("-q", "-m", "not long", "--disable-warnings", f"--basetemp={short}", *ignored)
        print(environment.run("python", "-m", "pytest", *options, *tests, cwd=ROOT)[-300:])
