"""The table of Kubernetes' fields, by which `make test` checks their fates, has all that a real API server describes."""

import json
from collections.abc import Iterator

from bench.kubernetes.cluster import Kubernetes
from veil.base.types import Obj
from veil.model.manifest.fates.messages import fields_of, table


def missing(definitions: Obj, name: str, message: str, seen: set[str]) -> Iterator[str]:
    seen.add(name)
    for field, described in definitions[name].get("properties", {}).items():
        inner = described.get("items", described).get("$ref", "").rpartition("/")[2]
        if field not in fields_of(message):
            yield from () if field in ("apiVersion", "kind") else [f"{name}.{field}"]
        elif inner and inner not in seen:
            yield from missing(definitions, inner, fields_of(message)[field].type, seen)


def test_the_table_has_every_field_of_the_openapi_description(cluster: Kubernetes) -> None:
    definitions = json.loads(cluster.kubectl("get", "--raw", "/openapi/v2"))["definitions"]
    names = {
        f"{kind['group']}/{kind['version']} {kind['kind']}".removeprefix("/"): name
        for name, definition in definitions.items()
        for kind in definition.get("x-kubernetes-group-version-kind", ())
    }
    seen: set[str] = set()
    assert not [field for kind, message in table().kinds.items() for field in missing(definitions, names[kind], message, seen)]
    assert len(seen) > 200
