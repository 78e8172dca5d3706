"""The page on GitSources has every field of the schema, every condition, reason and command, and its example is valid."""

import re
from pathlib import Path
from typing import Any

import yaml

from veil.cli.diagnosis.explanations import EXPLANATIONS, Cause
from veil.cli.gitops import gitops
from veil.manifest.schemas import schema
from veil.manifest.validation.validate import read

ROOT = Path(__file__).parents[3]
PAGE = (ROOT / "docs" / "reference" / "gitsource.md").read_text()
CONDITIONS = (ROOT / "docs" / "reference" / "conditions.md").read_text()
CODE = set(re.findall(r"`([^`\n]+)`", re.sub(r"```.*?```", "", PAGE, flags=re.S)))
FIELDS = schema("GitSource")["properties"]


def names(part: dict[str, Any]) -> set[str]:
    below = part.get("items", part).get("properties", {})
    return set(below).union(*(names(one) for name, one in below.items() if name != "conditions"))


def test_every_field_is_there() -> None:
    assert len(names(FIELDS["spec"])) >= 25
    wanted = names(FIELDS["spec"]) | names(FIELDS["status"])
    assert not wanted - {word for text in CODE for word in re.findall(r"\w+", text)}


def test_every_default_is_there() -> None:
    rows = {name: default.strip("`") for name, default in re.findall(r"^\| `(\w+)` \| (\S*) ?\|", PAGE, re.M)}
    for name, part in FIELDS["spec"]["properties"].items():
        if part.get("default"):
            assert rows[name] == part["default"]


def test_every_reason_is_there() -> None:
    about = {Cause.REPOSITORY, Cause.COMMIT, Cause.CONFIRMATION}
    found = {reason for reason, words in EXPLANATIONS.items() if words.cause in about} | {"Applied", "Progressing", "Suspended"}
    assert len(found) >= 18
    assert not {reason for reason in found if f"| `{reason}` |" not in CONDITIONS}


def test_every_command_is_there() -> None:
    assert not {name for name in gitops.commands if not any(text.startswith(f"veil gitops {name}") for text in CODE)}


def test_its_examples_are_valid() -> None:
    example = re.findall(r"```yaml\n(.*?)```", PAGE, re.S)[0]
    written = read(example) + read((ROOT / "manifests" / "gitsource.yaml").read_text())
    assert [obj["kind"] for obj in written] == ["GitSource", "GitSource"]
    assert yaml.safe_load(example)["spec"]["credentials"]
