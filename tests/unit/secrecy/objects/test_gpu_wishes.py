"""The vendor, model and memory of a workload's GPUs are sealed with its resources, and no older node ignores them."""

from typing import Any

import pytest
import yaml

from tests.unit.secrecy.objects.world import cluster, valid
from veil.base.types import Obj
from veil.errors import ManifestInvalid, WireInvalid
from veil.model.manifest.validation.validate import read
from veil.model.wire.codec import ExtensibleMessage, decode, encode
from veil.model.wire.forms import write_resources
from veil.model.wire.needs import GpuWish
from veil.model.wire.policy import NEW_CLUSTER, write_policy
from veil.secrecy.objects.contents import Contents
from veil.secrecy.objects.reader import ChainReader
from veil.secrecy.objects.split import split

LONG_VENDOR = f"{'v' * 59}.com"


def deployment(limits: dict[str, Any], pod: Obj | None = None, **wish: str) -> Obj:
    notes = {"veil.dev/confidential": "false"} | {f"veil.dev/gpu-{name}": text for name, text in wish.items()}
    containers = [{"name": "main", "image": "busybox", "resources": {"limits": limits}}]
    template = {"metadata": {"labels": {"a": "b"}}, "spec": {"containers": containers, **(pod or {})}}
    spec = {"selector": {"matchLabels": {"a": "b"}}, "template": template}
    given = {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "hello", "annotations": notes}, "spec": spec}
    (workload,) = read(yaml.safe_dump(given), "gpu.yaml")
    return workload


def sealed(workload: Obj) -> bytes:
    resources = split(workload).resources
    assert resources is not None
    return write_resources(resources, extensible=True)


def test_a_public_template_says_nothing_of_the_wish() -> None:
    parts = split(deployment({"amd.com/gpu": 2, "nvidia.com/gpu": 0}, model="MI210, MI300X", memory="64Gi"))
    assert parts.resources is not None
    assert parts.body is not None
    assert parts.resources.gpu == GpuWish(vendor="amd.com", model="MI210, MI300X", memory="64Gi")
    assert parts.resources.total().gpu_count == 2
    assert encode(parts.body) == encode(split(deployment({"cpu": 1})).body or parts.resources)


def test_nor_does_the_length_of_what_is_sealed() -> None:
    longest = deployment({f"{LONG_VENDOR}/gpu": 1}, model="m" * 64, memory="0" * 30 + "1G")
    assert len(sealed(longest)) == len(sealed(deployment({"cpu": 1})))


def test_more_names_than_the_filler_has_room_for_are_sealed() -> None:
    assert sealed(deployment({f"vendor-{number}.example/gpu": 0 for number in range(100)}))


def test_an_older_node_refuses_a_wish_and_reads_a_plain_request() -> None:
    class Released(ExtensibleMessage, frozen=True, tag="veil/resources.2"):
        pass

    assert "containers" in decode(sealed(deployment({"nvidia.com/gpu": 1})), Released).unknown
    for workload in (deployment({"amd.com/gpu": 1}), deployment({"nvidia.com/gpu": 1}, memory="1Gi")):
        with pytest.raises(WireInvalid):
            decode(sealed(workload), Released)


async def test_a_cluster_takes_a_wish_once_all_nodes_know_it_and_shows_it_as_written() -> None:
    workload = deployment({"amd.com/gpu": 1}, model="MI210", memory="64G")
    async with cluster() as world:
        node = world.first
        with pytest.raises(ManifestInvalid, match=r"nodes before 0\.9\.0, which do not know gpuModel"):
            await node.writer.apply(valid(workload), None)
        await node.chain.set_policy(write_policy(NEW_CLUSTER))
        await world.settle()
        await node.writer.apply(valid(workload), None)
        await ChainReader(node.store, node.projection, Contents(node.mesh, node.identity, node.projection), node.mesh).sync()
        template = node.store.get("Workload", "default", "hello")["spec"]["template"]
        assert (template["gpuModel"], template["gpuMemory"]) == ("MI210", "64G")
        assert template["containers"][0]["resources"] == {"limits": {"amd.com/gpu": "1"}}


@pytest.mark.parametrize(
    ("limits", "wish", "error"),
    [
        ({"amd.com/gpu": 1, "nvidia.com/gpu": 1}, {}, "GPUs of amd.com and nvidia.com: choose one vendor"),
        ({"cpu": 1}, {"model": "A100"}, r"gpu.yaml:\d+: .*gpu-model.*needs a container that asks for a GPU"),
        ({"amd.com/gpu": "0.5"}, {}, "is not a whole number"),
        ({"amd.com/gpu": 1}, {"memory": "much"}, "gpu-memory"),
        ({"amd.com/gpu": 1}, {"model": "A100|H100"}, "must be models with commas between them"),
        ({"gpu.intel.com/i915": 1}, {}, "or write nvidia.com/gpu, amd.com/gpu or intel.com/gpu"),
        ({"amd.com/gpu\n": 1}, {}, "is not supported"),
        ({f"v{LONG_VENDOR}/gpu": 1}, {}, "is not supported"),
    ],
)
def test_what_no_node_could_give_is_refused(limits: dict[str, Any], wish: dict[str, str], error: str) -> None:
    with pytest.raises(ManifestInvalid, match=error):
        deployment(limits, **wish)
