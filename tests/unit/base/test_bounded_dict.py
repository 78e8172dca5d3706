"""The bounded dictionary drops its first entry, however it is filled."""

import copy

from veil.base.bounded_dict import BoundedDict


def test_every_way_to_add_respects_the_bound() -> None:
    cache = BoundedDict[str, int](2)
    cache.update(a=1, b=2, c=3)
    assert list(cache) == ["b", "c"]
    cache.setdefault("d", 4)
    assert list(cache) == ["c", "d"]
    cache |= {"e": 5}
    assert cache == {"d": 4, "e": 5}


def test_only_a_moved_key_changes_its_position() -> None:
    cache = BoundedDict[str, int](2)
    cache.update([("a", 1), ("b", 2), ("a", 3), ("c", 4)])
    assert list(cache) == ["b", "c"]
    cache.move_to_end("b")
    cache["d"] = 5
    assert list(cache) == ["b", "d"]


def test_a_copy_has_the_same_bound() -> None:
    cache = BoundedDict[str, int](2)
    cache.update(a=1, b=2)
    for duplicate in (cache.copy(), copy.deepcopy(cache)):
        duplicate["c"] = 3
        assert duplicate == {"b": 2, "c": 3}
    assert cache == {"a": 1, "b": 2}
