"""Kustomization files: what is built of them, what is refused, and where each message points."""

import json
import shutil
import subprocess
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import pytest
import yaml

from tests.unit.features.gitops.memory_commit import SUBMODULE, Content, Link, MemoryCommit, build, workload
from veil.errors import ManifestInvalid

SHOP = """\
apiVersion: veil.dev/v1alpha1
kind: Workload
metadata: {name: shop}
spec:
  template:
    volumes:
    - name: data
      emptyDir: {}
    containers:
    - name: main
      image: registry.example.org:5000/shop:1.0
      env:
      - {name: A, value: "1"}
      - {name: B, value: "2"}
      ports:
      - containerPort: 80
    - name: side
      image: busybox
"""


def built(files: Mapping[str, Content], path: str = "") -> dict[str, Any]:
    """The objects by name."""
    return {one.obj["metadata"]["name"]: one.obj for one in build(MemoryCommit(files), path)}


def problems(files: Mapping[str, Content], path: str = "") -> list[str]:
    with pytest.raises(ManifestInvalid) as refused:
        build(MemoryCommit(files), path)
    return [str(error) for error in refused.value.errors]


def shop(said: str, **more: Content) -> Any:
    """The containers of the shop after a kustomization, by name."""
    [obj] = built({"shop.yaml": SHOP, "kustomization.yaml": f"resources: [shop.yaml]\n{said}", **more}).values()
    return {container["name"]: container for container in obj["spec"]["template"]["containers"]}


def refused(said: str, **more: Content) -> list[str]:
    return problems({"shop.yaml": SHOP, "kustomization.yaml": f"resources: [shop.yaml]\n{said}", **more})


def test_an_overlay_names_its_base_and_changes_all_of_it() -> None:
    namespace = "apiVersion: veil.dev/v1alpha1\nkind: Namespace\nmetadata: {name: live}\n"
    files = {
        "base/kustomization.yaml": "resources: [a.yaml, more, ns.yaml]\nnamePrefix: shop-\n",
        "base/a.yaml": workload("a"),
        "base/more/b.yaml": workload("b"),
        "base/ns.yaml": namespace,
        "live/Kustomization": "resources:\n- ../base\n- ../extra.yaml\nnamespace: live\nnameSuffix: -x\n"
        "commonLabels: {team: web}\ncommonAnnotations: {owner: us}\nlabels:\n- pairs: {tier: front}\n  includeSelectors: true\n",
        "extra.yaml": workload("c", metadata=", labels: {team: other, own: x}"),
        "base/unused.yaml": "not: [read",
    }
    found = built(files, "live")
    assert list(found) == ["live", "shop-a-x", "shop-b-x", "c-x"]
    labels = {"tier": "front", "team": "web"}
    assert found["live"]["metadata"] == {"name": "live", "labels": labels, "annotations": {"owner": "us"}}
    assert found["shop-a-x"]["metadata"] == {
        "name": "shop-a-x",
        "namespace": "live",
        "labels": labels,
        "annotations": {"owner": "us"},
    }
    assert found["c-x"]["metadata"]["labels"] == {"own": "x", **labels}


def test_a_merge_patch_finds_containers_and_their_parts_by_name() -> None:
    found = shop(
        "patches:\n- patch: |-\n    kind: Workload\n    metadata: {name: shop}\n    spec:\n      template:\n        containers:\n"
        "        - name: main\n          image: shop:2\n          ports: null\n"
        "          env: [{name: B, value: '3'}, {name: A, $patch: delete}]\n"
    )
    assert found == {
        "main": {"name": "main", "image": "shop:2", "env": [{"name": "B", "value": "3"}]},
        "side": {"name": "side", "image": "busybox"},
    }


