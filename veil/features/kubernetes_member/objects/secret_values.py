"""Collects the variables and files of one Instance in a Secret, so that its pod shows none of them."""

import base64
from collections.abc import Mapping

from veil.base.secret_data import SecretData
from veil.base.types import Obj, ReplicaKey
from veil.errors import Forbidden
from veil.features.kubernetes_member.marks import instance_annotations, instance_labels

SECRET_MAX_BYTES = 1 << 20
"""Kubernetes' limit for the values of one Secret together."""


class SecretValues:
    """Gives each different value a key. Keys are numbers, because a digest would let a reader of the pod guess a password."""

    def __init__(self, key: ReplicaKey) -> None:
        self._key = key
        self._keys: dict[bytes, str] = {}
        self.name = f"{key.text}-values"

    def add(self, value: bytes) -> str:
        """Returns the key under which the Secret has ``value``."""
        return self._keys.setdefault(value, str(len(self._keys)))

    def secrets(self) -> tuple[Obj, ...]:
        """Returns the Secret, or nothing without values. Raises Forbidden where they do not fit."""
        if sum(map(len, self._keys)) > SECRET_MAX_BYTES:
            raise Forbidden(
                f"this node takes at most {SECRET_MAX_BYTES} bytes of variables and files for a Pod",
                hint="put large files into the image",
            )
        values = {name: value for value, name in self._keys.items()}
        return (secret(self._key, self.name, "Opaque", values),) if values else ()


def secret(key: ReplicaKey, name: str, kind: str, values: Mapping[str, bytes]) -> Obj:
    """Returns a Secret of the Instance ``key``."""
    return {
        "apiVersion": "v1",
        "kind": "Secret",
        "metadata": {"name": name, "labels": instance_labels(key), "annotations": instance_annotations(key)},
        "type": kind,
        "data": SecretData({name: base64.b64encode(value).decode() for name, value in values.items()}),
    }


def data_for(running: Obj, wanted: Obj, values: Obj) -> dict[str, str]:
    """Returns the data of the Secret ``values``, which is made for the controller ``wanted``, under the keys of a running one.

    A pod's spec is fixed. So it gets no new file, and equal values that share a key change only together.
    """
    present = _keys_by_use(wanted)
    by_key = dict[str, set[str | None]]()
    for use, key in _keys_by_use(running).items():
        by_key.setdefault(key, set()).add(present.get(use))
    return {
        key: values["data"][new] for key, new_keys in by_key.items() if len(new_keys) == 1 for new in new_keys if new is not None
    }


def _keys_by_use(controller: Obj) -> dict[tuple[str, ...], str]:
    pod = controller["spec"]["template"]["spec"]
    keys = dict[tuple[str, ...], str]()
    items = {volume["name"]: volume.get("secret", {}).get("items", ()) for volume in pod.get("volumes", ())}
    for container in (*pod.get("initContainers", ()), *pod["containers"]):
        for variable in container.get("env", ()):
            if reference := variable.get("valueFrom", {}).get("secretKeyRef"):
                keys[container["name"], variable["name"]] = reference["key"]
        for mount in container.get("volumeMounts", ()):
            for item in items.get(mount["name"], ()):
                keys[container["name"], mount["mountPath"], item["path"]] = item["key"]
    return keys
