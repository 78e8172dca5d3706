"""The verbs know no feature by name: a feature takes part in a write only through its extension."""

import re
from pathlib import Path

import pytest

from veil.api import verbs

FEATURE_WORD = re.compile(
    r"backup|restic|restore|(?<![a-z])git|autoscal|(?<![a-z])hpa|ingress|(?<![a-z])(web)?sites?(?![a-z])|veil\.features", re.I
)


def test_no_file_of_the_verbs_names_a_feature() -> None:
    files = sorted(Path(verbs.__file__).parent.rglob("*.py"))
    assert "admission.py" in {file.name for file in files}
    lines = [f"{file.name}: {line}" for file in files for line in file.read_text().splitlines() if FEATURE_WORD.search(line)]
    assert not lines, "use a hook of veil.api.extension, or a rule of the kind in veil.model.manifest"


@pytest.mark.parametrize(
    "line",
    [
        "from veil.model.manifest.git_sources import RECORDED",
        "from veil.features.usage import report",
        'if kind.stored == "GitSource":',
        "from veil.api.kinds import AUTOSCALER",
        "rules = backup_rules(new)",
        "# for web sites",
    ],
)
def test_a_line_that_names_one_is_found(line: str) -> None:
    assert FEATURE_WORD.search(line)