def test_json_patches_and_merge_patches_find_their_targets() -> None:
    operations = [{"op": "replace", "path": "/spec/template/containers/1/image", "value": "other"}]
    files = {"p.json": json.dumps(operations), "m.yaml": "spec: {replicas: 4}\n"}
    for name in ("shop", "sh.*", "(shop|web)", "^shop$", "sho[op]"):
        target = f"target: {{kind: Workload, group: veil.dev, version: v1alpha1, name: {json.dumps(name)}}}"
        assert shop(f"patches:\n- path: p.json\n  {target}\n", **files)["side"]["image"] == "other"
    assert shop("patchesJson6902:\n- path: p.json\n  target: {name: shop}\n", **files)["side"]["image"] == "other"
    said = "resources: [a, b]\nlabels: [{pairs: {app: all}}]\npatches: [{path: m.yaml, target: {%s}}]\n"
    objects = {"a/a.yaml": workload("a", metadata=", labels: {app: a}"), "b/b.yaml": workload("b", metadata=", namespace: n")}
    for target, meant in {"labelSelector: 'app in (a, c)'": "a", "namespace: default": "a", "namespace: n": "b"}.items():
        found = built({**objects, **files, "kustomization.yaml": said % target})
        assert [name for name, obj in found.items() if obj["spec"].get("replicas") == 4] == [meant]


def test_a_replacement_may_set_a_field_that_is_not_there() -> None:
    """As kustomize has it. An item of a list has to be there."""
    said = "patches:\n- target: {name: shop}\n  patch: |-\n    - {op: replace, path: /spec/%s, value: 3}\n"
    files = {"shop.yaml": SHOP, "kustomization.yaml": "resources: [shop.yaml]\n" + said % "replicas"}
    assert built(files)["shop"]["spec"]["replicas"] == 3
    assert "does not fit the object" in refused(said % "template/containers/2")[0]


def test_a_patch_can_delete_an_object_and_knows_it_by_every_name_that_it_had() -> None:
    files = {
        "base/kustomization.yaml": "resources: [w.yaml]\nnamePrefix: x-\n",
        "base/w.yaml": workload("a") + "---\n" + workload("b"),
        "kustomization.yaml": "resources: [base]\npatchesStrategicMerge:\n- gone.yaml\n"
        "- |-\n  kind: Workload\n  metadata:\n    name: b\n    labels: {l: m}\n",
        "gone.yaml": "kind: Workload\nmetadata: {name: x-a}\n$patch: delete\n",
    }
    assert {name: obj["metadata"]["labels"] for name, obj in built(files).items()} == {"x-b": {"l": "m"}}


@pytest.mark.parametrize(
    ("change", "image"),
    [
        ("newTag: '2.10'", "registry.example.org:5000/shop:2.10"),
        ("newName: shop", "shop:1.0"),
        (f"digest: sha256:{'a' * 64}", f"registry.example.org:5000/shop@sha256:{'a' * 64}"),
        ("tagSuffix: -slim", "registry.example.org:5000/shop:1.0-slim"),
    ],
)
def test_images_are_found_by_their_name(change: str, image: str) -> None:
    said = f"images:\n- name: registry.example.org:5000/shop\n  {change}\n"
    assert {name: one["image"] for name, one in shop(said).items()} == {"main": image, "side": "busybox"}


def test_replicas() -> None:
    said = "resources: [shop.yaml]\nnamePrefix: x-\nreplicas: [{name: shop, count: 3}]\n"
    assert built({"shop.yaml": SHOP, "kustomization.yml": said})["x-shop"]["spec"]["replicas"] == 3


def test_a_component_changes_all_that_its_user_has() -> None:
    files = {
        "kustomization.yaml": "resources: [shop.yaml]\ncomponents: [many]\n",
        "shop.yaml": SHOP,
        "many/kustomization.yaml": "kind: Component\nresources: [b.yaml]\npatches: [{target: {}, patch: 'spec: {replicas: 5}'}]",
        "many/b.yaml": workload("b"),
    }
    found = built(files)
    assert {name: obj["spec"]["replicas"] for name, obj in found.items()} == {"shop": 5, "b": 5}
    assert "is named under components" in problems(files, "many")[0]
    files["kustomization.yaml"] = "resources: [many]\n"
    assert problems(files) == ["many/kustomization.yaml:1: kind: a Component is named under components, not as a resource"]
    files["kustomization.yaml"] = "components: [other]\n"
    files["other/kustomization.yaml"] = "resources: []\n"
    assert problems(files) == [
        "kustomization.yaml:1: components[0]: other has no `kind: Component`: name it under resources",
    ]


