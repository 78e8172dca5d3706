"""Pages, help texts and messages have none of the words that make a reader read twice."""

from pathlib import Path

import pytest

from tests.unit.docs.wording import found

ROOT = Path(__file__).parents[3]
READ_BY_USERS = [
    "README.md",
    "CHANGELOG.md",
    "SECURITY.md",
    "tests/README.md",
    "docs",
    "manifests",
    "schemas",
    "veil",
    "controllers",
]


@pytest.mark.parametrize("name", READ_BY_USERS)
def test_what_users_read_is_plain(name: str) -> None:
    assert not found(ROOT / name)


def test_a_word_on_a_page_is_found_across_lines(tmp_path: Path) -> None:
    page = tmp_path / "page.md"
    page.write_text("A node may leave.\nIt needs the operator's\nleave.\n")
    assert found(page) == [f"{page}:2: 'operator's\nleave': say 'permission'"]


def test_messages_and_help_texts_count_and_other_docstrings_do_not(tmp_path: Path) -> None:
    module = tmp_path / "module.py"
    module.write_text(
        '"""Somebody."""\n@node.command()\ndef run():\n    """Begins anew."""\n    raise Error(f"{price} is dear")\n'
    )
    assert sorted(line.split(":")[1] for line in found(module)) == ["4", "5"]
