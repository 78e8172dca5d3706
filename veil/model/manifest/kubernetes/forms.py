"""Lists the Kubernetes kinds that Veil stores as one of its own, such as a Deployment as a Workload, and converts both ways.

Users and their tools write these *forms*. The node converts an object to Veil's form ("ours") before anything else looks at it,
and errors name the fields as the user wrote them.
"""

import base64
from collections.abc import Callable, Iterable, Iterator
from dataclasses import replace
from itertools import chain
from typing import NamedTuple

from veil.base.types import Obj
from veil.model.manifest import autoscalers, schemas
from veil.model.manifest.fates.empty_texts import without_empty_texts
from veil.model.manifest.fates.fields import Fate, Treatment
from veil.model.manifest.fates.judging import (
    WITHOUT_REASON,
    Unhonoured,
    beside_spec,
    fate_at,
    in_metadata,
    unhonoured,
    without_usual,
)
from veil.model.manifest.fates.messages import message_of
from veil.model.manifest.kubernetes import (
    autoscaling,
    bare_pods,
    cronjobs,
    daemonsets,
    deployments,
    disruption_budgets,
    jobs,
    statefulsets,
    task_pools,
    volume_claims,
)
from veil.model.manifest.kubernetes.once import is_once, once_field
from veil.model.manifest.kubernetes.pods import is_neutral
from veil.model.manifest.network import http_routes, ingresses
from veil.model.manifest.network.network_policies import types_of
from veil.model.manifest.network.service_addresses import is_shown_alone
from veil.model.manifest.schemas import API_VERSION, Schema
from veil.model.manifest.values.located import Located, Path, as_is

POLICIES_VERSION = "networking.k8s.io/v1"


class KubernetesForm(NamedTuple):
    """Describes one form of our kind ``stored``. ``read`` takes any input, however malformed; ``show`` takes a valid object."""

    api_version: str
    kind: str
    stored: str
    translate: Callable[[Obj], Obj]
    show: Callable[[Obj], Obj]
    written_at: Callable[[Path], Path]
    """Returns where the form has what ours has at a path."""
    schema: Callable[[], Schema]
    holds: Callable[[Obj], bool] = lambda obj: True
    """True for each of our objects that is shown in this form."""
    ignored: Callable[[Obj], Iterable[tuple[Path, str]]] = lambda obj: ()
    """Yields the path of each ignored field with the reason, for the cases that :mod:`veil.model.manifest.fates.fields` lacks."""

    @property
    def message(self) -> str:
        """Returns the name of its type among Kubernetes' messages; empty for a custom resource."""
        return message_of(self.api_version, self.kind)

    def read(self, obj: Obj) -> Obj:
        """Returns ``obj`` in our form."""
        return self.translate(without_usual(without_empty_texts(obj, self.message), self.message, is_neutral))

    def locate(self, located: Located) -> Located:
        """Returns an object in our form whose errors name the fields of this one."""
        return replace(located, written_at=self.written_at, fields=self.schema, message=self.message)


def form_of(api_version: object, kind: object) -> KubernetesForm | None:
    """Returns the form of that version and kind; None for our own kinds and for unknown ones."""
    return next((form for form in FORMS if (form.api_version, form.kind) == (api_version, kind)), None)


def ignored_fields(obj: Obj) -> list[tuple[Path, str]]:
    """Returns the path of each field of a valid object that has no effect and does no harm, with the reason."""
    ignored: list[tuple[Path, str]] = []
    for form in FORMS:
        if form.stored == obj["kind"]:
            ignored += form.ignored(obj)
    for field in unhonoured_fields(obj):
        if not field.is_refused:
            ignored.append((field.path, f"is ignored: {field.fate.why}"))
    return ignored


def unhonoured_fields(obj: Obj) -> Iterator[Unhonoured]:
    """Yields the fields of a valid object that are not honoured, by their places in Kubernetes' form."""
    form = next((form for form in FORMS if form.stored == obj["kind"] and form.holds(obj)), None)
    if form is None or not form.message:
        return chain(beside_spec(obj), in_metadata(obj["metadata"], obj["kind"]))
    fields = unhonoured(form.show({name: part for name, part in obj.items() if name != "status"}), form.message)
    return (field for field in fields if not (is_once(obj) and once_field(field.path)))