def test_what_is_not_built_is_refused_by_name_and_all_at_once() -> None:
    said = "transformers:\n- t.yaml\nhelmCharts: [{name: x}]\ncrds: [x.yaml]\nnamePrefx: a\nvars: []\n"
    said += "images:\n- {name: a, newTag: 1.10}\n"
    found = refused(said)
    assert found == [
        "kustomization.yaml:2: transformers: is not supported: use patches, images, labels and replicas",
        "kustomization.yaml:4: helmCharts: is not supported: render the chart, and commit the manifests",
        "kustomization.yaml:5: crds: is not supported: Veil knows the fields of its own kinds",
        "kustomization.yaml:6: namePrefx: unknown field, did you mean namePrefix?",
        "kustomization.yaml:9: images[0].newTag: must be a string, not 1.10: put it in quotes",
    ]


def test_a_key_twice_in_a_kustomization_is_refused_with_both_lines() -> None:
    """Case 21."""
    files = {"kustomization.yaml": "resources: [a.yaml]\nresources: [b.yaml]\n", "a.yaml": workload("a"), "b.yaml": workload("b")}
    assert problems(files) == ["kustomization.yaml:2: resources appears twice, first in line 1"]


def test_the_same_object_twice_is_seen_after_namespace_and_prefix() -> None:
    """Case 23."""
    files = {
        "kustomization.yaml": "resources:\n- a\n- b\n",
        "a/kustomization.yaml": "resources: [w.yaml]\nnamePrefix: x-\nnamespace: n\n",
        "a/w.yaml": workload("web"),
        "b/w.yaml": "# b\n" + workload("x-web", metadata=", namespace: n"),
    }
    assert problems(files) == ["b/w.yaml:4: metadata.name: Workload x-web already exists, in a/w.yaml:1"]
    files["a/kustomization.yaml"] = "resources: [w.yaml]\nnamePrefix: y-\nnamespace: n\n"
    assert set(built(files)) == {"y-web", "x-web"}
    again = {"kustomization.yaml": "resources:\n- shop.yaml\n- shop.yaml\n", "shop.yaml": SHOP}
    assert problems(again) == [
        "shop.yaml:3: metadata.name: Workload shop already exists, "
        "for kustomization.yaml:2 and kustomization.yaml:3 both name shop.yaml"
    ]


def test_one_base_may_be_used_under_several_names() -> None:
    files = {
        "kustomization.yaml": "resources: [one, two]\n",
        "one/kustomization.yaml": "resources: [../base]\nnamePrefix: one-\n",
        "two/kustomization.yaml": "resources: [../base]\nnamePrefix: two-\n",
        "base/w.yaml": workload("w"),
    }
    tree = MemoryCommit(files)
    assert [one.obj["metadata"]["name"] for one in build(tree, "")] == ["one-w", "two-w"]
    assert tree.reads.count("base/w.yaml") == 1


@pytest.mark.parametrize(
    "base",
    [
        "https://example.org/x//base?ref=main",
        "github.com/example/x",
        "git@example.org:x/y.git",
        "ssh://git@example.org/x",
        "example.org/x//base?ref=v1",
    ],
)
def test_a_remote_base_is_refused_with_what_to_do(base: str) -> None:
    """Case 27. Nothing here could connect anywhere: a tree is all that a build knows."""
    assert problems({"kustomization.yaml": f"resources:\n- {json.dumps(base)}\n"}) == [
        f"kustomization.yaml:2: resources[0]: {base} is outside this commit: copy it here, or follow it with another GitSource"
    ]


def test_resources_that_cannot_be_had_are_named_with_their_line() -> None:
    """Case 26 for resources, and names that are wrong."""
    files = {
        "deploy/kustomization.yaml": "resources:\n- wbe.yaml\n- ../lib/x\n- ../../out\n- /etc\n- ../deploy\n- l.yaml\n",
        "deploy/web.yaml": workload("web"),
        "deploy/l.yaml": Link("/etc/x"),
        "lib": SUBMODULE,
    }
    found = problems(files, "deploy")
    assert found == [
        "deploy/kustomization.yaml:2: resources[0]: there is no deploy/wbe.yaml in this commit, did you mean web.yaml?",
        "deploy/kustomization.yaml:3: resources[1]: lib/x: is in a submodule, which is not fetched",
        "deploy/kustomization.yaml:4: resources[2]: ../../out leads out of the repository",
        "deploy/kustomization.yaml:5: resources[3]: /etc is an absolute path: write it relative to this folder",
        "deploy/kustomization.yaml:6: resources[4]: ../deploy leads back to deploy, which includes this folder",
        "deploy/kustomization.yaml:7: resources[5]: deploy/l.yaml: is a link out of the repository",
    ]


