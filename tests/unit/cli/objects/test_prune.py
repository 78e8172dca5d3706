"""`veil apply --prune` deletes what it applied and nothing else; `veil apply -f https://…` reads from a web server."""

import io
import threading
from collections.abc import Iterator
from http.client import HTTPMessage
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from unittest.mock import Mock
from urllib.error import HTTPError
from urllib.request import Request

import pytest
import yaml

from tests.doubles.api import FakeNode, a_gitsource, a_workload
from tests.doubles.manifests import a_claim, a_pod_owner, an_ingress, with_ending_claims
from tests.unit.cli.invocation import Veil
from veil.cli.objects.manifest_urls import Redirects
from veil.client.blocking import BlockingClient
from veil.client.kinds import WORKLOADS
from veil.errors import Forbidden, NotFound
from veil.model.manifest.parse import GIVEN_FILE
from veil.model.manifest.schemas import ANCHORED_KINDS


def names(served: FakeNode) -> list[str]:
    return sorted(one["metadata"]["name"] for one in served.store.list("Workload"))


def written(path: Path, *workloads: str, shop: bool = True) -> str:
    made = [a_workload(name) for name in workloads]
    for one in made:
        one["metadata"]["labels"] = {"part-of": "shop"} if shop else {}
    path.write_text(yaml.safe_dump_all(made))
    return str(path)


async def test_what_was_applied_and_is_gone_is_deleted(veil: Veil, served: FakeNode, tmp_path: Path) -> None:
    file = tmp_path / "shop.yaml"
    await veil("apply", "-f", written(file, "web", "db", "old"))
    await veil("apply", "-f", written(tmp_path / "other.yaml", "blog", shop=False))
    async with served.client() as client:
        by_hand = a_workload("by-hand")
        by_hand["metadata"]["labels"] = {"part-of": "shop"}
        await client.create(WORKLOADS, by_hand, "default")
    command = ("apply", "--prune", "-l", "part-of=shop", "-f", written(file, "web", "db"))
    assert (await veil(*command, "--dry-run")).out.splitlines()[-1] == "workload.veil.dev/old pruned (dry run)"
    assert "old" in names(served)
    assert (await veil(*command)).out.splitlines()[-1] == "workload.veil.dev/old pruned"
    assert names(served) == ["blog", "by-hand", "db", "web"]
    await veil("apply", "--prune", "--all", "-f", written(file, "web"))
    assert names(served) == ["by-hand", "web"]


OF_OTHER_KINDS = """
{apiVersion: v1, kind: Namespace, metadata: {name: old}}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: old}}
---
{apiVersion: v1, kind: Secret, metadata: {name: old}}
---
{apiVersion: v1, kind: Service, metadata: {name: old}, spec: {selector: {app: old}, ports: [{port: 80}]}}
---
{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: old}, spec: {podSelector: {}, ingress: [{}]}}
---
{apiVersion: policy/v1, kind: PodDisruptionBudget, metadata: {name: old}, spec: {selector: {}, minAvailable: 1}}
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: {name: old}
spec: {scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: old}, maxReplicas: 2}
---
apiVersion: batch/v1
kind: CronJob
metadata: {name: old}
spec: {schedule: "0 0 * * *", jobTemplate: {spec: {template: {spec: {restartPolicy: Never, containers: [{name: a, image: b}]}}}}}
"""


async def test_every_kind_is_pruned_but_claims_and_namespaces(veil: Veil, served: FakeNode, tmp_path: Path) -> None:
    def there() -> set[str]:
        return {kind for kind in ANCHORED_KINDS if any(one["metadata"]["name"] == "old" for one in served.store.list(kind))}

    more = [make("old") for make in (a_workload, a_gitsource, a_claim, an_ingress)]
    (tmp_path / "old.yaml").write_text(yaml.safe_dump_all([*yaml.safe_load_all(OF_OTHER_KINDS), *more]))
    await veil("apply", "-f", str(tmp_path / "old.yaml"))
    assert there() == set(ANCHORED_KINDS), "a new kind needs an object here"
    code, _, err = await veil("apply", "--prune", "--all", "-f", written(tmp_path / "web.yaml", "web"))
    assert (code, there()) == (0, {"Namespace", "PersistentVolumeClaim"})
    assert "is not pruned, because it holds data: `veil delete persistentvolumeclaim/old -n default`" in err


