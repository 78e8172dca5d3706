"""The real kubectl against a node's API over TLS: what users and GitOps tools do."""

import asyncio
import json
from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Any
from uuid import uuid4

import pytest
import yaml
from aiohttp import web

from tests.doubles.api import FakeNode, a_gitsource, a_node, a_workload, an_instance
from tests.doubles.calls import calls
from tests.doubles.lending import a_guest
from tests.waiting import until
from veil.base.identity import Identity, peer_id_text
from veil.base.types import SystemClock
from veil.errors import ChainUnavailable, ContainerFailed, Forbidden
from veil.model.manifest.claims import own_address
from veil.model.manifest.kubernetes.cronjobs import workload_for
from veil.model.rollout.instance import new_instance
from veil.model.wire.steering import place_of
from veil.node.instances.events import InstanceEvents
from veil.secrecy.objects import revisions
from veil.secrecy.objects.canonical import Admitted
from veil.secrecy.objects.claims.of_replicas import new_claim

Run = Callable[..., Awaitable[Any]]


def text(**spec: Any) -> str:
    return yaml.safe_dump(a_workload(**spec))


async def test_client_side_apply_patch_and_delete(served: FakeNode, kubectl: Run) -> None:
    assert (await kubectl("apply", "-f", "-", stdin=text())).out == "workload.veil.dev/hello created\n"
    assert (await kubectl("apply", "-f", "-", stdin=text())).out == "workload.veil.dev/hello unchanged\n"
    assert (await kubectl("apply", "-f", "-", stdin=text(replicas=3))).out == "workload.veil.dev/hello configured\n"
    listed = await kubectl("get", "workloads")
    assert listed.out.splitlines()[0].split() == ["NAME", "READY", "PLACED", "REASON", "AGE"]
    assert listed.out.splitlines()[1].split()[:2] == ["hello", "0/3"]
    await kubectl("patch", "wl", "hello", "--type=merge", "-p", '{"spec":{"replicas":5}}')
    operations = '[{"op":"replace","path":"/spec/replicas","value":6}]'
    await kubectl("patch", "wl", "hello", "--type=json", "-p", operations)
    await kubectl("label", "wl", "hello", "tier=front")
    shown = json.loads((await kubectl("get", "wl", "hello", "-o", "json")).out)
    assert (shown["spec"]["replicas"], shown["metadata"]["labels"]["tier"]) == (6, "front")
    anchored = [obj["metadata"] for obj in served.writer.applied]
    assert len(anchored) == 5
    assert (await kubectl("delete", "wl", "hello")).out == 'workload.veil.dev "hello" deleted\n'
    assert (await kubectl("get", "wl")).err == "No resources found in default namespace.\n"


async def test_the_last_applied_configuration_is_never_given_to_the_chain(served: FakeNode, kubectl: Run) -> None:
    await kubectl("apply", "-f", "-", stdin=text())
    live = served.store.get("Workload", "default", "hello")
    assert "kubectl.kubernetes.io/last-applied-configuration" in live["metadata"]["annotations"]
    assert "last-applied" not in json.dumps([obj["spec"] for obj in served.writer.applied])


async def test_server_side_apply_and_its_conflicts(served: FakeNode, kubectl: Run) -> None:
    applied = await kubectl("apply", "--server-side", "-f", "-", stdin=text())
    assert applied.out == "workload.veil.dev/hello serverside-applied\n"
    conflict = await kubectl("apply", "--server-side", "--field-manager=bob", "-f", "-", stdin=text(replicas=6))
    assert conflict.code == 1
    assert 'conflict with "kubectl"' in conflict.err
    assert ".spec.replicas" in conflict.err
    forced = ("apply", "--server-side", "--field-manager=bob", "--force-conflicts", "-f", "-")
    assert (await kubectl(*forced, stdin=text(replicas=6))).code == 0
    assert served.store.get("Workload", "default", "hello")["spec"]["replicas"] == 6


async def test_dry_run_diff_and_explain(served: FakeNode, kubectl: Run) -> None:
    assert "created (server dry run)" in (await kubectl("apply", "--dry-run=server", "-f", "-", stdin=text())).out
    assert served.writer.applied == []
    await kubectl("apply", "-f", "-", stdin=text())
    assert "+  replicas: 4" in (await kubectl("diff", "-f", "-", stdin=text(replicas=4))).out
    explained = (await kubectl("explain", "workload.spec.template.containers")).out
    assert "An OCI image reference" in explained
    assert "-required-" in explained


async def test_field_errors_are_printed_field_by_field(served: FakeNode, kubectl: Run) -> None:
    refused = await kubectl("apply", "-f", "-", stdin=text(replicas="x", repicas=1))
    assert refused.code == 1
    assert 'The Workload "hello" is invalid:' in refused.err
    assert "* spec.repicas: unknown field, did you mean replicas?" in refused.err
    assert '* spec.replicas: must be an integer, not "x"' in refused.err
    assert served.writer.applied == []
    warned = await kubectl("create", "--validate=warn", "-f", "-", stdin=text(repicas=1))
    assert 'Warning: unknown field "spec.repicas"' in warned.err


async def test_a_part_that_is_down_is_named(served: FakeNode, kubectl: Run) -> None:
    served.writer.faults.append(ChainUnavailable("no RPC endpoint answers", hint="start the chain"))
    refused = await kubectl("apply", "-f", "-", stdin=text())
    assert refused.code == 1
    assert "(ChainUnavailable)" in refused.err
    assert "no RPC endpoint answers (start the chain)" in refused.err


async def test_debug_copies_a_pod_in_the_general_profile(served: FakeNode, kubectl: Run) -> None:
    await kubectl("run", "one", "--image=busybox:1.36")
    copied = await kubectl("debug", "one", "--copy-to=copy", "--container=one", "--profile=general", "--", "sleep", "9")
    assert (copied.code, "(SYS_PTRACE) is ignored" in copied.err) == (0, True), copied.err
    template = served.store.get("Workload", "default", "copy")["spec"]["template"]
    assert (template["shareProcessNamespace"], template["containers"][0]["command"]) == (True, ["sleep", "9"])


