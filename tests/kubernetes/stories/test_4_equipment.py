"""Workloads get the cluster's runtime classes and GPUs, and are declined for what only a machine has."""

import json

from tests.kubernetes.stories.grounds import PLAIN
from tests.kubernetes.stories.member import NAME, ClusterOperator
from tests.kubernetes.stories.tenant import CHEAPEST, Tenant, workload
from tests.kubernetes.stories.waiting import until
from veil.features.kubernetes_member.marks import PodRole

GPU = "example.org/gpu"
"""A machine only advertises it: no device stands behind it."""


def test_a_workload_gets_a_runtime_class_and_a_gpu_of_the_cluster(member: ClusterOperator, tenant: Tenant) -> None:
    sandbox = {"apiVersion": "node.k8s.io/v1", "kind": "RuntimeClass", "metadata": {"name": "sandbox"}, "handler": "runc"}
    file = member.kubernetes.directory / "class.json"
    file.write_text(json.dumps(sandbox | {"overhead": {"podFixed": {"memory": "64Mi"}}}))
    member.kubectl("apply", f"--filename={file}")
    machine, counted = member.machines()[1].name, {"status": {"capacity": {GPU: "1"}}}
    member.kubectl("patch", "node", machine, "--subresource=status", f"--patch={json.dumps(counted)}")
    quota = {"cpu": 2, "memory": "4Gi"}
    member.change(quota=quota | {"gpus": 1}, gpuResource=GPU, runtimeClasses=["runc", "confidential=sandbox"])
    try:
        until(
            "a placeholder holds the GPU", lambda: GPU in json.dumps([pod["spec"] for pod in member.running(PodRole.PLACEHOLDER)])
        )
        trainer = workload("trainer", {}, runtimeClass="confidential")
        trainer["spec"]["template"]["containers"][0]["resources"]["requests"][GPU] = 1
        tenant.apply(trainer)
        tenant.until_ready("trainer", NAME)
        (pod,) = member.pods_of("trainer")
        assert (pod["spec"]["runtimeClassName"], pod["spec"]["nodeName"]) == ("sandbox", machine)
        assert pod["spec"]["containers"][0]["resources"]["limits"][GPU] == "1"
    finally:
        tenant.delete_all()
        member.change(quota=quota, runtimeClasses=[])


def test_what_a_pod_cannot_have_is_declined_and_runs_on_a_machine(member: ClusterOperator, tenant: Tenant) -> None:
    """The cluster is the cheapest node, and has room."""
    tenant.apply(workload("plain", CHEAPEST))
    tenant.until_ready("plain", NAME)
    tenant.apply(workload("limited", CHEAPEST, activeDeadlineSeconds=3600))

    def is_elsewhere() -> bool:
        status = tenant.status("limited")
        assert status.get("node") != NAME
        return bool(status.get("ready")) and status["node"] in PLAIN

    until("a server with a deadline runs on a machine", is_elsewhere)
