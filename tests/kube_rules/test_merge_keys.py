"""Each list of the kinds that Veil serves has the keys that the API server's OpenAPI document gives it."""

from collections.abc import Iterator

from tests.kube_rules.real_api import RealApi
from veil.api.kinds import KINDS
from veil.base.types import Obj
from veil.model.kube_rules.merge_keys import SETS, identifying_fields, merge_key

PATCH_KEY = "x-kubernetes-patch-merge-key"
COMPUTED = ("Node", "ServiceAccount", "EndpointSlice")
"""Veil computes these objects, and no patch changes a list of theirs."""

NOT_STORED = ("resources.claims", "Namespace.spec.finalizers")
"""Veil has neither field."""


def lists_in(schema: Obj, definitions: Obj, path: str) -> Iterator[tuple[str, Obj]]:
    """Yields the lists that a patch can reach, which are those outside of a list that is replaced."""
    schema = definitions[schema["$ref"].rpartition("/")[2]] if "$ref" in schema else schema
    if schema.get("type") == "array":
        yield path, schema
        if PATCH_KEY in schema or schema.get("x-kubernetes-list-type") == "map":
            yield from lists_in(schema["items"], definitions, path)
    for name, field in schema.get("properties", {}).items():
        if name not in ("status", "managedFields"):
            yield from lists_in(field, definitions, f"{path}.{name}")


def test_lists_have_kubernetes_keys(api: RealApi) -> None:
    definitions = api.ask("GET", "/openapi/v2").body["definitions"]
    served = {(kind.resource.group, kind.resource.kind) for kind in KINDS}
    lists: dict[str, Obj] = {}
    for definition in definitions.values():
        for kind in definition.get("x-kubernetes-group-version-kind", ()):
            if (kind["group"], kind["kind"]) in served and kind["kind"] not in COMPUTED:
                lists |= lists_in(definition, definitions, kind["kind"])
    assert "Deployment.spec.template.spec.containers.ports" in lists
    ours, theirs = {}, {}
    for path, schema in lists.items():
        if not path.endswith(NOT_STORED):
            field = path.rpartition(".")[2]
            item = definitions.get(schema["items"].get("$ref", "").rpartition("/")[2], {}).get("properties", {})
            ours[path] = merge_key(field, item), sorted(identifying_fields(field, item)), field in SETS
            is_set = schema.get("x-kubernetes-patch-strategy") == "merge" and not item
            theirs[path] = schema.get(PATCH_KEY, ""), sorted(schema.get("x-kubernetes-list-map-keys", ())), is_set
    assert ours == theirs
