"""Fills in the defaults of containers and ports that Kubernetes' tools read: `kubectl describe` prints a missing one as 0.

What is stored has no defaults inside lists (:mod:`veil.secrecy.objects.canonical`), and drops them when they come back.
"""

from functools import cache
from typing import Any

from veil.base.types import Obj
from veil.host.services.addresses import usual
from veil.model.kube_rules.selectors import dig
from veil.model.manifest.kubernetes.pods import PROBES, is_bare
from veil.model.manifest.schemas import Schema, schema

_CONTEXT = "securityContext"


def with_defaults(obj: Obj) -> Obj:
    """Returns ``obj`` with the defaults of its containers, its ports or its address. The argument is not changed.

    That covers a Pod, whatever has a template of pods, a NetworkPolicy's ports, and a Service's ports and address.
    """
    spec = obj.get("spec")
    if not isinstance(spec, dict):
        return obj
    if obj.get("kind") == "Service":
        ports = [{"protocol": "TCP", "targetPort": port["port"], **port} for port in spec.get("ports") or ()]
        address = spec.get("clusterIP") or usual(f"{obj['metadata']['namespace']}/{obj['metadata']['name']}")
        return {**obj, "spec": {**spec, "clusterIP": address, **({"ports": ports} if ports else {})}}
    if obj.get("kind") == "NetworkPolicy":
        return {
            **obj,
            "spec": spec
            | {direction: [_rule(rule) for rule in spec[direction]] for direction in ("ingress", "egress") if direction in spec},
        }
    if "jobTemplate" in spec:
        return {**obj, "spec": {**spec, "jobTemplate": with_defaults(spec["jobTemplate"])}}
    if "template" in spec:
        return {**obj, "spec": {**spec, "template": with_defaults(spec["template"])}}
    filled = {
        kind: [_container(container) for container in spec[kind]] for kind in ("containers", "initContainers") if kind in spec
    }
    context: Obj = {_CONTEXT: {}} if obj.get("kind") == "Pod" else {}  # `kubectl debug` crashes without one
    return {**obj, "spec": context | spec | filled}


def without_empty_context(new: Obj, live: Obj) -> Obj:
    """Returns a single Pod's Workload without a securityContext that was only shown, so that the Pod does not run again."""
    if dig(new, ["spec", "template", _CONTEXT]) != {} or not is_bare(live["spec"]) or _CONTEXT in live["spec"]["template"]:
        return new
    template = {name: value for name, value in new["spec"]["template"].items() if name != _CONTEXT}
    return new | {"spec": new["spec"] | {"template": template}}


def _rule(rule: Obj) -> Obj:
    return rule | ({"ports": [{"protocol": "TCP", **port} for port in rule["ports"]]} if "ports" in rule else {})


def _container(container: Obj) -> Obj:
    fields = _fields()
    new = {"resources": {}, **container}
    if "ports" in new:
        new["ports"] = [_filled(port, fields["ports"]["items"]) for port in new["ports"]]
    return new | {name: _filled(new[name], fields[name]) for name in PROBES if name in new}


def _filled(value: Any, part: Schema) -> Any:
    """Returns ``value`` with the schema's defaults. A default of 0 or empty is left out, which means the same."""
    properties = part.get("properties", {})
    set_values = {
        name: _filled(below, properties.get(name, {})) if isinstance(below, dict) else below for name, below in value.items()
    }
    return {name: below["default"] for name, below in properties.items() if below.get("default")} | set_values


@cache
def _fields() -> Schema:
    """Returns the schemas of a container's fields."""
    template = schema("Workload")["properties"]["spec"]["properties"]["template"]
    fields: Schema = template["properties"]["containers"]["items"]["properties"]
    return fields
