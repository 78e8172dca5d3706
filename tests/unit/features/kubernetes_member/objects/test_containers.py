"""The figures and the times of a pod's containers."""

import itertools
from dataclasses import replace

import pytest

from tests.unit.features.kubernetes_member.objects.instances import (
    HERE,
    SETTINGS,
    container,
    instance_of,
    pod_of,
    rendered,
    workload,
)
from veil.base.types import Obj
from veil.features.kubernetes_member.network.pod_network import asked_network, pod_network
from veil.features.kubernetes_member.objects.instance import objects_of
from veil.model.manifest.features import RESERVED_NAME
from veil.model.manifest.values.container_resources import parse_figure

ASKED = {"requests": {"cpu": "250m", "memory": "48Mi", "ephemeral-storage": "1Gi", "nvidia.com/gpu": 1}}


def counted(pod: Obj, resource: str) -> int:
    """Returns what a quota counts. Source: Kubernetes, "Sidecar Containers", on resource sharing."""

    def asked(one: Obj) -> int:
        return parse_figure(
            resource, one["resources"]["requests"].get(resource, 0) if "/" in resource else one["resources"]["requests"][resource]
        )

    sidecars = most = 0
    for init in pod["initContainers"]:
        most = max(most, sidecars + asked(init))
        sidecars += asked(init) if "restartPolicy" in init else 0
    return max(most, sidecars + sum(map(asked, pod["containers"])))


def test_a_quota_counts_what_veil_has_promised() -> None:
    for side, first, second in itertools.product(({}, ASKED), repeat=3):
        inits = [container("side", restartPolicy="Always", resources=side), container("init")]
        containers = [container("first", resources=first), container("second", resources=second)]
        desired = instance_of(workload({"initContainers": inits, "containers": containers}))
        pod, total = pod_of(objects_of(desired, HERE)), desired.resources.total()
        assert [counted(pod, name) for name in ("cpu", "memory", "ephemeral-storage", "nvidia.com/gpu")] == [
            total.cpu_milli,
            total.memory_bytes,
            total.disk_bytes,
            total.gpu_count,
        ]


def test_only_what_is_asked_for_is_a_limit_and_gpus_have_the_clusters_name() -> None:
    here = replace(HERE, settings=replace(SETTINGS, gpu_resource="amd.com/gpu"))
    pod = pod_of(
        rendered({"initContainers": [container("init")], "containers": [container(resources=ASKED), container("b")]}, here)
    )
    limits = [one["resources"]["limits"] for one in (*pod["initContainers"], *pod["containers"])]
    assert limits == [{}, {"cpu": "250m", "memory": "48Mi", "ephemeral-storage": "1Gi", "amd.com/gpu": "1"}, {}]


def test_no_stop_takes_longer_than_the_operator_allows() -> None:
    probe = {"exec": {"command": ["true"]}, "terminationGracePeriodSeconds": 500}
    slow = container(
        livenessProbe=probe, lifecycle={"preStop": {"sleep": {"seconds": 500}}, "postStart": {"sleep": {"seconds": 0}}}
    )
    pod = pod_of(rendered({"terminationGracePeriodSeconds": 600, "containers": [slow]}, replace(HERE, grace_max_s=20.0)))
    (written,) = pod["containers"]
    assert pod["terminationGracePeriodSeconds"] == written["livenessProbe"]["terminationGracePeriodSeconds"] == 20
    assert written["lifecycle"] == {"preStop": {"sleep": {"seconds": 20}}}


@pytest.mark.parametrize("own", [True, False])
def test_the_pods_network_adds_the_templates_dns_settings_and_nothing_that_a_quota_counts(own: bool) -> None:
    asked = {"network": "bridge", "dnsConfig": {"nameservers": ["192.0.2.8"], "options": [{"name": "ndots", "value": "2"}]}}
    desired = instance_of(workload(asked), own=own)
    network = pod_network(asked_network(desired), SETTINGS, own=own, gateway="192.0.2.1")
    pod = pod_of(objects_of(desired, replace(HERE, with_network=network.applied)))
    assert pod["dnsConfig"]["nameservers"] == ["192.0.2.1", "192.0.2.8"]
    assert pod["dnsConfig"]["options"] == asked["dnsConfig"]["options"]
    assert [one["name"] for one in pod["initContainers"]] == [RESERVED_NAME]
    assert (counted(pod, "cpu"), counted(pod, "memory")) == (0, desired.resources.total().memory_bytes)


def test_the_network_has_the_last_word_in_a_form_that_kubernetes_takes() -> None:
    config = {"nameservers": ["192.0.2.1"], "searches": ["Corp.Example"]}
    pod = pod_of(rendered({}, replace(HERE, with_network=lambda spec: spec | {"dnsConfig": config})))
    assert pod["dnsConfig"] == {"nameservers": ["192.0.2.1"], "searches": ["corp.example"]}
