"""A template mounts a dataset in a Workload and in Kubernetes' kinds, and its name stays as secret as the template."""

import json

import pytest

from veil.errors import ManifestInvalid
from veil.model.manifest.envelope_room import rules_gained
from veil.model.manifest.kubernetes.pods import IgnoredFields, pod_of, template_of
from veil.model.manifest.kubernetes.spreading import OwnPods
from veil.model.manifest.machine_needs import needs_of, with_digests
from veil.model.manifest.validation.validate import read

PLAIN = {"name": "data", "dataset": {"name": "heart-2026"}}
CSI = {"name": "data", "csi": {"driver": "dataset.veil.dev", "readOnly": True, "volumeAttributes": {"name": "heart-2026"}}}


def pod(*volumes):
    return {"containers": [{"name": "count", "image": "count:1"}], "volumes": list(volumes)}


def job(*volumes):
    spec = {"template": {"spec": pod(*volumes) | {"restartPolicy": "Never"}}}
    [obj] = read(json.dumps({"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "count"}, "spec": spec}), "job")
    return obj


@pytest.mark.parametrize("volume", [PLAIN, CSI])
def test_both_forms_are_one_volume_and_are_shown_as_written(volume):
    assert job(volume)["spec"]["template"]["volumes"] == [PLAIN]
    kept, own = IgnoredFields(), OwnPods(*[{}] * len(OwnPods._fields))
    placement, template = template_of({"spec": pod(volume)}, kept, own)
    assert "heart" not in kept.text("job")
    assert pod_of(template, placement, own, IgnoredFields.read(kept.text("job"), "job"))["volumes"] == [volume]


def test_a_patch_that_adds_the_plain_form_counts():
    lung = {"name": "data", "dataset": {"name": "lung"}}
    assert job(CSI | lung)["spec"]["template"]["volumes"] == [lung]


@pytest.mark.parametrize(
    ("volumes", "said"),
    [
        ([{"name": "data", "csi": CSI["csi"] | {"driver": "ebs.csi.aws.com"}}], "only for a dataset"),
        ([{"name": "data", "csi": CSI["csi"] | {"readOnly": False}}], "readOnly: true"),
        ([{"name": "data", "csi": CSI["csi"] | {"volumeAttributes": {}}}], "name"),
        ([{"name": "data", "dataset": {"name": "../etc"}}], "small letters"),
        ([PLAIN | {"emptyDir": {}}], "exactly one of"),
        ([{"name": f"v{n}", "dataset": {"name": f"d{n}"}} for n in range(5)], "DATASETS_PER_TEMPLATE_MAX"),
    ],
)
def test_what_is_no_dataset_is_refused(volumes, said):
    with pytest.raises(ManifestInvalid, match=said):
        job(*volumes)


def test_older_nodes_do_not_know_datasets():
    assert (rules_gained(job(PLAIN), job()), rules_gained(job(PLAIN), job(CSI))) == (["volumes.dataset"], [])


def test_an_offer_names_no_image_of_a_workload_without_a_dataset():
    assert needs_of(pod()).images == ()


def test_the_needs_have_each_dataset_and_each_image_once():
    first = [{"name": "a", "image": "prepare:1"}, {"name": "b", "image": "count:1"}]
    needs = with_digests(needs_of(pod(PLAIN, PLAIN | {"name": "again"}) | {"initContainers": first}), {"count:1": "sha256:aa"})
    assert (needs.datasets, needs.images) == (("heart-2026",), ("count:1@sha256:aa", "prepare:1"))
