"""Replaces a template's references to ConfigMaps and Secrets by their contents, as files and variables. Pure.

Only its author's node has validated a sealed template. So a wrong form raises KeyError, TypeError, ValueError or AttributeError,
as in all code that reads a template.
"""

import json
from collections.abc import Iterator, Mapping
from typing import Any

from veil.base.secret_data import SecretData
from veil.base.types import Obj
from veil.errors import LimitExceeded
from veil.host.agent.plan import addresses, resource_fields
from veil.host.agent.plan.variables import OWN_FIELDS
from veil.model.kube_rules.expansion import expanded_words, literal
from veil.model.kube_rules.selectors import dig
from veil.model.manifest.kubernetes.pods import NUMBER, OWN_NAME, POD_RULES, PROBES, expands_as_kubelet
from veil.model.manifest.kubernetes.volume_claims import KIND as CLAIM
from veil.model.manifest.references import LOGIN_KEY, ObjectReference, Objects, missing_references, references, text_of
from veil.model.manifest.validation.rules import LOGIN_FILE

MISSING = "missing"
"""This field of a template lists the objects that it names and that do not exist."""

_FIELDS = {
    "metadata.name": "$(VEIL_INSTANCE)",
    "metadata.namespace": "$(VEIL_NAMESPACE)",
    "spec.nodeName": "$(VEIL_NODE)",
    **{field: f"$({field})" for field in addresses.FIELDS},
}
"""Maps each field that ``fieldRef`` can name to a reference that the agent replaces in every container."""


def in_place(template: Obj, objects: Objects) -> Obj:
    """Returns ``template`` without references."""
    if absent := [str(reference) for reference in missing_references(template, objects)]:
        return {**template, MISSING: absent}
    new = {**template, "volumes": [_volume(volume, objects, template) for volume in template.get("volumes") or ()]}
    for kind in ("containers", "initContainers"):
        if kind in template:
            new[kind] = [_container(container, objects, template) for container in template[kind]]
    if "imagePullSecrets" in template:
        new["volumes"], new["imagePullSecrets"] = _logins(template, new["volumes"], objects)
    return new if new["volumes"] or "volumes" in template else {key: value for key, value in new.items() if key != "volumes"}


def _volume(volume: Mapping[str, Any], objects: Objects, template: Obj) -> Obj:
    if claim := volume.get("persistentVolumeClaim"):
        read_only = {"readOnly": True} if claim.get("readOnly") else {}
        claim_fields = objects[CLAIM][claim["claimName"]]
        return {"name": volume["name"], "claim": {"name": claim["claimName"], **claim_fields, **read_only}}
    sources = (volume.get("projected") or {}).get("sources") or [volume]
    if not any(_reference_of(source) or "downwardAPI" in source for source in sources):
        return dict(volume)
    files: dict[str, Obj] = {"files": SecretData(), "binary": SecretData()}
    modes: dict[str, int] = {}
    for source in sources:
        for path, form, content in _files(source, objects):
            files[form][path] = content
        for item in (source.get("downwardAPI") or {}).get("items") or ():
            if "resourceFieldRef" in item:
                files.setdefault(OWN_FIELDS, {})[str(item["path"])] = resource_fields.reference(item["resourceFieldRef"])
            elif (field := str(item["fieldRef"]["fieldPath"])) in ("metadata.name", "metadata.namespace"):
                files.setdefault(OWN_FIELDS, {})[str(item["path"])] = field
            else:
                files["files"][str(item["path"])] = _own_text(field, template)
        modes |= {str(item["path"]): int(item["mode"]) for item in _items(source) if "mode" in item}
    kinds = ("projected", "configMap", "secret", "downwardAPI")
    settings: Obj = next((volume[kind] for kind in kinds if volume.get(kind)), {})
    mode = {"defaultMode": settings["defaultMode"]} if "defaultMode" in settings else {}
    return {"name": volume["name"], "secret": {**files, **mode, **({"modes": modes} if modes else {})}}


def _items(source: Mapping[str, Any]) -> list[Obj]:
    """Returns the files that a volume, or a part of a projected one, names one by one."""
    return next((source[kind].get("items") or [] for kind in ("configMap", "secret", "downwardAPI") if source.get(kind)), [])


def _own_text(path: str, template: Obj) -> str:
    """Returns the value of one label or annotation, or a line for each of them, as Kubernetes writes them."""
    kind, _, name = path.removeprefix("metadata.").partition("['")
    own = (template.get("metadata") or {}).get(kind) or {}
    if name:
        return str(own.get(name.removesuffix("']"), ""))
    return "\n".join(f"{key}={json.dumps(str(value), ensure_ascii=False)}" for key, value in sorted(own.items()))


def _reference_of(source: Mapping[str, Any]) -> ObjectReference | None:
    return next(references({"volumes": [{"name": "", **source}]}), None)


