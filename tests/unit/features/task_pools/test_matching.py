"""Which Pods a pool runs."""

import pytest

from veil.features.task_pools.matching import Shape, obstacle, selects

A, B = "0x" + "ab" * 20, "0x" + "cd" * 20


def shape(organisations: list[str]) -> Shape:
    return Shape.from_spec(
        {"placement": {"organisations": organisations}, "template": {"containers": [{"name": "a", "image": "a"}]}}
    )


@pytest.mark.parametrize(
    ("of_pool", "of_task", "fits"),
    [([A, B], [B, "0x" + "AB" * 20], True), ([A], [A, B], True), ([A], [], True), ([A, B], [A], False), ([], [A], False)],
)
def test_organisations_count_as_sets_of_accounts(of_pool: list[str], of_task: list[str], fits: bool) -> None:
    assert (not obstacle(shape(of_pool), shape(of_task), None)) == fits


@pytest.mark.parametrize("policy", ["Always", "OnFailure"])
def test_a_server_is_no_task_also_with_once(policy: str) -> None:
    pool = shape([])
    pool.spec["template"]["taskPool"] = {"selector": ""}
    assert selects(pool, {}, {"template": {"once": True, "restartPolicy": policy}}) == (policy != "Always")


@pytest.mark.parametrize(
    ("resource", "wish", "fits"),
    [
        ("amd.com/gpu", {}, True),
        ("amd.com/gpu", {"gpuModel": "MI210"}, True),
        ("amd.com/gpu", {"gpuMemory": "1Gi"}, False),
        ("nvidia.com/gpu", {}, False),
    ],
)
def test_a_task_gets_no_other_gpu_than_it_names(resource: str, wish: dict[str, str], fits: bool) -> None:
    def with_gpu(resource: str, wish: dict[str, str]) -> Shape:
        container = {"name": "a", "image": "a", "resources": {"limits": {resource: 1}}}
        return Shape.from_spec({"placement": {}, "template": {"containers": [container], **wish}})

    assert (not obstacle(with_gpu("amd.com/gpu", {"gpuModel": "MI210"}), with_gpu(resource, wish), None)) == fits


@pytest.mark.parametrize(
    ("of_pool", "of_task", "fits"), [([A, B], [], False), ([], [], True), ([], [A], True), ([A, B], [A, B], True)]
)
def test_a_task_without_a_list_has_its_namespace_s(of_pool: list[str], of_task: list[str], fits: bool) -> None:
    namespace = {"kind": "Namespace", "spec": {"organisations": [A]}}
    assert (not obstacle(shape(of_pool), shape(of_task), namespace)) == fits
