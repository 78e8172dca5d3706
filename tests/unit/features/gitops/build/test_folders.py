"""Manifests as people keep them in folders, without a kustomization file."""

from collections.abc import Mapping

import pytest

from tests.unit.features.gitops.memory_commit import SUBMODULE, Content, Link, MemoryCommit, build, left_out, workload
from veil.errors import ManifestInvalid
from veil.model.manifest.schemas import ANCHORED_KINDS


def names(files: Mapping[str, Content], path: str = "", *, ignore: tuple[str, ...] = ()) -> list[str]:
    return [built.obj["metadata"]["name"] for built in build(MemoryCommit(files), path, ignore=ignore)]


def problems(files: Mapping[str, Content], path: str = "", *, ignore: tuple[str, ...] = ()) -> list[str]:
    with pytest.raises(ManifestInvalid) as refused:
        build(MemoryCommit(files), path, ignore=ignore)
    return [str(error) for error in refused.value.errors]


def test_every_object_knows_its_file_and_line() -> None:
    namespace = "apiVersion: veil.dev/v1alpha1\nkind: Namespace\nmetadata: {name: shop}\n"
    two = f"# two\n---\n{workload('b')}---\n{namespace}"
    files = {"deploy/b.yaml": two, "deploy/a/a.yml": workload("a"), "other/c.yaml": "x: ["}
    found = build(MemoryCommit(files), "deploy")
    assert [(one.obj["kind"], one.obj["metadata"]["name"], one.file, one.line) for one in found] == [
        ("Namespace", "shop", "deploy/b.yaml", 8),
        ("Workload", "b", "deploy/b.yaml", 3),
        ("Workload", "a", "deploy/a/a.yml", 1),
    ]
    assert found[1].obj["spec"] == {
        "template": {"containers": [{"name": "main", "image": "veil.dev/busybox:1", "command": ["sleep", "999"]}]}
    }


def test_a_wrong_indentation_stops_the_whole_commit() -> None:
    """Case 1. Both files are told, not the first alone."""
    files = {"a.yaml": workload("a"), "b.yaml": workload("b").replace("kind", "   kind"), "c.yaml": "a: [\n"}
    first, second = problems(files)
    assert first.startswith("b.yaml:2: not YAML: ")
    assert second.startswith("c.yaml:2: not YAML: ")


def test_text_that_is_not_utf_8_is_named_by_its_byte() -> None:
    """Case 19."""
    latin = b"# f\xfcr\n" + workload("a").encode()
    assert problems({"a.yaml": latin}) == ["a.yaml:1: not UTF-8 text: byte 3 is 0xfc"]
    marked = b"\xef\xbb\xbf" + workload("c").encode()
    assert names({"b.yaml": workload("b").replace("\n", "\r\n"), "c.yaml": marked}) == ["b", "c"]


def test_files_without_objects_are_nothing() -> None:
    """Case 20."""
    empty = {"e.yaml": "", "c.yaml": "# later\n", "d.yaml": "---\n---\n"}
    assert names({**empty, "a.yaml": f"# web\n---\n{workload('a')}"}) == ["a"]
    assert names(empty) == []


def test_a_key_twice_is_refused_with_both_lines() -> None:
    """Case 21."""
    twice = workload("a") + "metadata: {name: b}\n"
    assert problems({"a.yaml": twice}) == ["a.yaml:5: metadata appears twice, first in line 3"]


def test_anchors_and_merge_keys_work_within_a_document() -> None:
    """Case 22."""
    shared = "metadata: {name: a, labels: &l {p: x}, annotations: *l}"
    found = build(MemoryCommit({"a.yaml": workload("a").replace("metadata: {name: a}", shared)}), "")
    assert found[0].obj["metadata"]["annotations"] == {"p": "x"}
    assert problems({"a.yaml": "x: &a {p: 1}\n---\ny: *a\n"}) == [
        "a.yaml:3: an alias has no anchor before it: put a value that begins with * in quotes"
    ]
    merged = workload("a").replace("metadata: {name: a}", "metadata: {name: a, labels: &l {p: x}, annotations: {<<: *l, q: y}}")
    assert build(MemoryCommit({"a.yaml": merged}), "")[0].obj["metadata"]["annotations"] == {"p": "x", "q": "y"}


def test_the_same_object_in_two_files_is_refused_with_both() -> None:
    """Case 23, also when one of them writes the default namespace out."""
    said = ["copy.yaml:3: metadata.name: Workload a already exists, in 1.yaml:1"]
    assert problems({"1.yaml": workload("a"), "copy.yaml": workload("a")}) == said
    assert problems({"1.yaml": workload("a"), "copy.yaml": workload("a", metadata=", namespace: default")}) == said
    assert names({"1.yaml": workload("a"), "2.yaml": workload("a", metadata=", namespace: shop")}) == ["a", "a"]


