"""What a Workload ran before: the last ten templates of the one that is there."""

from tests.doubles.api import a_workload
from veil.base.types import Obj
from veil.model.store.objects import ObjectStore
from veil.secrecy.objects.revisions import KIND, REVISIONS_KEPT, forget, keep


def known(store: ObjectStore) -> list[int]:
    return sorted(one["spec"]["revision"] for one in store.list(KIND))


def workload(generation: int, uid: str = "a", name: str = "hello") -> Obj:
    obj = a_workload(name)
    obj["metadata"] |= {"uid": uid, "generation": generation}
    return obj


def test_ten_are_kept() -> None:
    store = ObjectStore(None, reserve_rv=lambda count: 1)
    other = workload(1, name="other")
    keep(store, other)
    for generation in (*range(1, 16), 15):
        keep(store, workload(generation))
    assert known(store) == [1, *range(16 - REVISIONS_KEPT, 16)]
    keep(store, workload(16, uid="b"))
    assert known(store) == [1, 16], "another workload of the same name began anew"
    forget(store, "default", "hello")
    assert [one["spec"]["workload"]["metadata"]["name"] for one in store.list(KIND)] == ["other"]


def test_what_this_node_cannot_read_is_not_noted() -> None:
    store = ObjectStore(None, reserve_rv=lambda count: 1)
    withheld = workload(1)
    del withheld["spec"]["template"]
    keep(store, withheld)
    assert known(store) == []
