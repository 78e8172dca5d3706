"""Where pods go, as charts write it: from YAML to the envelope, and back."""

import json

import pytest

from tests.unit.model.manifest.kubernetes.charts import (
    ARCH,
    HOST,
    ORGANISATION,
    OS,
    PREFERRED,
    REGION,
    REQUIRED,
    TOGETHER,
    avoiding,
    manifest,
    on,
    pod_in,
    spread,
    term,
)
from veil.base.types import Obj
from veil.errors import ManifestInvalid
from veil.model.manifest.kubernetes.forms import form_of, ignored_fields
from veil.model.manifest.kubernetes.wishes import remarks_on_groups
from veil.model.manifest.validation.validate import read
from veil.model.manifest.values.located import path_text
from veil.model.wire.objects import Envelope
from veil.model.wire.placement_rules import Apart, LabelTest
from veil.secrecy.objects.canonical import Admitted, make_envelope


def stored(written: Obj) -> Obj:
    (obj,) = read(json.dumps(written))
    return {**obj, "spec": Admitted.of(obj).spec}


def envelope(written: Obj) -> Envelope:
    return make_envelope(Admitted.of(stored(written)).parts, uid=bytes(16))


def shown(obj: Obj, like: Obj) -> Obj:
    form = form_of(like["apiVersion"], like["kind"])
    assert form is not None
    return form.show(obj)


RULES: list[tuple[Obj, Obj]] = [
    (spread(ORGANISATION), {"apart": (Apart("Organisation", 1),)}),
    (spread(REGION, maxSkew=2, whenUnsatisfiable="ScheduleAnyway"), {"apart": (Apart("Region", 2, True),)}),
    (spread(HOST, matchLabelKeys=["pod-template-hash"], minDomains=1), {"apart": (Apart("Node", 1),)}),
    (avoiding(term(ORGANISATION, namespaces=["default"])), {"apart": (Apart("Organisation"),)}),
    (avoiding(term(HOST)), {"anti_affinity": True}),
    (avoiding(term(HOST), preferred=term(REGION)), {"anti_affinity": True, "apart": (Apart("Region", 0, True),)}),
    (avoiding(term(REGION)) | spread(REGION), {"apart": (Apart("Region"),)}),
    (on([(OS, "In", ["linux"]), ("disk", "In", ["ssd"])]), {"node_selector": {"disk": "ssd"}}),
    (on([(OS, "NotIn", ["windows"])], [("a", "Exists")]), {}),
    (on([(OS, "Exists"), (ARCH, "In", ["amd64", "arm64"])]), {"node_affinity": ((LabelTest(ARCH, "In", ("amd64", "arm64")),),)}),
    (
        on([("a", "NotIn", ["1"]), ("b", "Exists", [])], [("c", "DoesNotExist")]),
        {"node_affinity": ((LabelTest("a", "NotIn", ("1",)), LabelTest("b", "Exists")), (LabelTest("c", "DoesNotExist"),))},
    ),
]


@pytest.mark.parametrize(("pod", "fields"), RULES)
def test_each_rule_reaches_the_envelope_and_no_other(pod: Obj, fields: Obj) -> None:
    found, plain = envelope(manifest(pod)), envelope(manifest({}))
    assert {
        name: getattr(found, name) for name in found.__struct_fields__ if getattr(found, name) != getattr(plain, name)
    } == fields
    assert not ignored_fields(stored(manifest(pod)))


@pytest.mark.parametrize("kind", ["Deployment", "StatefulSet", "Job", "CronJob"])
@pytest.mark.parametrize("pod", [pod for pod, _ in RULES])
def test_what_was_written_is_shown_and_means_the_same_again(kind: str, pod: Obj) -> None:
    written = manifest(pod, kind)
    again = shown(stored(written), written)
    assert pod.items() <= pod_in(again).items()
    assert stored(again)["spec"] == stored(written)["spec"]


@pytest.mark.parametrize("pod", [pod for pod, _ in RULES])
def test_a_node_without_the_note_shows_what_means_the_same(pod: Obj) -> None:
    written = manifest(pod)
    elsewhere = {**stored(written), "metadata": written["metadata"]}
    assert envelope(shown(elsewhere, written)) == envelope(written)


def test_a_rule_that_was_removed_through_another_node_is_not_shown() -> None:
    written = manifest(spread(REGION), notes=TOGETHER)
    again = shown({**stored(written), "spec": stored(manifest({}))["spec"]}, written)
    assert envelope(again) == envelope(manifest({}))


