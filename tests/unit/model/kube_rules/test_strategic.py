"""Strategic merge patches, by the examples of Kubernetes' documentation and the directives that kubectl writes."""

from typing import Any

import pytest

from veil.errors import InvalidInput
from veil.model.kube_rules.strategic import strategic

POD: dict[str, Any] = {
    "containers": [{"name": "a", "image": "1", "env": [{"name": "X", "value": "1"}, {"name": "Y", "value": "2"}]}, {"name": "b"}],
    "tolerations": [{"key": "k"}],
    "nodeSelector": {"disk": "ssd", "zone": "1"},
}


@pytest.mark.parametrize(
    ("patch", "changed"),
    [
        ({"containers": [{"name": "b", "image": "2"}]}, {"containers": [POD["containers"][0], {"name": "b", "image": "2"}]}),
        ({"containers": [{"name": "a", "$patch": "delete"}]}, {"containers": [{"name": "b"}]}),
        ({"containers": [{"name": "c"}, {"$patch": "replace"}]}, {"containers": [{"name": "c"}]}),
        ({"containers": [{"name": "c"}]}, {"containers": [{"name": "c"}, *POD["containers"]]}),
        ({"$setElementOrder/containers": [{"name": "b"}, {"name": "a"}]}, {"containers": POD["containers"][::-1]}),
        ({"tolerations": [{"key": "other"}]}, {"tolerations": [{"key": "other"}]}),
        ({"nodeSelector": {"zone": None}}, {"nodeSelector": {"disk": "ssd"}}),
        ({"nodeSelector": {"$patch": "replace", "new": "1"}}, {"nodeSelector": {"new": "1"}}),
        ({"nodeSelector": {"$retainKeys": ["disk"]}}, {"nodeSelector": {"disk": "ssd"}}),
        (
            {"$setElementOrder/containers": [{"name": "b"}, {"name": "a"}], "containers": [{"name": "a", "image": "2"}]},
            {"containers": [{"name": "b"}, {**POD["containers"][0], "image": "2"}]},
        ),
    ],
)
def test_patches(patch: dict[str, Any], changed: dict[str, Any]) -> None:
    assert strategic(POD, patch) == POD | changed


def test_variables_of_one_container_are_merged_by_name() -> None:
    patched = strategic(POD, {"containers": [{"name": "a", "env": [{"name": "Y", "value": "3"}]}]})
    assert [one["value"] for one in patched["containers"][0]["env"]] == ["1", "3"]
    assert POD["containers"][0]["env"][1]["value"] == "2", "what was given is not changed"


def test_lists_of_texts() -> None:
    assert strategic({"finalizers": ["a", "b"]}, {"$deleteFromPrimitiveList/finalizers": ["a"], "finalizers": ["c"]}) == {
        "finalizers": ["c", "b"]
    }


@pytest.mark.parametrize("patch", [[], {"containers": [{"image": "1"}]}, {"$patch": "x"}, {"$retainKeys": 1}])
def test_what_is_none_is_refused(patch: Any) -> None:
    with pytest.raises(InvalidInput):
        strategic(POD, patch)
