"""Shows two versions of an object as a unified diff of YAML, without what only a node keeps and without secrets."""

from collections.abc import Iterator
from difflib import unified_diff
from typing import Any

from veil.base.types import Obj
from veil.model.manifest.schemas import ROLE_KINDS
from veil.model.manifest.validation.explain import MASK
from veil.model.manifest.values.yaml_text import as_yaml

CONTEXT_LINES = 3

_COMPARED = ("name", "namespace", "labels")
"""These fields of metadata are compared. The rest is each node's own."""


def difference(before: Obj | None, after: Obj | None, name: str) -> list[str]:
    """Returns the lines of the diff; none if nothing differs. A side is None if the object does not exist there."""
    old = _compared(before)
    new = _compared(after)
    if old == new and not _mark_credentials(before, after, old, new):
        return []
    _mask(old, new)
    return list(unified_diff(_lines(old), _lines(new), f"live/{name}", f"wanted/{name}", n=CONTEXT_LINES, lineterm=""))


def _compared(obj: Obj | None) -> Obj:
    """Returns a copy of what is compared."""
    if obj is None:
        return {}
    metadata = {key: obj["metadata"][key] for key in _COMPARED if obj["metadata"].get(key)}
    whole = {"apiVersion": obj["apiVersion"], "kind": obj["kind"], "metadata": metadata, "spec": obj.get("spec") or {}}
    if obj["kind"] in ROLE_KINDS:
        del whole["spec"]
        whole |= {name: obj[name] for name in ("rules", "subjects", "roleRef") if obj.get(name)}
    return {key: _copied(part) for key, part in whole.items()}


def _copied(value: Any) -> Any:
    if isinstance(value, dict):
        return {key: _copied(item) for key, item in value.items()}
    return [_copied(item) for item in value] if isinstance(value, list) else value


def _lines(obj: Obj) -> list[str]:
    if not obj:
        return []
    return as_yaml(obj, sort_keys=True, width=10_000).rstrip("\n").split("\n")


def _mark_credentials(before: Obj | None, after: Obj | None, old: Obj, new: Obj) -> bool:
    """Marks the credentials in ``old`` and ``new`` if they differ, and returns True then.

    Credentials are never shown, so the sign of a change is a new generation that nothing else explains.
    """
    is_new_generation = before and after and before["metadata"].get("generation") != after["metadata"].get("generation")
    if not is_new_generation or not new.get("spec", {}).get("credentials"):
        return False
    for obj, side in ((old, "before"), (new, "after")):
        obj["spec"]["credentials"] = dict.fromkeys(obj["spec"]["credentials"], f"{MASK} ({side})")
    return True


def _mask(old: Obj, new: Obj) -> None:
    """Masks the secrets of both objects in place. The mask of a secret that changes says on which side it is."""
    sealed = any(_workload_spec(obj).get("confidential") for obj in (old, new))
    old_secrets, new_secrets = (dict(_secrets(obj, sealed)) for obj in (old, new))
    values = {
        secret_id: (holder[key], new_secrets[secret_id][0][new_secrets[secret_id][1]])
        for secret_id, (holder, key) in old_secrets.items()
        if secret_id in new_secrets
    }
    for secrets, side in ((old_secrets, "before"), (new_secrets, "after")):
        for secret_id, (holder, key) in secrets.items():
            old_value, new_value = values.get(secret_id, ("", ""))
            holder[key] = MASK if old_value == new_value else f"{MASK} ({side})"


def _workload_spec(obj: Obj) -> Obj:
    spec: Obj = obj.get("spec", {})
    return spec.get("workload", {}).get("spec") or spec


def _secrets(obj: Obj, sealed: bool) -> Iterator[tuple[tuple[str, str, str], tuple[Obj, str]]]:
    """Yields an identifier for each secret value, and the mapping and key that hold it.

    They are a Secret's data, the files of secrets, and in a sealed template those of configs and the values of variables too.
    """
    if obj.get("kind") == "Secret":
        data = obj["spec"].get("data") or {}
        yield from ((("data", "", name), (data, name)) for name in data)
    template = _workload_spec(obj).get("template") or {}
    for volume in template.get("volumes", ()):
        for part in ("secret", "config") if sealed else ("secret",):
            files = volume.get(part, {}).get("files", {})
            yield from (((part, volume["name"], name), (files, name)) for name in files)
    for part in ("initContainers", "containers") if sealed else ():
        for container in template.get(part, ()):
            for variable in container.get("env", ()):
                if "value" in variable:
                    yield (part, container["name"], variable["name"]), (variable, "value")
