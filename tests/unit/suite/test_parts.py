"""`make test` and `make test-rest` have every test once, unless a slow proof of the Makefile has it."""

import re
from collections import defaultdict
from pathlib import Path

from tests.makefile import MAKEFILE
from tests.suite.parts import QUICK, REST, ROOT, Part

FILES = [path.relative_to(ROOT) for path in (ROOT / "tests").rglob("test_*.py") if "node_modules" not in path.parts]


def has(part: Part, file: Path) -> bool:
    ignored = [word.removeprefix("--ignore=") for word in part.tests if word.startswith("--ignore=")]
    return any(map(file.is_relative_to, part.tests)) and not any(map(file.is_relative_to, ignored))


def marks_of(part: Part) -> str:
    return part.tests[part.tests.index("-m") + 1] if "-m" in part.tests else ""


def test_every_file_is_in_one_part_or_in_a_slow_proof() -> None:
    by_marks = defaultdict[tuple[str, ...], list[Path]](list)
    for file in FILES:
        # The part `containerd` runs some tests of `runtime` again, on another containerd.
        by_marks[tuple(marks_of(part) for part in (*QUICK, *REST) if has(part, file) and part.name != "containerd")].append(file)
    assert by_marks.keys() == {("",), ("not long", "long"), ("short",), ()}
    proofs = [path for line in MAKEFILE.splitlines() if "pytest" in line.lower() for path in re.findall(r"tests/[\w/.]+", line)]
    forgotten = [file for file in [*by_marks[()], *by_marks["short",]] if not any(map(file.is_relative_to, proofs))]
    assert not forgotten, "give them a part in tests/suite/parts.py"


def test_the_quick_stage_needs_no_tool() -> None:
    assert not [tool for part in QUICK for tool in part.tools]


def test_ci_runs_all_stages_but_the_last() -> None:
    targets = re.findall(r"^make (\S+)$", (ROOT / ".ci" / "run").read_text(), re.MULTILINE)
    stages = [re.findall(rf"^{target}:.*\n\t@\$\(SUITE\) (.*)$", MAKEFILE, re.MULTILINE) for target in (*targets, "test-all")]
    assert stages == [["quick"], ["rest"], ["quick rest conformance"]]
