"""Numbers as YAML 1.1 has them: what kubectl sends for a file is what `veil apply` and GitSources read."""

from typing import Any

import pytest

from veil.base.types import Obj
from veil.errors import ManifestInvalid
from veil.model.manifest.dialects import read_otherwise
from veil.model.manifest.kubernetes.forms import FORMS
from veil.model.manifest.parse import documents, load
from veil.model.manifest.schemas import Schema, schema
from veil.model.manifest.validation.validate import read
from veil.model.manifest.values.scalars import Unquoted, plain

JOB = """apiVersion: batch/v1
kind: Job
metadata: {name: octal}
spec:
  backoffLimit: 02
  template:
    spec:
      restartPolicy: Never
      hostNetwork: no
      securityContext: {fsGroup: 1e+06, runAsUser: 1_000}
      terminationGracePeriodSeconds: 2.0
      containers:
        - {name: c, image: x, env: [{name: MODE, value: 0755}, {name: A, value: yes}], volumeMounts: [{name: s, mountPath: /s}]}
      volumes:
        - {name: s, configMap: {name: tools, defaultMode: 0755}}
"""


def template(text: str) -> Obj:
    found: Obj = read(text)[0]["spec"]["template"]
    return found


def test_a_field_that_is_a_number_gets_one() -> None:
    found = template(JOB)
    assert found["backoffLimit"] == 2
    assert found["volumes"][0]["configMap"]["defaultMode"] == 0o755
    assert found["securityContext"] == {"fsGroup": 1_000_000, "runAsUser": 1000}
    assert found["terminationGracePeriodSeconds"] == 2
    assert type(found["terminationGracePeriodSeconds"]) is int
    assert found["containers"][0]["env"] == [{"name": "MODE", "value": "0755"}, {"name": "A", "value": "yes"}]


def test_what_is_quoted_is_text() -> None:
    with pytest.raises(ManifestInvalid, match='defaultMode: must be an integer, not "0755"'):
        read(JOB.replace("defaultMode: 0755", "defaultMode: '0755'"))


def test_a_difference_is_told_only_where_there_is_one() -> None:
    assert [one.split(":")[1] for one in read_otherwise(JOB, "x.yaml")] == ["13", "13"]


def test_anchors_merges_and_lists_are_read_so_as_well() -> None:
    text = """kind: List
apiVersion: v1
items:
  - apiVersion: apps/v1
    kind: Deployment
    metadata: {name: a, labels: {mode: &mode 0400}}
    spec:
      template:
        spec:
          securityContext: {<<: {runAsUser: 010}}
          containers: [{name: c, image: x}]
          volumes: [{name: s, secret: {secretName: s, defaultMode: *mode}}]
"""
    (found,) = read(text)
    assert found["metadata"]["labels"] == {"mode": "0400"}
    assert found["spec"]["template"]["volumes"][0]["secret"]["defaultMode"] == 0o400
    assert found["spec"]["template"]["securityContext"] == {"runAsUser": 8}


def test_a_kustomization_and_its_patches_are_read_so_as_well() -> None:
    patch = "apiVersion: apps/v1\nkind: Deployment\nmetadata: {name: a}\nspec: {replicas: 02}"
    assert documents(patch)[0].value["spec"] == {"replicas": 2}
    counts = "apiVersion: kustomize.config.k8s.io/v1beta1\nkind: Kustomization\nreplicas: [{name: a, count: 02}]"
    assert documents(counts)[0].value["replicas"] == [{"name": "a", "count": 2}]


@pytest.mark.parametrize(
    ("text", "meant"),
    [
        ("0755", 493),
        ("02", 2),
        ("08", 8),
        ("1_000", 1000),
        ("0b101", 5),
        ("-012", -10),
        ("1_0.5", 10.5),
        ("On", True),
        ("n", False),
    ],
)
def test_what_yaml_1_1_means(text: str, meant: Any) -> None:
    """As go-yaml reads it."""
    found = plain(text)
    assert isinstance(found, Unquoted)
    assert (type(found.yaml_1_1_value), found.yaml_1_1_value) == (type(meant), meant)


@pytest.mark.parametrize("text", ["1:30", "2024-01-01", "_1", "0x", "1.2.3", "-", ".", "1e999", "٣", "0" * 65])
def test_what_is_no_number_there_either(text: str) -> None:
    assert type(plain(text)) is str


def numbers(part: Schema) -> set[str]:
    """The names of all fields that are an integer and nothing else."""
    found = set()
    for name, below in part.get("properties", {}).items():
        found |= {name} if below.get("type") == "integer" else numbers(below)
    return found | numbers(part["items"]) if "items" in part else found


def test_the_fields_of_pods_are_numbers_in_every_form() -> None:
    wanted = numbers(schema("Workload")["properties"]["spec"]["properties"]["template"]["properties"]["volumes"])
    assert "defaultMode" in wanted
    for form in FORMS:
        if form.stored in ("Workload", "CronJob"):
            assert wanted <= numbers(form.schema()), form.kind


def test_values_are_json_s_own_types() -> None:
    found = load("a: 0755\nb: [yes, 1.0]\non: x\n")[0].value
    assert [type(one) for one in (found["a"], *found["b"], *found)] == [str, str, float, str, str, str]
