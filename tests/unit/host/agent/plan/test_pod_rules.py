"""With ``podRules`` a program finds what it finds under a kubelet. `make test-inside` compares these values with a real one."""

import os
from dataclasses import replace
from pathlib import Path

import pytest

from tests.unit.host.agent.host import Host, instance
from veil.base.types import Obj
from veil.errors import InvalidInput
from veil.features.kubernetes_member.objects.planning import ASSUMED, plan_for_pod
from veil.features.kubernetes_member.objects.variables import words_of
from veil.host.agent.plan.references import in_place
from veil.host.agent.plan.spec import InstancePlan, LogPaths, Surroundings, plan_instance
from veil.host.agent.volumes.directories import Volumes, volumes_of
from veil.model.wire.needs import ContainerResources
from veil.model.wire.objects import Resources

SIGNS = "$$ $(A) $$(A) $$$ $"
NAME = {"name": "NAME", "valueFrom": {"fieldRef": {"fieldPath": "metadata.name"}}}
NOWHERE = Surroundings(node="n1", log_paths=LogPaths(Path()), volumes_home=Path(), network_home=Path())


def planned(container: Obj, **fields: object) -> InstancePlan:
    template = {"containers": [{"name": "main", "image": "app:1", **container}], **fields}
    written = {"main": {"requests": {"memory": "32"}, "limits": {"memory": "64"}}}
    resources = Resources(containers={"main": ContainerResources(memory_bytes=64)}, written=written)
    spec = in_place(template, {"Secret": {"values": {"texts": {"SIGNS": SIGNS}}}})
    return plan_instance(replace(instance(), spec=spec, resources=resources), NOWHERE)


@pytest.mark.parametrize(("fields", "sign"), [({"podRules": {}}, "$"), ({}, "$$"), ({"podRules": {}, "once": True}, "$$")])
def test_two_dollars_are_one_and_a_secret_stays_as_it_is(fields: Obj, sign: str) -> None:
    container = {"env": [{"name": "A", "value": "pa$$word"}], "envFrom": [{"secretRef": {"name": "values"}}]}
    spec = planned(container | {"args": ["a$$b", "$(SIGNS)"]}, **fields).containers[0].spec
    assert (spec.env["A"], spec.args) == (f"pa{sign}word", (f"a{sign}b", SIGNS))


def test_a_members_kubelet_gets_the_same_meaning() -> None:
    assert words_of(["a$$b $$$(A)"], ["A"], as_kubelet=True) == ["a$$b $$$(A)"]


def test_a_variable_extends_one_of_a_secret_and_reads_the_request() -> None:
    request = {"name": "MEMORY", "valueFrom": {"resourceFieldRef": {"resource": "requests.memory"}}}
    container = {"env": [{"name": "SIGNS", "value": "$(SIGNS)!"}, request], "envFrom": [{"secretRef": {"name": "values"}}]}
    new, stored = (planned(container, **fields).containers[0].spec.env for fields in ({"podRules": {}}, dict[str, Obj]()))
    assert [(env["SIGNS"], env["MEMORY"]) for env in (new, stored)] == [(f"{SIGNS}!", "32"), ("$(SIGNS)!", "64")]


def test_a_probe_gets_the_written_values() -> None:
    container = {"env": [{"name": "A", "value": "a"}, NAME], "livenessProbe": {"exec": {"command": ["$(A)-$(NAME)-$$"]}}}
    assert planned(container, podRules={}).template["containers"][0]["livenessProbe"]["exec"]["command"] == ["a--$"]


@pytest.mark.parametrize(
    ("rules", "hostname"),
    [
        ({}, "w1-1-0"),
        ({"indexed": True}, "w1-0"),
        ({"hostname": "a", "subdomain": "b"}, "a"),
        ({"hostname": "a", "subdomain": "b", "setHostnameAsFQDN": True}, "a.b.shop.svc.cluster.local"),
    ],
)
def test_the_host_name_is_not_the_name_of_the_pod(rules: Obj, hostname: str) -> None:
    spec = planned({"env": [NAME]}, podRules=rules).containers[0].spec
    assert (spec.hostname, spec.env["HOSTNAME"], spec.env["NAME"]) == (hostname, hostname, "w1-1-0")


