"""A node writes every field of every kind. Others read exactly the table's fields, and its dry run has said so."""

import json
from dataclasses import replace

import pytest

from tests.unit.node.records.home import YOU, Home, a_home
from tests.unit.secrecy.objects.marked.every_field import manifests, resource_of
from tests.unit.secrecy.objects.marked.words import MarkedWords, WordSearch
from veil.api.kinds import BARE_POD
from veil.api.targets import Options, parse_target
from veil.base.types import Obj
from veil.client.requests import APPLY
from veil.model.manifest.kubernetes.cronjobs import workload_for
from veil.model.manifest.schemas import API_VERSION
from veil.model.wire.policy import NEW_CLUSTER
from veil.secrecy.access.public_fields import PUBLIC_FIELDS, Occasion
from veil.secrecy.objects.public_view import shown_name

pytestmark = pytest.mark.long(in_ci=True)


async def write(home: Home, obj: Obj, *, preview: bool = False) -> Obj:
    resource = resource_of(obj)
    target = parse_target(resource.path("default" if resource.namespaced else "", obj["metadata"]["name"]))
    target = replace(target, kind=BARE_POD) if obj["kind"] == "Pod" else target
    return (
        await home.verbs.patch(YOU, target, APPLY, obj, Options(manager="test", dry_run=preview, shows_public=preview))
    ).object


def given_to_others(home: Home) -> bytes:
    rows = (row.object_id + row.envelope for row in home.node.projection.objects())
    contents = (content for node in home.world.nodes for content in node.mesh.blobs.values())
    return b"".join((*rows, *contents, *(passage.payload for passage in home.world.network.passed)))


async def words_read(home: Home, words: MarkedWords, objects: list[Obj]) -> set[str]:
    """Writes the objects, and a run of each CronJob. Returns the words that others read, which the dry runs have to show too."""
    views, runs = [], set()
    for number, manifest in enumerate(objects):
        obj = words.mark(manifest, str(number))
        views += [item[part] for item in (await write(home, obj, preview=True))["items"] for part in ("chain", "members")]
        await write(home, obj)
    for cronjob in home.store.list("CronJob"):
        run, next_run = (f"{cronjob['metadata']['name']}-{minute}" for minute in (1, 2))
        runs |= {run, next_run}
        await write(home, workload_for(cronjob, run, next_run))
    search = WordSearch({*words.fields, *runs, *home.claims()}, home.node.chain.cluster)
    read = search.words_in(given_to_others(home))
    assert not words.fields_of(read ^ search.words_in(json.dumps(views).encode())), "the dry run differs"
    assert {name for view in views for name in view} <= {shown_name(name) for row in PUBLIC_FIELDS for name in row.stored}
    return read


async def test_others_read_exactly_the_fields_of_the_table() -> None:
    words = MarkedWords()
    async with a_home(hides_names=True) as home:
        read = await words_read(home, words, manifests())
    assert not words.fields_of(read - words.public()), "seal it, or give it a row in veil/secrecy/access/public_fields.py"
    assert not words.fields_of(words.public() - read), "the table calls it public"
    assert all(words.at(text) for row in PUBLIC_FIELDS for text in row.texts)


async def test_with_public_names_and_a_public_template_they_read_those_too() -> None:
    metadata = {"name": "§", "labels": {"§": "§"}, "annotations": {"§": "§"}}
    template = {"containers": [{"name": "§", "image": "§", "env": [{"name": "§", "value": "§"}]}]}
    in_annex = {"name": "§", "labels": {f"example.org/{number}-§": "§" for number in range(16)}}
    objects: list[Obj] = [
        {
            "apiVersion": API_VERSION,
            "kind": "Workload",
            "metadata": metadata,
            "spec": {"confidential": False, "template": template},
        },
        {"apiVersion": "v1", "kind": "Secret", "metadata": in_annex, "stringData": {"§": "§"}},
    ]
    words = MarkedWords()
    async with a_home(NEW_CLUSTER.least_version) as home:
        assert await words_read(home, words, objects) == words.public(*Occasion) > words.public()
