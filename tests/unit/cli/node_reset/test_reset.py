"""`veil node reset` stops only its directory's services, and deletes only what the operator names."""

import json
import subprocess
import sys
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from tests.unit.cli.node_reset.commands import make_node, reset
from veil.cli.node_reset.footprint import find_footprint

pytestmark = pytest.mark.long(in_ci=True)

CLAIM = f"claims/{'0' * 64}.1/data/rows"

SERVICE = """
import pathlib, signal, sys
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
print(flush=True)
signal.sigwait([signal.SIGTERM])
with pathlib.Path(__file__).with_name("order").open("a") as order:
    print(sys.argv[1], file=order)
"""

Start = Callable[..., "subprocess.Popen[bytes]"]


def write(directory: Path, *names: str) -> Path:
    for name in names:
        (directory / name).parent.mkdir(parents=True, exist_ok=True)
        (directory / name).touch()
    return directory


def files(directory: Path) -> set[str]:
    return {str(path.relative_to(directory)) for path in directory.rglob("*") if path.is_file()}


@pytest.fixture
def start(tmp_path: Path) -> Iterator[Start]:
    """Starts a process with the command line of a service, which notes its SIGTERM."""
    (program := tmp_path / "veil").write_text(SERVICE)
    started = []

    def start(*words: str, **variables: str) -> subprocess.Popen[bytes]:
        process = subprocess.Popen([sys.executable, "-IS", program, *words], env=variables, cwd=tmp_path, stdout=subprocess.PIPE)
        started.append(process)
        assert process.stdout is not None
        process.stdout.readline()
        return process

    yield start
    for process in started:
        process.kill()
        process.communicate()


def test_services_stop_in_order_however_they_name_the_directory(start: Start, tmp_path: Path) -> None:
    directory = make_node(tmp_path / "a")
    (tmp_path / "link").symlink_to(directory)
    start("chain", "run", "--dir=link")
    start("node", "run", VEIL_DIR=str(directory), VEIL_NODE_NAME="given")
    start("join", "--dir", "a")
    others = [start("node", "run", "--dir", f"{directory}2"), start("logs", "node", "run", VEIL_DIR=str(directory))]
    assert find_footprint(directory).settings.name == "given"
    assert "add --yes" in reset(directory).stderr
    assert not (tmp_path / "order").exists()
    assert reset(directory, "--yes").exit_code == 0
    assert ((tmp_path / "order").read_text().split(), [other.poll() for other in others]) == (
        ["join", "node", "chain"],
        [None] * 2,
    )


@pytest.mark.parametrize(("named", "units"), [("a", ["node", "containers", "chain"]), ("a2", [])])
def test_only_this_directorys_units_stop(named: str, units: list[str], tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (defaults := tmp_path / "defaults").write_text("VEIL_NODE_NAME=given\n")
    shown = {
        "--property=ExecStart,ExecStop": f"ExecStart={{ path=/veil ; argv[]=/veil node run --dir {tmp_path / named} ; pid=0 }}\n",
        "--property=EnvironmentFiles": f"{defaults} (ignore_errors=yes)\n",
    }
    changes = []

    def systemctl(*words: str) -> str:
        if words[0] != "show":
            changes.append(words)
        return shown.get(words[-2], "")

    monkeypatch.setattr("veil.node.founding.units.has_systemd", lambda: True)
    monkeypatch.setattr("veil.node.founding.units.systemctl", systemctl)
    assert find_footprint(make_node(tmp_path / "a")).settings.name == ("given" if units else "clinic")
    assert reset(tmp_path / "a", "--yes").exit_code == 0
    assert changes == [(verb, f"veil-{unit}") for unit in units for verb in ("disable", "stop")]


@pytest.mark.parametrize("first", ["--delete-keys", "--delete-claims"])
def test_keys_and_claims_go_only_by_name_and_other_files_never(first: str, tmp_path: Path) -> None:
    named = {"--delete-keys": {"peer.key", "node.env", "chain/validator.key"}, "--delete-claims": {CLAIM}}
    write(make_node(tmp_path), CLAIM, "chain/validator.key", "claims/.disk", "claims-made/one", "claims/mine", "notes")
    before = files(tmp_path)
    assert (reset(tmp_path, "--yes").exit_code, files(tmp_path)) == (0, before)
    assert "deleted for good" in reset(tmp_path, "--yes", first).stderr
    assert before - files(tmp_path) == named.pop(first)
    assert json.loads(reset(tmp_path, "--yes", *named, "-o", "json").stdout)["kept"] == ["claims", "notes"]
    assert files(tmp_path) == {"claims/mine", "notes"}


def test_nothing_is_deleted_through_a_link(tmp_path: Path) -> None:
    directory, data = write(make_node(tmp_path / "a"), CLAIM), write(tmp_path / "data", "rows")
    for name in ("logs", f"{CLAIM}.link"):
        (directory / name).symlink_to(data)
    assert reset(directory, "--yes", "--delete-keys", "--delete-claims").exit_code == 0
    assert files(tmp_path) == {"data/rows"}


@pytest.mark.parametrize("setting", ["VEIL_HOST_PATHS", "VEIL_BACKUP_FOLDERS", "VEIL_DATASETS"])
def test_the_operators_data_among_the_nodes_files_is_refused(setting: str, tmp_path: Path) -> None:
    data = write(tmp_path / "datasets/scans", "rows")
    (rules := tmp_path / "rules").write_text(f"datasets: {{scans: {{path: {data}, contact: us, owners: []}}}}")
    before = files(make_node(tmp_path, **{setting: str(rules if setting == "VEIL_DATASETS" else data)}))
    assert f"{data} is the operator's data" in reset(tmp_path, "--yes", "--delete-keys").stderr
    assert files(tmp_path) == before


def test_claims_whose_disk_is_missing_do_not_count_as_deleted(tmp_path: Path) -> None:
    result = reset(write(make_node(tmp_path), "claims-made/one"), "--yes", "--delete-claims")
    assert (result.exit_code, "disk with this node's claims is missing" in result.stderr) == (1, True)


@pytest.mark.parametrize("names", [(), ("volumes/rows", "logs/rows", "journal.db")])
def test_a_missing_directory_and_another_programs_stay_as_they_are(names: tuple[str, ...], tmp_path: Path) -> None:
    result = reset(directory := write(tmp_path / "a", *names), "--yes", "--delete-keys", "--delete-claims")
    assert (result.exit_code, "has no node" in result.stderr) == (0, True)
    assert (files(directory), directory.exists()) == ({*names}, bool(names))


@pytest.mark.parametrize(
    ("name", "content", "warning"),
    [
        ("founding", b"half", ""),
        ("chain/genesis", b"of a witness", "may be a validator"),
        ("node.env", b"VEIL_NETWORK_SUBNET=wide\nVEIL_UNKNOWN=1\nhalf", "VEIL_NETWORK_SUBNET"),
        ("node.env", b"\xff\0", "default settings"),
        ("store.db", b"damaged" * 100, "may hold a key share"),
    ],
    ids=["founding", "witness", "setting", "settings", "store"],
)
def test_broken_files_do_not_stop_it(name: str, content: bytes, warning: str, tmp_path: Path) -> None:
    directory = write(tmp_path / "a", name, "operator.key")
    (directory / name).write_bytes(content)
    result = reset(directory, "--yes", "--delete-keys")
    assert (result.exit_code, warning in result.stderr, directory.exists()) == (0, True, False), result.output