async def test_pods_and_logs(served: FakeNode, kubectl: Run) -> None:
    await kubectl("apply", "-f", "-", stdin=text())
    served.store.put(
        an_instance(node="n1", containers=[{"name": "main", "address": "192.0.2.7"}], startedAt="2026-01-01T00:00:00Z")
    )
    served.logs.lines["hello-1-0"] = [b"one\n", b"two\n"]
    pods = (await kubectl("get", "pods", "-o", "wide")).out.splitlines()[1].split()
    assert (pods[:4], pods[-4:-2]) == (["hello-1-0", "1/1", "Running", "0"], ["192.0.2.7", "n1"])
    assert (await kubectl("logs", "hello-1-0")).out == "one\ntwo\n"
    assert (await kubectl("logs", "hello-1-0", "--tail=1", "--since=1m")).out == "two\n"
    following = asyncio.create_task(kubectl("logs", "-f", "hello-1-0"))
    await until(lambda: any(options.follow for _, options in served.logs.asked), every_s=0.02)
    served.logs.lines["hello-1-0"].append(b"three\n")
    served.logs.finished = True
    served.logs.more.set()
    assert (await following).out == "one\ntwo\nthree\n"


async def test_nodes_are_cordoned(served: FakeNode, kubectl: Run) -> None:
    served.store.put(a_node())
    assert (await kubectl("cordon", "node-1")).out == "node/node-1 cordoned\n"
    assert (await kubectl("cordon", "node-1")).out == "node/node-1 already cordoned\n"
    listed = (await kubectl("get", "nodes")).out.splitlines()
    assert listed[0].split() == ["NAME", "STATUS", "AGE", "VERSION"]
    assert listed[1].split()[:2] == ["node-1", "Ready,SchedulingDisabled"]
    assert (await kubectl("uncordon", "node-1")).out == "node/node-1 uncordoned\n"
    assert served.writer.cordoned == [("node-1", True), ("node-1", False)]
    assert (await kubectl("get", "nodes.veil.dev", "node-1", "-o", "jsonpath={.status.phase}")).out == "Active"
    described = await kubectl("describe", "node", "node-1")
    assert (described.code, "dedicated=gpu:NoSchedule" in described.out) == (0, True)


async def test_pods_of_a_node_are_found_and_a_drain_waits_for_all_that_is_there(served: FakeNode, kubectl: Run) -> None:
    await kubectl("apply", "-f", "-", stdin=text())
    served.store.put(a_node())
    instance = an_instance(node="node-1")
    instance["metadata"]["ownerReferences"] = new_instance(a_workload(), 1, 0)["metadata"]["ownerReferences"]
    served.store.put(instance)
    found = ("get", "pods", "-o", "name", "--field-selector")
    assert (await kubectl(*found, "spec.nodeName=node-1,status.phase=Running")).out == "pod/hello-1-0\n"
    assert (await kubectl(*found, "spec.nodeName=node-2")).out == ""
    assert "hello-1-0" in (await kubectl("describe", "node", "node-1")).out
    served.drainer.left.append([{"namespace": "other", "name": "theirs-1-0", "state": "Moving", "reason": ""}])
    drained = await kubectl("drain", "node-1")
    assert (drained.code, "theirs-1-0 (Moving)" in drained.err) == (0, True), drained
    assert drained.out.endswith("node/node-1 drained\n")
    assert served.drainer.asked[1:], "kubectl has asked again"


async def test_a_drain_waits_for_what_the_node_runs_and_does_not_show(served: FakeNode, kubectl: Run) -> None:
    """It has nothing of the namespaces whose home node it is."""
    served.store.put(a_node())
    served.store.put(a_node("node-2"))
    theirs = {"namespace": "other", "name": "theirs-1-0", "state": "Moving", "reason": ""}
    served.drainer.left = [[theirs]]
    listed = await kubectl("get", "pods", "-A", "--field-selector", "spec.nodeName=node-1")
    assert listed.out.splitlines()[1].split()[:2] == ["other", "theirs-1-0"], listed
    drained = await kubectl("drain", "node-1")
    assert (drained.code, "theirs-1-0 (Moving)" in drained.err) == (0, True), drained
    assert served.drainer.asked == ["node-1", "node-1"], "kubectl has asked again"
    elsewhere = await kubectl("drain", "node-2")
    assert (elsewhere.code, "ask node-2 itself" in elsewhere.err) == (1, True), elsewhere
    assert "node/node-2 drained" not in elsewhere.out


async def test_a_drain_of_an_empty_node_waits_for_its_validator(served: FakeNode, kubectl: Run) -> None:
    served.store.put(a_node())
    served.drainer.validator = [{"state": "Withdrawing", "reason": ""}, {"state": "Stays", "reason": "it is the last"}]
    assert (await kubectl("drain", "node-1", "--dry-run=server")).code == 0
    assert "leave out --pod-selector" in (await kubectl("drain", "node-1", "--pod-selector=app=web")).err
    assert served.drainer.asked == []
    drained = await kubectl("drain", "node-1")
    assert (drained.code, "validator (Withdrawing)" in drained.err, "it is the last" in drained.err) == (0, True, True), drained


async def test_a_drain_deletes_no_pods_where_it_cannot_cordon(served: FakeNode, kubectl: Run) -> None:
    """They would begin anew on the same node, and kubectl would call it drained."""
    await kubectl("apply", "-f", "-", stdin=text())
    served.store.put(a_node())
    instance = an_instance(node="node-1")
    instance["metadata"]["ownerReferences"] = new_instance(a_workload(), 1, 0)["metadata"]["ownerReferences"]
    served.store.put(instance)
    served.writer.faults.append(Forbidden("0x0a does not operate node-1"))
    served.drainer.faults.append(Forbidden("this is node-2, not node-1", hint="ask node-1 itself"))
    drained = await kubectl("drain", "node-1", "--timeout=5s")
    assert (drained.code, "ask node-1 itself" in drained.err, served.execs.restarted) == (1, True, []), drained


async def test_a_default_that_is_written_is_no_change(served: FakeNode, kubectl: Run) -> None:
    probe = {"httpGet": {"path": "/", "port": 80, "scheme": "HTTP"}, "timeoutSeconds": 1}
    written = yaml.safe_load(DEPLOYMENT)
    written["spec"]["template"]["spec"]["containers"][0] |= {
        "readinessProbe": probe,
        "ports": [{"containerPort": 80, "protocol": "TCP"}],
    }
    assert (await kubectl("apply", "-f", "-", stdin=yaml.safe_dump(written))).out == "deployment.apps/web created\n"
    assert (await kubectl("apply", "-f", "-", stdin=yaml.safe_dump(written))).out == "deployment.apps/web unchanged\n"
    assert (await kubectl("diff", "-f", "-", stdin=yaml.safe_dump(written))).code == 0


