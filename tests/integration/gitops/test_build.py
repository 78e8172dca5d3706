"""A kustomization from the push to the objects, through the child process."""

import pytest

from tests.integration.gitops.git_servers import Work, workload
from veil.errors import ManifestInvalid
from veil.features.gitops.fetch.address import Remote
from veil.features.gitops.fetch.fetchd import BuildScope
from veil.features.gitops.fetch.remote import Ref, resolve
from veil.features.gitops.render.programs import RenderPrograms

WEB = """\
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec: {containers: [{name: main, image: "busybox:1.36"}]}
"""


async def test_a_kustomization_is_built_and_a_broken_one_is_told(work: Work, session, fetched) -> None:
    remote = Remote(url=f"file://{work.bare}")
    work.text("live/kustomization.yaml", "resources: [../base]\nimages: [{name: veil.dev/busybox, newTag: '2'}]\n")
    work.push(base__web="web")
    resolved = await resolve(remote, Ref(branch="main"), session=session)
    [built] = (await fetched(remote, resolved, scope=BuildScope(path="live", namespace="shop"))).objects
    assert (built.file, built.line, built.obj["metadata"]) == ("base/web.yaml", 1, {"name": "web", "namespace": "shop"})
    assert built.obj["spec"]["template"]["containers"][0]["image"] == "veil.dev/busybox:2"
    work.text("live/kustomization.yaml", "resources: [../base]\nvars: [{name: x}]\n")
    work.text("base/kustomization.yaml", "resources: [web.yaml]\n")
    work.text("base/web.yaml", workload("web").replace("kind", "   kind"))
    work.push()
    resolved = await resolve(remote, Ref(branch="main"), session=session)
    with pytest.raises(ManifestInvalid) as refused:
        await fetched(remote, resolved, scope=BuildScope(path="live"))
    places = [(error.file, error.line) for error in refused.value.errors]
    assert places == [("base/web.yaml", 2), ("live/kustomization.yaml", 2)]


async def test_kubernetes_own_kinds_are_built_and_needless_ones_counted(work: Work, session, fetched) -> None:
    remote = Remote(url=f"file://{work.bare}")
    work.text("live/kustomization.yaml", "resources: [web.yaml]\nnamePrefix: big-\n")
    work.text("live/web.yaml", f"{WEB}---\napiVersion: v1\nkind: ServiceAccount\nmetadata: {{name: web}}\n")
    work.push()
    resolved = await resolve(remote, Ref(branch="main"), session=session)
    answer = await fetched(remote, resolved, scope=BuildScope(path="live", namespace="shop"))
    [built] = answer.objects
    assert (built.obj["kind"], built.obj["metadata"]["name"], built.file) == ("Workload", "big-web", "live/web.yaml")
    place = "live/web.yaml" if RenderPrograms().has("kustomize") else "live/web.yaml:11"  # its output has no lines
    assert answer.left_out == [f"{place}: kind: ServiceAccount big-web is left out: containers get no token for an API"]