@pytest.mark.parametrize(
    ("kind", "pod", "said", "applies"),
    [
        ("Deployment", spread("topology.kubernetes.io/zone"), "topologyKey must be one of veil.dev/organisation", False),
        ("Deployment", spread(HOST, labelSelector={"matchLabels": {"app": "db"}}), "only the pods of one workload", False),
        ("Deployment", spread(HOST, labelSelector=None), "only the pods of one workload", False),
        ("Deployment", spread(HOST, maxSkew=0), "maxSkew must be", False),
        ("Deployment", spread(HOST, whenUnsatisfiable=["Never"]), "whenUnsatisfiable must be", False),
        ("Deployment", {"topologySpreadConstraints": "yes"}, "topologyKey must be", False),
        ("Deployment", spread(REGION, minDomains=3), "[0].minDomains is ignored", True),
        ("Deployment", avoiding(preferred=term(HOST, namespaces=["other"])), "only the pods of one workload", False),
        ("Deployment", {"affinity": {"podAffinity": {PREFERRED: [{}]}}}, "does not draw pods", False),
        ("Deployment", {"affinity": {"nodeAffinity": {PREFERRED: [{}]}}}, "the policy alone ranks nodes", False),
        ("DaemonSet", spread(REGION), "a pod on every node", False),
        ("Pod", spread(REGION), "spec.topologySpreadConstraints[0] is ignored", False),
        ("CronJob", spread("zone"), "spec.jobTemplate.spec.template.spec.topologySpreadConstraints[0]", False),
    ],
)
def test_a_wish_that_cannot_be_honoured_gets_a_warning(kind: str, pod: Obj, said: str, applies: bool) -> None:
    obj = stored(manifest(pod, kind))
    (warning,) = (f"{path_text(path)} {why}" for path, why in ignored_fields(obj))
    assert said in warning
    assert ("apart" in obj["spec"].get("workload", obj)["spec"]["placement"]) is applies


def test_the_pods_of_a_job_are_also_meant_by_its_name() -> None:
    named = [spread(HOST, labelSelector={"matchLabels": {"job-name": name}}) for name in ("web", "other")]
    assert [len(envelope(manifest(pod, "Job")).apart) for pod in named] == [1, 0]


@pytest.mark.parametrize(
    ("written", "said"),
    [
        (manifest(avoiding(term("topology.kubernetes.io/zone"))), "affinity: .*by veil.dev/organisation, topology"),
        (manifest({"affinity": {"podAffinity": {REQUIRED: [term(HOST)]}}}), "remove the rest"),
        (manifest(on([("cores", "Gt", ["4"])])), "In, NotIn, Exists and DoesNotExist"),
        (manifest(on([("a", "In", [])])), r"nodeSelectorTerms\[0\].matchExpressions\[0\]: In needs at least one value"),
        (manifest(on([("a", "Exists", ["1"])])), "Exists takes no values"),
        (manifest(on([("a", "In", ["1", "no value"])])), "is not a label value"),
        (manifest(on([("a", "In", [f"{number:063}" for number in range(8)])])), "ENVELOPE_MAX_BYTES is 512: shorten"),
        (manifest(avoiding(term(REGION)), "DaemonSet"), "run on every node"),
        (manifest(avoiding(term(REGION)), "Pod"), "a Pod has one"),
        (manifest({}, "DaemonSet", TOGETHER), "together.*: needs a fixed number"),
        (manifest({}, notes={"veil.dev/together": "yes"}), "annotations.*together"),
    ],
)
def test_a_requirement_that_cannot_be_honoured_is_refused(written: Obj, said: str) -> None:
    with pytest.raises(ManifestInvalid, match=said):
        stored(written)


@pytest.mark.parametrize(
    "written",
    [
        manifest({}, "Deployment", TOGETHER),
        manifest({}, "StatefulSet", TOGETHER, podManagementPolicy="Parallel"),
        manifest({}, "Job", TOGETHER, completions=4, parallelism=4),
        manifest({}, "CronJob", TOGETHER),
        manifest({}, "Pod", TOGETHER),
    ],
)
def test_an_annotation_makes_a_group(written: Obj) -> None:
    obj = stored(written)
    assert obj["spec"].get("workload", obj)["spec"]["together"] is True
    assert not remarks_on_groups(obj)
    again = shown(obj, written)
    assert again["spec"].get("jobTemplate", again)["metadata"]["annotations"] == TOGETHER
    assert stored(again)["spec"] == obj["spec"]


@pytest.mark.parametrize(
    ("written", "said"),
    [
        (manifest({}, "StatefulSet", TOGETHER), "not in order: set podManagementPolicy: Parallel"),
        (manifest({}, "Job", TOGETHER, completions=4), "first 1 of 4 together: set parallelism to 4"),
        (manifest({}, "CronJob", TOGETHER, completions=4, parallelism=3), "first 3 of 4"),
        (manifest({}, "CronJob") | {"metadata": {"name": "web", "annotations": TOGETHER}}, "metadata of its jobTemplate"),
    ],
)
def test_a_group_that_is_not_what_its_author_may_think_gets_a_warning(written: Obj, said: str) -> None:
    ((_, remark),) = remarks_on_groups(stored(written))
    assert said in remark
