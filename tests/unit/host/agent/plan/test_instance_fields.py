"""Every field that the schema lets a template say changes what the runtime is asked for: none is taken and forgotten.

A field that the schema gets has to be in ``FULL``, or in ``ELSEWHERE`` with where it counts.
"""

import copy
import re
from collections.abc import Iterator
from typing import Any

import pytest

from tests.unit.docs.proofs import missing
from tests.unit.host.agent.plan.full_template import (
    FULL,
    asked,
)
from veil.errors import InvalidInput
from veil.model.manifest.schemas import schema

_IN_PLACE = "contents stand in its place before the agent is asked: tests/unit/model/manifest/test_references.py"
_SECURITY = "tests/unit/host/agent/plan/test_security.py"
_ALWAYS = "what it can ask for is always so"
_ONCE = "tests/e2e/placement/test_once.py"
_RULES = "tests/unit/host/agent/plan/test_pod_rules.py"
_HOSTS = [f"{probe}Probe.{action}.host" for probe in ("startup", "readiness", "liveness") for action in ("httpGet", "tcpSocket")]
ELSEWHERE = {
    "runtimeClassName": "another name of runtimeClass",
    **dict.fromkeys(("gpuModel", "gpuMemory"), "come beside the template: tests/unit/host/agent/machine/test_gpus.py"),
    "securityContext.supplementalGroups": _SECURITY,
    **{f"{kind}.securityContext.capabilities.": _SECURITY for kind in ("containers", "initContainers")},
    **{
        f"{where}securityContext.{name}": _ALWAYS
        for where in ("", "containers.", "initContainers.")
        for name in ("privileged", "allowPrivilegeEscalation", "procMount", "seccompProfile")
    },
    "securityContext.fsGroupChangePolicy": "counts with podRules: tests/unit/host/agent/volumes/test_fs_group.py",
    **{f"volumes.secret.{name}": _IN_PLACE for name in ("secretName", "items", "optional")},
    **{f"volumes.{name}.": _IN_PLACE for name in ("configMap", "projected", "persistentVolumeClaim", "downwardAPI")},
    **{f"{kind}.{name}.": _IN_PLACE for kind in ("containers", "initContainers") for name in ("env.valueFrom", "envFrom")},
    "metadata.labels": "for tools, as the labels of its pods: tests/integration/api/test_kubectl.py",
    **{f"{kind}.ports.name": "for people" for kind in ("containers", "initContainers")},
    **{
        f"{kind}.lifecycle.": "tests/unit/host/agent/probing/test_after_start.py, "
        "tests/unit/host/agent/probing/test_before_stop.py"
        for kind in ("containers", "initContainers")
    },
    "initContainers.restartPolicy": "always so, where it is: tests/unit/host/agent/test_sidecars.py",
    "podFailurePolicy.": "tests/unit/model/manifest/test_job_policies.py, tests/unit/host/agent/test_tries.py",
    "volumes.dataset.": "needs a site: tests/unit/host/agent/test_datasets.py",
    "successPolicy.": "about all replicas together: tests/unit/model/rollout/test_work.py",
    "uplink.": "needs a network namespace: tests/integration/services/test_uplink.py",
    "taskPool.": "the agent gets no slot, only its tasks: tests/unit/features/task_pools/",
    **dict.fromkeys(("once", "hostname", "securityContext.sysctls.", "volumes.secret.binary", "volumes.secret.modes"), _ONCE),
    **{f"{kind}.{name}": _ONCE for kind in ("containers", "initContainers") for name in ("terminationMessage", *_HOSTS)},
    "podRules.": _RULES,
    **{f"{kind}.volumeMounts.subPathExpr": _RULES for kind in ("containers", "initContainers")},
    "shareProcessNamespace": "tests/integration/agent/test_containerd_sharing.py",
    "fencing": "decided before the agent is asked: tests/unit/secrecy/placement/histories/test_fencing.py",
    "metadata.annotations": "for people: another one is another generation",
    **{
        f"{kind}.resources.": "come beside the template, as Resources: tests/unit/host/agent/test_decisions.py"
        for kind in ("containers", "initContainers")
    },
}


def leaves(part: dict[str, Any], path: str = "") -> Iterator[tuple[str, dict[str, Any]]]:
    inner = part.get("items", {}) if part.get("type") == "array" else part
    if "properties" not in inner:
        yield path, part
        return
    for name, below in inner["properties"].items():
        yield from leaves(below, f"{path}.{name}".lstrip("."))


LEAVES = dict(leaves(schema("Workload")["properties"]["spec"]["properties"]["template"]))


def changed(value: Any, kind: dict[str, Any]) -> Any:
    """Another value that the field may have."""
    if "enum" in kind:
        return next(other for other in kind["enum"] if other != value)
    if isinstance(value, bool):
        return not value
    if isinstance(value, int):
        return value + 1
    if "address" in (kind.get("format"), kind.get("items", {}).get("format")):
        return [*value, "192.0.2.9"] if isinstance(value, list) else "192.0.2.9"
    if isinstance(value, str):
        return "2Mi" if value == "1Mi" else f"{value}x"
    return [*value, "more"] if isinstance(value, list) else {**value, "more": "more"}


def change(part: Any, path: list[str], kind: dict[str, Any]) -> bool:
    """Change the field in the first place that has it."""
    if isinstance(part, list):
        return any(change(one, path, kind) for one in part)
    name, *rest = path
    if name not in part:
        return False
    if rest:
        return change(part[name], rest, kind)
    part[name] = changed(part[name], kind)
    return True


@pytest.mark.simulation(in_ci=True)
@pytest.mark.parametrize("path", [path for path in LEAVES if not path.startswith(tuple(ELSEWHERE))])
def test_every_field_of_the_template_counts(path: str) -> None:
    template = copy.deepcopy(FULL)
    if path in ("network", "hostNetwork"):  # with ports there is a network anyway
        for container in (*template["containers"], *template["initContainers"]):
            container.pop("ports", None)
    before = asked(template)
    assert change(template, path.split("."), LEAVES[path]), f"put {path} into FULL, so that it is shown to count"
    if path in ("volumes.name", "imagePullSecrets.name") or path.endswith(
        "subPath"
    ):  # what goes by that name is not found any more
        with pytest.raises(InvalidInput):
            asked(template)
        return
    assert asked(template) != before, f"{path} is taken and changes nothing"


def test_the_tests_that_are_named_for_the_other_fields_exist() -> None:
    named = re.findall(r"\S*test_\w+\.py", " ".join(ELSEWHERE.values()))
    assert named
    assert missing(named) == []
