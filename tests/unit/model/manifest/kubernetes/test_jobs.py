"""Jobs as people write them, and the Workloads that they are."""

from typing import Any

import pytest
import yaml

from veil.errors import ManifestInvalid
from veil.model.manifest.ending import WorkOutcome
from veil.model.manifest.kubernetes import deployments, jobs
from veil.model.manifest.kubernetes.forms import ignored_fields
from veil.model.manifest.kubernetes.jobs import job_of, schema, workload_of
from veil.model.manifest.validation.validate import default, read, validate_object
from veil.secrecy.objects.canonical import Admitted

MIGRATE = """
apiVersion: batch/v1
kind: Job
metadata:
  name: migrate
  labels: {app: shop}
spec:
  completions: 4
  parallelism: 2
  backoffLimit: 3
  activeDeadlineSeconds: 600
  ttlSecondsAfterFinished: 3600
  completionMode: Indexed
  template:
    metadata:
      labels: {app: shop}
    spec:
      restartPolicy: Never
      serviceAccountName: shop
      containers:
      - name: migrate
        image: shop:1
        command: [migrate]
"""


def migrate(**spec: Any) -> dict[str, Any]:
    found: dict[str, Any] = yaml.safe_load(MIGRATE)
    found["spec"] |= spec
    return found


def stored(workload: dict[str, Any]) -> dict[str, Any]:
    """As it is anchored and shown."""
    spec = Admitted.of(validate_object({key: value for key, value in workload.items() if key != "status"})).spec
    return {**workload, "spec": spec}


def test_a_job_becomes_a_workload() -> None:
    spec = workload_of(migrate())["spec"]
    assert (spec["replicas"], spec["parallelism"], spec["ttlSecondsAfterFinished"]) == (4, 2, 3600)
    assert (spec["template"]["backoffLimit"], spec["template"]["activeDeadlineSeconds"]) == (3, 600)
    assert spec["confidential"]
    assert "paused" not in spec
    assert workload_of(migrate(suspend=True))["spec"]["paused"] is True
    assert {path[-1] for path, _ in ignored_fields(workload_of(migrate()))} == {"serviceAccountName"}


@pytest.mark.parametrize(
    ("written", "replicas", "parallelism"),
    [({}, 1, 1), ({"completions": 5}, 5, 1), ({"parallelism": 3}, 3, 3), ({"completions": 2, "parallelism": 5}, 2, 5)],
)
def test_what_is_left_out_is_as_in_kubernetes(written: dict[str, int], replicas: int, parallelism: int) -> None:
    job = migrate(**written)
    for name in {"completions", "parallelism", "backoffLimit"} - written.keys():
        del job["spec"][name]
    spec = workload_of(job)["spec"]
    assert (spec["replicas"], spec["parallelism"], spec["template"]["backoffLimit"]) == (replicas, parallelism, 6)


def test_what_was_written_is_shown() -> None:
    shown = job_of(stored(workload_of(migrate(suspend=True))))
    written = migrate(suspend=True)
    for name, value in written["spec"].items():
        if name != "template":
            assert shown["spec"][name] == value, name
    assert shown["spec"]["template"]["spec"]["restartPolicy"] == "Never"
    assert shown["spec"]["selector"] == {"matchLabels": {"batch.kubernetes.io/job-name": "migrate"}}


@pytest.mark.parametrize(
    "spec",
    [
        {},
        {"replicas": 3, "paused": True},
        {"strategy": {"type": "Recreate"}, "parallelism": 0},
        {"confidential": True, "ttlSecondsAfterFinished": 0},
    ],
)
@pytest.mark.parametrize("template", [{"restartPolicy": "Never"}, {"restartPolicy": "OnFailure", "backoffLimit": 2}])
def test_a_workload_that_is_changed_as_a_job_has_no_new_template(spec: dict[str, Any], template: dict[str, Any]) -> None:
    """Or a label would have its work done again."""
    whole = {"template": {"containers": [{"name": "a", "image": "b"}], **template}, **spec}
    workload = default({"apiVersion": "veil.dev/v1alpha1", "kind": "Workload", "metadata": {"name": "w"}, "spec": whole})
    live = stored(workload)
    again = stored(workload_of(job_of(live)))
    parts = [Admitted.of(one).parts for one in (live, again)]
    assert (parts[0].template, parts[0].body, parts[0].replicas) == (parts[1].template, parts[1].body, parts[1].replicas)
    assert again["spec"].get("paused") == live["spec"].get("paused")


def test_jobs_and_deployments_share_the_workloads_out() -> None:
    job, server = workload_of(migrate()), {"spec": {"template": {"containers": []}}}
    assert [jobs.holds(one) for one in (job, server)] == [True, False]
    assert [deployments.holds(one) for one in (job, server)] == [False, True]
    sealed = {**job, "spec": {name: value for name, value in job["spec"].items() if name != "template"}}
    assert jobs.holds(sealed), "also where this node cannot read the template"


def test_its_status_is_as_kubernetes_has_it() -> None:
    of = workload_of(migrate())
    of["metadata"]["creationTimestamp"] = "2026-01-01T00:00:00Z"
    no, yes = ({"type": "Failed", "status": "False"}, {"type": "Complete", "status": "True", "reason": "CompletionsReached"})
    running = job_of({**of, "status": {"active": 2, "succeeded": 1, "failed": 0, "conditions": [no]}})["status"]
    counts = {"active": 2, "succeeded": 1, "failed": 0, "ready": 0, "terminating": 0}
    assert running == counts | {"startTime": "2026-01-01T00:00:00Z", "veilStatus": "Running"}
    record = WorkOutcome(1, 4, "AllSucceeded", 1_767_225_700).to_status()
    done = job_of({**of, "status": {"active": 0, "succeeded": 4, "conditions": [no, yes], "ended": record}})["status"]
    assert (done["veilStatus"], done["conditions"], done["completionTime"]) == ("Complete", [yes], "2026-01-01T00:01:40Z")


@pytest.mark.parametrize(
    ("before", "after", "message"),
    [
        ("backoffLimit: 3", "backoffLimit: many", "spec.backoffLimit: must be an integer"),
        ("completions: 4", "completions: -1", "spec.completions: must be at least 0"),
        ("restartPolicy: Never", "restartPolicy: Always", "set the template's restartPolicy to OnFailure or Never"),
        ("completionMode: Indexed", "podFailurePolicy: {rules: [{action: FailIndex}]}", "spec.podFailurePolicy.rules[0].action"),
    ],
)
def test_errors_name_what_was_written(before: str, after: str, message: str) -> None:
    with pytest.raises(ManifestInvalid) as raised:
        read(MIGRATE.replace(before, after), "job.yaml")
    assert message in str(raised.value)


def test_the_fields_of_its_schema_are_those_that_are_read() -> None:
    fields = schema()["properties"]["spec"]["properties"]
    assert {*migrate(suspend=True)["spec"]} <= fields.keys()
