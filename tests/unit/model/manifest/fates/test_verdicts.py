"""What manifests ask of Helm, Argo CD, Flux and SOPS is accepted, left out, warned of or refused."""

import pytest
import yaml

from tests.doubles.manifests import marked
from tests.unit.features.gitops.memory_commit import MemoryCommit, build
from veil.base.types import Obj
from veil.errors import ManifestInvalid
from veil.model.manifest.fates.marks import FATES, SYNC_WAVE, fate_of, is_mark
from veil.model.manifest.fates.verdicts import rulings
from veil.model.manifest.validation.validate import read_given

CIPHERTEXT = f"ENC[AES256_GCM,data:Ab+/AA==,iv:{'A' * 43}=,tag:{'A' * 22}==,type:str]"


def outcomes(*objects: Obj) -> list[str]:
    ruled = rulings(read_given(yaml.safe_dump_all(objects)))
    return ["refused" if no else "left out" if is_out else "warned" if warnings else "" for no, warnings, is_out in ruled]


@pytest.mark.parametrize(
    ("kind", "name", "value", "outcome"),
    [
        ("Job", "helm.sh/hook", "pre-delete", "refused"),
        ("Job", "helm.sh/hook", "test, pre-upgrade", "refused"),
        ("Job", "helm.sh/hook", "test,post-rollback", "left out"),
        ("Job", "helm.sh/hook", "pre-instal", "refused"),
        ("Job", "helm.sh/hooks", "", "refused"),
        ("Job", "argocd.argoproj.io/hook", "PreSync", "refused"),
        ("Job", "argocd.argoproj.io/hook", "PostDelete", "refused"),
        ("Job", "argocd.argoproj.io/hook", "Skip", "left out"),
        ("ConfigMap", "helm.sh/hook", "pre-install,pre-rollback", "warned"),
        ("ConfigMap", "helm.sh/chart", "shop-1.0", ""),
        ("ConfigMap", "argocd.argoproj.io/sync-options", "Prune=false, Replace=true", "warned"),
        ("ConfigMap", "argocd.argoproj.io/sync-options", "Prune=flase", "refused"),
        ("ConfigMap", "kustomize.toolkit.fluxcd.io/prune", "Disabled", ""),
        ("ConfigMap", "new.toolkit.fluxcd.io/thing", "x", "refused"),
        ("ConfigMap", "nothelm.sh/hook", "x", ""),
        ("ConfigMap", "workflows.argoproj.io/workflow", "x", ""),
    ],
)
def test_a_mark_has_its_fate(kind: str, name: str, value: str, outcome: str) -> None:
    assert outcomes(marked(kind, "a", {name: value})) == [outcome]


def test_an_unknown_label_is_refused() -> None:
    assert outcomes(marked("ConfigMap", "a", {"helm.sh/chrt": "x"}, "labels")) == ["refused"]


def test_no_row_hides_another() -> None:
    for row in FATES:
        for name in row.names:
            assert is_mark(name)
            assert {
                fate_of(name, value, has_pods=row.only_with_pods, in_sync=row.only_in_sync) for value in row.values or ("x",)
            } == {row}


@pytest.mark.parametrize(
    ("first", "wave", "expected"),
    [("Job", "", ["", "refused"]), ("Job", "1", ["warned", "warned"]), ("Deployment", "-1", ["warned", "warned"])],
)
def test_waves_are_refused_where_they_order_a_job(first: str, wave: str, expected: list[str]) -> None:
    earlier = marked(first, "a", {SYNC_WAVE: wave} if wave else {})
    assert outcomes(earlier, marked("Deployment", "web", {SYNC_WAVE: "1"})) == expected


@pytest.mark.parametrize(
    ("generator", "field", "is_refused"),
    [("secret", "envs", True), ("secret", "files", True), ("configMap", "envs", True), ("configMap", "files", False)],
)
def test_generated_ciphertext_is_named(generator: str, field: str, is_refused: bool) -> None:
    kustomization = f"{generator}Generator:\n- name: db\n  {field}: [db.env]\n"
    [ruling] = rulings(build(MemoryCommit({"kustomization.yaml": kustomization, "db.env": f"PASSWORD={CIPHERTEXT}\n"}), ""))
    [remark] = ruling.refusals if is_refused else ruling.warnings
    assert (remark.file, remark.line, "SOPS" in remark.message) == ("kustomization.yaml", 3, True)


@pytest.mark.parametrize(
    ("changes", "cause"),
    [
        ({"kind": "Secret", "apiVersion": "v1", "data": {"password": CIPHERTEXT}, "sops": {"mac": CIPHERTEXT}}, "SOPS"),
        ({"kind": CIPHERTEXT, "apiVersion": CIPHERTEXT}, "SOPS"),
        ({"metadata": {"generateName": "a-", "annotations": {"argocd.argoproj.io/hook": "PreSync"}}}, "init container"),
    ],
)
def test_an_invalid_document_is_refused_for_its_cause(changes: Obj, cause: str) -> None:
    text = yaml.safe_dump(marked("Job", "a", {}) | changes)
    with pytest.raises(ManifestInvalid, match=cause):
        read_given(text)
    with pytest.raises(ManifestInvalid, match=cause):
        build(MemoryCommit({"a.yaml": text}), "", in_sync=False)
