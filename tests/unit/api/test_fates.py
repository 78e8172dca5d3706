"""A write that adds a limit which Veil would lose is refused, and an object that is stored with one stays usable."""

import copy
import json
from collections.abc import AsyncIterator

import pytest

from tests.doubles.api import FakeNode
from tests.doubles.manifests import a_claim, an_ingress
from tests.unit.model.manifest.kubernetes.charts import at, manifest, ours, plain, pod_in
from veil.api import field_managers
from veil.api.discovery import documents
from veil.api.kinds import KINDS
from veil.api.validation import admissible, check_metadata
from veil.base.types import Obj
from veil.client.api import ApiClient
from veil.client.kinds import CORE_SERVICES, DEPLOYMENTS, INGRESSES, Resource
from veil.errors import ManifestInvalid, NotFound, VeilError
from veil.model.manifest.kubernetes.cronjobs import workload_for
from veil.model.manifest.kubernetes.forms import form_of
from veil.model.manifest.schemas import ANCHORED_KINDS
from veil.model.manifest.validation.validate import read, validate_object
from veil.model.manifest.withheld import WITHHELD
from veil.model.rollout.names import TEMPLATE_GENERATION

APPARMOR, ENFORCE = "container.apparmor.security.beta.kubernetes.io/a", "pod-security.kubernetes.io/enforce"
NO_NETWORK = {"veil.dev/network": "none"}
HOLD, ISSUER = {"finalizers": ["example.org/hold"]}, {"cert-manager.io/cluster-issuer": "real"}


@pytest.fixture
async def client(served: FakeNode) -> AsyncIterator[ApiClient]:
    async with served.client() as made:
        yield made


def service(annotations: Obj, **spec: str) -> Obj:
    return at(plain("Service", spec={"ports": [{"port": 80}], **spec}), "", annotations)


def with_metadata(obj: Obj, more: Obj) -> Obj:
    return {**obj, "metadata": obj["metadata"] | more}


def warnings(obj: Obj) -> list[str]:
    """Returns those for `veil apply`, which sends our form."""
    return [*admissible(validate_object(obj), None, "Strict")[1]]


LIMITS = [
    (manifest({"hostUsers": False}), "spec.template.spec.hostUsers"),
    (manifest({"hostUsers": False}, "CronJob"), "spec.jobTemplate.spec.template.spec.hostUsers"),
    (at(manifest({}), "spec template", {APPARMOR: "localhost/strict"}), "apparmor"),
    (manifest({}, "Pod", {APPARMOR: "runtime/default"}), "apparmor"),
    (at(plain("Namespace"), "", {ENFORCE: "strict"}, "labels"), "Pod Security Standard"),
    (service({"haproxy.org/allow-list": "192.0.2.0/24"}), "through an Ingress"),
    (service({"konghq.com/plugins": "login"}), "through an Ingress"),
    (service({"cloud.google.com/backend-config": "{}"}), "through an Ingress"),
    (service({}, type="LoadBalancer", loadBalancerIP="192.168.1.5"), "private address"),
]


@pytest.mark.parametrize(("obj", "said"), LIMITS)
def test_a_limit_is_refused_unless_it_is_stored(obj: Obj, said: str) -> None:
    stored = validate_object(obj)  # `veil delete -f` reads the file
    with pytest.raises(ManifestInvalid, match=said):
        admissible(stored, None, "Ignore")
    changed = at(copy.deepcopy(stored), "", {"team": "shop"}, "labels")
    assert any(said in warning for warning in admissible(changed, stored, "Strict")[1])


def test_a_stored_limit_cannot_be_narrowed() -> None:
    wide, narrow = (ours(at(plain("Namespace"), "", {"openshift.io/node-selector": nodes})) for nodes in ("a=b", "a=b,c=d"))
    with pytest.raises(ManifestInvalid, match="selects no nodes"):
        admissible(narrow, wide, "Strict")


def test_a_stored_cronjob_with_a_limit_still_runs() -> None:
    admissible(workload_for(ours(manifest({"hostUsers": False}, "CronJob")), "web-1"), None, "Strict")


async def test_a_limit_that_changes_only_metadata_is_refused(client: ApiClient) -> None:
    await client.create(CORE_SERVICES, service({}), "default")
    with pytest.raises(ManifestInvalid, match="through an Ingress"):
        await client.patch(CORE_SERVICES, "a", at({}, "", {"konghq.com/plugins": "login"}), "default")
    await client.create(DEPLOYMENTS, manifest({}), "default")
    with pytest.raises(ManifestInvalid, match="hostUsers"):
        await client.update(DEPLOYMENTS, manifest({"hostUsers": False}))


