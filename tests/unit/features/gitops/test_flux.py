"""Flux's files are followed, warned of or refused, on a node that has none of the programs."""

from base64 import b64encode
from pathlib import Path
from typing import Any

import pytest

from tests.unit.features.gitops.memory_commit import MemoryCommit, config, flux, rendered, workload
from veil.api.discovery import KUBERNETES_MINOR
from veil.errors import InvalidInput, ManifestInvalid
from veil.features.gitops.flux.substitution import Substitution
from veil.features.gitops.render.helm import KUBERNETES_VERSION
from veil.features.gitops.render.install import PINNED
from veil.features.gitops.render.programs import RenderPrograms
from veil.features.gitops.render.remote_bases import remote_base
from veil.features.gitops.render.secrecy import forms_of
from veil.features.gitops.retention import why_kept
from veil.model.manifest.fates.verdicts import rulings

OWN = {"kind": "GitRepository", "name": "flux-system"}


def kustomization(name: str, **spec: Any) -> str:
    return flux("Kustomization", name, **{"path": f"./{name}", "prune": True, "sourceRef": OWN} | spec)


@pytest.mark.parametrize(
    ("text", "value"),
    [
        *(("${N}", 3), ("${Q}${N}${Q}", "3"), ("${X}", None), ("${X:=${N}0}", 30), ("$${N} $N", "${N} $N"), ("${#H}", 5)),
        *(("${H:2:1}", "b"), ("${H//./-}", "a-b-c"), ("${H%%.*}", "a"), ("${H#*.}", "b.c"), ("${H^^}", "A.B.C")),
        *(("a: ${N}", "a: 3"), ("${N}\n", "3\n")),
    ],
)
def test_a_substitution(text: str, value: object) -> None:
    assert Substitution({"N": "3", "Q": '"', "H": "a.b.c"}).applied({"a": [text]}) == {"a": [value]}


def test_kustomizations_bring_each_others_variables_and_become_units() -> None:
    variables = {"substituteFrom": [{"kind": "ConfigMap", "name": "words"}]}
    files = {
        "live/a.yaml": kustomization("app", dependsOn=[{"name": "base"}], postBuild=variables, targetNamespace="shop"),
        "live/b.yaml": kustomization("base", prune=False, suspend=True, force=True),
        "live/itself.yaml": kustomization("live"),
        "app/a.yaml": config("app", text="${WORD}${TYPO}"),
        "base/a.yaml": config("words", WORD="hi"),
        "base/notes/a.yaml": "no manifest",
        ".sourceignore": "notes/",
    }
    folder = rendered(MemoryCommit(files), "live")
    words, app = (given.obj for given in folder.objects)
    assert (app["spec"]["data"], app["metadata"]["namespace"]) == ({"text": "hi"}, "shop")
    assert (bool(why_kept(words)), why_kept(app)) == (True, "")
    assert [ruling.is_left_out for ruling in rulings(folder.objects)] == [True, False]
    assert folder.units[-1][:3] == ("Kustomization default/app", "Kustomization default/live", ("Kustomization default/base",))
    assert [warning.file for warning in folder.warnings] == ["live/b.yaml", "app/a.yaml"]


@pytest.mark.parametrize("secret", [b"hunter2", b"-----BEGIN KEY-----\nMIIEvQIBADAN\n-----END KEY-----\n"])
def test_a_template_with_a_secret_in_it_is_confidential(secret: bytes) -> None:
    files = {
        "live/a.yaml": kustomization("app", postBuild={"substituteFrom": [{"kind": "Secret", "name": "words"}]}),
        "app/a.yaml": workload("a").replace("999", "${WORD}"),
        "app/b.yaml": workload("b"),
    }
    folder = rendered(MemoryCommit(files), "live", stored={"Secret/words": {"data": {"WORD": b64encode(secret).decode()}}})
    assert [given.obj["spec"].get("confidential") for given in folder.objects] == [True, None]


@pytest.mark.parametrize(
    ("text", "words"),
    [
        (kustomization("app", kubeConfig={"secretRef": {}}), "spec.kubeConfig: is not supported"),
        (kustomization("app", prun=True), "unknown field `prun`"),
        (kustomization("app", dependsOn=[{"name": "gone"}]), "default/gone is not in these files"),
        (kustomization("app", sourceRef=OWN | {"name": "gone"}), "GitRepository gone is not in this repository"),
        (kustomization("app", path="../x"), "leads out of the repository"),
        (kustomization("app", namePrefix="a-"), "needs the program kustomize"),
        (flux("HelmRelease", "db"), "needs the program helm"),
        (flux("Bucket", "files"), "Bucket of Flux is not supported"),
        (
            kustomization("app", sourceRef=OWN | {"name": "a"}) + "\n---\n" + flux("GitRepository", "a", url="file:///none"),
            "https://",
        ),
    ],
)
def test_what_cannot_be_followed_is_refused_by_name(text: str, words: str) -> None:
    with pytest.raises(ManifestInvalid, match=f"live/a.yaml:1: .*{words}"):
        rendered(MemoryCommit({"live/a.yaml": text, "app/a.yaml": config("app")}), "live")


