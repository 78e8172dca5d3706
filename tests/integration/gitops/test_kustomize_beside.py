"""Folders of Kubernetes' own kinds, built with kustomize and by Veil with and without it: the objects are the same."""

import subprocess
from collections.abc import Iterable
from pathlib import Path
from typing import Any

import pytest

from tests.integration.gitops.kustomize_folders import FOLDERS
from veil.features.gitops.fetch.working_tree import build_folder
from veil.model.manifest.schemas import ANCHORED_KINDS, identity_of
from veil.model.manifest.validation.validate import read

INSTALLED = Path(__file__).resolve().parents[3] / ".setup" / "kustomize" / "bin" / "kustomize"


@pytest.fixture(scope="module")
def kustomize() -> str:
    if not INSTALLED.exists():
        pytest.skip("kustomize is not installed: `make .setup/kustomize/bin/kustomize` does it where micromamba is")
    return str(INSTALLED)


def by_identity(objects: Iterable[dict[str, Any]]) -> dict[tuple[str, str, str], dict[str, Any]]:
    return {identity_of(obj): obj for obj in objects}


@pytest.mark.parametrize("name", FOLDERS)
def test_a_folder_has_the_objects_that_kustomize_makes_of_it(
    name: str, kustomize: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    folder = tmp_path / "live"
    folder.mkdir()
    for path, text in FOLDERS[name].items():
        (folder / path).parent.mkdir(parents=True, exist_ok=True)
        (folder / path).write_text(text, newline="")
    asked = subprocess.run([kustomize, "build", str(folder)], capture_output=True, text=True, check=False)
    assert asked.returncode == 0, asked.stderr
    expected = by_identity(read(asked.stdout, kinds=ANCHORED_KINDS, left_out=[].append))
    assert expected
    for path in ("", str(INSTALLED.parent)):
        monkeypatch.setenv("PATH", path)
        assert by_identity([one.obj for one in build_folder(folder, left_out=[].append)]) == expected
