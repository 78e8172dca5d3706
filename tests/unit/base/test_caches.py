"""Caches of objects are emptied together."""

from veil.base.caches import ObjectCache, empty_object_caches, object_cache


def test_functions_and_dictionaries_forget_together() -> None:
    computed = []

    @object_cache(2)
    def double(number: int) -> int:
        computed.append(number)
        return 2 * number

    cache = ObjectCache[str, int](2)
    cache["one"] = double(1)
    assert (double(1), computed) == (2, [1])
    empty_object_caches()
    assert (double(1), computed, cache) == (2, [1, 1], {})