def _files(source: Mapping[str, Any], objects: Objects) -> Iterator[tuple[str, str, str]]:
    """Yields the path, form and content of each file."""
    reference = _reference_of(source)
    if reference is None:
        return
    stored = objects.get(reference.kind, {}).get(reference.name, {})
    settings = source.get("configMap") or source.get("secret") or {}
    wanted = {str(item["key"]): str(item["path"]) for item in settings.get("items") or ()}
    for form, contents in (("files", stored.get("texts") or {}), ("binary", stored.get("binary") or {})):
        for key, content in contents.items():
            if not wanted or key in wanted:
                yield wanted.get(key, key), form, str(content)


def _container(container: Mapping[str, Any], objects: Objects, template: Obj) -> Obj:
    variables: dict[str, str] = {}
    for source in container.get("envFrom") or ():
        for field, kind in (("configMapRef", "ConfigMap"), ("secretRef", "Secret")):
            if field in source:
                texts = objects.get(kind, {}).get(str(source[field]["name"]), {}).get("texts") or {}
                variables |= {f"{source.get('prefix', '')}{name}": _literal(str(text), template) for name, text in texts.items()}
    replaced: list[tuple[str, str]] = []
    for entry in container.get("env") or ():
        name = str(entry["name"])
        value = _value(entry, objects, template)
        if value is not None:
            if name in variables and POD_RULES in template:
                replaced.append((name, variables[name]))  # the new value may name the old one
            variables.pop(name, None)  # its place is here: it may name the ones before it
            variables[name] = value
    new = {key: value for key, value in container.items() if key not in ("envFrom", "env")}
    if variables:
        new["env"] = [SecretData(name=name, value=value) for name, value in (*replaced, *variables.items())]
    return new | _expanded_probes(container) if expands_as_kubelet(template) else new


def _expanded_probes(container: Mapping[str, Any]) -> Obj:
    """Returns the ``exec`` probes with their commands expanded.

    A kubelet gives a probe's command the values as they are written, and nothing for a ``valueFrom``.
    """
    written = {str(entry["name"]): str(entry.get("value", "")) for entry in container.get("env") or ()}
    probes = {}
    for name in PROBES:
        if isinstance(command := dig(dict(container), [name, "exec", "command"]), list):
            try:
                probes[name] = container[name] | {"exec": {"command": list(expanded_words(command, written, as_kubelet=True))}}
            except LimitExceeded as error:
                raise ValueError(error.message) from error
    return probes


def _literal(text: str, template: Obj) -> str:
    return literal(text, as_kubelet=expands_as_kubelet(template))


def _value(entry: Mapping[str, Any], objects: Objects, template: Obj) -> str | None:
    """Returns a variable's value; None for an optional one whose key is missing."""
    if "valueFrom" not in entry:
        return str(entry.get("value", ""))
    source = entry["valueFrom"]
    if "resourceFieldRef" in source:
        return resource_fields.reference(source["resourceFieldRef"])
    if "fieldRef" in source:
        return _field(str(source["fieldRef"]["fieldPath"]), template)
    for field, kind in (("configMapKeyRef", "ConfigMap"), ("secretKeyRef", "Secret")):
        if field in source:
            text = text_of(objects, kind, source[field])
            if text is None and not source[field].get("optional", False):
                raise KeyError(f"{kind} {source[field]['name']} has no {source[field]['key']}")
            return None if text is None else _literal(text, template)
    raise ValueError("valueFrom")


def _field(path: str, template: Obj) -> str:
    for kind in ("labels", "annotations"):
        if path.startswith(f"metadata.{kind}['"):
            return _literal(_own_text(path, template), template)
    if path == "metadata.name" and (POD_RULES in template or (template.get("once") and "hostname" in template)):
        return f"$({path})"
    return "$(HOSTNAME)" if path == "metadata.name" and template.get("identity") in (NUMBER, OWN_NAME) else _FIELDS[path]


def _logins(template: Obj, volumes: list[Obj], objects: Objects) -> tuple[list[Obj], list[Obj]]:
    """Returns the volumes and ``imagePullSecrets`` after Secrets with logins have become volumes, as a Workload's own are.

    The new names have a dot, which no other volume's name has.
    """
    known = {volume["name"] for volume in volumes}
    pull_secrets = []
    all_volumes = list(volumes)
    for entry in template["imagePullSecrets"]:
        name = str(entry["name"])
        if name not in known:
            login = text_of(objects, "Secret", {"name": name, "key": LOGIN_KEY})
            name = f"login.{name}"
            all_volumes.append({"name": name, "secret": {"files": SecretData({LOGIN_FILE: login or "{}"})}})
        pull_secrets.append({"name": name})
    return all_volumes, pull_secrets