async def test_a_workload_that_writes_defaults_and_long_figures_is_unchanged(served: FakeNode, kubectl: Run) -> None:
    """Its lists are compared as a whole."""
    written = a_workload()
    written["spec"]["template"]["network"] = "bridge"
    written["spec"]["template"]["containers"][0] |= {
        "readinessProbe": {"httpGet": {"path": "/", "port": 80}},
        "ports": [{"containerPort": 80, "protocol": "TCP"}],
        "resources": {"requests": {"cpu": "0.25", "memory": "65536Ki"}},
    }
    stdin = yaml.safe_dump(written)
    made = await kubectl("apply", "-f", "-", stdin=stdin)
    assert made.out == "workload.veil.dev/hello created\n", made
    assert (await kubectl("apply", "-f", "-", stdin=stdin)).out == "workload.veil.dev/hello unchanged\n"
    assert (await kubectl("diff", "-f", "-", stdin=stdin)).code == 0
    removed = '[{"op":"remove","path":"/spec/template/containers/0/ports/0/protocol"}]'
    assert (await kubectl("patch", "wl", "hello", "--type=json", "-p", removed)).code == 0, "what is shown can be patched"
    assert len(served.writer.applied) == 1
    changed = yaml.safe_dump(written).replace("path: /", "path: /ready")
    assert (await kubectl("apply", "-f", "-", stdin=changed)).out == "workload.veil.dev/hello configured\n"
    assert served.store.get("Workload", "default", "hello")["spec"]["template"]["containers"][0]["readinessProbe"]["httpGet"] == {
        "path": "/ready",
        "port": 80,
    }


async def test_what_charts_bring_and_nothing_needs_is_taken_with_a_warning(served: FakeNode, kubectl: Run) -> None:
    budget = await kubectl("create", "pdb", "web", "--selector=app=web", "--min-available=1")
    assert (budget.code, served.store.get("PodDisruptionBudget", "default", "web")["spec"]["minAvailable"]) == (0, 1), budget
    made = await kubectl("create", "serviceaccount", "web")
    assert (made.out, "containers get no token" in made.err) == ("serviceaccount/web created\n", True), made
    for words in (
        ("role", "b", "--verb=get", "--resource=pods"),
        ("rolebinding", "b", "--role=b", "--serviceaccount=default:web"),
    ):
        assert (await kubectl("create", *words)).code == 0
    assert served.store.get("Role", "default", "b")["rules"] == [{"verbs": ["get"], "apiGroups": [""], "resources": ["pods"]}]
    role = yaml.safe_dump(
        {
            "apiVersion": "rbac.authorization.k8s.io/v1",
            "kind": "Role",
            "metadata": {"name": "a"},
            "rules": [{"apiGroups": [""], "resources": ["pods"], "verbs": ["get"]}],
        }
    )
    assert (await kubectl("apply", "-f", "-", stdin=role)).out == "role.rbac.authorization.k8s.io/a created\n"
    again = await kubectl("apply", "-f", "-", stdin=role)
    assert again[:2] == (0, "role.rbac.authorization.k8s.io/a unchanged\n"), again
    changed = await kubectl("apply", "-f", "-", stdin=role.replace("- get", "- list"))
    assert changed.out == "role.rbac.authorization.k8s.io/a configured\n", changed
    spec = {"minAvailable": 1, "selector": {"matchLabels": {"app": "web"}}}
    budget = {"apiVersion": "policy/v1", "kind": "PodDisruptionBudget", "metadata": {"name": "a"}, "spec": spec}
    for change, result in (({}, "created"), ({}, "unchanged"), ({"selector": {"matchLabels": {"b": "c"}}}, "configured")):
        applied = await kubectl("apply", "-f", "-", stdin=yaml.safe_dump({**budget, "spec": {**spec, **change}}))
        assert applied.out == f"poddisruptionbudget.policy/a {result}\n", applied
        assert "openapi" not in applied.err, "kubectl finds every field in the schema"
    assert served.store.get("PodDisruptionBudget", "default", "a")["spec"]["selector"] == {"matchLabels": {"b": "c"}}
    assert len(served.writer.applied) == 3, "only budgets go to the chain"
    assert (await kubectl("delete", "sa/web", "role/a", "role/b")).code == 0
    assert (await kubectl("get", "sa,roles,rolebindings", "-o", "name")).out == "rolebinding.rbac.authorization.k8s.io/b\n"


async def test_scale(served: FakeNode, kubectl: Run) -> None:
    await kubectl("apply", "-f", "-", stdin=text())
    assert (await kubectl("scale", "wl/hello", "--replicas=5")).out == "workload.veil.dev/hello scaled\n"
    assert served.store.get("Workload", "default", "hello")["spec"]["replicas"] == 5
    assert (await kubectl("scale", "wl/hello", "--current-replicas=5", "--replicas=0")).code == 0
    refused = await kubectl("scale", "wl/hello", "--current-replicas=5", "--replicas=1")
    assert (refused.code, served.store.get("Workload", "default", "hello")["spec"]["replicas"]) == (1, 0)
    shown = json.loads((await kubectl("get", "wl/hello", "--subresource=scale", "-o", "json")).out)
    assert (shown["kind"], shown["spec"]) == ("Scale", {"replicas": 0})


async def test_exec(served: FakeNode, kubectl: Run) -> None:
    await kubectl("apply", "-f", "-", stdin=text())
    served.store.put(an_instance(node="n1"))
    ran = await kubectl("exec", "-i", "hello-1-0", "-c", "main", "--", "tr", "a-z", "A-Z", stdin="one\ntwo\n")
    assert (ran.code, ran.out) == (7, "ONE\nTWO\n")
    assert served.execs.opened[0][:4] == ("hello-1-0", "main", ("tr", "a-z", "A-Z"), False)
    assert served.execs.opened[0][4].closed
    served.execs.faults.append(ContainerFailed("sh does not start", hint="check the command"))
    refused = await kubectl("exec", "hello-1-0", "--", "sh")
    assert (refused.code, "sh does not start" in refused.err) == (1, True)