def test_messages_point_at_whoever_wrote_the_wrong_value() -> None:
    """A value of the manifest, of a patch file, of a patch in the kustomization, of a field there."""
    patch = "kind: Workload\nmetadata: {name: shop}\nspec:\n  template:\n    containers:\n    - name: side\n      imaeg: y\n"
    found = refused(
        "namePrefix: X_\nlabels:\n- pairs:\n    a: '#'\npatches:\n- path: p.yaml\n"
        "- target: {kind: Workload}\n  patch: |-\n    spec:\n      replicas: lots\n",
        **{"p.yaml": patch, "shop.yaml": SHOP.replace("      - containerPort: 80", "      - containerPort: 0")},
    )
    assert [line.partition(": ")[0] for line in found] == [
        "kustomization.yaml:2",
        "kustomization.yaml:5",
        "kustomization.yaml:11",
        "p.yaml:7",
        "shop.yaml:16",
    ]


def test_changes_that_change_nothing_are_wrong_names() -> None:
    found = refused(
        "images: [{name: shp, newTag: a}]\nreplicas: [{name: web, count: 1}]\npatches:\n- target: {name: web}\n  patch: '{}'\n"
        "- patch: |-\n    kind: Workload\n    metadata: {name: shpo}\n"
    )
    assert found == ["kustomization.yaml:5: patches[0].target: matches no object"]
    found = refused("patches:\n- patch: |-\n    kind: Workload\n    metadata: {name: shpo}\n")
    assert found == ["kustomization.yaml:5: metadata.name: there is no Workload shpo for this patch, did you mean shop?"]
    assert refused("images: [{name: shp, newTag: a}]") == ["kustomization.yaml:2: images[0].name: no container has the image shp"]
    assert refused("replicas: [{name: web, count: 1}]") == [
        "kustomization.yaml:2: replicas[0].name: there is no Workload, Deployment or StatefulSet web"
    ]


@pytest.mark.parametrize(
    ("said", "why"),
    [
        ("patches: [{target: {}}]", "patches[0]: needs either path or patch"),
        ("patches: [{patch: '[]'}]", "a JSON patch needs a target"),
        ("patches: [{patch: 'spec: {}'}]", "does not say what it changes"),
        ("patches: [{patch: '', target: {}}]", "there is no patch in it"),
        ("patches: [{path: lost.yaml}]", "there is no lost.yaml in this commit"),
        ("patches: [{patch: '{}', target: {name: '(a+)+'}}]", "is not a supported pattern"),
        ("patches: [{patch: '{}', target: {name: '.*.*.*.*x'}}]", "is not a supported pattern"),
        ("patches: [{patch: '{}', target: {labelSelector: 'a b'}}]", "unable to parse the label selector"),
        ("patches: [{patch: '[{op: remove, path: /x}]', target: {}}]", "[0]: Workload shop: the JSON patch does not fit"),
        ("patches: [{patch: '[{op: remove, path: /metadata}]', target: {}}]", "metadata"),
        (
            "patches: [{patch: '{spec: {template: {containers: [{image: x}]}}}', target: {}}]",
            "name is missing: a merge patch needs it",
        ),
        ("patches: [{patch: '{spec: {$retainKeys: [a]}}', target: {}}]", "the only directive is $patch"),
        ("patches: [{patch: '{metadata: {$patch: delete}}', target: {}}]", "metadata"),
        ("patches: [{patch: '{}', target: {}, options: {allowNameChange: true}}]", "options: unknown field"),
        ("resources: [shop.yaml]", "resources appears twice"),
        ("---\na: b", "has several documents"),
    ],
)
def test_patches_that_make_no_sense_are_refused(said: str, why: str) -> None:
    [only] = refused(said)
    assert only.startswith("kustomization.yaml:")
    assert why in only


def test_two_kustomization_files_and_an_empty_one() -> None:
    both = {"kustomization.yaml": "", "kustomization.yml": ""}
    assert problems(both) == ["kustomization.yaml: is beside kustomization.yml: keep one of them"]
    assert problems({"kustomization.yaml": "# later\n"}) == ["kustomization.yaml: is empty: name the manifests under resources"]
    assert built({"kustomization.yaml": "resources:\n"}) == {}


