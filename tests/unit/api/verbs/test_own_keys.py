"""Kubernetes' clients read no label or annotation of the node's back, and Veil's own clients do."""

import json
import re

import pytest

from tests.unit.api.verbs.home_node import RICH, HomeNode, named, resource_of
from veil.base.types import LABEL_WORKLOAD, TEMPLATE_GENERATION, Obj
from veil.client.kinds import GROUP, PODS
from veil.model.rollout.instance import new_instance, template_generation

TEMPLATE = {"spec": {"restartPolicy": "Never", "containers": [{"name": "main", "image": "busybox"}]}}
JOB = {"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "plain"}, "spec": {"template": TEMPLATE}}
CRONJOB = JOB | {"kind": "CronJob", "spec": {"schedule": "@daily", "jobTemplate": {"spec": JOB["spec"]}}}
POD = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "plain"}, **TEMPLATE}
WRITTEN = [obj for obj in (*RICH, JOB, CRONJOB) if resource_of(obj).group != GROUP]


def keys_in(obj: Obj) -> set[str]:
    metadata = {name: value for name, value in obj["metadata"].items() if name != "managedFields"}
    return set(re.findall(r'"(veil\.dev/[^"]*)":', json.dumps([metadata, obj.get("spec")])))


@pytest.fixture
def as_terraform(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("veil.client.api.USER_AGENT", "HashiCorp/1.0 Terraform/1.9.1")


@pytest.mark.usefixtures("as_terraform")
@pytest.mark.simulation(in_ci=True)
@pytest.mark.parametrize("obj", WRITTEN[::-1], ids=named)
async def test_an_object_has_only_the_keys_that_were_written_and_can_be_written_back(home: HomeNode, obj: Obj) -> None:
    read = await home.apply(obj)
    assert keys_in(read) == keys_in(obj)
    assert keys_in(await home.client.update(resource_of(obj), read)) == keys_in(obj)
    assert all(template_generation(workload) == 1 for workload in home.world.first.store.list("Workload"))


@pytest.mark.usefixtures("as_terraform")
async def test_a_single_pod_is_still_selected_by_the_label_that_it_does_not_show(home: HomeNode) -> None:
    await home.apply(POD)
    store = home.world.first.store
    store.put(new_instance(store.get("Workload", "default", "plain"), 1, 0))
    (pod,) = (await home.client.list(PODS, "default", labels=f"{LABEL_WORKLOAD}=plain"))["items"]
    assert keys_in(pod) == keys_in(await home.read(POD)) == set()


async def test_veils_own_client_gets_the_keys(home: HomeNode) -> None:
    assert keys_in(await home.apply(JOB)) == {LABEL_WORKLOAD, TEMPLATE_GENERATION}