async def test_what_is_not_served_is_refused_with_the_way_out(served: FakeNode, kubectl: Run) -> None:
    await kubectl("apply", "-f", "-", stdin=DEPLOYMENT)
    served.store.put(an_instance("web-1-0", node="n1"))
    attached = await kubectl("attach", "-i", "web-1-0")
    assert (attached.code, "`kubectl exec -it POD -- sh`" in attached.err) == (1, True), attached
    assert "users" in (await kubectl("auth", "whoami")).out
    made = await kubectl("run", "web", "--image=nginx")
    assert (made.code, "all kinds that are Workloads share their names" in made.err) == (1, True), made


async def test_attach_shows_what_is_said_from_now_on(served: FakeNode, kubectl: Run) -> None:
    await kubectl("apply", "-f", "-", stdin=DEPLOYMENT)
    served.store.put(an_instance("web-1-0", node="n1"))
    served.logs.lines["web-1-0"] = [b"before\n"]
    attached = asyncio.create_task(kubectl("attach", "web-1-0"))
    while not served.logs.asked:
        await asyncio.sleep(0.02)
    served.logs.lines["web-1-0"].append(b"after\n")
    served.logs.finished = True
    served.logs.more.set()
    assert (await attached)[:2] == (0, "after\n"), await attached


async def test_a_deleted_pod_begins_anew(served: FakeNode, kubectl: Run) -> None:
    await kubectl("apply", "-f", "-", stdin=DEPLOYMENT)
    served.store.put(an_instance("web-1-0", node="n1"))
    deleted = asyncio.create_task(kubectl("delete", "pod", "web-1-0"))
    while not served.execs.restarted:
        await asyncio.sleep(0.02)
    await asyncio.sleep(0.5)
    assert not deleted.done(), "kubectl waits for the old one's end"
    await served.execs.restarted[0][2].end_input()
    assert (await deleted).out.startswith('pod "web-1-0" deleted'), await deleted
    assert (await kubectl("get", "pods", "-o", "name")).out == "pod/web-1-0\n"


async def test_events(served: FakeNode, kubectl: Run) -> None:
    shown = served.store.put(an_instance())
    told = InstanceEvents(served.store, SystemClock())
    told.note_change(shown, {}, {"phase": "Creating", "reason": "ImagePullBackOff", "message": "no such image"})
    listed = (await kubectl("get", "events")).out.splitlines()
    assert listed[0].split() == ["NAME", "LAST", "SEEN", "TYPE", "REASON", "OBJECT", "MESSAGE"]
    assert listed[1].split()[2:5] == ["Warning", "ImagePullBackOff", "hello-1-0"]
    found = await kubectl("events", "--for", "pod/hello-1-0")
    assert "ImagePullBackOff" in found.out, found
    described = (await kubectl("describe", "pod", "hello-1-0")).out
    assert "ImagePullBackOff" in described.partition("Events:")[2]
    assert "no such image" in described
    assert (await kubectl("delete", "events", "--all")).code == 1


async def test_a_watch_shows_changes_as_they_come(served: FakeNode, kubectl: Run, monkeypatch: pytest.MonkeyPatch) -> None:
    begun, written = calls(monkeypatch, served.store, "watch"), calls(monkeypatch, web.StreamResponse, "write")
    await kubectl("apply", "-f", "-", stdin=text())
    watching = asyncio.create_task(kubectl("get", "wl", "-w"))
    await until(lambda: begun)
    live = served.store.get("Workload", "default", "hello")
    served.store.put({**live, "status": {"readyReplicas": 2}})
    served.store.delete("Workload", "default", "hello")
    await until(lambda: "DELETED" in str(written))
    await served.server.close()
    ready = [line.split()[1] for line in (await watching).out.splitlines()[1:]]
    assert ready == ["0/2", "2/2", "2/2"]


async def test_namespaces_and_rights(served: FakeNode, kubectl: Run) -> None:
    assert (await kubectl("create", "namespace", "team")).out == "namespace/team created\n"
    assert (await kubectl("label", "ns", "team", "a=b")).code == 0
    assert served.writer.applied[-1]["metadata"]["labels"] == {"a": "b"}
    names = [line.split()[0] for line in (await kubectl("get", "ns", "--no-headers")).out.splitlines()]
    assert names == ["default", "team"]
    assert (await kubectl("auth", "can-i", "create", "workloads")).out == "yes\n"
    assert (await kubectl("auth", "can-i", "create", "instances")).code == 1
    rules = {line.split()[0]: line for line in (await kubectl("auth", "can-i", "--list")).out.splitlines()}
    assert "create" in rules["workloads.veil.dev"]
    assert "create" not in rules["instances.veil.dev"]
    assert (await kubectl("delete", "ns", "team")).code == 0


async def test_sources_are_followed_and_their_tokens_kept(served: FakeNode, kubectl: Run) -> None:
    source = yaml.safe_dump(a_gitsource(credentials={"token": "s3cr3t"}))
    assert (await kubectl("apply", "-f", "-", stdin=source)).out == "gitsource.veil.dev/shop created\n"
    listed = await kubectl("get", "gitsources")
    assert listed.out.splitlines()[0].split() == ["NAME", "URL", "REF", "READY", "REASON", "APPLIED", "AGE"]
    assert listed.out.splitlines()[1].split()[:3] == ["shop", "https://git.example.org/team/shop.git", "main"]
    shown = await kubectl("get", "gs", "shop", "-o", "yaml")
    assert ("token: '***'" in shown.out, "s3cr3t" in shown.out) == (True, False)
    assert (await kubectl("apply", "-f", "-", stdin=shown.out)).code == 0
    assert served.store.get("GitSource", "default", "shop")["spec"]["credentials"] == {"token": "s3cr3t"}


async def test_kubectl_waits_for_conditions(served: FakeNode, kubectl: Run, monkeypatch: pytest.MonkeyPatch) -> None:
    begun = calls(monkeypatch, served.store, "watch")
    await kubectl("apply", "-f", "-", stdin=text())
    waiting = asyncio.create_task(kubectl("wait", "wl/hello", "--for=condition=Available", "--timeout=20s"))
    await until(lambda: begun)
    live = served.store.get("Workload", "default", "hello")
    served.store.put({**live, "status": {"conditions": [{"type": "Available", "status": "True"}]}})
    assert (await waiting).out == "workload.veil.dev/hello condition met\n"


