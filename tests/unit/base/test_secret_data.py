"""A tenant's Secret cannot be printed, from the store of its home node to the container that gets it."""

import base64
import copy
import json
import logging
from dataclasses import replace
from pathlib import Path
from pprint import pformat

import msgspec
import pytest

from tests.unit.host.agent.host import instance
from veil.api.kubernetes.as_written import LAST_APPLIED
from veil.base.identity import Identity
from veil.base.secret_data import SecretData
from veil.base.types import Obj
from veil.host.agent.plan.references import in_place
from veil.host.agent.plan.spec import LogPaths, Surroundings, plan_instance
from veil.model.manifest.references import gather_contents
from veil.model.manifest.values.yaml_text import as_yaml
from veil.model.store.objects import ObjectStore, WatchEvent
from veil.model.wire.codec import decode, encode
from veil.model.wire.needs import ContainerResources
from veil.model.wire.objects import Body, Resources
from veil.secrecy.objects.canonical import Admitted
from veil.secrecy.objects.metadata.notes import notes_of

PASSWORD = "open-sesame"
ENCODED = base64.b64encode(PASSWORD.encode()).decode()
METADATA = {"name": "db", "namespace": "default", "annotations": {LAST_APPLIED: json.dumps({"password": PASSWORD})}}
SECRET = {"apiVersion": "veil.dev/v1alpha1", "kind": "Secret", "metadata": METADATA, "spec": {"data": {"password": ENCODED}}}
SOURCE = {"kind": "GitSource", "metadata": METADATA, "spec": {"credentials": {"password": PASSWORD}}}
CONTAINER = {
    "name": "main",
    "image": "app:1",
    "args": ["--password=$(password)"],
    "envFrom": [{"secretRef": {"name": "db"}}],
    "volumeMounts": [{"name": "db", "mountPath": "/db"}],
}
TEMPLATE = {"containers": [CONTAINER], "volumes": [{"name": "db", "secret": {"secretName": "db"}}]}
KEY = Identity.generate().disk_key


def is_printed(value: object) -> bool:
    """True if one of the usual ways to print ``value`` shows the password."""
    logged = logging.LogRecord("", logging.INFO, "", 0, "%s, %r", (value, value), None).getMessage()
    text = f"{value} {value!r} {pformat(value)} {ValueError(value)} {logged}"
    return PASSWORD in text or ENCODED in text


def open_store(path: Path | None = None) -> ObjectStore:
    return ObjectStore(path, reserve_rv=lambda _: 1, key=KEY if path else None)


@pytest.mark.parametrize("obj", [SECRET, SOURCE], ids=["Secret", "GitSource"])
def test_the_store_gives_out_nothing_that_prints_a_value(obj: Obj, tmp_path: Path) -> None:
    assert is_printed(obj), "a plain dict does"
    store = open_store(tmp_path / "store.db")
    events: list[WatchEvent] = []
    store.subscribe(obj["kind"], events.append)
    stored = store.put(obj)
    store.close()
    reopened = open_store(tmp_path / "store.db")
    loaded = reopened.get(obj["kind"], "default", "db")
    deleted = reopened.delete(obj["kind"], "default", "db")
    reopened.close()
    assert not is_printed([stored, events, loaded, deleted, copy.deepcopy(stored)])
    assert stored["spec"] == loaded["spec"] == obj["spec"]


def test_copies_do_not_print_and_encoders_write_every_value() -> None:
    data = SecretData(password=PASSWORD)
    assert not is_printed([data.copy(), copy.copy(data), data | {"a": ""}, {"a": ""} | data])
    assert json.loads(json.dumps(data)) == msgspec.json.decode(msgspec.json.encode(data)) == {"password": PASSWORD}
    assert as_yaml(data) == f"password: {PASSWORD}\n"
    assert encode(Body(spec={"data": data})) == encode(Body(spec={"data": {"password": PASSWORD}}))


def test_no_step_from_a_write_to_a_container_prints_it() -> None:
    secret = open_store().put(SECRET)
    contents = gather_contents(TEMPLATE, lambda kind, name: secret)
    opened = decode(encode(Body(spec={"template": TEMPLATE, "objects": contents})), Body)
    template = in_place(opened.spec["template"], opened.spec["objects"])
    desired = replace(instance(), spec=template, resources=Resources(containers={"main": ContainerResources()}))
    plan = plan_instance(desired, Surroundings(node="n1", log_paths=LogPaths(Path()), volumes_home=Path(), network_home=Path()))
    admitted = Admitted.of(SECRET).with_notes(notes_of(SECRET))
    steps = {"admitted": admitted, "contents": contents, "opened": opened, "template": template, "desired": desired}
    assert [name for name, value in (steps | {"plan": plan}).items() if is_printed(value)] == []
    assert plan.containers[0].spec.env["password"] == PASSWORD
    assert list(plan.containers[0].spec.args) == [f"--password={PASSWORD}"]
    assert plan.volumes[0].files == {"password": PASSWORD.encode()}
