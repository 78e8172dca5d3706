"""What `pip install` gets: everything that a node needs, found where it is installed, and no Concrete."""

import os
import re
import subprocess
import sys
from collections.abc import Iterator
from email import message_from_bytes
from importlib import metadata
from pathlib import Path
from zipfile import ZipFile

import pytest
from hatchling.builders.wheel import WheelBuilder

from veil import __version__
from veil.cli.nodes.evaluator import installing
from veil.errors import ConfigInvalid
from veil.fhe.evaluation import installed

ROOT = Path(__file__).parents[2]


@pytest.fixture(scope="module")
def wheel(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ZipFile]:
    (built,) = WheelBuilder(str(ROOT)).build(directory=str(tmp_path_factory.mktemp("wheel")), versions=["standard"])
    with ZipFile(built) as content:
        yield content


def pins(path: Path) -> set[str]:
    """Each with its hashes."""
    return set(re.split(r"\n(?=\S)", path.read_text().strip()))


def test_what_is_read_at_run_time_is_in_it(wheel: ZipFile) -> None:
    names = set(wheel.namelist())
    for folder, inside in (
        ("manifests", "veil/manifests"),
        ("schemas", "veil/schemas"),
        ("contracts/artifacts", "veil/contracts/artifacts"),
    ):
        here = [path.relative_to(ROOT / folder) for path in (ROOT / folder).rglob("*") if path.is_file()]
        assert len(here) >= 3
        assert {f"{inside}/{path}" for path in here} <= names
    assert {"veil/fhe/evaluation/evaluator.txt", "veil/controllers/workload.py", "veil/console/static/vendor/preact.js"} <= names
    assert f"veil-{__version__}.data/data/lib/systemd/system/veil-containers.service" in names
    assert f"veil-{__version__}.data/data/lib/systemd/system/veil-node.service" in names
    assert f"veil-{__version__}.data/data/share/veil/veil-container.apparmor" in names, "the unit loads it"
    assert "veil/runtime/containerd/isolation/veil-container.apparmor" in names, "a node without the unit loads it"


def test_it_asks_for_nothing_that_only_a_committee_needs(wheel: ZipFile) -> None:
    (name,) = [name for name in wheel.namelist() if name.endswith(".dist-info/METADATA")]
    asked = message_from_bytes(wheel.read(name))
    assert asked["Requires-Python"] == "<3.14,>=3.11"
    needed = {re.split(r"[^\w-]", line)[0] for line in asked.get_all("Requires-Dist", []) if "extra ==" not in line}
    only = {re.split("==", pin)[0] for pin in pins(installed.PACKAGES)} - {"numpy"}
    assert {"concrete-python", "scipy", "z3-solver"} <= only
    assert needed & (only | {"torch"}) == set()


def test_its_manifests_and_plans_are_found_from_anywhere(wheel: ZipFile, tmp_path: Path) -> None:
    wheel.extractall(tmp_path / "site")
    code = (
        "from pathlib import Path; import veil; from veil.ceremony.keyplan import read_plan; from veil.cli.main import run\n"
        "from veil.manifest.bundled import look_up_plan\n"
        "print(Path(veil.__file__).parents[1].name, *(read_plan(look_up_plan(Path(one))).members for one in PLANS))\n"
        "print(run(['apply', '--dry-run=client', '-f', 'manifests/hello.yaml']))\n"
    ).replace("PLANS", "('small', 'manifests/keys/small.yaml', 'standard')")
    environment = os.environ | {"PYTHONPATH": str(tmp_path / "site")}
    done = subprocess.run([sys.executable, "-c", code], cwd=tmp_path, env=environment, capture_output=True, text=True, check=True)
    lines = done.stdout.splitlines()
    assert (lines[0], lines[-1]) == ("site 3 3 5", "0")


def test_the_evaluator_is_pinned_as_it_is_tested() -> None:
    assert pins(installed.PACKAGES) <= pins(ROOT / "requirements.txt")
    assert "torch" not in installed.PACKAGES.read_text()


def test_it_is_installed_without_what_its_packages_ask_for(monkeypatch: pytest.MonkeyPatch) -> None:
    assert installing("/env/bin/python", has_pip=True) == [
        *("/env/bin/python", "-m", "pip", "install", "--no-deps", "--require-hashes", "-r"),
        str(installed.PACKAGES),
    ]
    monkeypatch.setattr("veil.cli.nodes.evaluator.shutil.which", lambda name: f"/bin/{name}")
    assert installing("/env/bin/python", has_pip=False)[:5] == [
        "/bin/uv",
        "pip",
        "install",
        "--python",
        "/env/bin/python",
    ]
    monkeypatch.setattr("veil.cli.nodes.evaluator.shutil.which", lambda name: None)
    with pytest.raises(ConfigInvalid, match="neither pip"):
        installing("/env/bin/python", has_pip=False)
    with pytest.raises(installed.EvaluatorMissing, match=r"not available for Python 3\.13"):
        installed.check_python((3, 13))


def test_what_is_missing_is_named_with_the_command(monkeypatch: pytest.MonkeyPatch) -> None:
    def version(name: str) -> str:
        raise metadata.PackageNotFoundError(name)

    monkeypatch.setattr(installed.metadata, "version", version)
    with pytest.raises(installed.EvaluatorMissing, match=r"concrete-python 2\.11\.0, pycapnp") as caught:
        installed.check()
    assert caught.value.hint == "install it with `veil evaluator install`"
    monkeypatch.setattr(installed.metadata, "version", lambda name: "2.10.0" if name == "concrete-python" else "2.2.4")
    assert installed.missing() == "concrete-python 2.11.0"