async def test_a_wrong_token_and_a_wrong_certificate_are_refused(
    served: FakeNode, kubectl: Run, kubeconfig: Path, tmp_path: Path
) -> None:
    document = yaml.safe_load(kubeconfig.read_text())
    document["users"][0]["user"]["token"] = "x" * 64
    kubeconfig.write_text(yaml.safe_dump(document))
    assert "You must be logged in to the server" in (await kubectl("get", "wl")).err
    del document["clusters"][0]["cluster"]["certificate-authority-data"]
    kubeconfig.write_text(yaml.safe_dump(document))
    assert "certificate" in (await kubectl("get", "wl")).err


@pytest.mark.parametrize("path", ["/healthz", "/readyz?verbose", "/version/", "/openapi/v3", "/api", "/apis"])
async def test_documents_can_be_read_raw(kubectl: Run, path: str) -> None:
    assert (await kubectl("get", "--raw", path)).code == 0


DEPLOYMENT = """
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, labels: {app: web}}
spec:
  replicas: 2
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      serviceAccountName: web
      containers:
      - {name: nginx, image: "nginx:1.25", ports: [{containerPort: 80}], env: [{name: A, value: "1"}]}
      - {name: log, image: busybox}
"""


async def test_a_deployment_is_a_workload(served: FakeNode, kubectl: Run) -> None:
    assert (await kubectl("apply", "-f", "-", stdin=DEPLOYMENT)).out == "deployment.apps/web created\n"
    assert (await kubectl("apply", "-f", "-", stdin=DEPLOYMENT)).out == "deployment.apps/web unchanged\n"
    workload = served.store.get("Workload", "default", "web")
    assert [one["image"] for one in workload["spec"]["template"]["containers"]] == ["nginx:1.25", "busybox"]
    assert workload["spec"]["confidential"], "whoever writes a Deployment does not expect its variables to be published"
    for change in (
        ("set", "image", "deploy/web", "nginx=nginx:1.26"),
        ("set", "env", "deploy/web", "-c", "log", "B=2"),
        ("scale", "deploy/web", "--replicas=3"),
        ("rollout", "restart", "deploy/web"),
    ):
        done = await kubectl(*change)
        assert done.code == 0, done
    spec = served.store.get("Workload", "default", "web")["spec"]
    nginx, log = spec["template"]["containers"]
    assert (spec["replicas"], nginx["image"], nginx["env"], log["env"]) == (
        3,
        "nginx:1.26",
        [{"name": "A", "value": "1"}],
        [{"name": "B", "value": "2"}],
    )
    assert "kubectl.kubernetes.io/restartedAt" in spec["template"]["metadata"]["annotations"]
    one = DEPLOYMENT.replace("      - {name: log, image: busybox}\n", "")
    assert (await kubectl("apply", "-f", "-", stdin=one)).out == "deployment.apps/web configured\n"
    left = served.store.get("Workload", "default", "web")["spec"]["template"]["containers"]
    assert [container["name"] for container in left] == ["nginx"], "a container that is no longer applied goes away"
    assert (await kubectl("delete", "deploy", "web")).out == 'deployment.apps "web" deleted\n'
    assert served.store.find("Workload", "default", "web") is None


async def test_rollout_status_and_logs_of_a_deployment(served: FakeNode, kubectl: Run) -> None:
    await kubectl("apply", "-f", "-", stdin=DEPLOYMENT)
    live = served.store.get("Workload", "default", "web")
    counts = {"observedGeneration": 1, "replicas": 2, "updatedReplicas": 2, "readyReplicas": 1}
    served.store.put({**live, "status": counts})
    waiting = await kubectl("rollout", "status", "deploy/web", "--timeout=1s")
    assert (waiting.code, "1 of 2 updated replicas are available" in waiting.out) == (1, True), waiting
    served.store.put({**served.store.get("Workload", "default", "web"), "status": {**counts, "readyReplicas": 2}})
    assert "successfully rolled out" in (await kubectl("rollout", "status", "deploy/web", "--timeout=9s")).out
    listed = (await kubectl("get", "deploy")).out.splitlines()
    assert listed[0].split() == ["NAME", "READY", "UP-TO-DATE", "AVAILABLE", "AGE"]
    assert listed[1].split()[:4] == ["web", "2/2", "2", "2"]
    served.store.put(an_instance("web-1-0"))
    served.logs.lines["web-1-0"] = [b"one\n"]
    assert (await kubectl("get", "pods", "-l", "app=web", "-o", "name")).out == "pod/web-1-0\n"
    logged = await kubectl("logs", "deploy/web", "-c", "nginx")
    assert logged.out == "one\n", logged
    assert "app=web" in (await kubectl("describe", "deploy", "web")).out


async def test_errors_of_a_deployment_name_its_own_fields(served: FakeNode, kubectl: Run) -> None:
    refused = await kubectl("apply", "-f", "-", stdin=DEPLOYMENT.replace("image: busybox", "image: Busy Box"))
    assert "spec.template.spec.containers[1].image" in refused.err, refused
    assert served.store.find("Workload", "default", "web") is None


async def test_a_deployment_goes_back_to_what_it_was(served: FakeNode, kubectl: Run) -> None:
    for image in ("nginx:1.25", "nginx:1.26"):
        await kubectl("apply", "-f", "-", stdin=DEPLOYMENT.replace("nginx:1.25", image))
        revisions.keep(served.store, served.store.get("Workload", "default", "web"))
    told = (await kubectl("rollout", "history", "deploy/web")).out.split()
    assert told[-4:] == ["1", "<none>", "2", "<none>"], told
    assert "nginx:1.25" in (await kubectl("rollout", "history", "deploy/web", "--revision=1")).out
    undone = await kubectl("rollout", "undo", "deploy/web")
    assert undone.out == "deployment.apps/web rolled back\n", undone
    live = served.store.get("Workload", "default", "web")["spec"]
    assert (live["template"]["containers"][0]["image"], live["confidential"]) == ("nginx:1.25", True)


