"""The manual has every reason and command of GitSources, and valid examples."""

import re
from pathlib import Path

import yaml

from veil.cli.diagnosis.explanations import EXPLANATIONS, Cause
from veil.features.gitops.commands.gitops import gitops
from veil.model.manifest.validation.validate import read

ROOT = Path(__file__).parents[3]
PAGE = (ROOT / "docs" / "reference" / "gitsource.md").read_text()
CONDITIONS = (ROOT / "docs" / "reference" / "conditions.md").read_text()
CODE = set(re.findall(r"`([^`\n]+)`", re.sub(r"```.*?```", "", PAGE, flags=re.S)))


def test_every_reason_is_there() -> None:
    about = {Cause.REPOSITORY, Cause.COMMIT, Cause.CONFIRMATION}
    found = {reason for reason, words in EXPLANATIONS.items() if words.cause in about} | {"Applied", "Progressing", "Suspended"}
    assert len(found) >= 18
    assert not {reason for reason in found if f"`{reason}`" not in CONDITIONS}


def test_every_command_is_there() -> None:
    assert not {name for name in gitops.commands if not any(text.startswith(f"veil gitops {name}") for text in CODE)}


def test_its_examples_are_valid() -> None:
    example = re.findall(r"```yaml\n(.*?)```", PAGE, re.S)[0]
    written = read(example) + read((ROOT / "manifests" / "gitsource.yaml").read_text())
    assert [obj["kind"] for obj in written] == ["GitSource", "GitSource"]
    assert yaml.safe_load(example)["spec"]["credentials"]