async def test_workloads_that_would_end_their_claims_or_have_a_mark_are_not_pruned(
    veil: Veil, served: FakeNode, tmp_path: Path
) -> None:
    marked = a_workload("marked")
    marked["metadata"]["annotations"] = {"helm.sh/resource-policy": "keep"}
    objects = [
        marked,
        with_ending_claims(a_pod_owner("StatefulSet", data="1Gi")),
        a_pod_owner("StatefulSet", "keeping", data="1Gi"),
    ]
    (tmp_path / "old.yaml").write_text(yaml.safe_dump_all(objects))
    await veil("apply", "-f", str(tmp_path / "old.yaml"))
    _, _, err = await veil("apply", "--prune", "--all", "-f", written(tmp_path / "web.yaml", "web"))
    assert (names(served), err.count("is not pruned")) == (["db", "marked", "web"], 2)


async def test_a_selector_alone_applies_a_part(veil: Veil, served: FakeNode, tmp_path: Path) -> None:
    await veil(
        "apply",
        "-l",
        "part-of=shop",
        "-f",
        written(tmp_path / "a.yaml", "a"),
        "-f",
        written(tmp_path / "b.yaml", "b", shop=False),
    )
    assert names(served) == ["a"]


@pytest.mark.parametrize("more", [(), ("-l", "a=b", "--all"), ("--all", "--dry-run=client")])
async def test_it_has_to_be_said_what_may_go(veil: Veil, served: FakeNode, tmp_path: Path, more: tuple[str, ...]) -> None:
    assert (await veil("apply", "--prune", *more, "-f", written(tmp_path / "a.yaml", "a"))).code == 1
    assert names(served) == []


async def test_kinds_that_nothing_here_needs_are_left_out_with_a_word(veil: Veil, served: FakeNode, tmp_path: Path) -> None:
    (tmp_path / "account.yaml").write_text("apiVersion: v1\nkind: ServiceAccount\nmetadata: {name: web}\n")
    code, out, err = await veil("apply", "-f", str(tmp_path / "account.yaml"), "-f", written(tmp_path / "web.yaml", "web"))
    assert (code, out) == (0, "workload.veil.dev/web created\n")
    assert "account.yaml:2: kind: ServiceAccount is left out: containers get no token" in err


@pytest.fixture
def site() -> Iterator[str]:
    """A web server of this test's own."""

    class Answers(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            found = {
                "/web.yaml": (200, yaml.safe_dump(a_workload("web")).encode()),
                "/large": (200, b"#" * (GIVEN_FILE.size_bytes + 9)),
            }
            moved = {"/moved": "/web.yaml", "/file": "file:///etc/hostname"}
            code, body = found.get(self.path, (302 if self.path in moved else 404, b""))
            self.send_response(code)
            if self.path in moved:
                self.send_header("Location", moved[self.path])
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

        def log_message(self, format: str, *args: object) -> None: ...

    with HTTPServer(("127.0.0.1", 0), Answers) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield f"http://127.0.0.1:{server.server_port}"
        server.shutdown()


async def test_manifests_come_from_addresses(veil: Veil, served: FakeNode, site: str) -> None:
    assert (await veil("apply", "-f", f"{site}/web.yaml")).out == "workload.veil.dev/web created\n"
    assert (await veil("apply", "-f", f"{site}/moved")).out == "workload.veil.dev/web unchanged\n"
    assert (await veil("delete", "-f", f"{site}/web.yaml")).out == "workload.veil.dev/web deleted\n"


@pytest.mark.parametrize(("path", "why"), [("/none", "404"), ("/large", "MANIFEST_MAX_BYTES"), ("/file", "file:///")])
async def test_what_cannot_be_had_from_an_address(veil: Veil, served: FakeNode, site: str, path: str, why: str) -> None:
    code, _, err = await veil("apply", "-f", site + path)
    assert (code, why in err, f"{site}{path}" in err) == (1, True, True), err


def test_a_server_that_proves_who_it_is_leads_to_no_other() -> None:
    with pytest.raises(HTTPError, match="it leads to http://"):
        Redirects().redirect_request(
            Request("https://a.example/x"), io.BytesIO(), 302, "Found", HTTPMessage(), "http://a.example/x"
        )


@pytest.mark.parametrize(("call", "error"), [("find", Forbidden("no")), ("list", NotFound("no"))], ids=["role", "node"])
async def test_a_budget_that_an_older_role_or_node_refuses_is_left_out(
    veil: Veil, served: FakeNode, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, call: str, error: Exception
) -> None:
    path = tmp_path / "budget.yaml"
    path.write_text("{apiVersion: policy/v1, kind: PodDisruptionBudget, metadata: {name: web}, spec: {minAvailable: 1}}")
    assert "created" in (await veil("apply", "-f", str(path))).out
    monkeypatch.setattr(BlockingClient, call, Mock(side_effect=error))
    code, out, err = await veil("apply", "-f", str(path))
    assert (code, out, "PodDisruptionBudget is left out" in err) == (0, "", True)
