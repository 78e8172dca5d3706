"""Generated JSONPath templates print what kubectl prints, and fail where it fails."""

from random import Random
from typing import Any

import pytest

from tests.integration.kube_rules.local_kubectl import ROUNDS, needs_kubectl, patch_locally
from tests.seeds import SEED
from veil.base.types import Obj
from veil.errors import InvalidInput
from veil.model.kube_rules.jsonpath import rendered

pytestmark = needs_kubectl

TEMPLATES = 150
ITEMS = 4
"""All generated lists have this length, so that each index fits: one error would end kubectl's run of all templates."""

WORDS = ("web", "db", "a b", "<é&>", "x=y", "")
FIELDS = (".name", "['name']", ".size", ".on", ".share", ".none", ".missing", ".labels", r".labels.app\.io/x", ".labels.a-b")
FIELDS += ("['name','size']", "['size', 'missing', 'on']", r".labels['app\.io/x']", r".labels.k8s\.io/a:b", "")


def some_item(chance: Random, depth: int) -> Obj:
    item: Obj = {"name": chance.choice(WORDS), "size": chance.randint(-2, 5), "on": chance.random() < 0.5, "none": None}
    item["share"] = chance.choice([0.25, 1.5, 123456.5, 1e-4])
    item["labels"] = {name: chance.choice(WORDS) for name in ("app.io/x", "a-b", "k8s.io/a:b") if chance.random() < 0.7}
    item = {name: value for name, value in item.items() if chance.random() < 0.85}
    return item | ({"parts": [some_item(chance, depth - 1) for _ in range(ITEMS)]} if depth else {})


def some_subscript(chance: Random) -> str:
    first, last = sorted(chance.sample(range(ITEMS), 2))
    gap, order = chance.choice(["", " "]), chance.choice(["==", "!=", "<", "<=", ">", ">="])
    quote, equality = chance.choice("'\""), chance.choice(["==", "!="])
    word = quote + chance.choice(WORDS[:4]) + quote
    subscripts: list[Any] = ["*", ":", first, first - ITEMS, f"{first}:{last}", f"{first}:", f":{last}", f"{first - ITEMS}:"]
    subscripts += [f":{last - ITEMS}", "::2", f"{first}:{last}:2", f"{last},{gap}{first}", f"{first}:{last},-1"]
    subscripts += ["?(@.size)", "?(@.none)", r"?(@.labels.app\.io/x)", f"?(@.name{gap}{order}{gap}{word})"]
    subscripts += [f"?(@.size{gap}{order}{gap}{chance.randint(-2, 5)})", f"?(@.share{order}1.5)", f"?(@.on{equality}true)"]
    subscripts += [f"?(@.name{order}@.labels.a-b)", rf"?(@.labels.app\.io/x{equality}{word})"]
    return f"[{chance.choice(subscripts)}]"


def some_path(chance: Random, depth: int) -> str:
    lists = "".join(f".parts{some_subscript(chance)}" for _ in range(chance.randint(0, depth)))
    return lists + chance.choice(FIELDS)


def some_template(chance: Random, root: str = ".spec", depth: int = 2) -> str:
    if depth and chance.random() < 0.3:
        inner = some_template(chance, chance.choice(["", "@"]), depth - 1) + chance.choice(['{"\\t"}', "{','}", " and "])
        return f"{{range {root}.parts{some_subscript(chance)}}}{inner}{{end}}"
    gap = chance.choice(["", "", " "])
    return f"{chance.choice(['', 'text=', '} '])}{{{gap}{root + some_path(chance, depth) or '@'}{gap}}}"


def printed(chance: Random, templates: list[str]) -> list[tuple[str, str, str]]:
    """Returns each template with what Veil and kubectl print for it."""
    obj = {"apiVersion": "example.org/v1", "kind": "Thing", "metadata": {"name": "a"}, "spec": some_item(chance, 2)}
    kubectl = patch_locally([obj], "merge", {}, '{"\\n"}'.join(templates))
    assert kubectl.returncode == 0, kubectl.stderr[:500]
    lines = zip(templates, kubectl.stdout.split("\n"), strict=True)
    return [(template, rendered(template, obj), line) for template, line in lines]


@pytest.mark.parametrize("number", range(2 * ROUNDS))
def test_a_template_prints_what_kubectl_prints(number: int) -> None:
    chance = Random(f"{SEED}/{number}")
    templates = [some_template(chance, chance.choice([".spec", "$.spec", "['spec']"])) for _ in range(TEMPLATES)]
    for template, ours, theirs in printed(chance, templates):
        assert ours == theirs, template


@pytest.mark.parametrize("number", range(ROUNDS))
def test_a_walk_through_maps_finds_what_kubectl_finds(number: int) -> None:
    """kubectl goes through a map in a random order."""
    chance = Random(f"{SEED}/maps/{number}")
    walks = ("..name", "..labels.a-b", r"..app\.io/x", ".labels.*", ".*", "..parts[0].size", "..['name','size']")
    templates = [f"{{.spec.parts{some_subscript(chance)}{chance.choice(walks)}}}" for _ in range(TEMPLATES)]
    for template, ours, theirs in printed(chance, templates):
        assert sorted(ours.split(" ")) == sorted(theirs.split(" ")), template


ODD = {"three": [1, 2, 3], "empty": [], "null": None, "text": "x", "map": {"a": 1}, "lists": [[1], []]}
ODD |= {"items": [{"size": 1, "name": "x", "on": True, "null": None, "map": {}, "list": [1]}]}
MISFITS = """three[3] three[-4] three[0,5] three[0:4] three[3:] three[4:] three[5:5] three[2:1] three[-5:] three[:-3] three[:-4]
three[::0] three[ empty[0] empty[-1] empty[*] empty[1:] null[0] missing[0] text[0] text[*] text.a map[0] map[:] lists[*][0]
text[?(@.a)] null[?(@.a)] items[?(@.size=='1')] items[?(@.name!=1)] items[?(@.on<true)] items[?(@.on=='true')]
items[?(@.null=='x')] items[?(@.map=='x')] items[?(@.list[5]==1)] items[?(@.missing==1)]"""


@pytest.mark.parametrize("path", MISFITS.split())
def test_a_path_fails_where_it_fails_in_kubectl(path: str) -> None:
    obj = {"apiVersion": "example.org/v1", "kind": "Thing", "metadata": {"name": "a"}, "spec": ODD}
    kubectl = patch_locally([obj], "merge", {}, template := f"{{.spec.{path}}}")
    if kubectl.returncode:
        with pytest.raises(InvalidInput):
            rendered(template, obj)
    else:
        assert rendered(template, obj) == kubectl.stdout
