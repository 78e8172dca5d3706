"""`-k`: a folder of this machine is built as a GitSource would build it once it is committed."""

from pathlib import Path

import pytest

from tests.doubles.api import FakeNode
from tests.unit.cli.invocation import Veil

WORKLOAD = """\
apiVersion: veil.dev/v1alpha1
kind: Workload
metadata: {name: web}
spec: {template: {network: none, containers: [{name: main, image: "veil.dev/busybox:1"}]}}
"""
ACCOUNT = "apiVersion: v1\nkind: ServiceAccount\nmetadata: {name: web}\n"


@pytest.fixture
def production(tmp_path: Path) -> Path:
    files = {
        "base/web.yaml": WORKLOAD,
        "base/kustomization.yaml": "resources: [web.yaml]\n",
        ".production/kustomization.yaml": "resources: [../base]\nnamePrefix: big-\nreplicas: [{name: web, count: 3}]\n",
    }
    for name, text in files.items():
        path = tmp_path / "site" / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
    return tmp_path / "site" / ".production"


@pytest.mark.parametrize("in_repository", [False, True])
async def test_a_folder_is_compared_applied_and_deleted(
    veil: Veil, served: FakeNode, production: Path, in_repository: bool
) -> None:
    if in_repository:
        (production.parent / ".git").mkdir()
    code, out, err = await veil("diff", "-k", str(production))
    assert (code, err) == (1, "")
    assert {"+  name: big-web", "+  replicas: 3"} <= set(out.splitlines())
    assert (await veil("apply", "-k", str(production))).out == "workload.veil.dev/big-web created\n"
    assert await veil("diff", "-k", str(production)) == (0, "", "")
    assert (await veil("delete", "-k", str(production), "--no-wait")).out == "workload.veil.dev/big-web deleted\n"


async def test_a_kind_that_is_not_needed_is_left_out_with_a_word(
    veil: Veil, served: FakeNode, production: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """As with -f."""
    monkeypatch.chdir(production)
    (production.parent / "base" / "web.yaml").write_text(f"{WORKLOAD}---\n{ACCOUNT}")
    code, out, err = await veil("apply", "-k", ".")
    assert (code, out) == (0, "workload.veil.dev/big-web created\n")
    assert "../base/web.yaml:7: kind: ServiceAccount big-web is left out: containers get no token for an API" in err


async def test_what_is_wrong_is_told_with_the_file_as_the_shell_knows_it(
    veil: Veil, production: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(production)
    (production.parent / "base" / "web.yaml").write_text(WORKLOAD.replace("spec", "spek"))
    code, _, err = await veil("diff", "-k", ".")
    assert (code, "error: ../base/web.yaml:4: spek: unknown field, did you mean spec?" in err) == (2, True)


async def test_links_and_bases_stay_in_the_repository(veil: Veil, production: Path) -> None:
    """As in a commit, which has nothing else."""
    (production / ".git").mkdir()
    assert "../base leads out of the repository" in (await veil("diff", "-k", str(production))).err
    (production / "kustomization.yaml").write_text("resources: [web.yaml]\n")
    (production / "web.yaml").symlink_to(production.parent / "base" / "web.yaml")
    assert "is a link out of the repository" in (await veil("diff", "-k", str(production))).err


async def test_one_folder_and_nothing_else(veil: Veil, production: Path, tmp_path: Path) -> None:
    base = str(production.parent / "base")
    for arguments in (["-f", base, "-k", base], ["-R", "-k", base], [], ["-k", str(tmp_path / "none")]):
        code, out, err = await veil("diff", *arguments)
        assert (code, out, err.startswith("error: ")) == (2, "", True)
    (tmp_path / "empty").mkdir()
    assert "no object in it" in (await veil("apply", "-k", str(tmp_path / "empty"))).err
