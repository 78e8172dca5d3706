"""Keeps the ephemeral containers of a pod as they were written, in an annotation of its Instance. Pure.

Only the node that received the request has that annotation. Other home nodes know the containers' names from the Instance's
status.
"""

import msgspec

from veil.api.access.secret_files import HIDDEN
from veil.base.types import Obj
from veil.model.rollout.pod_identity import IDENTITY_SINCE, is_of_once

WRITTEN = "veil.dev/ephemeral-containers"


def with_ephemeral(instance: Obj, container: Obj) -> Obj:
    """Returns the Instance with one more container."""
    if is_of_once(instance) and container.get("env"):  # the virtual node writes the values of Secrets there
        container = container | {"env": [{"name": variable["name"], "value": HIDDEN} for variable in container["env"]]}
    annotations = instance["metadata"].get("annotations") or {}
    text = msgspec.json.encode([annotations.get(IDENTITY_SINCE), [*_recorded_containers(instance), container]]).decode()
    return instance | {"metadata": instance["metadata"] | {"annotations": annotations | {WRITTEN: text}}}


def ephemeral_of(instance: Obj, template: Obj) -> list[Obj]:
    """Returns the ephemeral containers of the Instance's present pod, which runs ``template``."""
    written = _recorded_containers(instance)
    own = [*template.get("containers", ()), *template.get("initContainers", ())]
    further = (instance.get("status") or {}).get("containers", [])[len(own) :]
    known = {container["name"] for container in (*own, *written)}
    return written + [{"name": report["name"], "image": ""} for report in further if report["name"] not in known]


def _recorded_containers(instance: Obj) -> list[Obj]:
    annotations = instance["metadata"].get("annotations") or {}
    if WRITTEN not in annotations:
        return []
    begun, containers = msgspec.json.decode(annotations[WRITTEN], type=tuple[str | None, list[Obj]])
    return containers if begun == annotations.get(IDENTITY_SINCE) else []