def fate_of(located: Located, path: Path) -> Fate | None:
    """Returns how Veil treats a Kubernetes field that the schema of ``located`` lacks; None if Kubernetes lacks it, too."""
    if located.message:
        return fate_at(located.written_at(path), located.message)
    fates = (fate_at(form.written_at(path), form.message) for form in FORMS if form.stored == located.value.get("kind"))
    return next((fate for fate in fates if fate and fate is not WITHOUT_REASON and fate.treatment is not Treatment.IGNORED), None)


def in_our_form(located: Located) -> Located:
    """Returns ``located`` in our form, if it is written in one of Kubernetes'."""
    value = located.value
    form = form_of(value.get("apiVersion"), value.get("kind")) if isinstance(value, dict) else None
    if form is not None:
        return form.locate(replace(located, value=form.read(value)))
    is_ingress = isinstance(value, dict) and (value.get("apiVersion"), value.get("kind")) == (API_VERSION, ingresses.KIND)
    return replace(located, value=ingresses.ours(value)) if is_ingress and located.file else located


def _flat_form(kind: str, read: Callable[[Obj], Obj] = lambda obj: obj) -> KubernetesForm:
    """Returns the form of a kind of ``v1`` whose fields stand beside its metadata, and below ``spec`` in ours."""

    def translate(obj: Obj) -> Obj:
        obj = read(obj)
        spec = {name: value for name, value in obj.items() if name not in ("apiVersion", "kind", "metadata", "status")}
        metadata = {"metadata": obj["metadata"]} if "metadata" in obj else {}
        return {"apiVersion": API_VERSION, "kind": kind, **metadata, "spec": spec}

    def show(obj: Obj) -> Obj:
        return {"apiVersion": "v1", "kind": kind, "metadata": obj["metadata"], **(obj.get("spec") or {})}

    def schema() -> Schema:
        whole = schemas.schema(kind)
        fields = whole["properties"]["spec"]["properties"]
        type_fields = {"apiVersion": {"type": "string", "description": "v1"}, "kind": whole["properties"]["kind"]}
        return {**whole, "properties": {**type_fields, "metadata": whole["properties"]["metadata"], **fields}}

    return KubernetesForm("v1", kind, kind, translate, show, lambda path: path[1:] if path[:1] == ("spec",) else path, schema)


def _merge_string_data(secret: Obj) -> Obj:
    """Returns a Secret with its ``stringData`` encoded into ``data``, as Kubernetes stores it."""
    texts = secret.get("stringData") or {}
    data = secret.get("data") or {}
    if not isinstance(texts, dict) or not isinstance(data, dict) or not all(isinstance(text, str) for text in texts.values()):
        return secret
    rest = {name: value for name, value in secret.items() if name != "stringData"}
    return rest | {"data": data | {name: base64.b64encode(text.encode()).decode() for name, text in texts.items()}}


def _read_service(obj: Obj) -> Obj:
    """Returns a Service in our form, without its status and its address, which the node sets.

    A ``targetPort`` that equals its ``port`` is left out.
    """
    new = {**{name: value for name, value in obj.items() if name != "status"}, "apiVersion": API_VERSION}
    spec = new.get("spec")
    if isinstance(spec, dict) and is_shown_alone(spec.get("clusterIP")):
        spec = {name: value for name, value in spec.items() if name != "clusterIP"}
        new["spec"] = spec
    ports = spec.get("ports") if isinstance(spec, dict) else None
    if not isinstance(ports, list) or not all(isinstance(port, dict) for port in ports):
        return new
    short_ports = [
        {name: value for name, value in port.items() if (name, value) != ("targetPort", port.get("port"))} for port in ports
    ]
    return {**new, "spec": {**new["spec"], "ports": short_ports}}


def _show_service(obj: Obj) -> Obj:
    return {**obj, "apiVersion": "v1", "status": obj.get("status") or {"loadBalancer": {}}}


def _read_policy(obj: Obj) -> Obj:
    return {**{name: value for name, value in obj.items() if name != "status"}, "apiVersion": API_VERSION}


def _show_policy(obj: Obj) -> Obj:
    """Returns a NetworkPolicy with all its ``policyTypes``: to Kubernetes' tools, a direction that is not named is open."""
    spec = obj.get("spec")
    with_types = {"spec": {**spec, "policyTypes": [*types_of(spec)]}} if spec else {}
    return {**obj, "apiVersion": POLICIES_VERSION, **with_types}


def _read_namespace(obj: Obj) -> Obj:
    """Returns a Namespace in our form, without its status, which the node sets."""
    rest = {name: value for name, value in obj.items() if name != "status"}
    return {**rest, "apiVersion": API_VERSION, "spec": obj.get("spec") or {}}