async def test_a_statefulset_goes_back_to_what_it_was(served: FakeNode, kubectl: Run) -> None:
    for image in ("postgres:16", "postgres:17"):
        await kubectl("apply", "-f", "-", stdin=STATEFULSET.replace("postgres:17", image))
        revisions.keep(served.store, served.store.get("Workload", "default", "db"))
    before = served.store.get("Workload", "default", "db")["spec"]
    told = (await kubectl("rollout", "history", "sts/db")).out.split()
    assert told[-4:] == ["1", "<none>", "2", "<none>"], told
    assert "postgres:16" in (await kubectl("rollout", "history", "sts/db", "--revision=1")).out
    undone = await kubectl("rollout", "undo", "sts/db")
    assert undone.out == "statefulset.apps/db rolled back\n", undone
    live = served.store.get("Workload", "default", "db")["spec"]
    assert live["template"]["containers"][0]["image"] == "postgres:16"
    live["template"]["containers"][0]["image"] = "postgres:17"
    assert live == before


async def test_config_maps_and_secrets(served: FakeNode, kubectl: Run, tmp_path: Path) -> None:
    (tmp_path / "nginx.conf").write_text("worker_processes 1;\n")
    made = await kubectl("create", "configmap", "web.conf", f"--from-file={tmp_path}/nginx.conf", "--from-literal=A=1")
    assert made.out == "configmap/web.conf created\n", made
    assert (await kubectl("create", "secret", "generic", "login", "--from-literal=password=hunter2")).code == 0
    assert served.store.get("Secret", "default", "login")["spec"]["data"] == {"password": "aHVudGVyMg=="}
    assert [obj["apiVersion"] for obj in (served.store.list("ConfigMap"))] == ["veil.dev/v1alpha1"]
    shown = json.loads((await kubectl("get", "cm", "web.conf", "-o", "json")).out)
    assert (shown["apiVersion"], shown["data"]) == ("v1", {"nginx.conf": "worker_processes 1;\n", "A": "1"})
    assert [line.split()[:3] for line in (await kubectl("get", "secrets")).out.splitlines()] == [
        ["NAME", "TYPE", "DATA"],
        ["login", "Opaque", "1"],
    ]
    assert (await kubectl("patch", "cm", "web.conf", "-p", '{"data": {"A": null, "B": "2"}}')).code == 0
    assert (await kubectl("patch", "secret", "login", "-p", '{"stringData": {"password": "other"}}')).code == 0
    assert served.store.get("ConfigMap", "default", "web.conf")["spec"]["data"] == {
        "nginx.conf": "worker_processes 1;\n",
        "B": "2",
    }
    assert served.store.get("Secret", "default", "login")["spec"]["data"] == {"password": "b3RoZXI="}
    described = (await kubectl("describe", "secret", "login")).out
    assert "5 bytes" in described
    assert "b3RoZXI" not in described
    text = yaml.safe_dump(
        {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "fixed"}, "data": {"a": "1"}, "immutable": True}
    )
    assert (await kubectl("apply", "-f", "-", stdin=text)).out == "configmap/fixed created\n"
    assert (await kubectl("apply", "-f", "-", stdin=text)).out == "configmap/fixed unchanged\n"
    refused = await kubectl("apply", "-f", "-", stdin=text.replace("'1'", "'2'"))
    assert (refused.code, "immutable" in refused.err) == (1, True)
    assert (await kubectl("delete", "cm,secrets", "--all")).code == 0
    assert not served.store.list("ConfigMap")


async def test_create_deployment(served: FakeNode, kubectl: Run) -> None:
    made = await kubectl(
        "create", "deployment", "web", "--image=nginx:1.25", "--replicas=2", "--port=80", "--", "nginx", "-g", "x"
    )
    assert made.out == "deployment.apps/web created\n", made
    spec = served.store.get("Workload", "default", "web")["spec"]
    (container,) = spec["template"]["containers"]
    assert (spec["replicas"], container) == (
        2,
        {"name": "nginx", "image": "nginx:1.25", "command": ["nginx", "-g", "x"], "ports": [{"containerPort": 80}]},
    )


JOB = """
apiVersion: batch/v1
kind: Job
metadata: {name: migrate}
spec:
  completions: 2
  parallelism: 1
  template:
    metadata: {labels: {app: shop}}
    spec:
      restartPolicy: Never
      containers:
      - {name: migrate, image: "shop:1", command: [migrate]}
"""


async def test_a_job_is_a_workload_that_ends(served: FakeNode, kubectl: Run) -> None:
    assert (await kubectl("apply", "-f", "-", stdin=JOB)).out == "job.batch/migrate created\n"
    assert (await kubectl("apply", "-f", "-", stdin=JOB)).out == "job.batch/migrate unchanged\n"
    await kubectl("apply", "-f", "-", stdin=DEPLOYMENT)
    named = [(await kubectl("get", kind, "-o", "name")).out for kind in ("jobs", "deployments", "workloads")]
    assert named == ["job.batch/migrate\n", "deployment.apps/web\n", "workload.veil.dev/migrate\nworkload.veil.dev/web\n"]
    waiting = asyncio.create_task(kubectl("wait", "--for=condition=complete", "job/migrate", "--timeout=10s"))
    for replica in range(2):
        served.store.put(an_instance(f"migrate-1-{replica}", "Succeeded"))
    served.logs.lines["migrate-1-0"] = [b"done\n"]
    live = served.store.get("Workload", "default", "migrate")
    served.store.put({**live, "status": {"succeeded": 2, "conditions": [{"type": "Complete", "status": "True"}]}})
    assert (await waiting).out == "job.batch/migrate condition met\n"
    listed = (await kubectl("get", "jobs")).out.splitlines()
    assert listed[0].split() == ["NAME", "STATUS", "COMPLETIONS", "DURATION", "AGE"]
    assert listed[1].split()[:3] == ["migrate", "Complete", "2/2"]
    assert (await kubectl("get", "pods", "-l", "job-name=migrate", "-o", "name")).out == "pod/migrate-1-0\npod/migrate-1-1\n"
    assert "done\n" in (await kubectl("logs", "job/migrate")).out
    assert "Completions:" in (await kubectl("describe", "job", "migrate")).out
    refused = await kubectl("create", "-f", "-", stdin=DEPLOYMENT.replace("name: web,", "name: migrate,"))
    assert "already exists" in refused.err
    assert (await kubectl("delete", "job", "migrate")).out == 'job.batch "migrate" deleted\n'
    assert [one["metadata"]["name"] for one in served.store.list("Workload")] == ["web"]


