"""Refuses a field selector that names a field which no object can have: its empty result would look like an answer.

Kubernetes' own kinds that are views here have the fields that Kubernetes selects them by; all others have those of their schema.
"""

from collections.abc import Mapping
from typing import Any

from veil.api.kinds import Kind
from veil.client import kinds as names
from veil.errors import InvalidInput
from veil.model.kube_rules.selectors import fields_of
from veil.model.manifest.kubernetes.forms import form_of
from veil.model.manifest.schemas import KINDS, schema
from veil.model.manifest.validation.explain import near

_METADATA = ("metadata.name", "metadata.namespace")
_FIELDS_OF_VIEWS: Mapping[names.Resource, tuple[str, ...]] = {
    names.PODS: (
        "spec.nodeName",
        "spec.restartPolicy",
        "spec.schedulerName",
        "spec.serviceAccountName",
        "spec.hostNetwork",
        "status.phase",
        "status.reason",
        "status.podIP",
        "status.nominatedNodeName",
    ),
    names.EVENTS: (
        "involvedObject.kind",
        "involvedObject.namespace",
        "involvedObject.name",
        "involvedObject.uid",
        "involvedObject.apiVersion",
        "involvedObject.resourceVersion",
        "involvedObject.fieldPath",
        "reason",
        "reportingComponent",
        "type",
    ),
    names.CORE_NODES: ("spec.unschedulable",),
    names.PLACEMENTS: ("spec.shard", "spec.sequence", "spec.leaf", "spec.block", "spec.sender"),
}


def check_fields(kind: Kind, selector: str) -> None:
    """Raises InvalidInput for a field that objects of ``kind`` do not have."""
    for field in fields_of(selector):
        if not _is_known(kind, field):
            suggestion = near(field, [*_METADATA, *_FIELDS_OF_VIEWS.get(kind.resource, ()), *_two_level_fields(kind)])
            raise InvalidInput(f"field label not supported: {field}{suggestion}", hint=f"of {kind.resource.plural}")


def as_served(kind: Kind, selector: str) -> str:
    """Returns ``selector`` with the names that objects have: Kubernetes selects a Job's ``succeeded`` as ``successful``."""
    return selector.replace("status.successful", "status.succeeded") if kind.resource == names.JOBS else selector


def _is_known(kind: Kind, field: str) -> bool:
    if field in (*_METADATA, *_FIELDS_OF_VIEWS.get(kind.resource, ())):
        return True
    first, _, rest = field.partition(".")
    properties = _schema(kind).get("properties", {})
    below = properties.get(first, {}).get("properties")
    return first in properties and (below is None or first == "status" or rest.partition(".")[0] in below)


def _two_level_fields(kind: Kind) -> list[str]:
    """Returns the paths of the schema's fields at the second level, such as ``spec.replicas``."""
    properties = _schema(kind).get("properties", {})
    return [f"{first}.{second}" for first, part in properties.items() for second in part.get("properties", {})]


def _schema(kind: Kind) -> dict[str, Any]:
    """Returns the kind's schema, which is empty for views."""
    if kind.view:
        return {}
    form = form_of(kind.resource.api_version, kind.resource.kind)
    if form is not None:
        return form.schema()
    return schema(kind.schema_name) if kind.schema_name in KINDS else {}
