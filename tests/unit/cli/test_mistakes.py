"""What `veil` says about ordinary slips: the name that was meant, and a next command that works as it stands."""

from pathlib import Path

import pytest

from tests.doubles.api import FakeNode, a_node, a_workload, an_instance
from tests.unit.cli.invocation import Veil
from veil.client.blocking import BlockingClient, unix_config
from veil.client.kubeconfig import write
from veil.errors import Conflict, NodeUnavailable


@pytest.fixture(autouse=True)
def shop(served: FakeNode, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv("VEIL_DIR", raising=False)
    monkeypatch.setattr("veil.cli.instances.starting.START_WAIT_S", 0)
    served.store.put({"apiVersion": "veil.dev/v1alpha1", "kind": "Namespace", "metadata": {"name": "shop"}, "spec": {}})
    served.store.put(a_workload() | {"metadata": {"name": "web", "namespace": "shop", "generation": 1}})
    served.store.put(a_node())


@pytest.mark.simulation(in_ci=True)
@pytest.mark.parametrize(
    ("line", "said"),
    [
        ("create -f web.yaml", "did you mean `veil apply -f FILE` or `kubectl create` or `veil token create`?"),
        ("-n shop get pods", "`veil COMMAND -n …`"),
        ("rollout -n shop status web", "`veil rollout COMMAND -n …`"),
        ("apply web.yaml", "`veil apply -f FILE`"),
        ("convert compose.yaml", "`veil convert -f FILE`"),
        ("undelete pvc files", "one word: KIND/NAME"),
        ("logs deployment web", "one word: KIND/NAME"),
        ("logs web db", "hint: see `veil logs --help`"),
        ("restart deployment/web -n shop", "`veil rollout restart web -n shop`"),
        ("restart pod/wbe -n shop", "there is no pod wbe in namespace shop"),
        ("logs web", "hint: that name exists in namespace shop; `veil get"),
        ("get deployment web", "hint: that name exists in namespace shop; `veil get"),
        ("namespace rights grant shop 0x12 view --dir none", "has each node's as `operator`"),
        ("status --dir none", "`veil dev status`"),
        ("why --reason NoNodeFit", "hint: did you mean NoNodeFits?"),
        ("get deploymnets", "hint: did you mean deployments?"),
        ("get wl web -n shop -l app=db", "-l cannot be combined with names"),
        ("delete wl web -n shop -l app=db", "-l cannot be combined with names"),
        ("delete secert/x", "hint: did you mean secret?"),
        ("logs -n shop wbe", "hint: did you mean web? `veil get pods,workloads -n shop` lists them"),
        ("exec -n shop wbe -- sh", "hint: did you mean web?"),
        ("delete wl wbe -n shop", "hint: did you mean web? `veil get workloads -n shop`"),
        ("node cordon node1", "hint: did you mean node-1? `veil get nodes` lists"),
        ("describe web -n shpo", "hint: there is no namespace shpo: did you mean shop? `veil get namespaces` lists"),
        ("logs web -n shop", "`veil describe web -n shop`"),
        ("exec web -n shop -- sh", "`veil why web -n shop`"),
        ("exec web ls -l", "`veil exec NAME -- COMMAND -l`"),
        ("registry deploy --rpc 127.0.0.1:0", "--rpc needs URLs"),
        ("registry deploy --rpc ,", "--rpc needs URLs"),
        ("node approve node-2 --dir none", "ask the node's operator for its peer ID"),
    ],
)
async def test_a_slip_is_answered_with_what_was_meant(veil: Veil, line: str, said: str) -> None:
    ran = await veil(*line.split())
    assert (ran.code, said in ran.err) == (1, True), ran.err


async def test_an_empty_list_says_whether_its_namespace_exists(veil: Veil) -> None:
    assert await veil("get", "pods", "-n", "shop") == (0, "", "no pods in namespace shop\n")
    ran = await veil("get", "pods", "-n", "shpo")
    assert (ran.code, "there is no namespace shpo: did you mean shop?" in ran.err) == (0, True)


async def test_all_is_listed_and_never_deleted(veil: Veil, served: FakeNode) -> None:
    served.store.put(an_instance())
    assert (await veil("get", "all", "-A", "-o", "name")).out.split() == ["workload.veil.dev/web", "instance.veil.dev/hello-1-0"]
    assert "there is no kind 'all'" in (await veil("delete", "all")).err


async def test_a_selector_limits_what_a_manifest_deletes(veil: Veil, tmp_path: Path) -> None:
    each = "{{apiVersion: v1, kind: ConfigMap, metadata: {{name: {0}, namespace: shop, labels: {{app: {0}}}}}}}"
    (file := tmp_path / "both.yaml").write_text(f"{each.format('web')}\n---\n{each.format('db')}")
    assert (await veil("apply", "-f", str(file))).code == 0
    assert (await veil("delete", "-f", str(file), "-l", "app=web", "--no-wait")).out == "configmap.veil.dev/web deleted\n"


async def test_the_nodes_hint_gets_the_namespace_of_a_manifest(veil: Veil, served: FakeNode, tmp_path: Path) -> None:
    (tmp_path / "a.yaml").write_text("{apiVersion: v1, kind: ConfigMap, metadata: {name: a, namespace: shop}}")
    served.writer.faults.append(Conflict("no", hint="first run `veil delete cm/a`"))
    assert "`veil delete cm/a -n shop`" in (await veil("apply", "-f", str(tmp_path / "a.yaml"))).err


async def test_names_are_listed_only_for_a_printed_error_and_never_replace_it(
    veil: Veil, monkeypatch: pytest.MonkeyPatch
) -> None:
    asked = []

    def away(*arguments: object, **_: object) -> None:
        asked.append(arguments)
        raise NodeUnavailable("away")

    monkeypatch.setattr(BlockingClient, "list", away)
    assert ((await veil("delete", "cm/x", "--ignore-not-found")).code, asked) == (0, [])
    ran = await veil("delete", "cm/x")
    assert (ran.code, len(asked), "there is no configmap x" in ran.err) == (1, 1, True)


async def test_the_nodes_directory_counts_last_and_kubectls_variable_never(
    veil: Veil, served: FakeNode, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.delenv("VEIL_KUBECONFIG")
    monkeypatch.setenv("KUBECONFIG", str(tmp_path / "config"))
    assert "export VEIL_KUBECONFIG=$KUBECONFIG" in (await veil("get", "nodes")).err
    (home := tmp_path / "own").mkdir()
    (home / "peer.key").touch()
    monkeypatch.setenv("VEIL_DIR", str(home))
    assert f"has not run yet. Start it: `veil node run --dir {home}`" in (await veil("get", "nodes")).err
    write(home / "api" / "kubeconfig", {"own": unix_config(served.socket, namespace="shop")}, "own")
    assert "web" in (await veil("get", "wl")).out
    write(tmp_path / ".veil" / "config", {"dev": unix_config(served.socket)}, "dev")
    assert "in namespace default" in (await veil("get", "wl")).err