def test_objects_without_a_namespace_go_where_the_source_is() -> None:
    files = {"1.yaml": workload("a"), "2.yaml": workload("a", metadata=", namespace: shop")}
    with pytest.raises(ManifestInvalid, match=r"already exists, in 1\.yaml:1"):
        build(MemoryCommit(files), "", namespace="shop")
    [found] = build(MemoryCommit({"1.yaml": workload("a")}), "", namespace="shop")
    assert found.obj["metadata"]["namespace"] == "shop"


def test_other_yaml_is_refused_with_the_way_out() -> None:
    """Case 24: the typing error is found, and is not taken for another file."""
    wrong = workload("b").replace("kind", "knid")
    files = {"values.yaml": "port: 1\n", "a.yaml": workload("a"), "b.yaml": wrong, "ci/c.json": "[1]"}
    other = (
        "is not a manifest, it has neither apiVersion nor kind: name it under `ignore` in the GitSource if it is something else"
    )
    missing = f"b.yaml:1: kind is missing: one of {', '.join(ANCHORED_KINDS)}"
    assert problems(files) == [missing, f"ci/c.json:1: {other}", f"values.yaml:1: {other}"]
    del files["b.yaml"]
    assert names(files, ignore=("values.yaml", "ci/")) == ["a"]
    assert names(files, ignore=("*.json", "val*")) == ["a"]
    assert len(problems(files, ignore=("/c.json", "*.yaml", "!values.yaml"))) == 2
    assert left_out(MemoryCommit(files), "", ignore=("values.yaml", "ci/")) == ["ci", "values.yaml"]


def test_links_hidden_folders_and_capital_letters() -> None:
    """Case 25."""
    files = {"common/a.yaml": workload("a"), ".prod/c": Link("../common"), "Big/B.YAML": workload("b")}
    assert names(files, ".prod") == ["a"]
    assert names(files, "Big") == ["b"]
    assert names(files, "/Big/") == ["b"]
    assert names(files) == ["b", "a"]
    assert left_out(MemoryCommit({**files, ".gitignore": "x", ".ci.yml": "x"}), "") == [".ci.yml", ".prod"]
    assert names({**files, "again": Link("common"), "loop": Link(".")}) == ["b", "a"]
    assert problems({**files, "x.yaml": Link("/etc/hostname")}) == ["x.yaml: is a link out of the repository"]
    assert problems({**files, "x.yaml": Link("lost")}) == ["x.yaml: is a link to lost, which the commit does not have"]


def test_links_in_a_circle_come_to_an_end() -> None:
    assert problems({"a.yaml": Link("b.yaml"), "b.yaml": Link("a.yaml")}) == [
        "a.yaml: is a circular link",
        "b.yaml: is a circular link",
    ]


def test_pointers_to_lfs_are_refused_and_submodules_only_on_the_way() -> None:
    """Case 26."""
    pointer = f"version https://git-lfs.github.com/spec/v1\noid sha256:{1:064d}\nsize 9\n"
    with pytest.raises(ManifestInvalid) as refused:
        build(MemoryCommit({"a.yaml": pointer, "b.yaml": workload("b")}), "")
    assert refused.value.message == "a.yaml: is in Git LFS, which is not fetched"
    assert "git lfs untrack" in refused.value.hint
    files = {"a.yaml": workload("a"), "lib": SUBMODULE}
    assert names(files) == ["a"]
    assert left_out(MemoryCommit(files), "") == ["lib"]
    assert "is in a submodule, which is not fetched" in problems(files, "lib")[0]
    assert "is in a submodule, which is not fetched" in problems(files, "lib/deploy")[0]


def test_a_folder_that_is_not_there_says_which_may_be_meant() -> None:
    files = {"deploy/a.yaml": workload("a")}
    assert problems(files, "deplyo") == ["deplyo: there is no deplyo in this commit, did you mean deploy?"]
    assert problems(files, "../x") == ["../x: ../x leads out of the repository"]


def test_a_kustomization_below_a_plain_folder_is_not_guessed_at() -> None:
    files = {"a.yaml": workload("a"), "over/kustomization.yaml": "resources: [b.yaml]", "over/b.yaml": workload("b")}
    assert problems(files) == [
        "over/kustomization.yaml: is below a folder without a kustomization: follow over, or give the root one that names it"
    ]
    assert names(files, ignore=("over",)) == ["a"]


def test_wrong_fields_are_told_for_all_files() -> None:
    files = {f"{name}.yaml": workload(name).replace("spec: {", "spec: {repicas: 2, ") for name in "abc"}
    assert problems(files) == [f"{name}.yaml:4: spec.repicas: unknown field, did you mean replicas?" for name in "abc"]


@pytest.mark.parametrize("limit", ["FILES_MAX", "BYTES_MAX", "OBJECTS_MAX"])
def test_limits_are_named(limit: str, monkeypatch: pytest.MonkeyPatch) -> None:
    files = {f"{number}.yaml": workload(f"w{number}") for number in range(4)}
    monkeypatch.setattr(f"veil.features.gitops.build.{'objects' if limit == 'OBJECTS_MAX' else 'files'}.{limit}", 3)
    [said] = problems(files, "")
    assert f"{limit}=3" in said
