"""What one commit asks of the cluster, decided from values alone."""

from collections.abc import Iterable
from typing import Any

import pytest

from veil.api.field_managers import apply
from veil.base.types import LABEL_GITSOURCE, Obj
from veil.features.gitops.api import MANAGERS
from veil.features.gitops.owned_fields import SYNC, as_applied
from veil.features.gitops.owner import Identity, is_owned, mark
from veil.features.gitops.sync.plan import REMOVED_SHARE_MAX, SEVERAL, DescribedObject, Facts, Left, Neighbour, contested, plan

ME, OTHER = "uid-me", "uid-other"
ABOUT_TO_BE_MADE = ""


def named(name: str, kind: str = "Workload") -> Identity:
    return kind, "shop" if kind == "Workload" else "", name


def obj(name: str, image: str = "busybox:1", **metadata: Any) -> Obj:
    spec = {"template": {"containers": [{"name": "main", "image": image}]}}
    given = {"name": name, "namespace": "shop", **metadata}
    return {"apiVersion": "veil.dev/v1alpha1", "kind": "Workload", "metadata": given, "spec": spec}


def live(name: str, owner: str = ME, image: str = "busybox:1", **labels: str) -> Obj:
    marks = {LABEL_GITSOURCE: mark(owner, named(name))} if owner else {}
    notes = as_applied(obj(name), owner, named(name))["metadata"]["annotations"]
    return obj(name, image, uid=f"uid-{name}", resourceVersion="7", labels=labels | marks, annotations=notes)


def facts(wanted: Iterable[Obj], there: Iterable[Obj], inventory: dict[Identity, str] | None = None, **more: Any) -> Facts:
    """``inventory``: by default it names all that is there and carries the source's mark."""
    live = {named(one["metadata"]["name"]): one for one in there}
    if inventory is None:
        inventory = {identity: one["metadata"]["uid"] for identity, one in live.items() if is_owned(one, ME, identity)}
    wanted_by_identity = {}
    for given in wanted:
        identity = named(given["metadata"]["name"])
        shown = apply(
            live.get(identity), as_applied(given, ME, identity), manager=SYNC, force=True, now="", own_managers=MANAGERS
        )
        wanted_by_identity[identity] = DescribedObject(given, shown)
    return Facts(uid=ME, wanted=wanted_by_identity, live=live, inventory=inventory, **more)


def names(objects: Iterable[Obj]) -> list[str]:
    return [one["metadata"]["name"] for one in objects]


def test_makes_changes_and_leaves() -> None:
    step = plan(facts([obj("new"), obj("old", "busybox:2"), obj("same")], [live("old"), live("same")]))
    assert (names(step.create), names(step.change), step.unchanged) == (["new"], ["old"], {named("same"): "uid-same"})
    assert (step.remove, step.needs_confirmation) == ({}, False)


def test_annotations_that_another_node_wrote_are_no_drift() -> None:
    """Each node has its own: the one that takes over has none of them."""
    step = plan(facts([obj("web", annotations={"a": "1"}), obj("old", "busybox:2")], [live("web"), live("old")]))
    assert (names(step.change), step.drifted) == (["web", "old"], (named("old"),))
    there = live("web")
    there["metadata"]["annotations"] = {"a": "2"}
    assert plan(facts([obj("web", annotations={"a": "1"})], [there])).drifted == (named("web"),)


def test_an_annotation_is_written_without_what_the_node_cannot_read() -> None:
    """To write a template anew replaces every container."""
    there = live("web")
    there["metadata"]["annotations"] = {"veil.dev/withheld": "template"}
    del there["spec"]["template"]
    step = plan(facts([obj("web", annotations={"a": "1"})], [there], is_new=False))
    assert ([one["spec"] for one in step.annotate], step.change, step.drifted) == ([{}], (), ())


def test_takes_over_what_was_applied_by_hand_or_by_a_source_that_is_gone() -> None:
    step = plan(facts([obj("hand"), obj("orphan")], [live("hand", owner=""), live("orphan", owner="uid-gone")]))
    assert names(step.change) == ["hand", "orphan"]


def test_removes_only_what_is_its_own() -> None:
    copied = live("copy", owner="")
    copied["metadata"]["labels"] = live("web")["metadata"]["labels"]
    there = [live("a"), live("b"), live("hand", owner=""), live("other", owner=OTHER), copied]
    inventory = {named("b"): "uid-b", named("hand"): "uid-hand", named("other"): "uid-other", named("gone"): "uid-gone"}
    assert plan(facts([obj("a")], there, inventory=inventory)).remove == {named("b"): "uid-b"}


