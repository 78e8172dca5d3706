"""Right values of server-side apply, as `make test-rules` has found them on an API server."""

from typing import Any

import pytest

from veil.base.types import Obj
from veil.model.kube_rules.ownership import FieldConflicts, apply


def applied(live: Obj | None, manager: str, finalizers: tuple[str, ...] = (), **container: Any) -> Obj:
    manifest = {
        "metadata": {"name": "a", "finalizers": list(finalizers)},
        "spec": {"containers": [{"name": "main", **container}]},
    }
    return apply(live, manifest, manager=manager, force=False, now="")


def main_of(obj: Obj) -> Any:
    return obj["spec"]["containers"][0]


def variables(names: str) -> list[Obj]:
    return [{"name": name} for name in names]


def test_each_finalizer_has_its_own_manager() -> None:
    both = applied(applied(None, "x", ("a", "b")), "y", ("c",))
    assert both["metadata"]["finalizers"] == ["a", "b", "c"]
    assert applied(both, "x", ("b",))["metadata"]["finalizers"] == ["b", "c"]


def test_a_variable_of_another_manager_stays_before_those_that_may_name_it() -> None:
    both = applied(applied(None, "x", env=variables("ABC")), "y", env=variables("CDA"))
    assert main_of(both)["env"] == variables("BCDA")


def test_an_empty_map_or_list_leaves_the_fields_of_others_alone() -> None:
    theirs = {"resources": {"limits": {"cpu": "1"}}, "env": variables("A")}
    both = applied(applied(None, "x", **theirs), "y", resources={}, env=[])
    assert main_of(both) == main_of(applied(both, "y")) == {"name": "main", **theirs}
    assert main_of(applied(both, "z", resources={"limits": {"memory": "1"}}))["resources"]["limits"].keys() == {"cpu", "memory"}


def test_an_item_stays_for_a_manager_that_names_only_its_key() -> None:
    both = applied(applied(None, "x", env=[{"name": "A", "value": "1"}]), "y", env=variables("A"))
    assert main_of(applied(both, "x"))["env"] == variables("A")


def test_a_conflict_names_each_field_under_its_manager() -> None:
    both = applied(applied(None, "x", image="a"), "y", ports=[{"containerPort": 53, "name": "a"}])
    with pytest.raises(FieldConflicts) as caught:
        applied(both, "z", image="b", ports=[{"containerPort": 53, "name": "b"}])
    assert caught.value.message.splitlines() == [
        'Apply failed with 2 conflicts: conflict with "x":',
        '- .spec.containers[name="main"].image',
        'conflict with "y":',
        '- .spec.containers[name="main"].ports[containerPort=53,protocol="TCP"].name',
    ]


def test_a_name_in_a_map_is_no_item() -> None:
    assert main_of(applied(None, "x", notes={"v:1": "a", "k:2": "b"}))["notes"] == {"v:1": "a", "k:2": "b"}
