"""The pages' own logic, run by Node.js, and what the strict content policy asks of their files."""

import re
import subprocess
from pathlib import Path

import pytest

from veil.api.console.pages import STATIC, pages
from veil.secrecy.placement import audit

CODE = sorted(path for path in STATIC.rglob("*.js") if path.parent.name != "vendor")


@pytest.mark.long(in_ci=True)
def test_what_pages_make_of_what_they_are_told() -> None:
    done = subprocess.run(["node", "--test", str(Path(__file__).with_name("pages.test.mjs"))], capture_output=True, text=True)
    assert done.returncode == 0, done.stdout + done.stderr
    assert "# pass 0" not in done.stdout


def test_every_file_that_is_named_is_served() -> None:
    assert len(CODE) > 10
    for path in (*CODE, STATIC / "vendor" / "hooks.js"):
        for named in re.findall(r"""(?:from|import)\s*["'](\.[^"']+)["']""", path.read_text()):
            assert (path.parent / named).resolve().is_file(), f"{path.name} imports {named}"
    page = (STATIC / "index.html").read_text()
    named = re.findall(r'(?:src|href)="(/[^"]*)"', page)
    assert len(named) == 3
    assert set(named) <= pages().keys()
    assert "/vendor/preact.js" in pages()
    assert "/vendor/README.md" not in pages()


def test_nothing_is_in_them_that_the_policy_forbids() -> None:
    """A browser would leave it out without a word."""
    page = (STATIC / "index.html").read_text()
    assert not re.search(r"<style|<script(?! type=\"module\" src)|\son\w+=|\sstyle=", page)
    for path in CODE:
        found = re.search(
            r"innerHTML|outerHTML|insertAdjacent|document\.write|\beval\(|new Function|https?://(?!\$\{location)",
            path.read_text(),
        )
        assert found is None, f"{path.name}: {found and found[0]}"


def test_every_check_of_an_audit_belongs_to_a_step() -> None:
    checks = set(re.findall(r'Result\("([a-z ]+)"', Path(audit.__file__).read_text()))
    known = (STATIC / "steps.js").read_text()
    assert len(checks) > 8
    assert not {check for check in checks if f'"{check}"' not in known}