def test_its_own_mark_makes_nothing_removable_that_the_inventory_does_not_name() -> None:
    """Exported, and applied by hand after the source had removed it: another object, with the same name and mark."""
    there = [live("a"), live("b"), live("c")]
    assert plan(facts([obj("a")], there, {named("a"): "uid-a", named("c"): "uid-of-the-one-before"})).remove == {}


def test_an_object_that_was_about_to_be_made_is_its_own() -> None:
    """The controller may have died before it knew the uid."""
    there = {named("a"): "uid-a", named("b"): ABOUT_TO_BE_MADE, named("never"): ABOUT_TO_BE_MADE}
    assert plan(facts([obj("a")], [live("a"), live("b")], there)).remove == {named("b"): "uid-b"}


def test_what_is_about_to_be_written_is_claimed_first() -> None:
    """But for what the inventory names already: to say it again would be a transaction."""
    there = [live("old"), live("hand", owner=""), live("dropped")]
    inventory = {named("old"): "uid-old", named("dropped"): "uid-dropped", named("gone"): "uid-gone"}
    step = plan(facts([obj("old", "busybox:2"), obj("hand"), obj("new"), obj("gone")], there, inventory))
    assert step.claimed == {named("hand"): "uid-hand", named("new"): ABOUT_TO_BE_MADE, named("gone"): ABOUT_TO_BE_MADE}
    assert not plan(facts([obj("old", "busybox:2")], there, inventory)).claimed


def test_what_others_applied_does_not_switch_the_guard_off() -> None:
    step = plan(facts([obj("another")], [live("a"), live("b"), live("copy")], {named("a"): "uid-a", named("b"): "uid-b"}))
    assert step.needs_confirmation


def neighbour(*describes: str) -> dict[str, Neighbour]:
    return {OTHER: Neighbour(name="other", describes=frozenset(map(named, describes)))}


def test_an_object_that_moved_is_handed_over_in_either_order() -> None:
    left = facts([obj("a")], [live("a"), live("web")], neighbours=neighbour("web"))
    step = plan(left)
    assert (step.remove, step.handed_over) == ({}, (named("web"),))
    taken = facts([obj("web")], [live("web", owner=OTHER)], neighbours=neighbour())
    assert names(plan(taken).change) == ["web"]


def test_what_two_sources_describe_stays_with_its_owner() -> None:
    step = plan(facts([obj("web", "busybox:2")], [live("web", owner=OTHER)], neighbours=neighbour("web")))
    assert (step.left, step.change, step.unchanged) == ((Left(named("web"), "other"),), (), {})


def test_nothing_is_removed_or_taken_while_a_neighbour_cannot_be_read() -> None:
    unread = {OTHER: Neighbour(name="other")}
    step = plan(facts([obj("a"), obj("web")], [live("a"), live("b"), live("web", owner=OTHER)], neighbours=unread))
    assert (step.remove, step.waiting, step.unread) == ({}, {named("b"): "uid-b"}, ("other",))
    assert [one.identity for one in step.left] == [named("web")]


def test_neighbours_are_asked_only_when_they_matter() -> None:
    others = {OTHER: Neighbour(name="other"), "uid-third": Neighbour(name="third")}
    assert contested(facts([obj("a")], [live("a")], neighbours=others)) == set()
    assert contested(facts([obj("a")], [live("a", owner=OTHER)], neighbours=others)) == {OTHER}
    assert contested(facts([obj("a")], [live("a"), live("b")], neighbours=others)) == {OTHER, "uid-third"}


@pytest.mark.parametrize(
    ("before", "after", "needs_confirmation"),
    [
        (["a", "b"], [], True),
        (["a"], [], True),
        (["a"], ["renamed"], False),
        (["a", "b"], ["a"], False),
        (["a", "b", "c"], ["another"], True),
        ([f"w{n}" for n in range(SEVERAL)], ["w0"], True),
        ([f"w{n}" for n in range(10)], [f"w{n}" for n in range(int(10 * REMOVED_SHARE_MAX))], False),
        ([f"w{n}" for n in range(10)], [f"prefix-w{n}" for n in range(10)], True),
        ([], [], False),
    ],
)
def test_removing_all_or_most_of_several_needs_a_word(before: list[str], after: list[str], needs_confirmation: bool) -> None:
    assert plan(facts(map(obj, after), map(live, before))).needs_confirmation == needs_confirmation


def test_what_is_handed_over_needs_no_word() -> None:
    step = plan(facts([], [live("a"), live("b")], neighbours=neighbour("a", "b")))
    assert (step.needs_confirmation, len(step.handed_over)) == (False, 2)


def test_the_mark_names_nobody_and_is_bound_to_its_object() -> None:
    one, other = mark(ME, named("a")), mark(ME, named("b"))
    assert one != other
    assert one == as_applied(obj("a"), ME, named("a"))["metadata"]["labels"][LABEL_GITSOURCE]
    assert ME not in one
