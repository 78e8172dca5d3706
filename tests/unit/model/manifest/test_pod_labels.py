"""Labels that Kubernetes gives pods, in variables and files."""

from typing import Any

import pytest

from veil.host.agent.plan.references import in_place
from veil.model.manifest.pod_labels import JOB_INDEX, POD_INDEX, POD_NAME, given_labels, with_given_labels


@pytest.mark.parametrize(
    ("template", "expected"),
    [
        ({}, {}),
        ({"identity": "Name", "restartPolicy": "Never"}, {}),
        ({"identity": "Number"}, {POD_NAME: "db-1", POD_INDEX: "1"}),
        ({"restartPolicy": "Never"}, {"batch.kubernetes.io/job-name": "db", "job-name": "db", JOB_INDEX: "1"}),
    ],
)
def test_each_kind_has_its_own(template: dict[str, Any], expected: dict[str, str]) -> None:
    assert given_labels(template, "db", 1) == expected


def test_programs_are_told_them_as_any_other_label() -> None:
    asked = {"name": "ME", "valueFrom": {"fieldRef": {"fieldPath": f"metadata.labels['{POD_NAME}']"}}}
    files = {"name": "info", "downwardAPI": {"items": [{"path": "labels", "fieldRef": {"fieldPath": "metadata.labels"}}]}}
    template = {
        "identity": "Number",
        "metadata": {"labels": {"app": "db"}},
        "containers": [{"name": "db", "image": "a", "env": [asked]}],
        "volumes": [files],
    }
    found = in_place(with_given_labels(template, "db", 1), {})
    assert found["containers"][0]["env"] == [{"name": "ME", "value": "db-1"}]
    assert found["volumes"][0]["secret"]["files"]["labels"] == f'app="db"\n{POD_INDEX}="1"\n{POD_NAME}="db-1"'
