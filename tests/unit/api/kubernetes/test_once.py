"""Which fields a Pod with ``once`` may have, and that other objects stay as they are."""

from pathlib import Path
from typing import Any

import pytest

from tests.unit.host.agent.host import instance
from veil.api.kinds import BARE_POD
from veil.api.kubernetes.pod_status import PodStatus
from veil.api.kubernetes.views import stored, written_as
from veil.api.validation import admissible
from veil.base.types import Obj
from veil.errors import InvalidInput, ManifestInvalid
from veil.host.agent.plan.security import SAFE_SYSCTLS
from veil.host.agent.plan.spec import LogPaths, Surroundings, plan_instance
from veil.secrecy.objects.canonical import Admitted

MAIN = {"name": "main", "image": "app:1"}


def admitted(validation: Any = "Strict", **spec: Any) -> tuple[Admitted, tuple[str, ...]]:
    pod = {"metadata": {"name": "a", "namespace": "default"}, "spec": {"containers": [MAIN]} | spec}
    return admissible(stored(BARE_POD, pod), None, validation, form=written_as(BARE_POD))


def probing(host: str) -> Obj:
    return {"containers": [MAIN | {"livenessProbe": {"tcpSocket": {"host": host, "port": 80}, "periodSeconds": 10**6}}]}


def sysctls(*names: str) -> Obj:
    return {"securityContext": {"sysctls": [{"name": name, "value": "1"} for name in names]}}


def files(**secret: Any) -> Obj:
    return {"volumes": [{"name": "files", "secret": secret}]}


def test_its_fields_need_no_warning_and_the_chain_learns_that_it_runs_once() -> None:
    found, warnings = admitted(once=True, hostname="in.ner", **probing("192.0.2.1"), **sysctls(*SAFE_SYSCTLS))
    assert (found.spec["template"]["hostname"], found.parts.steering.once, warnings) == ("in.ner", True, ())


def test_another_pod_keeps_its_template() -> None:
    found, warnings = admitted("Warn", hostname="in.ner", **probing("192.0.2.1"))
    assert (found.spec, len(warnings)) == (admitted(**probing(""))[0].spec, 1)


@pytest.mark.parametrize(
    ("spec", "why"),
    [
        (probing("example.org"), "IPv4"),
        (probing("192.0.2.1") | {"hostNetwork": True}, "needs the network bridge"),
        (sysctls("kernel.shm_rmid_forced") | {"hostIPC": True}, "hostIPC"),
        (sysctls("kernel.shmmax"), "kernel.shmmax"),
        (files(files={"../a": ""}), "below the volume"),
        (files(files={"a": "", "a/b": ""}), "another file"),
        (files(binary={"a": "?"}), "base64"),
        (files(files={}, modes={"a": 0}), "not in files"),
    ],
)
def test_what_is_refused(spec: Obj, why: str) -> None:
    with pytest.raises(ManifestInvalid, match=why):
        admitted(once=True, **spec)


@pytest.mark.parametrize(
    "template",
    [probing("192.0.2.1") | {"hostNetwork": True}, probing("example.org"), sysctls("kernel.shmmax"), {"hostname": "a b"}],
)
def test_the_host_checks_a_sealed_template_itself(template: Obj, tmp_path: Path) -> None:
    around = Surroundings(node="node", log_paths=LogPaths(tmp_path), volumes_home=tmp_path, network_home=tmp_path)
    assert plan_instance(instance(once=True, network="bridge", hostname="in.ner"), around).containers[0].spec.hostname == "in.ner"
    with pytest.raises(InvalidInput):
        plan_instance(instance(once=True, network="bridge", **template), around)


def test_only_the_init_container_that_fails_backs_off() -> None:
    spec = {"containers": [MAIN], "initContainers": [{"name": "one"}, {"name": "two"}]}
    reports = [{"name": "one", "restartCount": 3, "lastState": {"terminated": {"exitCode": 1}}}]
    shown = PodStatus("uid", spec, {"phase": "Creating", "reason": "CrashLoopBackOff", "containers": reports}).to_kubernetes()
    reasons = [one["state"]["waiting"]["reason"] for one in (*shown["initContainerStatuses"], *shown["containerStatuses"])]
    assert (shown["phase"], reasons) == ("Pending", ["CrashLoopBackOff", "PodInitializing", "PodInitializing"])
    assert shown["conditions"][1]["message"] == "containers with incomplete status: [one two]"
