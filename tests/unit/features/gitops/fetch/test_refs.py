import time

import pytest

from veil.errors import InvalidInput
from veil.features.gitops.fetch.refs import Ref, ResolvedRef

A, B, C, D = (letter * 40 for letter in "abcd")


def test_a_branch_and_a_tag_of_one_name_are_two_things() -> None:
    refs = {"refs/heads/main": A, "refs/tags/main": B}
    assert Ref(branch="main").among(refs) == ResolvedRef(A, "refs/heads/main")
    assert Ref(tag="main").among(refs) == ResolvedRef(B, "refs/tags/main")


def test_an_annotated_tag_is_its_commit_and_its_object() -> None:
    assert Ref(tag="v1").among({"refs/tags/v1": A, "refs/tags/v1^{}": B}) == ResolvedRef(B, "refs/tags/v1", A)


def test_the_newest_version_by_meaning_not_by_alphabet() -> None:
    refs = {
        "refs/tags/v1.9.0": A,
        "refs/tags/v1.10.0": B,
        "refs/tags/v1.11.0-rc.1": C,
        "refs/tags/latest": D,
        "refs/heads/v1.99.0": D,
    }
    assert Ref(semver="1.x").among(refs) == ResolvedRef(B, "refs/tags/v1.10.0")
    assert Ref(semver=">=1.10.0-0").among(refs) == ResolvedRef(C, "refs/tags/v1.11.0-rc.1")
    assert Ref(semver="^2").among(refs) is None


def test_what_is_there_is_named_the_likely_ones_first() -> None:
    refs = dict.fromkeys([f"refs/heads/feature-{number}" for number in range(20)] + ["refs/heads/master", "refs/heads/main"], A)
    message = Ref(branch="mian").missing(refs).message
    assert message.startswith("the repository has no branch mian; it has main, ")
    assert message.endswith("and 14 more")
    assert "no branch at all" in Ref(branch="main").missing({}).message
    assert (
        "it has v10.0.0, v9.0.0" in Ref(semver="^1").missing(dict.fromkeys(["refs/tags/v9.0.0", "refs/tags/v10.0.0"], A)).message
    )


def test_a_ref_of_the_other_kind_is_called_what_it_is() -> None:
    """Servers of protocol 0 list all refs, whatever was asked for."""
    refs = {"HEAD": A, "refs/heads/next": A, "refs/tags/main": B, "refs/tags/main^{}": C, "refs/pull/1/head": D}
    error = Ref(branch="main").missing(refs)
    assert error.message == "the repository has no branch main, but a tag of that name; it has next"
    assert error.hint == "set ref.tag to main, or push the branch"
    error = Ref(tag="next").missing(refs)
    assert error.message == "the repository has no tag next, but a branch of that name; it has main"
    assert error.hint == "set ref.branch to next, or push the tag"
    assert Ref(branch="new").missing(refs).message == "the repository has no branch new; it has next"


def test_many_branches_take_no_time_from_others() -> None:
    """A server decides how many it lists; the search for the nearest name runs where every source is followed."""
    refs = dict.fromkeys((f"refs/heads/feature-{number:07d}-of-the-shop" for number in range(100_000)), A)
    began_s = time.process_time()
    assert "and 99992 more" in Ref(branch="feature-000001-of-the-shop").missing(refs).message
    assert time.process_time() - began_s < 1.5


@pytest.mark.parametrize("given", [{}, {"branch": "main", "tag": "v1"}, {"commit": "abc1234"}, {"semver": "newest"}])
def test_refs_that_say_too_little_or_too_much(given: dict[str, str]) -> None:
    with pytest.raises(InvalidInput):
        Ref(**given)


@pytest.mark.parametrize(
    ("wanted", "applied", "now", "goes_back"),
    [
        (Ref(semver="1.x"), "v1.10.0", "v1.9.0", True),
        (Ref(semver="1.x"), "v1.9.0", "v1.10.0", False),
        (Ref(semver="1.x"), "v1.9.0", "v1.9.0", False),
        (Ref(semver="<1.10"), "v1.10.0", "v1.9.0", False),
        (Ref(semver="1.x"), "", "v1.9.0", False),
        (Ref(tag="v1.9.0"), "v1.10.0", "v1.9.0", False),
    ],
)
def test_going_back_is_what_nobody_asked_for(wanted: Ref, applied: str, now: str, goes_back: bool) -> None:
    """Another range, or another tag, is a person's word."""
    assert wanted.goes_back(ResolvedRef(A, f"refs/tags/{now}"), applied and f"refs/tags/{applied}") == goes_back
