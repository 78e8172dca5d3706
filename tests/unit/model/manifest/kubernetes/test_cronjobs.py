"""CronJobs as people write them, and when they are due."""

from datetime import UTC, datetime
from typing import Any

import pytest
import yaml

from veil.errors import InvalidInput, ManifestInvalid
from veil.model.manifest.kubernetes.cronjobs import LABEL_CRONJOB, ours, schema, to_kubernetes, workload_for
from veil.model.manifest.kubernetes.forms import ignored_fields
from veil.model.manifest.validation.validate import default, read, validate_object
from veil.model.manifest.values.cron import CronSchedule
from veil.secrecy.objects.canonical import Admitted

BACKUP = """
apiVersion: batch/v1
kind: CronJob
metadata: {name: backup, namespace: shop}
spec:
  schedule: "30 2 * * *"
  timeZone: Europe/Zurich
  concurrencyPolicy: Forbid
  jobTemplate:
    metadata:
      labels: {app: shop}
      annotations: {veil.dev/policy: Spread, note: x}
    spec:
      backoffLimit: 1
      template:
        spec:
          restartPolicy: OnFailure
          serviceAccountName: shop
          containers:
          - name: dump
            image: postgres:17
            command: [pg_dump]
            resources: {requests: {cpu: 100m}}
"""


def at(text: str) -> float:
    return datetime.fromisoformat(text).replace(tzinfo=UTC).timestamp()


def test_it_is_read_and_shown_as_it_was_written() -> None:
    (cronjob,) = read(BACKUP)
    spec = cronjob["spec"]["workload"]["spec"]
    assert (spec["placement"]["policy"], spec["template"]["backoffLimit"], spec["confidential"]) == ("Spread", 1, True)
    anchored = {**cronjob, "spec": Admitted.of(cronjob).spec}
    again = to_kubernetes(anchored)
    written = yaml.safe_load(BACKUP)
    assert again["apiVersion"] == "batch/v1"
    for name in ("schedule", "timeZone", "concurrencyPolicy"):
        assert again["spec"][name] == written["spec"][name]
    job = again["spec"]["jobTemplate"]
    assert job["metadata"] == written["spec"]["jobTemplate"]["metadata"]
    assert job["spec"]["template"]["spec"]["serviceAccountName"] == "shop"
    assert "selector" not in job["spec"]
    assert default(validate_object(ours(again)))["spec"] == default(cronjob)["spec"]
    assert [path for path, _ in ignored_fields(cronjob)] == [
        ("spec", "jobTemplate", "spec", "template", "spec", "serviceAccountName")
    ]


def test_a_run_is_a_valid_workload_and_nothing_of_the_cronjob_is_public() -> None:
    (cronjob,) = read(BACKUP)
    run = workload_for(cronjob, "backup-29000000")
    assert validate_object(run)["metadata"]["labels"] == {"app": "shop", LABEL_CRONJOB: "backup"}
    parts = Admitted.of(cronjob).parts
    assert (parts.body, parts.resources) == (None, None)
    assert parts.template == default(cronjob)["spec"]


@pytest.mark.parametrize(
    ("before", "after", "message"),
    [
        ('"30 2 * * *"', '"30 25 * * *"', "c.yaml:6: spec.schedule: "),
        ("Europe/Zurich", "Europe/Atlantis", "c.yaml:7: spec.timeZone: "),
        ("OnFailure", "Always", "spec.jobTemplate.spec.template.spec.restartPolicy: must be OnFailure or Never"),
        ("image: postgres:17", "image: Post Gres", "c.yaml:21: spec.jobTemplate.spec.template.spec.containers[0].image"),
        ("backoffLimit: 1", "backofLimit: 1", "spec.jobTemplate.spec.backofLimit: unknown field"),
        ("name: backup", f"name: {'b' * 53}", "has over 52 characters"),
        ("cpu: 100m", "cpu: 100mm", "spec.jobTemplate.spec.template.spec.containers[0].resources.requests.cpu"),
    ],
)
def test_errors_name_what_was_written(before: str, after: str, message: str) -> None:
    with pytest.raises(ManifestInvalid) as raised:
        read(BACKUP.replace(before, after), "c.yaml")
    assert message in str(raised.value)


def test_its_schema_has_the_fields_that_are_read() -> None:
    spec = schema()["properties"]["spec"]["properties"]
    assert yaml.safe_load(BACKUP)["spec"].keys() <= spec.keys()
    assert "template" in spec["jobTemplate"]["properties"]["spec"]["properties"]


@pytest.mark.parametrize(
    ("text", "zone", "after", "due"),
    [
        ("*/15 * * * *", "", "2026-01-01T10:15:00", "2026-01-01T10:30:00"),
        ("@daily", "", "2026-01-01T10:15:00", "2026-01-02T00:00:00"),
        ("0 3 ? * MON", "", "2026-01-01T10:15:00", "2026-01-05T03:00:00"),
        ("30 12 * * *", "Europe/Zurich", "2026-01-01T00:00:00", "2026-01-01T11:30:00"),
        ("30 12 * * *", "Europe/Zurich", "2026-07-01T00:00:00", "2026-07-01T10:30:00"),
    ],
)
def test_when_it_is_due(text: str, zone: str, after: str, due: str) -> None:
    schedule = CronSchedule(text, zone)
    assert schedule.after(at(after)) == at(due)
    assert schedule.latest(at(after), at(due) - 1) is None
    assert schedule.latest(at(after), at(due)) == at(due)
    assert schedule.latest(at(due), at(due)) is None, "what was due then was seen to"


@pytest.mark.parametrize("text", ["", "* * * *", "* * * * * *", "@every 5m", "@reboot", "0 0 31 2 *", "x * * * *"])
def test_what_is_no_schedule(text: str) -> None:
    with pytest.raises(InvalidInput):
        CronSchedule(text)


def test_a_cronjob_of_any_other_form_is_refused() -> None:
    written: dict[str, Any] = yaml.safe_load(BACKUP)
    for value in (None, 7, "x", [1], {"spec": 1}, {"spec": {"template": 1}}):
        written["spec"]["jobTemplate"] = value
        with pytest.raises(ManifestInvalid):
            read(yaml.safe_dump(written))


@pytest.mark.parametrize(
    ("text", "days"),
    [("0 0 */2 * 1", [11, 12, 13]), ("0 0 */1 * 1", [12, 19, 26]), ("0 0 12 * */2", [11, 12, 13])],
    ids=["odd days or Mondays", "every day, so Mondays", "the 12th, or every other weekday"],
)
def test_steps_of_days_name_days_as_in_kubernetes(text: str, days: list[int]) -> None:
    """January 11, 2026 is a Sunday."""
    due_s, found = datetime(2026, 1, 10, 12, tzinfo=UTC).timestamp(), []
    for _ in days:
        due_s = CronSchedule(text).after(due_s) or 0
        found.append(datetime.fromtimestamp(due_s, UTC).day)
    assert found == days