def test_bases_have_a_limit(monkeypatch: pytest.MonkeyPatch) -> None:
    files = {f"{number}/kustomization.yaml": f"resources: [../{number + 1}]\n" for number in range(5)}
    files["5/w.yaml"] = workload("w")
    assert list(built(files, "0")) == ["w"]
    monkeypatch.setattr("veil.features.gitops.build.objects.BASES_DEPTH_MAX", 4)
    assert "BASES_DEPTH_MAX=4" in problems(files, "0")[0]


# beside the real one


def _kustomize() -> str:
    """Why the real one cannot be asked; empty when it can."""
    kubectl = shutil.which("kubectl")
    if kubectl is None:
        return "kubectl is not installed"
    asked = subprocess.run([kubectl, "version", "--client", "-o", "json"], capture_output=True, text=True, check=False)
    version = json.loads(asked.stdout or "{}").get("kustomizeVersion", "v0 (none of its own)")
    return "" if int(version[1:].partition(".")[0].split()[0]) >= 5 else f"kubectl has kustomize {version}, 5 is needed"


def test_the_result_is_that_of_kustomize(tmp_path: Path) -> None:
    """Kustomize merges the lists of a Deployment by their names, and those of other kinds not: so it gets one."""
    if why_not := _kustomize():
        pytest.skip(why_not)
    containers: list[dict[str, Any]] = [
        {"name": "new", "image": "n1"},
        {"name": "side", "env": [{"name": "Z", "value": "z"}], "volumeMounts": [{"name": "data", "mountPath": "/d"}]},
        {"name": "main", "args": ["a"], "env": [{"name": "B", "value": "b"}, {"name": "A", "$patch": "delete"}]},
    ]
    template = {"volumes": [{"name": "more", "emptyDir": {}}], "containers": containers}
    patch = {"metadata": {"name": "shop", "annotations": {"n": "m"}}, "spec": {"template": template}}

    def files(kind: str, group: str, version: str) -> dict[str, str]:
        def of_kind(obj: dict[str, Any]) -> str:
            template = obj["spec"]["template"]
            spec = {"template": {"spec": template} if kind == "Deployment" else template}
            return yaml.safe_dump({**obj, "apiVersion": f"{group}/{version}", "kind": kind, "spec": spec})

        over = {
            "resources": ["../base"],
            "components": ["../part"],
            "namespace": "live",
            "namePrefix": "p-",
            "nameSuffix": "-s",
            "labels": [{"pairs": {"a": "b"}}],
            "images": [{"name": "busybox", "newTag": "1.36"}, {"name": "n1", "newName": "n2", "newTag": "x"}],
            "patches": [
                {"path": "patch.yaml"},
                {"target": {"kind": kind}, "patch": '[{"op": "add", "path": "/spec/replicas", "value": 2}]'},
            ],
            "patchesJson6902": [
                {
                    "target": {"group": group, "version": version, "kind": kind, "name": "shop"},
                    "patch": '[{"op": "add", "path": "/metadata/labels/e", "value": "f"}]',
                }
            ],
        }
        return {
            "base/kustomization.yaml": "resources: [shop.yaml]\nnamePrefix: b-\n",
            "base/shop.yaml": of_kind(yaml.safe_load(SHOP)),
            "part/kustomization.yaml": "apiVersion: kustomize.config.k8s.io/v1alpha1\nkind: Component\nnamePrefix: c-\n",
            "over/kustomization.yaml": yaml.safe_dump(over),
            "over/patch.yaml": of_kind(patch),
        }

    for path, text in files("Deployment", "apps", "v1").items():
        (tmp_path / path).parent.mkdir(exist_ok=True)
        (tmp_path / path).write_text(text)
    asked = subprocess.run(["kubectl", "kustomize", str(tmp_path / "over")], capture_output=True, text=True, check=False)
    assert asked.returncode == 0, asked.stderr
    expected = yaml.safe_load(asked.stdout)
    [found] = built(files("Workload", "veil.dev", "v1alpha1"), "over").values()
    assert found["metadata"] == expected["metadata"]
    assert found["spec"] == {**expected["spec"], "template": expected["spec"]["template"]["spec"]}
