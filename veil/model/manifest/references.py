"""Finds the ConfigMaps, Secrets and PersistentVolumeClaims that a template names, and gathers the contents to seal with it. Pure.

A template is sealed together with the contents that it names, so a node that runs a replica needs to ask nobody for them, also
after a restart without a network. Later contents reach the replica's node by :mod:`veil.node.updates`.
"""

import base64
from collections.abc import Callable, Iterator
from typing import Any, NamedTuple

from veil.base.secret_data import SecretData
from veil.base.types import Obj
from veil.model.manifest.datasets import datasets_of
from veil.model.manifest.kubernetes.volume_claims import KIND as CLAIM
from veil.model.manifest.kubernetes.volume_claims import ONE_POD, begins_with_image, is_for_one_pod, size_of

LOGIN_KEY = ".dockerconfigjson"
"""A Secret that imagePullSecrets names has the file of `docker login` under this key."""


class ObjectReference(NamedTuple):
    """Names an object of the workload's namespace, by kind and name."""

    kind: str
    name: str
    optional: bool = False

    def __str__(self) -> str:
        return f"{self.kind} {self.name}"


Objects = dict[str, dict[str, Obj]]
"""Holds contents by kind and name: ``texts``, ``binary`` in base64, and ``generation``; for a claim its ``size`` and ``uid``."""


def references(template: Obj) -> Iterator[ObjectReference]:
    """Yields each object that a valid template names. The same object may come more than once."""
    for volume in template.get("volumes") or ():
        yield from _of_volume(volume)
        for source in (volume.get("projected") or {}).get("sources") or ():
            yield from _of_volume(source)
    for container in (*(template.get("containers") or ()), *(template.get("initContainers") or ())):
        for source in container.get("envFrom") or ():
            for field, kind in (("configMapRef", "ConfigMap"), ("secretRef", "Secret")):
                if field in source:
                    yield ObjectReference(kind, source[field]["name"], source[field].get("optional", False))
        for entry in container.get("env") or ():
            for field, kind in (("configMapKeyRef", "ConfigMap"), ("secretKeyRef", "Secret")):
                if key_ref := (entry.get("valueFrom") or {}).get(field):
                    yield ObjectReference(kind, key_ref["name"], key_ref.get("optional", False))
    volumes = {volume["name"] for volume in template.get("volumes") or ()}
    for pull_secret in template.get("imagePullSecrets") or ():
        if pull_secret["name"] not in volumes:
            yield ObjectReference("Secret", pull_secret["name"])


def _of_volume(source: Obj) -> Iterator[ObjectReference]:
    if "persistentVolumeClaim" in source:
        yield ObjectReference(CLAIM, source["persistentVolumeClaim"]["claimName"])
    if "configMap" in source:
        yield ObjectReference("ConfigMap", source["configMap"]["name"], source["configMap"].get("optional", False))
    secret = source.get("secret") or {}
    if name := secret.get("secretName") or secret.get("name"):
        yield ObjectReference("Secret", name, secret.get("optional", False))


def gather_contents(template: Obj, find: Callable[[str, str], Obj | None]) -> Objects:
    """Returns the contents that ``template`` names, as far as they exist.

    ``find`` gives an object by kind and name, or None.
    """
    objects: Objects = {}
    for reference in references(template):
        obj = find(reference.kind, reference.name)
        if obj is not None and obj.get("spec"):
            objects.setdefault(reference.kind, {})[reference.name] = _contents(reference.kind, obj)
    return objects


def changeable_references(template: Obj) -> list[ObjectReference]:
    """Returns the ConfigMaps and Secrets whose changes reach a template's replicas. A dataset's site approves fixed contents."""
    all_references = dict.fromkeys(() if datasets_of(template) else references(template))
    required = {reference[:2] for reference in all_references if not reference.optional}
    return [
        reference
        for reference in all_references
        if reference.kind != CLAIM and not (reference.optional and reference[:2] in required)
    ]


def sealed_generation(objects: Objects, reference: ObjectReference) -> int:
    """Returns the generation that an object had when ``objects`` were gathered; 0 if it was missing, or before 0.9.0."""
    return int(objects.get(reference.kind, {}).get(reference.name, {}).get("generation", 0))


def lacks_variable(template: Obj, objects: Objects) -> bool:
    """True if a variable needs a key that ``objects`` lack."""
    for container in (*(template.get("containers") or ()), *(template.get("initContainers") or ())):
        for entry in container.get("env") or ():
            for field, kind in (("configMapKeyRef", "ConfigMap"), ("secretKeyRef", "Secret")):
                key_ref = (entry.get("valueFrom") or {}).get(field)
                if key_ref and not key_ref.get("optional") and text_of(objects, kind, key_ref) is None:
                    return True
    return False


def missing_references(template: Obj, objects: Objects) -> list[ObjectReference]:
    """Returns the references that are not optional and that ``objects`` lacks."""
    required = dict.fromkeys(reference for reference in references(template) if not reference.optional)
    return [reference for reference in required if reference.name not in objects.get(reference.kind, {})]


def replaced_claims(template: Obj, objects: Objects, find: Callable[[str, str], Obj | None]) -> list[ObjectReference]:
    """Returns the claims that were deleted and created again since ``objects`` were gathered."""
    then = objects.get(CLAIM, {})
    now = gather_contents(template, find).get(CLAIM, {})
    return [ObjectReference(CLAIM, name) for name in then.keys() & now.keys() if then[name]["uid"] != now[name]["uid"]]


def _contents(kind: str, obj: Obj) -> Obj:
    spec = obj["spec"]
    if kind == CLAIM:
        image_files = {"imageFiles": True} if begins_with_image(spec) else {}
        one_pod = {ONE_POD: True} if is_for_one_pod(spec) else {}
        return {"size": size_of(spec), "uid": obj["metadata"]["uid"].replace("-", ""), **image_files, **one_pod}
    generation = obj.get("metadata", {}).get("generation")
    return values_of(kind, spec) | ({"generation": generation} if generation else {})


def values_of(kind: str, spec: Obj) -> Obj:
    """Returns the ``texts`` and ``binary`` of a ConfigMap's or Secret's spec."""
    if kind == "ConfigMap":
        return {"texts": dict(spec.get("data") or {}), "binary": dict(spec.get("binaryData") or {})}
    texts = SecretData()
    binary = SecretData()
    for name, value in (spec.get("data") or {}).items():
        try:
            texts[name] = base64.b64decode(value).decode()
        except UnicodeDecodeError:
            binary[name] = value
    return {"texts": texts, "binary": binary}


def text_of(objects: Objects, kind: str, named: Any) -> str | None:
    """Returns the text under a key of an object; None when it is not there."""
    contents = objects.get(kind, {}).get(str(named["name"]), {})
    value = (contents.get("texts") or {}).get(str(named["key"]))
    return None if value is None else str(value)