async def test_a_wrong_name_of_veil_is_refused_on_an_existing_workload(client: ApiClient, served: FakeNode) -> None:
    await client.create(DEPLOYMENTS, manifest({}), "default")
    served.store.put(at(served.store.get("Workload", "default", "web"), "", {TEMPLATE_GENERATION: "1"}))
    for change in (at({"spec": {"template": {}}}, "spec template", NO_NETWORK), at({}, "", {"veil.dev/netwrok": "none"})):
        with pytest.raises(ManifestInvalid, match=r"veil\.dev/netw"):
            await client.patch(DEPLOYMENTS, "web", change, "default")


def test_a_wrong_name_of_veil_is_refused_on_a_gitsource() -> None:
    spec = {"url": "https://example.org/a.git", "ref": {"branch": "main"}}
    live = plain("GitSource", spec=spec) | {"apiVersion": "veil.dev/v1alpha1"}
    new = at(copy.deepcopy(live), "", NO_NETWORK)
    for write in (lambda: admissible(new, None, "Strict"), lambda: check_metadata(new, live, form=None)):
        with pytest.raises(ManifestInvalid, match="has no effect here"):
            write()
    admissible(new | {"spec": spec | {"suspend": True}}, new, "Strict")


@pytest.mark.parametrize(
    "obj",
    [
        manifest({"hostUsers": True, "os": {"name": "linux"}, "priority": 0}, revisionHistoryLimit=10),
        manifest({"securityContext": {"sysctls": [], "seLinuxOptions": {}, "supplementalGroupsPolicy": "Merge"}}),
        manifest({"securityContext": {"seLinuxOptions": {"level": "s0"}}}),
        manifest({"tolerations": [{"key": "node.kubernetes.io/not-ready", "operator": "Exists", "tolerationSeconds": 300}]}),
        manifest({}, selector={"matchExpressions": [{"key": "app", "operator": "In", "values": ["web", "other"]}]}),
        manifest({}, "Job", selector={"matchLabels": {"batch.kubernetes.io/job-name": "web"}}),
        manifest({}, "StatefulSet", ordinals={"start": 0}, serviceName="web"),
        at(manifest({}), "spec template", {APPARMOR: "unconfined"}),
        with_metadata(manifest({}, "Pod"), {"generateName": "w", "selfLink": "/w"}),
        with_metadata(a_claim(), HOLD),
        with_metadata(a_claim(), {"finalizers": ["kubernetes.io/pvc-protection"]}),
        with_metadata(service({}), {"finalizers": ["service.kubernetes.io/load-balancer-cleanup"]}),
        plain("Service", spec={"ports": [{"port": 80}], "clusterIP": "None", "clusterIPs": ["None"]}),
        service({"service.beta.kubernetes.io/aws-load-balancer-internal": "true", "haproxy.org/timeout-server": "5s"}),
        at(plain("Namespace", spec={"finalizers": ["kubernetes"]}), "", {ENFORCE: "privileged"}, "labels"),
    ],
)
def test_what_charts_and_exports_write_needs_no_word(obj: Obj) -> None:
    assert warnings(obj) == []


def beside(obj: Obj, path: str, **fields: object) -> Obj:
    part = obj
    for step in path.split():
        part = part.setdefault(step, {})
    part.update(fields)
    return obj


@pytest.mark.parametrize(
    ("obj", "said"),
    [
        (beside(manifest({}, "StatefulSet"), "spec updateStrategy rollingUpdate", partiton=2), "did you mean partition?"),
        (beside(manifest({}, "StatefulSet"), "spec updateStrategy", partition=2), "spec.updateStrategy.partition is ignored"),
        (beside(manifest({}), "spec template", nodeSelector={"a": "b"}), "spec.template.nodeSelector is ignored"),
        (beside(manifest({}, "CronJob"), "spec jobTemplate", backoffLimit=1), "spec.jobTemplate.backoffLimit is ignored"),
        (manifest({"tolerations": [{"key": "a", "valeu": "b"}]}), "did you mean value?"),
        (manifest({}, selector={"matchLabels": {"app": "other"}}), "spec.selector is ignored"),
        (manifest({}, "DaemonSet", selector={"matchLables": {"app": "web"}}), "spec.selector is ignored"),
        (manifest({"hostNetwork": True, "dnsPolicy": "ClusterFirstWithHostNet"}), "dnsPolicy is ignored"),
        (at(manifest({}), "spec template", {"kubernetes.io/egress-bandwidth": "1M"}), "bandwidth"),
    ],
)
def test_a_harmless_input_without_effect_is_named(obj: Obj, said: str) -> None:
    (warning,) = warnings(obj)
    assert said in warning


