"""An annotation below veil.dev/ takes effect, or its author hears why not."""

import json

import pytest

from tests.unit.model.manifest.kubernetes.charts import at, manifest, ours, plain
from veil.api.validation import admissible
from veil.base.types import Obj
from veil.errors import ManifestInvalid
from veil.features.gitops.owned_fields import KEPT_NOTES
from veil.model.manifest import own_names
from veil.model.manifest.claims import STARTS_EMPTY
from veil.model.manifest.git_sources import FROM_GIT
from veil.model.manifest.kubernetes.cronjobs import workload_for
from veil.model.manifest.kubernetes.forms import form_of
from veil.model.manifest.kubernetes.volume_claims import asked_of
from veil.model.manifest.validation.validate import read, validate_object
from veil.model.rollout.instance import STOPPED
from veil.model.rollout.names import TEMPLATE_GENERATION
from veil.model.rollout.pod_identity import ENDING_SINCE, IDENTITY_SINCE, RUNS_SINCE

NO_NETWORK, DAILY = {"veil.dev/network": "none"}, {"veil.dev/backup": "daily"}
OWNERS = ("Deployment", "StatefulSet", "DaemonSet", "Job", "CronJob", "Pod")


def database(annotations: Obj) -> Obj:
    claim = {"metadata": {"name": "data", "annotations": annotations}, "spec": asked_of("1Gi")}
    return manifest({}, "StatefulSet", volumeClaimTemplates=[claim])


@pytest.mark.parametrize(
    ("obj", "said"),
    [
        (at(manifest({}), "spec template", NO_NETWORK), r"spec.template.metadata.annotations.*the Deployment, .* itself"),
        (at(manifest({}, "Job"), "spec template", {"veil.dev/runtime-class": "gvisor"}), "has no effect here"),
        (at(manifest({}, "CronJob"), "", NO_NETWORK), "the CronJob's jobTemplate"),
        (at(manifest({}, "CronJob"), "spec jobTemplate spec template", NO_NETWORK), r"spec.jobTemplate.spec.template.metadata"),
        (at(ours(manifest({})), "", NO_NETWORK), "field spec.template.network"),
        (at(manifest({}), "", NO_NETWORK, "labels"), "write veil.dev/network as an annotation"),
        (at(manifest({}), "spec template", {"veil.dev/runtimeClass": "gvisor"}, "labels"), "write veil.dev/runtime-class as"),
        (at(plain("Namespace"), "", NO_NETWORK), "has no effect here"),
        (manifest({"hostNetwork": True}, notes=NO_NETWORK), "hostNetwork is set"),
        (manifest({}, notes={"veil.dev/runtimeClass": "gvisor"}), r"did you mean veil.dev/runtime-class\?"),
        (manifest({}, "CronJob", notes={"veil.dev/netwrok": "none"}), r"did you mean veil.dev/network\?"),
        (manifest({}, "Pod", notes={"veil.dev/xyz": "1"}), "use another prefix"),
        (at(database({}), "", DAILY), "an entry of a StatefulSet's volumeClaimTemplates"),
        (at(database({}), "spec template", DAILY), "belongs on a PersistentVolumeClaim"),
        (database({"veil.dev/bakup": "daily"}), r"volumeClaimTemplates\[0\].*did you mean veil.dev/backup\?"),
        (at(plain("PersistentVolumeClaim", spec=asked_of("1Gi")), "", {"veil.dev/backups": "daily"}), "did you mean"),
        (database({STARTS_EMPTY: "true"}), "write it as a label"),
        (at(plain("ConfigMap"), "", DAILY), "belongs on a PersistentVolumeClaim"),
    ],
)
def test_an_unknown_or_misplaced_name_is_refused(obj: Obj, said: str) -> None:
    with pytest.raises(ManifestInvalid, match=said) as caught:
        validate_object(obj)
    assert len(caught.value.errors) == 1


@pytest.mark.parametrize("kind", OWNERS)
def test_what_veil_shows_is_accepted_again(kind: str) -> None:
    written = manifest({"enableServiceLinks": False}, kind, notes=NO_NETWORK | {"veil.dev/runtime-class": "gvisor"})
    form = form_of(written["apiVersion"], kind)
    assert form is not None
    own = dict.fromkeys((FROM_GIT, *KEPT_NOTES, STOPPED, IDENTITY_SINCE, ENDING_SINCE, RUNS_SINCE, TEMPLATE_GENERATION), "1")
    stored = at(validate_object(written), "", own)
    for shown in (stored, form.show(stored)):
        read(json.dumps(shown), "shown.json")


def test_a_copy_of_an_annotation_that_takes_effect_is_accepted() -> None:
    """Kustomize and charts write one set of annotations everywhere."""
    said = NO_NETWORK | {"veil.dev/confidential": "true"}
    validate_object(at(manifest({}, notes=said), "spec template", said))
    validate_object(at(database(DAILY), "", DAILY))
    (warning,) = admissible(ours(at(plain("ConfigMap"), "", NO_NETWORK)), None, "Strict")[1]
    assert "has no effect here" in warning


def test_a_stored_workload_is_still_scaled_and_its_file_is_refused() -> None:
    live = at(ours(at(manifest({}), "spec template", NO_NETWORK)), "", {TEMPLATE_GENERATION: "1"})
    admitted, warnings = admissible({**live, "spec": {**live["spec"], "replicas": 3}}, live, "Strict")
    assert admitted.spec["replicas"] == 3
    assert any("veil.dev/network" in warning for warning in warnings)
    with pytest.raises(ManifestInvalid, match=r"web\.json:1.*has no effect here"):
        read(json.dumps(live), "web.json")


def test_a_stored_cronjob_still_runs() -> None:
    stored = ours(at(manifest({}, "CronJob"), "spec jobTemplate spec template", NO_NETWORK))
    admissible(workload_for(stored, "web-1"), None, "Strict")


@pytest.mark.parametrize(("value", "warnings"), [("yes", 1), ("true", 0), ("5864b1d3-10f0-47fb-9732-e95a457d94cf", 0)])
def test_a_claim_that_would_not_start_empty_gets_a_warning(value: str, warnings: int) -> None:
    claim = at(plain("PersistentVolumeClaim", spec=asked_of("1Gi")), "", {STARTS_EMPTY: value}, "labels")
    assert len(list(own_names.remarks(validate_object(claim)))) == warnings
