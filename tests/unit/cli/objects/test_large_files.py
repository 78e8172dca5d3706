"""A command accepts what a large chart prints, and refuses a larger file without reading it whole."""

import io
import json
import sys
from pathlib import Path

import pytest

from veil.cli.objects.convert import converted
from veil.cli.objects.manifests import load_manifests
from veil.errors import ManifestInvalid
from veil.model.manifest.parse import DOCUMENTS_MAX, GIVEN_FILE, documents


@pytest.fixture
def huge(tmp_path: Path) -> Path:
    """A sparse file that fits into no memory."""
    path = tmp_path / "huge.yaml"
    with path.open("wb") as file:
        file.truncate(1 << 40)
    return path


def test_a_file_of_several_megabytes_is_read(tmp_path: Path) -> None:
    config_map = {"apiVersion": "v1", "kind": "ConfigMap", "data": {"a": "x" * 60_000, "b": "no"}}
    text = "\n---\n".join(json.dumps(config_map | {"metadata": {"name": f"c{number}"}}) for number in range(40))
    (tmp_path / "chart.yaml").write_text(text.replace('"no"', "no", 1))  # the warning of it parses the file again
    assert len(load_manifests([str(tmp_path)])) == 40
    assert len(documents("a: 1\n---\n" * (DOCUMENTS_MAX + 1), limits=GIVEN_FILE)) == DOCUMENTS_MAX + 1


def test_a_huge_file_is_refused_with_a_hint(huge: Path) -> None:
    with pytest.raises(ManifestInvalid, match=r"huge\.yaml: larger than 32 MiB") as refused:
        load_manifests([str(huge)])
    assert "--output-dir" in refused.value.hint


def test_huge_standard_input_is_refused(huge: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    with io.TextIOWrapper(huge.open("rb")) as stream:
        monkeypatch.setattr(sys, "stdin", stream)
        with pytest.raises(ManifestInvalid, match="<stdin>: larger than 32 MiB"):
            load_manifests(["-"])


def test_a_huge_compose_file_is_refused(huge: Path) -> None:
    with pytest.raises(ManifestInvalid, match="larger than 1 MiB"):
        converted(huge)
