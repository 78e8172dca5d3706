"""What the real kubectl prints beside its result."""

from collections.abc import Awaitable, Callable
from typing import Any

import pytest
import yaml

from tests.doubles.api import FakeNode, a_workload

Run = Callable[..., Awaitable[Any]]

DEPLOYMENT = """
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec: {priorityClassName: high, containers: [{name: c, image: "nginx:1"}]}
"""
CRONJOB = """
apiVersion: batch/v1
kind: CronJob
metadata: {name: web}
spec:
  schedule: "0 3 * * *"
  jobTemplate:
    spec:
      template:
        spec: {priorityClassName: high, restartPolicy: Never, containers: [{name: c, image: "nginx:1"}]}
"""


@pytest.mark.parametrize(
    ("text", "where"),
    [(DEPLOYMENT, "spec.template.spec"), (CRONJOB, "spec.jobTemplate.spec.template.spec")],
    ids=["Deployment", "CronJob"],
)
async def test_a_warning_names_the_field_that_was_written_once(kubectl: Run, text: str, where: str) -> None:
    made = await kubectl("apply", "-f", "-", stdin=text)
    assert f"Warning: {where}.priorityClassName is ignored" in made.err, made
    kind = yaml.safe_load(text)["kind"]
    for words in (("annotate", kind, "web", "a=b"), ("set", "env", f"{kind}/web", "A=b")):
        changed = await kubectl(*words)
        assert (changed.code, "ignored" in changed.err) == (0, False), changed


async def test_an_unknown_field_is_named_whatever_is_in_its_name(kubectl: Run) -> None:
    workload = a_workload(**{'no"pe': 1, "no\\pe": 1})
    made = await kubectl("apply", "--validate=warn", "-f", "-", stdin=yaml.safe_dump(workload))
    assert 'Warning: unknown field "spec["no\\"pe"]"\n' in made.err, made
    assert 'Warning: unknown field "spec["no\\\\pe"]"\n' in made.err, made


async def test_applying_by_the_server_after_the_client_gives_no_warning(served: FakeNode, kubectl: Run) -> None:
    text = yaml.safe_dump({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "a"}, "data": {"a": "b"}})
    assert (await kubectl("apply", "-f", "-", stdin=text)).out == "configmap/a created\n"
    for value in ("b", "b", "c"):
        applied = await kubectl("apply", "--server-side", "-f", "-", stdin=text.replace("a: b", f"a: {value}"))
        assert applied == (0, "configmap/a serverside-applied\n", "")
        assert served.store.get("ConfigMap", "default", "a")["spec"]["data"] == {"a": value}
