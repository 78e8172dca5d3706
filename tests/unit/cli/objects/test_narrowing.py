"""A command that narrows access or sets a limit does so, or fails."""

import json
from collections.abc import AsyncIterator
from pathlib import Path

import pytest
import yaml

from tests.doubles.api import FakeNode, a_workload
from tests.doubles.manifests import a_claim, a_pod_owner
from tests.doubles.roles import Asker, a_binding, a_role, a_rule, asking
from tests.unit.cli.invocation import Veil
from tests.unit.features.gitops.memory_commit import build
from veil.api.kubernetes.as_written import LAST_APPLIED
from veil.base.types import Obj
from veil.client.kinds import CORE_NAMESPACES, KUBERNETES_POLICIES
from veil.errors import ManifestInvalid
from veil.features.gitops.fetch.working_tree import WorkingTree
from veil.model.manifest.validation.pod_security import ENFORCE
from veil.model.manifest.validation.validate import default, validate_object

READER = a_role("reader", a_rule("get", "secrets"))


@pytest.fixture
async def api(served: FakeNode, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[Asker]:
    (tmp_path / "files").mkdir()
    monkeypatch.chdir(tmp_path / "files")
    async with asking(served.socket) as asker:
        yield asker


def file_of(*objects: Obj) -> str:
    Path("all.yaml").write_text(yaml.safe_dump_all(objects))
    return "all.yaml"


async def reads(api: Asker) -> bool:
    return await api.can("eve", verb="get", resource="secrets", namespace="default")


@pytest.mark.parametrize("namespace", ["default", ""])
@pytest.mark.parametrize("left", [[{"kind": "User", "name": "ada"}], [{"kind": "ServiceAccount", "name": "app"}], [], None])
async def test_a_user_who_is_taken_out_loses_the_role(veil: Veil, api: Asker, namespace: str, left: object) -> None:
    await api.create(binding := a_binding("eve", "edit", namespace=namespace))
    file = file_of(binding | {"subjects": left})
    assert ((await veil("diff", "-f", file)).code, await reads(api)) == (1, True)
    assert (await veil("apply", "-f", file)).out.endswith("/eve configured\n")
    assert not await reads(api)
    assert (await veil("apply", "-f", file)).out.endswith("/eve unchanged\n")


async def test_a_role_is_narrowed_deleted_and_pruned(veil: Veil, api: Asker) -> None:
    binding = a_binding("eve", READER)
    for command, obj in ((["apply"], a_role("reader")), (["delete"], binding), (["apply", "--prune", "--all"], READER)):
        await veil("apply", "-f", file_of(binding, READER))
        assert await reads(api)
        assert ((await veil(*command, "-f", file_of(obj))).code, await reads(api)) == (0, False), command
    assert "subject: unknown field" in (await veil("apply", "-f", file_of(binding | {"subject": []}))).err


async def test_a_kustomization_has_roles_and_a_commit_with_them_is_refused(veil: Veil, api: Asker) -> None:
    Path("kustomization.yaml").write_text(f"namePrefix: a-\nresources: [{file_of(a_binding('eve', READER), READER)}]")
    assert ((await veil("apply", "-k", ".")).code, await reads(api)) == (0, True)
    with pytest.raises(ManifestInvalid, match="veil apply"):
        build(WorkingTree(Path.cwd()), "", needless=print)


async def test_the_roles_of_a_chart_are_left_out(veil: Veil, api: Asker) -> None:
    ran = await veil("apply", "-f", file_of(READER, a_binding("app", READER, kind="ServiceAccount", namespace="kube-system")))
    assert (ran.code, ran.out, ran.err.count("is left out")) == (0, "", 2)
    assert build(WorkingTree(Path.cwd()), "", needless=print) == []


async def test_what_kubectl_applied_goes_when_the_file_drops_it(veil: Veil, api: Asker, served: FakeNode) -> None:
    space: Obj = {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "shop"}}
    policy = space | {"apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy", "spec": {"podSelector": {}}}
    for resource, wide in (
        (CORE_NAMESPACES, space | {"metadata": {"name": "shop", "labels": {ENFORCE: "privileged"}}}),
        (KUBERNETES_POLICIES, policy | {"spec": {"podSelector": {}, "ingress": [{"ports": [{"port": 80}]}]}}),
    ):
        metadata = wide["metadata"] | {"annotations": {LAST_APPLIED: json.dumps(wide)}}
        assert await api.code("POST", resource.path("default"), wide | {"metadata": metadata}) == 201
    assert (await veil("apply", "-f", file_of(space, policy))).code == 0
    assert not served.store.get("Namespace", "", "shop")["metadata"].get("labels")
    assert not served.store.get("NetworkPolicy", "default", "shop")["spec"].get("ingress")


@pytest.mark.parametrize("size", ["0", "0Gi", "0.0"])
async def test_a_size_of_zero_is_refused_and_a_limit_of_zero_is_warned_of(veil: Veil, api: Asker, size: str) -> None:
    for obj in (a_claim(size=size), a_pod_owner("StatefulSet", data=size)):
        ran = await veil("apply", "-f", file_of(obj))
        assert (ran.code, "must be greater than zero" in ran.err) == (1, True)
    container: Obj = {"name": "a", "image": "a", "resources": {"limits": {"memory": size}}}
    container["env"] = [{"name": "NVIDIA_VISIBLE_DEVICES", "value": "all"}]
    template = {"containers": [container], "volumes": [{"name": "v", "emptyDir": {"sizeLimit": size}}]}
    ran = await veil("apply", "-f", file_of(a_workload(template=template)))
    assert (ran.err.count("means no limit"), "nvidia.com/gpu" in ran.err) == (2, True), ran.err


async def test_the_doctor_lists_what_is_stored_until_it_is_settled(veil: Veil, api: Asker, served: FakeNode) -> None:
    served.store.put(default(validate_object(a_claim(size="0"))))
    await veil("apply", "-f", file_of(a_workload(template=a_workload()["spec"]["template"] | {"hostPID": True})))
    listed = ("workload/hello (hostPID)", "persistentvolumeclaim/files")
    report = (await veil("doctor")).out
    assert [text in report for text in listed] == [True, True]
    await veil("label", "namespace/default", f"{ENFORCE}=privileged", "--overwrite")
    await veil("apply", "-f", file_of(a_claim()))
    report = (await veil("doctor")).out
    assert [text in report for text in listed] == [False, False]