async def test_create_job(served: FakeNode, kubectl: Run) -> None:
    made = await kubectl("create", "job", "hello", "--image=busybox", "--", "echo", "hello")
    assert made.out == "job.batch/hello created\n", made
    spec = served.store.get("Workload", "default", "hello")["spec"]
    template = spec["template"]
    assert (spec["replicas"], spec["parallelism"], template["restartPolicy"], template["backoffLimit"]) == (1, 1, "Never", 6)
    assert template["containers"] == [{"name": "hello", "image": "busybox", "command": ["echo", "hello"]}]


async def test_a_rollout_is_paused_and_goes_on(served: FakeNode, kubectl: Run) -> None:
    await kubectl("apply", "-f", "-", stdin=DEPLOYMENT)
    assert (await kubectl("rollout", "pause", "deploy/web")).out == "deployment.apps/web paused\n"
    assert served.store.get("Workload", "default", "web")["spec"]["paused"]
    assert (await kubectl("rollout", "resume", "deploy/web")).out == "deployment.apps/web resumed\n"
    assert not served.store.get("Workload", "default", "web")["spec"].get("paused")


CRONJOB = """
apiVersion: batch/v1
kind: CronJob
metadata: {name: backup}
spec:
  schedule: "30 2 * * *"
  jobTemplate:
    spec:
      ttlSecondsAfterFinished: 60
      template:
        metadata: {labels: {app: backup}}
        spec:
          restartPolicy: OnFailure
          terminationGracePeriodSeconds: 0
          nodeSelector: {disk: ssd}
          securityContext: {runAsUser: 0, supplementalGroups: [7]}
          volumes:
          - {name: out, emptyDir: {sizeLimit: 1Gi}}
          - {name: login, secret: {secretName: db, items: [{key: a, path: b}]}}
          containers:
          - name: dump
            image: postgres:17
            args: [pg_dump]
            ports: [{containerPort: 80, name: web}]
            env:
            - {name: A, value: "1"}
            - {name: B, valueFrom: {secretKeyRef: {name: db, key: password}}}
            envFrom: [{configMapRef: {name: settings}}]
            resources: {requests: {cpu: 100m, memory: 64Mi}}
            livenessProbe: {httpGet: {path: /healthz, port: web}, periodSeconds: 5}
            volumeMounts: [{name: out, mountPath: /out}, {name: login, mountPath: /login, readOnly: true}]
            securityContext: {readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
"""


async def test_cronjobs(served: FakeNode, kubectl: Run) -> None:
    assert (await kubectl("apply", "-f", "-", stdin=CRONJOB)).out == "cronjob.batch/backup created\n"
    assert (await kubectl("apply", "-f", "-", stdin=CRONJOB)).out == "cronjob.batch/backup unchanged\n"
    assert [obj["apiVersion"] for obj in served.store.list("CronJob")] == ["veil.dev/v1alpha1"]
    listed = (await kubectl("get", "cronjobs")).out.splitlines()
    assert listed[0].split() == ["NAME", "SCHEDULE", "TIMEZONE", "SUSPEND", "ACTIVE", "LAST", "SCHEDULE", "AGE"]
    assert (await kubectl("patch", "cronjob", "backup", "-p", '{"spec": {"suspend": true}}')).code == 0
    assert served.store.get("CronJob", "default", "backup")["spec"]["suspend"] is True
    assert "30 2 * * *" in (await kubectl("describe", "cronjob", "backup")).out
    made = await kubectl("create", "job", "by-hand", "--from=cronjob/backup")
    assert made.out == "job.batch/by-hand created\n", made
    by_hand, run = served.store.get("Workload", "default", "by-hand")["spec"], served.store.get("CronJob", "default", "backup")
    assert by_hand == Admitted.of(workload_for(run, "by-hand")).spec, "nothing of the template got lost"
    cron = await kubectl("create", "cronjob", "tick", "--image=busybox", "--schedule=*/5 * * * *", "--", "date")
    assert cron.out == "cronjob.batch/tick created\n", cron
    assert (await kubectl("delete", "cronjob", "backup", "tick")).code == 0


async def test_a_template_comes_whole_as_protobuf(served: FakeNode, kubectl: Run) -> None:
    await kubectl("apply", "-f", "-", stdin=CRONJOB)
    live = served.store.get("CronJob", "default", "backup")
    live["spec"]["workload"]["spec"]["template"]["hostname"] = "db"
    served.store.put(live)
    made = await kubectl("create", "job", "by-hand", "--from=cronjob/backup")
    assert made.code == 0, made
    assert served.store.get("Workload", "default", "by-hand")["spec"]["template"]["podRules"] == {"hostname": "db"}


@pytest.mark.parametrize(("subject", "groups"), [("--user=reader", ()), ("--group=viewers", ("--as-group=viewers",))])
async def test_acting_as_another_user_has_that_user_s_roles(
    served: FakeNode, kubectl: Run, subject: str, groups: tuple[str, ...]
) -> None:
    other = ("--as=reader", *groups)
    assert (await kubectl("create", "configmap", "kept")).code == 0
    assert await kubectl("create", "rolebinding", "a", "--clusterrole=view", subject) == (
        0,
        "rolebinding.rbac.authorization.k8s.io/a created\n",
        "",
    )
    for words in (("delete", "configmap", "kept"), ("get", "secrets"), ("get", "namespaces"), ("auth", "can-i", "get", "nodes")):
        refused = await kubectl(*other, *words)
        assert (refused.code, 'User "reader" cannot' in refused.err + refused.out) == (1, True), refused
    assert (await kubectl(*other, "get", "configmaps", "-o", "name")).out == "configmap/kept\n"
    assert (await kubectl(*other, "auth", "can-i", "get", "pods")).out == "yes\n"
    assert "reader" in (await kubectl(*other, "auth", "whoami")).out


DAEMONSET = """
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: agent}
spec:
  selector: {matchLabels: {app: agent}}
  template:
    metadata: {labels: {app: agent}}
    spec:
      tolerations: [{operator: Exists}]
      containers:
      - {name: agent, image: "agent:1", ports: [{containerPort: 9100, hostPort: 9100}]}
"""


