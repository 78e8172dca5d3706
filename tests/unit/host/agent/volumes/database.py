"""Describes an Instance that has a claim."""

from typing import Any

DATA = {"name": "data", "claim": {"size": "1Mi"}}


def db(host: Any, generation: int = 1, **template: Any) -> Any:
    mounts = [{"name": "data", "mountPath": "/data"}]
    env = [{"name": "POD", "valueFrom": {"fieldRef": {"fieldPath": "metadata.name"}}}]
    container = {"name": "main", "image": "app:1", "command": ["serve"], "volumeMounts": mounts, "env": env}
    return host.instance(1, generation=generation, containers=[container], volumes=[DATA], **template)
