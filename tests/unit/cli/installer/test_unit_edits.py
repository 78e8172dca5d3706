"""An operator's edits of a unit survive an update, and the release's changes arrive beside them."""

import pytest

from veil.cli.installer.unit_edits import carry_edits

OLD = "[Unit]\nAfter=a\n\n[Service]\n# old words\nExecStart=veil run\nTimeoutStopSec=60\nPrivateTmp=yes\n"
NEW = "[Unit]\nAfter=a b\n\n[Service]\n# new words\nExecStart=veil run --new\nTimeoutStopSec=90\nPrivateTmp=yes\n"


@pytest.mark.parametrize("copy", [OLD, OLD.replace("\n", "\r\n"), OLD.replace("# old words\n", "\n")])
def test_a_copy_without_edits_becomes_the_new_unit(copy: str) -> None:
    assert carry_edits(OLD, copy, NEW) == NEW


@pytest.mark.parametrize(
    ("edited", "expected"),
    [
        (OLD + "# ours\nEnvironment=A=1 \\\n  B=2\n", NEW + "# ours\nEnvironment=A=1 \\\n  B=2\n"),
        (OLD.replace("After=a", "After=a\nAfter=nfs"), NEW.replace("After=a b", "After=a b\nAfter=nfs")),
        (OLD.replace("PrivateTmp=yes\n", ""), NEW.replace("PrivateTmp=yes\n", "")),
        (OLD.replace("run", "run -v"), NEW.replace("ExecStart=veil run --new\n", "") + "ExecStart=veil run -v\n"),
        (OLD + "[Install]\nAlias=c\n", NEW + "\n[Install]\nAlias=c\n"),
    ],
)
def test_edits_are_kept_also_by_an_update_that_runs_twice(edited: str, expected: str) -> None:
    assert carry_edits(OLD, edited, NEW) == expected
    assert sorted(carry_edits(OLD, expected, NEW).splitlines()) == sorted(expected.splitlines())