@pytest.mark.parametrize("rules", [{"subdomain": "a\nb"}, {"subdomain": "a" * 60, "setHostnameAsFQDN": True}, ["list"]])
def test_the_host_checks_the_names_again(rules: object) -> None:
    with pytest.raises(InvalidInput):
        planned({}, podRules=rules)


def test_a_folder_and_a_file_have_the_name_of_the_pod() -> None:
    mounts = [{"name": "logs", "mountPath": "/logs", "subPathExpr": "$(NAME)"}, {"name": "own", "mountPath": "/own"}]
    own = {"items": [{"path": "name", "fieldRef": {"fieldPath": "metadata.name"}}]}
    volumes = [{"name": "logs", "emptyDir": {}}, {"name": "own", "downwardAPI": own}]
    logs, files = planned({"env": [NAME], "volumeMounts": mounts}, volumes=volumes, podRules={}).volumes
    assert files.file_mode == 0o644
    assert (list(logs.parts), files.files) == (["w1-1-0"], {"name": b"w1-1-0"})
    for value in ("", "../up", "/etc", "$(status.podIP)"):
        with pytest.raises(InvalidInput):
            planned({"env": [{"name": "NAME", "value": value}], "volumeMounts": mounts}, volumes=volumes)


def test_files_have_requests_and_limits_and_never_the_size_of_a_members_machine() -> None:
    asked = {"limit": ("limits.memory", "main"), "request": ("requests.memory", "main"), "other": ("limits.memory", "absent")}
    items = [{"path": path, "resourceFieldRef": {"resource": what, "containerName": of}} for path, (what, of) in asked.items()]
    volumes, mounts = [{"name": "own", "downwardAPI": {"items": items}}], [{"name": "own", "mountPath": "/own"}]
    (volume,) = planned({"volumeMounts": mounts}, volumes=volumes, podRules={}).volumes
    assert (volume.files["limit"], volume.files["request"], volume.read_only) == (b"64", b"32", True)
    template = {"containers": [{"name": "main", "image": "app:1", "volumeMounts": mounts}], "volumes": volumes}
    (volume,) = plan_for_pod(replace(instance(), spec=in_place(template, {})), "n1").volumes
    assert int(volume.files["other"]) == ASSUMED.memory_bytes


@pytest.mark.skipif(os.geteuid() != 0, reason="only root gives files to any group")
@pytest.mark.parametrize(("rules", "mode", "group"), [({"podRules": {}}, 0o440, 1001), ({}, 0o400, 0)])
def test_the_fs_group_reads_a_secrets_files(tmp_path: Path, rules: Obj, mode: int, group: int) -> None:
    secret = {"files": {"usual": "a", "own": "b"}, "defaultMode": 0o400, "modes": {"own": 0o600}}
    template = {"volumes": [{"name": "keys", "secret": secret}], "securityContext": {"fsGroup": 1001}, **rules}
    volumes = Volumes(tmp_path, make_memory=lambda point, size: None)
    (volume,) = volumes_of(template, volumes.home("web")).values()
    volumes.prepare("web", [volume], 0)
    files = [(volume.source / name).stat() for name in ("usual", "own")]
    assert [(file.st_mode & 0o777, file.st_gid) for file in files] == [(mode, group), (mode | 0o200, group)]


@pytest.mark.looptime
async def test_a_rank_finds_its_full_name_and_no_neighbour_in_its_hosts_file(host: Host) -> None:
    rank = instance(network="bridge", podRules={"indexed": True, "subdomain": "ranks"})
    host.want(rank)
    await host.until(lambda: host.status().ready)
    host.want(rank, instance(2, network="bridge"))
    await host.until(lambda: host.status(2).ready)
    hosts, resolver, hostname = (mount.source.read_text() for mount in host.machine.records[host.id()].spec.mounts)
    assert hosts.endswith("ip6-allrouters\n10.0.0.2\tw1-0.ranks.shop.svc.cluster.local\tw1-0\n")
    assert resolver == "nameserver 10.0.0.1\nsearch shop.svc.cluster.local svc.cluster.local cluster.local\noptions ndots:5\n"
    assert hostname == "w1-0\n"