def _show_namespace(obj: Obj) -> Obj:
    return {**obj, "apiVersion": "v1"}


FORMS = (
    KubernetesForm(
        deployments.APPS_VERSION,
        deployments.KIND,
        "Workload",
        deployments.workload_of,
        deployments.deployment_of,
        deployments.written_at,
        deployments.schema,
        deployments.holds,
        deployments.ignored,
    ),
    KubernetesForm(
        deployments.APPS_VERSION,
        daemonsets.KIND,
        "Workload",
        daemonsets.workload_of,
        daemonsets.daemonset_of,
        daemonsets.written_at,
        daemonsets.schema,
        daemonsets.holds,
        daemonsets.ignored,
    ),
    KubernetesForm(
        deployments.APPS_VERSION,
        statefulsets.KIND,
        "Workload",
        statefulsets.workload_of,
        statefulsets.statefulset_of,
        statefulsets.written_at,
        statefulsets.schema,
        statefulsets.holds,
        statefulsets.ignored,
    ),
    KubernetesForm(
        jobs.BATCH_VERSION,
        jobs.KIND,
        "Workload",
        jobs.workload_of,
        jobs.job_of,
        jobs.written_at,
        jobs.schema,
        jobs.holds,
        jobs.ignored,
    ),
    KubernetesForm(
        bare_pods.VERSION,
        bare_pods.KIND,
        "Workload",
        bare_pods.workload_of,
        bare_pods.pod_of,
        bare_pods.written_at,
        bare_pods.schema,
        bare_pods.holds,
        bare_pods.ignored,
    ),
    KubernetesForm(
        jobs.BATCH_VERSION,
        cronjobs.KIND,
        cronjobs.KIND,
        cronjobs.ours,
        cronjobs.to_kubernetes,
        cronjobs.written_at,
        cronjobs.schema,
        ignored=cronjobs.ignored,
    ),
    KubernetesForm(
        "v1",
        volume_claims.KIND,
        volume_claims.KIND,
        volume_claims.ours,
        volume_claims.to_kubernetes,
        as_is,
        volume_claims.form_schema,
        ignored=volume_claims.ignored,
    ),
    KubernetesForm(
        API_VERSION,
        task_pools.KIND,
        "Workload",
        task_pools.workload_of,
        task_pools.pool_of,
        task_pools.written_at,
        task_pools.schema,
        task_pools.is_pool,
    ),
    _flat_form("ConfigMap"),
    _flat_form("Secret", _merge_string_data),
    KubernetesForm("v1", "Service", "Service", _read_service, _show_service, as_is, lambda: schemas.schema("Service")),
    KubernetesForm(
        ingresses.NETWORKING_VERSION,
        ingresses.KIND,
        ingresses.KIND,
        ingresses.ours,
        ingresses.to_kubernetes,
        as_is,
        lambda: schemas.schema("Ingress"),
        lambda obj: not http_routes.holds(obj),
    ),
    KubernetesForm(
        http_routes.VERSION,
        http_routes.KIND,
        ingresses.KIND,
        http_routes.ours,
        http_routes.to_http_route,
        http_routes.written_at,
        http_routes.schema,
        http_routes.holds,
    ),
    KubernetesForm(
        POLICIES_VERSION,
        "NetworkPolicy",
        "NetworkPolicy",
        _read_policy,
        _show_policy,
        as_is,
        lambda: schemas.schema("NetworkPolicy"),
    ),
    KubernetesForm(
        disruption_budgets.VERSION,
        disruption_budgets.KIND,
        disruption_budgets.KIND,
        disruption_budgets.ours,
        disruption_budgets.to_kubernetes,
        as_is,
        lambda: schemas.schema(disruption_budgets.KIND),
    ),
    KubernetesForm(
        autoscaling.V2,
        autoscalers.KIND,
        autoscalers.KIND,
        autoscaling.ours,
        autoscaling.to_kubernetes,
        as_is,
        lambda: schemas.schema(autoscalers.KIND),
    ),
    KubernetesForm(
        autoscaling.V1,
        autoscalers.KIND,
        autoscalers.KIND,
        autoscaling.ours_of_v1,
        autoscaling.shown_as_v1,
        autoscaling.written_at_v1,
        autoscaling.schema_of_v1,
        ignored=autoscaling.ignored,
    ),
    KubernetesForm(
        "v1",
        "Namespace",
        "Namespace",
        _read_namespace,
        _show_namespace,
        as_is,
        lambda: schemas.schema("Namespace"),
    ),
)
