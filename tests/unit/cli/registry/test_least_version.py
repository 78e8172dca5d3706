"""Which versions can be demanded of all nodes, and which members keep an administrator from it."""

import click
import pytest

from veil import __version__
from veil.base.types import Obj
from veil.cli.registry.least_version import LeastVersion, lowering_warnings, older_members
from veil.model.wire.compatibility import release_of


def node(name: str, version: str = "", phase: str = "Active") -> Obj:
    return {"metadata": {"name": name}, "status": {"phase": phase, "version": version}}


def test_members_that_are_older_or_have_not_said_are_named() -> None:
    nodes = [
        node("n1", "0.3.0"),
        node("n2", "0.2.0"),
        node("n3", "0.10.0"),
        node("n4", phase="Cordoned"),
        node("n5", "0.2.0", phase="Removed"),
    ]
    assert older_members(nodes, (0, 3, 0)) == ["n2 (0.2.0)", "n4 (not known)"]


@pytest.mark.parametrize(("value", "wanted"), [("0.3.0", (0, 3, 0)), (__version__, release_of(__version__)), ("none", (0, 0, 0))])
def test_a_version_that_this_one_knows(value: str, wanted: tuple[int, ...]) -> None:
    assert LeastVersion().convert(value, None, None) == wanted


@pytest.mark.parametrize(
    ("value", "said"),
    [("0.2.0", "do not support a least version"), ("new", "not a version"), ("0.3", "not a version"), ("99.0.0", "later")],
)
def test_other_versions_are_refused(value: str, said: str) -> None:
    with pytest.raises(click.BadParameter, match=said):
        LeastVersion().convert(value, None, None)


@pytest.mark.parametrize(
    ("before", "wanted", "named"),
    [((0, 6, 0), (0, 5, 0), ["0.6.0"]), ((0, 6, 0), (0, 0, 0), ["0.4.0", "0.6.0"]), ((0, 5, 0), (0, 4, 0), [])],
)
def test_lowering_warns_of_each_version_that_it_passes(
    before: tuple[int, ...], wanted: tuple[int, ...], named: list[str]
) -> None:
    assert [warning.split()[2] for warning in lowering_warnings(before, wanted)] == named
    assert lowering_warnings(wanted, before) == []
