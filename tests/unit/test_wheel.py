"""What `pip install` gets: everything that a node needs, found where it is installed, and no Concrete."""

import os
import re
import subprocess
import sys
from collections.abc import Iterator
from email import message_from_bytes
from importlib.metadata import packages_distributions
from pathlib import Path
from zipfile import ZipFile

import grimp
import pytest
from hatchling.builders.wheel import WheelBuilder

from veil import __version__
from veil.cli.main import run, sections
from veil.cli.nodes.concrete_wheel import fetching
from veil.errors import ConfigInvalid
from veil.secrecy.fhe.evaluation import installed
from veil.secrecy.fhe.kernel import build, instruction_sets

ROOT = Path(__file__).parents[2]


@pytest.fixture(scope="module")
def wheel(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ZipFile]:
    (built,) = WheelBuilder(str(ROOT)).build(directory=str(tmp_path_factory.mktemp("wheel")), versions=["standard"])
    with ZipFile(built) as content:
        yield content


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
    assert {
        "veil/secrecy/fhe/evaluation/concrete.txt",
        "veil/secrecy/fhe/kernel/roots.txt",
        "veil/secrecy/fhe/kernel/lanes.h",
    } <= names
    assert {"veil/controllers/workload.py", "veil/api/console/static/vendor/preact.js"} <= names
    assert f"veil-{__version__}.data/data/lib/systemd/system/veil-containers.service" in names
    assert f"veil-{__version__}.data/data/lib/systemd/system/veil-node.service" in names
    assert f"veil-{__version__}.data/data/share/veil/veil-container.apparmor" in names, "the unit loads it"
    assert "veil/host/runtime/containerd/isolation/veil-container.apparmor" in names, "a node without the unit loads it"


def test_it_asks_for_nothing_that_only_a_committee_needs(wheel: ZipFile) -> None:
    (name,) = [name for name in wheel.namelist() if name.endswith(".dist-info/METADATA")]
    asked = message_from_bytes(wheel.read(name))
    assert asked["Requires-Python"] == f"=={(ROOT / '.python-version').read_text().strip()}.*"
    needed = {re.split(r"[^\w-]", line)[0] for line in asked.get_all("Requires-Dist", []) if "extra ==" not in line}
    assert needed & {"concrete-python", "scipy", "z3-solver", "torch"} == set()


def test_its_manifests_and_plans_are_found_from_anywhere(wheel: ZipFile, tmp_path: Path) -> None:
    wheel.extractall(tmp_path / "site")
    code = (
        "from pathlib import Path; import veil\n"
        "from veil.secrecy.ceremony.keyplan import read_plan; from veil.cli.main import run\n"
        "from veil.model.manifest.bundled import look_up_plan\n"
        "print(Path(veil.__file__).parents[1].name, *(read_plan(look_up_plan(Path(one))).members for one in PLANS))\n"
        "print(run(['apply', '--dry-run=client', '-f', 'manifests/hello.yaml']))\n"
    ).replace("PLANS", "('small', 'manifests/keys/small.yaml', 'standard')")
    environment = os.environ | {"PYTHONPATH": str(tmp_path / "site")}
    done = subprocess.run([sys.executable, "-c", code], cwd=tmp_path, env=environment, capture_output=True, text=True, check=True)
    lines = done.stdout.splitlines()
    assert (lines[0], lines[-1]) == ("site 3 3 5", "0")


def test_the_constraints_are_the_tested_versions() -> None:
    """pip refuses hashes beside a git URL, so users need the list without them. pyproject.toml has the command."""
    pinned = re.findall(r"^(\w.*) \\$", (ROOT / "requirements.txt").read_text(), re.M)
    assert (ROOT / "constraints.txt").read_text().splitlines() == pinned


@pytest.mark.long(in_ci=True)
def test_the_clients_wheel_has_all_files_and_its_commands_import_no_library_of_a_node(wheel: ZipFile) -> None:
    builder = WheelBuilder(str(ROOT / "packaging/client"))
    files = {file.distribution_path for file in builder.recurse_included_files()}
    assert {name for name in wheel.namelist() if re.match("veil/(?!controllers/)", name)} <= files
    left_out = set(builder.metadata.hatch.metadata.hook_config["custom"]["left-out"]) - {"eth-hash"}
    assert not left_out & {requirement.name for requirement in builder.metadata.core.dependencies_complex.values()}
    missing = {module for module, packages in packages_distributions().items() if left_out & set(packages)}
    assert {"libp2p", "grpc"} <= missing
    graph = grimp.build_graph("veil", include_external_packages=True, exclude_type_checking_imports=True, cache_dir=None)
    for section in ("Run workloads", "See what happens", "Sign in"):
        for module, _ in sections()[section].values():
            assert not graph.find_upstream_modules(module) & missing, module


def test_concrete_is_pinned_and_kept_by_its_version() -> None:
    pinned = re.findall(r"concrete-python==\S+|--hash=\S+", installed.CONCRETE_PACKAGE.read_text())
    assert len(pinned) > 1
    assert installed.concrete_home().name == pinned[0].replace("-python==", "-")


def test_it_is_fetched_without_what_it_asks_for(monkeypatch: pytest.MonkeyPatch) -> None:
    command = fetching("/env/bin/python", Path("/scratch"), has_pip=True)
    assert command[:4] == ["/env/bin/python", "-m", "pip", "install"]
    assert command[-4:] == ["--no-deps", "--require-hashes", "-r", str(installed.CONCRETE_PACKAGE)]
    monkeypatch.setattr("shutil.which", lambda name: f"/bin/{name}")
    assert fetching("/env/bin/python", Path("/scratch"), has_pip=False)[:3] == ["/bin/uv", "pip", "install"]
    monkeypatch.setattr("shutil.which", lambda name: None)
    with pytest.raises(ConfigInvalid, match="neither pip"):
        fetching("/env/bin/python", Path("/scratch"), has_pip=False)


def test_what_is_missing_is_named_with_the_command(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(build, "fastest_compiled", lambda: None)
    installed.check()
    assert installed.missing() == "the compiled kernel"
    monkeypatch.setattr(installed, "concrete_library", lambda: None)
    with pytest.raises(installed.EvaluatorMissing, match="Concrete's library and the compiled kernel") as caught:
        installed.check()
    assert caught.value.hint == "install it with `veil evaluator install`"


def test_arm64_needs_the_kernel_alone_and_cannot_deal_alone(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("platform.machine", lambda: "aarch64")
    monkeypatch.setattr(instruction_sets, "of_processor", lambda: [instruction_sets.NEON])
    monkeypatch.setattr(build, "fastest_compiled", lambda: None)
    with pytest.raises(installed.EvaluatorMissing, match=r"here: the compiled kernel$"):
        installed.check()
    monkeypatch.setattr(build, "fastest_compiled", lambda: instruction_sets.NEON)
    installed.check()
    with pytest.raises(installed.EvaluatorMissing, match="a single dealer needs Concrete"):
        installed.check_concrete("a single dealer")


@pytest.mark.parametrize(("has_concrete", "code", "words"), [(True, 0, "Concrete evaluates alone"), (False, 2, "gcc is missing")])
def test_without_gcc_only_concrete_can_evaluate(monkeypatch, capsys, has_concrete: bool, code: int, words: str) -> None:
    monkeypatch.setattr(build, "fastest_compiled", lambda: None)
    monkeypatch.setattr(build, "compiler", list)
    monkeypatch.setattr(installed, "concrete_exists", lambda: has_concrete)
    assert run(["evaluator", "install"]) == code
    assert words in capsys.readouterr().err