def test_a_misspelt_field_of_metadata_is_named_in_an_apply() -> None:
    applied = ours(with_metadata(plain("Secret"), {"finalisers": ["example.org/hold"]}))
    (warning,) = admissible(
        field_managers.apply(None, applied, manager="helm", force=False, now="", own_managers={}), None, "Strict"
    )[1]
    assert "did you mean finalizers?" in warning


def test_tolerations_read_back_as_written_until_the_workload_changes() -> None:
    written = [{"operator": "Exists"}, {"key": "a", "value": "b", "effect": "NoExecute", "tolerationSeconds": 5}]
    form, workload = form_of("apps/v1", "Deployment"), validate_object(manifest({"tolerations": written}))
    assert form is not None
    assert pod_in(form.show(workload))["tolerations"] == written
    del workload["spec"]["placement"]["tolerations"]
    assert pod_in(form.show(workload))["tolerations"] == written[:1]


def test_without_validation_a_valid_field_is_not_unknown() -> None:
    obj, form = service({}, trafficDistribution="PreferClose", colour="red"), form_of("v1", "Service")
    for validation, unknown in (("Ignore", []), ("Warn", ['unknown field "spec.colour"'])):
        named, *others = admissible(ours(obj), None, validation, form=form)[1]  # type: ignore[arg-type]
        assert (named.partition(":")[0], others) == ("spec.trafficDistribution is ignored", unknown)


@pytest.mark.parametrize("verb", ["create", "apply", "update"])
async def test_an_issuer_annotation_takes_effect_in_our_form(client: ApiClient, verb: str) -> None:
    obj = with_metadata(ours(an_ingress()), {"namespace": "default"})
    if verb == "update":
        await client.create(INGRESSES, obj, "default")
    obj = at(obj, "", ISSUER)
    writes = {
        "create": lambda: client.create(INGRESSES, obj, "default"),
        "apply": lambda: client.apply(INGRESSES, obj, manager="test"),
        "update": lambda: client.update(INGRESSES, obj),
    }
    assert (await writes[verb]())["spec"]["issuer"] == "real"


def test_an_issuer_annotation_takes_effect_in_a_file_unless_the_field_differs() -> None:
    obj = at(ours(an_ingress()), "", ISSUER)
    assert read(json.dumps(obj), "site.json")[0]["spec"]["issuer"] == "real"
    (warning,) = warnings(beside(obj, "spec", issuer="other"))
    assert warning.startswith("spec.issuer differs from an annotation")


@pytest.mark.parametrize("kind", ANCHORED_KINDS)
def test_a_node_that_cannot_read_the_spec_judges_the_metadata(kind: str) -> None:
    hidden = {WITHHELD: "template" if kind == "Workload" else "spec"}
    live = at(plain(kind, spec={}), "", hidden) | {"apiVersion": "veil.dev/v1alpha1"}
    assert check_metadata(at(copy.deepcopy(live), "", {"note": "a"}), live, form=None) == ()
    with pytest.raises(ManifestInvalid, match="annotations"):
        check_metadata(at(copy.deepcopy(live), "", {"note": 1}), live, form=None)


@pytest.mark.parametrize("resource", [kind.resource for kind in KINDS if kind.refusal], ids=lambda one: one.kind)
async def test_a_kind_that_needs_kubernetes_is_listed_empty_and_refused(client: ApiClient, resource: Resource) -> None:
    assert resource.plural in [one["name"] for one in documents()[resource.prefix]["resources"]]
    assert (await client.list(resource, "default"))["items"] == []
    with pytest.raises(VeilError, match=f"{resource.kind} is not supported.*(as a node|PersistentVolumeClaim)"):
        await client.create(resource, plain(resource.kind), "default")
    with pytest.raises(NotFound):  # Helm removes a release that has failed
        await client.delete(resource, "a", "default")
