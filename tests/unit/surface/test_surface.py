"""What programs were written against goes on working: docs/reference/compatibility.md has the promise."""

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from tests.unit.surface.corrected import promised
from tests.unit.surface.entries import Entries, Name, breaks, dump, grown, load
from tests.unit.surface.today import TOPICS, unseen
from veil.model.manifest.schemas import KINDS
from veil.model.manifest.validation.validate import read

PATH = Path(__file__).with_name("released.jsonl")
RELEASED = load(PATH.read_text())
MANIFESTS = PATH.with_suffix(".yaml")

TODO = """
Bring it back: the old form has to go on working beside the new one; docs/reference/compatibility.md says how. Where a wrong
result was corrected, add it to tests/unit/surface/corrected.py with the reason, and name it in the changelog."""


def as_released() -> Entries:
    return {name: dict(entry.facts) for name, entry in RELEASED.items()}


@pytest.mark.parametrize("topic", TOPICS)
def test_what_was_released_is_there_and_means_the_same(topic: str) -> None:
    released = {name: entry for name, entry in promised(RELEASED).items() if name.topic == topic}
    assert released
    found = list(breaks(released, present := TOPICS[topic]()))
    if found:
        pytest.fail("\n".join([*found, TODO]), pytrace=False)
    if topic == "json":
        assert unseen(TOPICS["commands"]() | present) == [], "the next release could not list what these print"


def test_manifests_with_every_released_field_are_taken() -> None:
    """Also by the rules that no schema has."""
    objects = read(MANIFESTS.read_text(), MANIFESTS.name)
    specs = tuple(f"{kind}.spec" for kind in KINDS if kind not in ("Node", "Instance"))
    needed = {name.member for name in RELEASED if name.topic == "schemas" and name.owner.startswith(specs)}
    needed -= {"taskPool"}  # Veil writes it itself, for a TaskPool
    needed -= {"method"}  # the schema of a route has it only to refuse it with a reason
    assert {member for member in needed if member[0] not in "[(*"} <= set(_keys(objects))


def _keys(value: Any) -> Iterator[str]:
    if isinstance(value, dict):
        yield from value
    for inner in value.values() if isinstance(value, dict) else value if isinstance(value, list) else ():
        yield from _keys(inner)


def test_the_list_is_whole_and_as_the_program_writes_it() -> None:
    assert PATH.read_text() == dump(RELEASED)
    assert {name.topic for name in RELEASED} == set(TOPICS)
    assert unseen(as_released()) == []


@pytest.mark.parametrize(
    "name",
    [
        ("commands", "veil apply", "--dry-run"),
        ("commands", "veil get", "-o"),
        ("json", "veil get workloads", "items[].status.readyReplicas"),
        ("contract", "VeilRegistry function", "stake(bytes32)"),
        ("settings", "node", "VEIL_PRESET"),
    ],
)
def test_what_is_gone_is_noticed(name: tuple[str, str, str]) -> None:
    now = as_released()
    del now[Name(*name)]
    assert list(breaks(RELEASED, now)) == [f"{Name(*name)} is gone; it was released in c9d81ba"]


@pytest.mark.parametrize(
    ("name", "changed"),
    [
        (("commands", "veil delete", "--timeout"), {"default": "1m"}),
        (("commands", "veil get", "--selector"), {"also": None}),
        (("commands", "veil node approve", "argument 1"), {"type": "address"}),
        (("commands", "veil policy restrict", "--off"), {"gives": True}),
        (("commands", "veil why", "argument 1"), {"required": True}),
        (("exit codes", "error", "NotFound"), {"code": 2}),
        (("json", "veil policy get", "profile"), {"types": ["null", "string"]}),
        (("settings", "node", "VEIL_MESH_STREAMS"), {"max": 1024}),
        (("settings", "node", "VEIL_NODE_NAME"), {"takes": ["word"]}),
        (("schemas", "Workload.spec", "replicas"), {"minimum": 1}),
        (("schemas", "Workload.spec.placement", "policy"), {"choices": ["BinPack"]}),
        (("schemas", "Workload.spec.placement", "tolerations"), {"required": True}),
        (("schemas", "Workload.status.conditions[]", "type"), {"always": None}),
        (("contract", "VeilRegistry function", "stake(bytes32)"), {"mutability": "nonpayable"}),
        (("client", "veil.client.api.ApiClient.get", "namespace"), {"place": None}),
    ],
)
def test_what_means_something_else_is_noticed(name: tuple[str, str, str], changed: dict[str, Any]) -> None:
    now = as_released()
    now[Name(*name)] |= changed
    (found,) = breaks(RELEASED, now)
    assert found.startswith(f"{Name(*name)}: {next(iter(changed))} is ")


@pytest.mark.parametrize(
    ("name", "changed"),
    [
        (("commands", "veil get", "--output"), {"choices": ["wide", "json", "yaml", "name", "csv"], "also": ["-o", "--format"]}),
        (("commands", "veil exec", "argument 2"), {"required": None}),
        (("settings", "node", "VEIL_MESH_STREAMS"), {"min": 1, "max": None}),
        (("schemas", "Workload.spec", "replicas"), {"minimum": None, "maximum": 5000, "type": ["integer", "string"]}),
        (("api", "/api/v1", "events"), {"verbs": ["create", "get", "list", "watch"]}),
    ],
)
def test_what_only_takes_more_passes(name: tuple[str, str, str], changed: dict[str, Any]) -> None:
    now = as_released()
    now[Name(*name)] |= changed
    assert list(breaks(RELEASED, now)) == []


def test_new_things_pass_unless_old_programs_had_to_give_them() -> None:
    new: Entries = {
        Name("commands", "veil get", "--sorted"): {"type": "boolean"},
        Name("commands", "veil pause", "argument 1"): {"required": True},
        Name("schemas", "Workload.spec", "priority"): {"type": "integer"},
    }
    assert list(breaks(RELEASED, as_released() | new)) == []
    needed = Name("schemas", "Workload.spec", "owner")
    (found,) = breaks(RELEASED, as_released() | {needed: {"required": True}})
    assert found.startswith(f"{needed} is new and required")


def test_a_release_adds_and_keeps_since_when_each_thing_is_there() -> None:
    name, old = Name("commands", "veil", "pause"), Name("commands", "veil", "get")
    longer = grown(RELEASED, as_released() | {name: {}}, "0.2.0")
    assert load(dump(longer)) == longer
    assert (len(longer), longer[name].since, longer[old].since) == (len(RELEASED) + 1, "0.2.0", "c9d81ba")
