"""A feature finds no secret in its store, however it reads."""

from collections.abc import Iterator
from contextlib import closing
from unittest.mock import AsyncMock, Mock

import msgspec
import pytest

from tests.doubles.api import a_workload
from veil.api.kubernetes.as_written import LAST_APPLIED
from veil.base.types import Obj
from veil.model.store.objects import ObjectStore, WatchEvent
from veil.node.ports.store import FeatureStore, FeatureWriter, NotGranted

SPECS = {
    "Secret": {"type": "kubernetes.io/tls", "data": {"tls.key": "okapi"}},
    "GitSource": {"url": "https://git.test/shop", "credentials": {"password": "okapi"}},
}


def applied(kind: str, **labels: str) -> Obj:
    """Returns an object as kubectl leaves it, with a copy of its spec in an annotation."""
    annotations = {LAST_APPLIED: msgspec.json.encode({"spec": SPECS[kind]}).decode(), "team": "shop"}
    metadata = {"namespace": "default", "name": "login", "annotations": annotations, "labels": labels}
    return {"kind": kind, "metadata": metadata, "spec": SPECS[kind]}


@pytest.fixture
def store() -> Iterator[ObjectStore]:
    with closing(ObjectStore(None, reserve_rv=lambda count: 1)) as store:
        yield store


async def all_reads(view: FeatureStore | ObjectStore, store: ObjectStore, kind: str) -> dict[str, object]:
    """Creates, changes and deletes an object, and returns what each way to read has shown of it."""
    heard: list[WatchEvent] = []
    view.subscribe(kind, heard.append)
    watch = view.watch(kind, view.resource_version)
    store.put(applied(kind))
    store.put(applied(kind, changed="yes"))
    reads: dict[str, object] = {
        "get": view.get(kind, "default", "login"),
        "find": view.find(kind, "default", "login"),
        "list": view.list(kind),
        "list of a namespace": view.list(kind, "default"),
    }
    store.delete(kind, "default", "login")
    for step, event in zip(("added", "modified", "deleted"), heard, strict=True):
        reads[f"subscribe, {step}"] = event
        reads[f"watch, {step}"] = await anext(watch)
    return reads


def with_secret(reads: dict[str, object]) -> set[str]:
    return {way for way, shown in reads.items() if b"okapi" in msgspec.json.encode(shown)}


@pytest.mark.parametrize("kind", SPECS)
async def test_no_way_to_read_shows_a_secret_that_the_whole_store_shows(store: ObjectStore, kind: str) -> None:
    whole = await all_reads(store, store, kind)
    assert with_secret(whole) == set(whole)
    assert with_secret(await all_reads(FeatureStore(store), store, kind)) == set()


def test_every_method_of_the_view_is_tried_here() -> None:
    reads = {"get", "find", "list", "watch", "subscribe"}
    refusals = {"put", "delete", "grouped", "keep_off_disk"}
    without_objects = {"resource_version", "namespaces", "batch"}
    assert {name for name in dir(FeatureStore) if not name.startswith("_")} == reads | refusals | without_objects


def test_a_secret_keeps_its_metadata_and_type_and_the_store_keeps_its_data(store: ObjectStore) -> None:
    stored = store.put(applied("Secret"))
    shown = FeatureStore(store).get("Secret", "default", "login")
    assert shown["spec"] == {"type": "kubernetes.io/tls"}
    assert shown["metadata"] == stored["metadata"] | {"annotations": {"team": "shop"}}
    assert stored["spec"] == SPECS["Secret"]
    assert LAST_APPLIED in stored["metadata"]["annotations"]


def test_other_objects_are_not_copied(store: ObjectStore) -> None:
    view = FeatureStore(store)
    heard: list[WatchEvent] = []
    view.subscribe("Workload", heard.append)
    stored = view.put(a_workload("web"))
    assert view.find("Workload", "default", "web") is view.list("Workload")[0] is heard[0].object is stored


@pytest.mark.parametrize("kind", SPECS)
async def test_what_the_view_has_left_out_cannot_be_overwritten_or_looked_at_by_a_callback(store: ObjectStore, kind: str) -> None:
    stored = store.put(applied(kind))
    view = FeatureStore(store)
    shown = view.get(kind, "default", "login")
    chain = AsyncMock()
    with pytest.raises(NotGranted):
        view.put(shown | {"status": {"seen": True}})
    with pytest.raises(NotGranted):
        view.delete(kind, "default", "login")
    with pytest.raises(NotGranted):
        view.grouped(kind, repr)
    with pytest.raises(NotGranted):
        view.keep_off_disk(kind)
    with pytest.raises(NotGranted):
        await FeatureWriter(chain).apply(Mock(parts=Mock(kind=kind)), shown)
    with pytest.raises(NotGranted):
        await FeatureWriter(chain).delete(shown)
    assert store.get(kind, "default", "login") is stored
    assert not chain.mock_calls
