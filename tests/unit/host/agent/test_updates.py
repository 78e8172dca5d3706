"""A changed Secret reaches files at once and variables at the next start, and restarts nothing."""

import asyncio
from dataclasses import replace

import pytest

from veil.host.agent.plan.references import in_place
from veil.host.agent.volumes.files import VolumeFile, keep_only, put_file

pytestmark = pytest.mark.looptime

MOUNTS = [{"name": "db", "mountPath": "/db"}, {"name": "db", "mountPath": "/word", "subPath": "WORD"}]
MAIN = {
    "name": "main",
    "image": "app:1",
    "command": ["serve"],
    "envFrom": [{"secretRef": {"name": "db"}}],
    "volumeMounts": MOUNTS,
}
TEMPLATE = {"containers": [MAIN], "volumes": [{"name": "db", "secret": {"secretName": "db"}}]}
OLD, NEW = {"WORD": "old", "GONE": "1"}, {"WORD": "new", "ADDED": "2"}


def want(host, texts=None, **fields):
    sealed, updated = (in_place(TEMPLATE, {"Secret": {"db": {"texts": values}}}) for values in (OLD, texts or OLD))
    host.want(replace(host.instance(), spec=updated, sealed_spec=sealed if texts else None, **fields))


def files(host):
    return {path.name: path.read_text() for path in host.log_dir.with_name("volumes").glob("*/memory/db/*")}


def word(host):
    return host.machine.records[host.id()].spec.env["WORD"]


async def test_files_change_under_a_container_that_gets_its_variables_when_it_restarts(host):
    want(host)
    await host.until(host.running, 60)
    want(host, NEW)
    await asyncio.sleep(5)
    await host.restart_agent()
    want(host, NEW)
    await asyncio.sleep(5)
    assert (files(host), word(host), host.count("start"), host.machine.signals) == (NEW, "old", 1, [])
    host.machine.finish(host.id(), 1)
    await host.until(lambda: host.running() and host.status().restarts == 1, 60)
    assert word(host) == "new"


async def test_a_container_that_was_made_ready_waits_and_starts_with_the_new_value(host):
    want(host, reserved=True)
    await host.until(lambda: host.machine.records, 60)
    want(host, awaits_objects=True)
    await asyncio.sleep(5)
    assert not host.running()
    want(host, NEW)
    await host.until(host.running, 60)
    assert (word(host), files(host)) == ("new", NEW)


async def test_a_lost_key_stops_nothing_and_holds_the_next_start_back(host):
    want(host, NEW)
    await host.until(host.running, 60)
    want(host, {"OTHER": "3"})
    await asyncio.sleep(5)
    assert (host.status().ready, files(host)) == (True, NEW)
    host.machine.finish(host.id(), 1)
    await host.until(lambda: host.status().reason == "ObjectMissing", 60)
    want(host, NEW)
    await host.until(host.running, 60)


def test_links_in_a_volume_lead_nowhere(tmp_path):
    volume, outside = tmp_path / "volume", tmp_path / "outside"
    for folder in (volume, outside):
        folder.mkdir()
    (outside / "file").write_text("kept")
    (volume / "file").symlink_to(outside / "file")
    (volume / "folder").symlink_to(outside)
    put_file(volume, "file", VolumeFile(b"new", 0o444))
    with pytest.raises(NotADirectoryError):
        put_file(volume, "folder/file", VolumeFile(b"new", 0o444))
    keep_only(volume, {"file"})
    assert ((volume / "file").read_text(), (outside / "file").read_text()) == ("new", "kept")
