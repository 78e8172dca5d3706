"""Collects the variables and files of one Instance in a Secret, so that its pod shows none of them."""

import base64
from collections.abc import Mapping

from veil.errors import Forbidden
from veil.pods.marks import instance_annotations, instance_labels
from veil.types import Obj, ReplicaKey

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
                f"this node takes at most {SECRET_MAX_BYTES} bytes of variables and files for an Instance",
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
        "data": {name: base64.b64encode(value).decode() for name, value in values.items()},
    }
