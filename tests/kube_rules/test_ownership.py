"""Seeded histories of applies and edits by several managers leave the same object and conflicts as on the API server.

Two differences are left out, because a released apply would become a conflict. An edit owns only fields that were applied before,
so these edits add none. And a selector's labels each have their own manager, where Kubernetes gives the whole map to one.
"""

import json
from collections.abc import Iterator
from copy import deepcopy
from difflib import unified_diff
from random import Random
from typing import Any

import pytest

from tests.integration.kube_rules.local_kubectl import ROUNDS
from tests.kube_rules.real_api import CORE, RealApi
from tests.seeds import SEED
from veil.base.types import Obj
from veil.model.kube_rules.ownership import FieldConflicts, apply, managed_fields_after_update

STEPS = 12
TEMPLATES = f"{CORE}/podtemplates"
"""This kind has a Pod's lists, and may change all of them."""

NAMES = ("a", "b", "c", "d")
EDITED = ("value", "image", "workingDir", "a", "b")
DEFAULTS = ("dnsPolicy", "restartPolicy", "schedulerName", "securityContext", "terminationGracePeriodSeconds")
DEFAULTS += ("imagePullPolicy", "terminationMessagePath", "terminationMessagePolicy")
SERVERS = ("uid", "resourceVersion", "generation", "creationTimestamp", "managedFields", "namespace")


def some_of(chance: Random, fields: Obj, share: float = 0.5) -> Obj:
    return {name: value for name, value in fields.items() if chance.random() < share}


def some_names(chance: Random) -> list[str]:
    return chance.sample(NAMES, chance.randint(0, 3))


def some_text(chance: Random) -> str:
    return chance.choices(["1", "2"], [9, 1])[0]


def some_container(chance: Random, name: str) -> Obj:
    ports = [{"containerPort": port, "protocol": protocol} for port in (53, 80) for protocol in ("TCP", "UDP")]
    fields = {
        "workingDir": some_text(chance),
        "args": ["run", some_text(chance)],
        "env": [{"name": variable} | some_of(chance, {"value": some_text(chance)}, 0.8) for variable in some_names(chance)],
        "ports": chance.sample(ports, chance.randint(0, 2)),
        "resources": some_of(chance, {"limits": {chance.choice(["cpu", "memory"]): some_text(chance)}}),
    }
    return {"name": name, "image": some_text(chance)} | some_of(chance, fields)


def some_manifest(chance: Random, name: str) -> Obj:
    """No map of texts is empty: the API server stores none, and then has managers conflict over adding it."""
    metadata = {"labels": {label: some_text(chance) for label in some_names(chance) or ["a"]}}
    finalizers = {"finalizers": [f"example.org/{finalizer}" for finalizer in some_names(chance)]}
    spread = [
        {"topologyKey": "zone", "whenUnsatisfiable": otherwise, "maxSkew": int(some_text(chance))}
        for otherwise in chance.sample(["DoNotSchedule", "ScheduleAnyway"], chance.randint(1, 2))
    ]
    spec = {"containers": [some_container(chance, container) for container in some_names(chance) or ["a"]]}
    spec |= some_of(
        chance, {"tolerations": [{"key": some_text(chance), "operator": "Exists"}], "topologySpreadConstraints": spread}
    )
    head = {"apiVersion": "v1", "kind": "PodTemplate", "metadata": {"name": name} | some_of(chance, metadata | finalizers)}
    return head | {"template": {"metadata": some_of(chance, metadata), "spec": spec}}


def maps_in(value: Any) -> Iterator[Obj]:
    if isinstance(value, dict):
        yield value
    for part in value.values() if isinstance(value, dict) else value if isinstance(value, list) else ():
        yield from maps_in(part)


def edited(chance: Random, obj: Obj) -> Obj:
    """Changes or removes some values."""
    new = deepcopy(obj)
    for fields in maps_in([new["metadata"].get("labels"), new["template"]]):
        for name in sorted(fields.keys() & EDITED):
            if chance.random() < 0.1:
                fields[name] = "3"
            elif chance.random() < 0.05 and name != "image":
                del fields[name]
    return new


def written(value: Any) -> Any:
    """Returns what the manifests have said: the API server adds defaults, and keeps or drops empty parts as Go's types do."""
    if isinstance(value, list):
        return [written(item) for item in value]
    if not isinstance(value, dict):
        return value
    fields = {name: written(field) for name, field in value.items() if name not in (*DEFAULTS, *SERVERS)}
    return {name: field for name, field in fields.items() if field not in ({}, [], None)}


@pytest.mark.parametrize("number", range(10 * ROUNDS))
def test_a_history_ends_as_on_the_api_server(api: RealApi, number: int) -> None:
    chance, name = Random(f"{SEED}/{number}"), f"n{number}"
    ours: Obj = {}
    for step in range(STEPS):
        before = written(ours)
        if ours and chance.random() < 0.2:
            manager, manifest = "editor", edited(chance, ours)
            answer = api.ask("PUT", f"{TEMPLATES}/{name}", written(manifest), fieldManager=manager)
            ours = manifest | {
                "metadata": manifest["metadata"]
                | {"managedFields": managed_fields_after_update(ours, manifest, manager=manager, now="")}
            }
            conflicts = []
        else:
            manager, manifest, force = chance.choice("xyz"), some_manifest(chance, name), chance.random() < 0.4
            options = {"fieldManager": manager, "force": str(force).lower()}
            answer = api.ask("PATCH", f"{TEMPLATES}/{name}", manifest, form="application/apply-patch+yaml", **options)
            if answer.body.get("code") == 422:  # validation is another rule
                continue
            try:
                ours, conflicts = apply(ours or None, manifest, manager=manager, force=force, now=""), []
            except FieldConflicts as error:
                conflicts = error.causes
        story = f"step {step}: {manager} writes {written(manifest)} over {before}"
        assert sorted(conflicts, key=str) == sorted(
            (
                {key: cause[key] for key in ("reason", "field", "message")}
                for cause in answer.body.get("details", {}).get("causes", ())
            ),
            key=str,
        ), story
        if answer.is_accepted:
            texts = (json.dumps(written(obj), indent=1, sort_keys=True).splitlines() for obj in (answer.body, ours))
            assert not (lines := list(unified_diff(*texts, "Kubernetes", "Veil", n=8))), "\n".join([*lines, story])
