"""`make which-proofs` names real proofs for real files, and forgets no proof."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from tests.makefile import TARGETS
from tests.suite.occasions import OCCASIONS, matches, needed_proofs
from tests.suite.parts import NAMED, ROOT

ENVIRONMENT = {"PATH": os.environ["PATH"], "PYTHONPATH": str(ROOT)}
"""It lacks the user's settings of git, and the variables of a `make` that runs these tests."""

PROOFS = {proof for occasion in OCCASIONS for proof in occasion.proofs}
STAGES = {"make test", "make test-rest", "make test-slow", "make test-all"}
BEFORE_A_RELEASE = {"make soak-storms", "make soak-seeds"}


def git(folder: Path, *arguments: str) -> str:
    command = ["git", "-c", "user.name=Test", "-c", "user.email=test@example.org", *arguments]
    return subprocess.check_output(command, cwd=folder, env=ENVIRONMENT, text=True)


def write(folder: Path, name: str) -> None:
    (folder / name).parent.mkdir(parents=True, exist_ok=True)
    with (folder / name).open("a") as file:
        print(name, file=file)


def commit(folder: Path, *names: str) -> None:
    for name in names:
        write(folder, name)
    git(folder, "add", ".")
    git(folder, "commit", "--quiet", "--message", "Change")


def which_proofs(folder: Path, base: str) -> subprocess.CompletedProcess[str]:
    command = [sys.executable, "-m", "tests.suite.occasions", base]
    return subprocess.run(command, cwd=folder, env=ENVIRONMENT, capture_output=True, text=True)


def test_every_pattern_matches_a_file() -> None:
    files = git(ROOT, "ls-files").splitlines()
    patterns = {pattern for occasion in OCCASIONS for pattern in occasion.paths}
    assert all(occasion.paths and occasion.proofs for occasion in OCCASIONS)
    assert not {pattern for pattern in patterns if not any(matches(file, pattern) for file in files)}


def test_every_proof_is_a_target_or_a_part() -> None:
    assert not PROOFS - {f"make {target}" for target in TARGETS} - set(NAMED)


def test_every_test_and_soak_has_its_occasion() -> None:
    proving = {f"make {target}" for target in TARGETS if target.startswith(("test", "soak-", "fire"))}
    assert proving - PROOFS == STAGES | BEFORE_A_RELEASE, "give it an occasion in tests/suite/occasions.toml"
    page = (ROOT / "docs" / "internals" / "release.md").read_text()
    assert not {command for command in BEFORE_A_RELEASE if command not in page}


@pytest.mark.parametrize("file", ["README.md", "veil/cluster/meshes.py", "tests/unit/cluster/mesh/test_blobs.py"])
def test_a_file_outside_the_table_needs_no_proof(file: str) -> None:
    assert not needed_proofs([file])


def test_a_proof_is_named_once_with_all_its_subjects() -> None:
    proofs = needed_proofs(["veil/secrecy/placement/core.py", "veil/secrecy/placement/audit.py", "veil/host/agent/agent.py"])
    assert proofs["storms"] == ["placement", "the agent or a runtime"]


def test_committed_moved_edited_and_new_files_count_and_later_ones_of_the_base_do_not(tmp_path: Path) -> None:
    git(tmp_path, "init", "--quiet", "--initial-branch", "main")
    commit(tmp_path, "veil/model/kube_rules/moved.py", "packaging/image/edited", "contracts/unchanged")
    git(tmp_path, "branch", "change")
    commit(tmp_path, "veil/cluster/mesh/later.py")
    git(tmp_path, "switch", "--quiet", "change")
    git(tmp_path, "mv", "veil/model/kube_rules/moved.py", "moved.py")
    commit(tmp_path, "veil/features/gitops/fetch/committed.py")
    write(tmp_path, "packaging/image/edited")
    write(tmp_path, "bench/größe.py")
    *lines, summary = which_proofs(tmp_path, "main").stdout.splitlines()
    assert [line.partition("#")[0].strip() for line in lines] == [
        "make test-rules",
        ".venv/bin/python -m tests.suite slow-gitops",
        ".venv/bin/python -m tests.suite bench",
        "make test-kubernetes",
        "make test-closed-sites-kubernetes",
    ]
    assert summary.startswith("# changed files: 5, slow proofs: 5.")


@pytest.mark.parametrize("base", ["", "no-such-branch", "bench"])
def test_a_base_that_is_no_commit_is_refused(tmp_path: Path, base: str) -> None:
    git(tmp_path, "init", "--quiet")
    commit(tmp_path, "bench/apply.py")
    done = which_proofs(tmp_path, base)
    assert (done.returncode, done.stdout) == (1, "")
    assert "name a commit or a branch" in done.stderr


def test_help_begins_with_the_ten_targets_of_every_day() -> None:
    heading, *lines = subprocess.check_output(["make"], cwd=ROOT, env=ENVIRONMENT, text=True).splitlines()
    assert heading == "Every day"
    assert [line.startswith("  make ") for line in lines[:11]] == [True] * 10 + [False]
