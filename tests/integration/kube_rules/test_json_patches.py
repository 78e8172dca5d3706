"""Generated merge patches and JSON patches give what kubectl gives, and fail where it fails."""

import json
from collections.abc import Callable
from contextlib import suppress
from random import Random
from typing import Any

import pytest

from tests.integration.kube_rules.local_kubectl import ROUNDS, needs_kubectl, patched_by_kubectl
from tests.seeds import SEED
from veil.base.types import Obj
from veil.errors import InvalidInput
from veil.model.kube_rules.patches import json_patch, merge

pytestmark = needs_kubectl

OBJECTS = 60
NAMES = ("a", "b", "0", "x/y")
STEPS = ("a", "a", "a", "b", "b", "0", "0", "0", "1", "1", "2", "-", "-1", "-2", "x~1y")


def some_value(chance: Random, depth: int) -> Any:
    form = chance.choice(["plain", "map", "map", "list"]) if depth else "plain"
    if form == "map":
        return {name: some_value(chance, depth - 1) for name in NAMES if chance.random() < 0.6}
    if form == "list":
        return [some_value(chance, depth - 1) for _ in range(chance.randrange(4))]
    return chance.choice([None, True, 0, 1, "text", "text"])


def some_operation(chance: Random) -> Obj:
    def pointer() -> str:
        return "/".join(["/spec", *chance.choices(STEPS, k=chance.randint(1, 2))])

    operation = chance.choice(["add", "remove", "replace", "move", "copy", "test"])
    if operation in ("move", "copy"):
        return {"op": operation, "path": pointer(), "from": pointer()}
    return {"op": operation, "path": pointer(), "value": some_value(chance, 0 if operation == "test" else 1)}


def compare(chance: Random, form: str, patch: Any, rule: Callable[[Obj, Any], Obj]) -> None:
    objects = [
        {"apiVersion": "example.org/v1", "kind": "Thing", "metadata": {"name": f"n{number}"}, "spec": some_value(chance, 3)}
        for number in range(OBJECTS)
    ]
    theirs = {obj["metadata"]["name"]: obj for obj in patched_by_kubectl(objects, form, patch)}
    for obj in objects:
        ours = None
        with suppress(InvalidInput):
            ours = rule(obj, patch)
        # As texts, because Python takes True for 1.
        results = [
            json.dumps(result and [result.get("spec")], sort_keys=True) for result in (ours, theirs.get(obj["metadata"]["name"]))
        ]
        assert results[0] == results[1], f"{json.dumps(patch)} on {json.dumps(obj['spec'])}"


@pytest.mark.parametrize("number", range(4 * ROUNDS))
def test_a_merge_patch_gives_what_kubectl_gives(number: int) -> None:
    chance = Random(f"{SEED}/merge/{number}")
    compare(chance, "merge", {"spec": {name: some_value(chance, 3) for name in NAMES}}, merge)


@pytest.mark.parametrize("number", range(16 * ROUNDS))
def test_a_json_patch_gives_what_kubectl_gives(number: int) -> None:
    chance = Random(f"{SEED}/json/{number}")
    compare(chance, "json", [some_operation(chance) for _ in range(chance.choice([1, 1, 1, 2]))], json_patch)
