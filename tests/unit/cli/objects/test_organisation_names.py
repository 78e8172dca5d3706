"""`veil apply` sends a Namespace that lists organisations by name, and the node stores their accounts."""

from pathlib import Path

from tests.doubles.api import FakeNode
from tests.unit.cli.invocation import Veil
from veil.api.ports import KnownOrganisations
from veil.client.blocking import unix_config
from veil.client.kubeconfig import write

LAB = "0x70997970C51812dc3A010C7d01b50e0d17dc79C8"
MANIFEST = "{apiVersion: veil.dev/v1alpha1, kind: Namespace, metadata: {name: project}, spec: {organisations: [NAME]}}"


async def test_a_name_becomes_an_account_and_a_mistyped_one_is_refused(served: FakeNode, veil: Veil, tmp_path: Path) -> None:
    served.give(known_organisations=lambda: KnownOrganisations(accounts={"lab": LAB}))
    await served.server.listen_unix(tmp_path / "api")
    write(tmp_path / "config", {"test": unix_config(tmp_path / "api")}, "test")
    manifest = tmp_path / "project.yaml"

    manifest.write_text(MANIFEST.replace("NAME", "lob"))
    assert "did you mean lab?" in (await veil("apply", "-f", str(manifest))).err
    manifest.write_text(MANIFEST.replace("NAME", "lab"))
    assert "created" in (await veil("apply", "-f", str(manifest))).out
    assert "unchanged" in (await veil("apply", "-f", str(manifest))).out
    assert served.store.get("Namespace", "", "project")["spec"]["organisations"] == [LAB]

    manifest.write_text(MANIFEST.replace(", spec: {organisations: [NAME]}", ""))
    assert "every organisation may run the workloads of project" in (await veil("apply", "-f", str(manifest))).err
