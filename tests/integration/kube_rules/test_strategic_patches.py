"""Generated strategic merge patches give what `kubectl patch --local` gives, which runs the API server's code."""

from random import Random
from typing import Any

import pytest

from tests.integration.kube_rules.local_kubectl import ROUNDS, needs_kubectl, patched_by_kubectl
from tests.seeds import SEED
from veil.base.types import Obj
from veil.model.kube_rules.strategic import strategic

pytestmark = needs_kubectl

PATCHES, OBJECTS = 24 * ROUNDS, 25
"""One run of kubectl applies one patch to all objects."""

CONTAINER = {"env": "name", "ports": "containerPort", "volumeMounts": "mountPath", "volumeDevices": "devicePath", "envFrom": ""}
LISTS = {
    "Pod": {
        **dict.fromkeys(("containers", "initContainers", "volumes", "imagePullSecrets", "schedulingGates"), "name"),
        "resourceClaims": "name",
        "hostAliases": "ip",
        "topologySpreadConstraints": "topologyKey",
        "tolerations": "",
    },
    "Service": {"ports": "port"},
    "metadata": {"ownerReferences": "uid"},
    "containers": CONTAINER,
    "initContainers": CONTAINER,
}
"""The lists in each part of an object, with their keys in Kubernetes' types. A list without a key is replaced."""


def some_keys(chance: Random, key: str) -> list[Any]:
    numbers = chance.sample(range(1, 7), chance.randint(1, 5))
    return [number if key.lower().endswith("port") else f"n{number}" for number in numbers]


def stored_part(chance: Random, part: str) -> Obj:
    fields: Obj = {chance.choice("ab"): chance.randrange(100)}
    for field, key in LISTS.get(part, {}).items():
        if chance.random() < 0.8:
            names = some_keys(chance, key)
            if field in ("env", "ports") and chance.random() < 0.2:
                names.append(names[0])  # as one port for TCP and for UDP
            fields[field] = [{key or "name": name} | stored_part(chance, field) for name in names]
    return fields


def patch_part(chance: Random, part: str) -> Obj:
    fields: Obj = {chance.choice("ab"): chance.randrange(100)}
    for field, key in LISTS.get(part, {}).items():
        names = some_keys(chance, key)
        deleted = [name for name in names[1:] if key and chance.random() < 0.3]
        kept = [name for name in names if name not in deleted]
        changed = [name for name in kept if chance.random() < 0.7] or kept
        form = chance.choice(["merge", "order", "order", "repeat", "replace"]) if key else "merge"
        if form == "repeat" and field not in LISTS:
            changed = [*changed, changed[0]]
        item_part = stored_part if form == "replace" else patch_part
        fields[field] = [{key or "name": name} | item_part(chance, field) for name in changed]
        fields[field] += [{key: name, "$patch": "delete"} for name in deleted]
        if form == "replace":
            fields[field].append({"$patch": "replace"})
        elif form == "order" and part not in ("containers", "initContainers"):  # a new container is taken as written
            fields[f"$setElementOrder/{field}"] = [{key: name} for name in kept]
    return fields


def stored_object(chance: Random, kind: str) -> Obj:
    metadata = stored_part(chance, "metadata") | {"name": "a", "finalizers": some_keys(chance, ""), "labels": {"n1": "old"}}
    return {"apiVersion": "v1", "kind": kind, "metadata": metadata, "spec": stored_part(chance, kind)}


def generated_patch(chance: Random, kind: str) -> Obj:
    names = some_keys(chance, "")
    metadata = patch_part(chance, "metadata") | {"finalizers": names, "labels": {"n1": None, names[0]: "new"}}
    if len(names) > 2 and chance.random() < 0.5:
        metadata["$deleteFromPrimitiveList/finalizers"] = names[:1]
        metadata |= {"$setElementOrder/finalizers": names[1:], "finalizers": names[2:]}
    return {"metadata": metadata, "spec": patch_part(chance, kind)}


def without_directives(value: Any) -> Any:
    """Returns the value without the directives that Kubernetes leaves in a new item. Veil drops them."""
    if isinstance(value, list):
        return [without_directives(item) for item in value if not (isinstance(item, dict) and "$patch" in item)]
    return {key: without_directives(item) for key, item in value.items()} if isinstance(value, dict) else value


@pytest.mark.parametrize("number", range(PATCHES))
def test_a_patch_gives_what_kubectl_gives(number: int) -> None:
    chance, kind = Random(f"{SEED}/{number}"), "Pod" if number % 4 else "Service"
    objects, patch = [stored_object(chance, kind) for _ in range(OBJECTS)], generated_patch(chance, kind)
    for obj, result in zip(objects, patched_by_kubectl(objects, "strategic", patch), strict=True):
        ours, theirs = strategic(obj, patch), without_directives(result)
        for part in ("metadata", "spec"):
            for field in sorted(ours[part] | theirs[part]):
                assert ours[part].get(field) == theirs[part].get(field), f"{field}: {obj[part].get(field)}, {patch[part]}"