async def test_a_daemonset_is_a_workload_on_every_node(served: FakeNode, kubectl: Run) -> None:
    assert (await kubectl("apply", "-f", "-", stdin=DAEMONSET)).out == "daemonset.apps/agent created\n"
    live = served.store.get("Workload", "default", "agent")
    assert (live["spec"]["everyNode"], live["spec"]["strategy"]["maxSurge"]) == (True, 0)
    counts = {"observedGeneration": 1, "replicas": 3, "updatedReplicas": 3, "readyReplicas": 3}
    served.store.put({**live, "spec": {**live["spec"], "replicas": 3}, "status": counts})
    assert (await kubectl("apply", "-f", "-", stdin=DAEMONSET)).out == "daemonset.apps/agent unchanged\n"
    assert (await kubectl("set", "image", "ds/agent", "agent=agent:2")).code == 0
    assert served.store.get("Workload", "default", "agent")["spec"]["replicas"] == 3, "a home node counts them"
    listed = (await kubectl("get", "ds")).out.splitlines()
    assert listed[0].split() == ["NAME", "DESIRED", "CURRENT", "READY", "UP-TO-DATE", "AVAILABLE", "NODE", "SELECTOR", "AGE"]
    assert listed[1].split()[:6] == ["agent", "3", "3", "3", "3", "3"]
    assert (await kubectl("get", "deployments", "-o", "name")).out == ""
    assert "runs one replica on each node" in (await kubectl("scale", "workload", "agent", "--replicas=5")).err
    assert (await kubectl("delete", "ds", "agent")).out == 'daemonset.apps "agent" deleted\n'


STATEFULSET = """
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db}
spec:
  serviceName: db
  replicas: 2
  selector: {matchLabels: {app: db}}
  updateStrategy: {type: RollingUpdate}
  template:
    metadata: {labels: {app: db}}
    spec:
      containers:
      - name: postgres
        image: postgres:17
        volumeMounts: [{name: data, mountPath: /var/lib/postgresql/data}]
  volumeClaimTemplates:
  - metadata: {name: data}
    spec:
      accessModes: [ReadWriteOnce]
      resources: {requests: {storage: 10Gi}}
"""


CLAIM = """
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
"""


async def test_a_statefulset_is_a_workload_whose_replicas_have_numbers(served: FakeNode, kubectl: Run) -> None:
    made = await kubectl("apply", "-f", "-", stdin=STATEFULSET)
    assert (made.out, made.err) == ("statefulset.apps/db created\n", ""), made
    assert (await kubectl("apply", "-f", "-", stdin=STATEFULSET)).out == "statefulset.apps/db unchanged\n"
    spec = served.store.get("Workload", "default", "db")["spec"]
    assert (spec["ordered"], spec["template"]["volumes"]) == (True, [{"name": "data", "claim": {"size": "10Gi"}}])
    assert (await kubectl("scale", "sts", "db", "--replicas=3")).code == 0
    live = served.store.get("Workload", "default", "db")
    counts = {"observedGeneration": 2, "replicas": 3, "updatedReplicas": 3, "readyReplicas": 3}
    served.store.put({**live, "status": counts})
    assert "roll out complete" in (await kubectl("rollout", "status", "sts/db", "--timeout=9s")).out
    assert (await kubectl("get", "sts")).out.splitlines()[1].split()[:2] == ["db", "3/3"]
    served.store.put(an_instance("db-1-0"))
    served.logs.lines["db-1-0"] = [b"ready\n"]
    assert (await kubectl("logs", "db-0")).out == "ready\n"
    waited = await kubectl("wait", "--for=condition=ready", "pod/db-0", "--timeout=9s")
    assert (waited.code, "condition met" in waited.out) == (0, True), waited
    served.store.put(an_instance("db-1-1", phase="Creating"))
    waiting = asyncio.create_task(kubectl("wait", "--for=condition=ready", "pod/db-1", "--timeout=9s"))
    await asyncio.wait([waiting], timeout=1)
    served.store.put(an_instance("db-1-1"))
    assert (await waiting).code == 0
    node, peer = a_node(), Identity.generate().peer_id
    served.store.put({**node, "status": {**node["status"], "peerID": peer_id_text(peer)}})
    for replica, place in enumerate((place_of(peer), "")):
        made = new_claim(live, own_address(live, "data", replica), served.store)
        served.store.put({**made, "metadata": made["metadata"] | {"uid": str(uuid4())}, "status": {"data": [place]}})
    shown = [line.split() for line in (await kubectl("get", "pvc", "-o", "wide")).out.splitlines()]
    assert (shown[1][:5], shown[1][-1]) == (["data-db-0", "Bound", "10Gi", "RWO", "local"], node["metadata"]["name"])
    assert shown[2][:2] == ["data-db-1", "Pending"]
    described = (await kubectl("describe", "pvc", "data-db-0")).out
    assert "Used By:       db-1-0\n" in described, described
    assert (await kubectl("delete", "sts", "db")).out == 'statefulset.apps "db" deleted\n'
    assert (await kubectl("delete", "pvc", "data-db-0")).out == 'persistentvolumeclaim "data-db-0" deleted\n'


async def test_a_claim_of_ones_own(served: FakeNode, kubectl: Run) -> None:
    made = await kubectl("apply", "-f", "-", stdin=CLAIM)
    assert (made.out, made.err) == ("persistentvolumeclaim/data created\n", "")
    assert (await kubectl("apply", "-f", "-", stdin=CLAIM)).out == "persistentvolumeclaim/data unchanged\n"
    shown = await kubectl("get", "pvc")
    assert (shown.out.splitlines()[1].split()[:2], shown.err) == (["data", "Pending"], "")
    assert (await kubectl("delete", "pvc", "data")).out == 'persistentvolumeclaim "data" deleted\n'


async def test_a_lender_reads_a_guest_and_gets_no_shell(kubectl: Run, served: FakeNode) -> None:
    served.store.put(a_guest("train", "lab", "default"))
    served.logs.lines["train-1-0"] = [b"epoch 1\n"]
    assert (await kubectl("logs", "train-1-0", "-c", "fit")).out == "epoch 1\n"
    assert "veil.dev/borrower=lab" in (await kubectl("describe", "pod", "train-1-0")).out
    assert "is a guest" in (await kubectl("exec", "train-1-0", "--", "sh")).err