@pytest.mark.parametrize(
    ("entry", "base"),
    [
        ("github.com/a/b/c/d?ref=v1", ("https://github.com/a/b", "v1", "c/d")),
        ("https://git.example/a/b/c//d/", ("https://git.example/a/b/c", "", "d")),
        ("git@git.example:a/b.git/c?version=main", ("ssh://git@git.example/a/b.git", "main", "c")),
    ],
)
def test_the_address_of_a_base(entry: str, base: tuple[str, str, str]) -> None:
    assert remote_base(entry) == base


def test_a_name_in_a_commit_cannot_lead_out_of_the_jail() -> None:
    with pytest.raises(InvalidInput, match="not a plain name"):
        RenderPrograms("").run(["helm"], {"chart/../a": b""})


def test_versions_are_the_same_everywhere() -> None:
    assert KUBERNETES_VERSION.split(".")[1] == KUBERNETES_MINOR
    root = Path(__file__).parents[4]
    for name, pinned in PINNED.items():
        assert f"{pinned.package}={pinned.version}" in (root / "packaging/tools.mk").read_text().split()
        assert f"{name} {pinned.version}" in (root / "docs/how-to/deploy-from-git.md").read_text()


def test_a_source_that_other_folders_describe_in_two_ways_is_refused() -> None:
    files = {f"{name}/a.yaml": flux("GitRepository", "far", url=f"file:///{name}") for name in "ab"}
    with pytest.raises(ManifestInvalid, match=r"differs in a/a.yaml and b/a.yaml"):
        rendered(MemoryCommit(files | {"live/a.yaml": kustomization("app", sourceRef=OWN | {"name": "far"})}), "live")


def test_a_secret_is_also_known_as_a_url_and_json_spell_it() -> None:
    assert {"p%40ss%22w+rd", 'p@ss\\"w rd'} <= forms_of('p@ss"w rd')


def generated(*copies: dict[str, Any]) -> dict[str, Any]:
    """Returns the data of an artifact's ConfigMaps by their files."""
    files = {path: config(path[-6], **{path[-6]: "1"}) for path in ("apps/web/a.yaml", "apps/web/old/b.yaml", "c.yaml")}
    artifacts = [{"name": "web", "copy": copies}]
    files["live/a.yaml"] = kustomization("web", path="./", sourceRef={"kind": "ExternalArtifact", "name": "web"})
    files["live/b.yaml"] = flux("ArtifactGenerator", "all", sources=[OWN | {"alias": "git"}], artifacts=artifacts)
    return {given.file: given.obj["spec"]["data"] for given in rendered(MemoryCommit(files), "live").objects}


@pytest.mark.parametrize(
    ("origin", "target", "exclude", "paths"),
    [
        ("apps/web/**", "", [], {"a.yaml", "old/b.yaml"}),
        ("apps/**", "x/", ["old"], {"x/web/a.yaml"}),
        ("apps/web/", "x", ["old/**"], {"x/web/a.yaml"}),
        ("apps/*/*.yaml", "x/", [], {"x/apps/web/a.yaml"}),
        ("apps/web/a.yaml", "x/", [], {"x/a.yaml"}),
        ("c.yaml", "x.yaml", [], {"x.yaml"}),
    ],
)
def test_an_artifact_has_what_its_generator_copies(origin: str, target: str, exclude: list[str], paths: set[str]) -> None:
    assert generated({"from": f"@git/{origin}", "to": f"@artifact/{target}", "exclude": exclude}).keys() == paths


def test_a_later_copy_overwrites_or_merges_and_a_wrong_one_is_refused() -> None:
    first, second = ({"from": f"@git/{path}", "to": "@artifact/x.yaml"} for path in ("apps/web/a.yaml", "c.yaml"))
    assert generated(first, second) == {"x.yaml": {"c": "1"}}
    assert generated(first, second | {"strategy": "Merge"}) == {"x.yaml": {"a": "1", "c": "1"}}
    for wrong, words in (
        ({"from": "@git/typo"}, "no file matches"),
        ({"from": "@typo/a"}, "@alias"),
        ({"to": "@artifact/../a"}, "leads out"),
    ):
        with pytest.raises(ManifestInvalid, match=words):
            generated(first | wrong)


def test_a_folder_that_needs_its_kustomizations_variables_says_so() -> None:
    with pytest.raises(ManifestInvalid) as caught:
        rendered(MemoryCommit({"app/a.yaml": config("${NAME}")}), "app")
    assert "postBuild" in caught.value.hint
