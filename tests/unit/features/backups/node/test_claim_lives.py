"""Rules, copies and restores follow a claim's data: through the update from 0.7.0, a deletion, and `veil undelete`."""

import json
from typing import Any, cast
from uuid import UUID

import pytest

from tests.unit.features.backups.node.home import NEW, OLD, OLD_IDENTITY, BackupHome
from tests.unit.node.world import World
from veil.base.types import Obj
from veil.errors import Refused
from veil.features.backups.api import record_rules
from veil.features.backups.node.choice import FIRST_COPY_AFTER_S
from veil.features.backups.node.leftovers import LEFT_S
from veil.model.manifest.claims import address_of
from veil.model.manifest.kubernetes.volume_claims import KIND, asked_of
from veil.model.manifest.steering import origin_text
from veil.model.store.backups.records import RECORD, rules_name, state_name
from veil.model.wire.objects import Envelope, encode_envelope, object_id
from veil.model.wire.steering import Steering, place_of
from veil.secrecy.objects.claims.views import blocking_claim

pytestmark = pytest.mark.looptime
DAY_S = 86400
AT_OLD, AT_NEW = ((place_of(OLD),), ()), ((place_of(NEW),), ())


async def as_0_7_0_left_it(home: BackupHome, status: Obj, restore: Obj | None = None) -> Obj:
    """Returns a StatefulSet without claims, whose records have the bytes of that release."""
    db, now_s = await home.statefulset(status), int(home.clock.now_s())
    uid, copy = db["metadata"]["uid"], ["veil/listed-copy.1", "1" * 64, now_s - 3600, 5]
    rule = {"every": "daily", "keep": 3, "secret": "veil-backup", "hook": [], "hookContainer": "", "hookTimeoutS": 600}
    rules = {"kind": "Workload", "name": "db", "uid": uid, "sinceS": 1, "rules": {"data": rule | {"problem": ""}}}
    order = {"id": "0" * 32, "copies": {"data-db-0": copy}, "sinceS": now_s, "place": place_of(OLD), "phase": "Restoring"}
    state = {"claim": "data-db-0", "uid": uid, "copies": [copy], "copiedS": now_s - 3600, "restore": restore and order | restore}
    for name, record in ((rules_name("Workload", "db"), rules), (state_name("data-db-0"), state)):
        home.put(RECORD, name, {"data": {"record.json": json.dumps(record)}})
    return db


async def test_rule_and_copies_of_0_7_0_go_on_for_the_adopted_claim_and_outlive_the_statefulset() -> None:
    home = BackupHome()
    await home.adopt(db := await as_0_7_0_left_it(home, {"data": [place_of(OLD)]}))
    home.store.delete("Workload", "default", "db")
    await home.run(20)
    await home.run(LEFT_S + 20)
    assert (home.status("data-db-0")["copies"], home.status("data-db-0")["keep"], home.orders) == (1, 3, [])
    await home.skip(DAY_S)
    (node, order), uid = home.orders[0], UUID(db["metadata"]["uid"]).bytes
    assert (node, order.claim.uid, order.claim.volume, order.keep, len(home.orders)) == ("old", uid, "data", 3, 1)


@pytest.mark.parametrize("moves", [False, True], ids=["on its node", "after a loss"])
async def test_a_restore_that_0_7_0_began_ends_and_releases_all_claims_of_the_replica(moves: bool) -> None:
    home, names = BackupHome(), ("data-db-0", "cache-db-0")
    home.dead |= {OLD} if moves else set()
    db = await as_0_7_0_left_it(home, {"data": ["" if moves else place_of(OLD)], "restoring": [0]}, {"moves": moves})
    for _ in names:
        await home.adopt(db, 1)
        await home.run(10)
    for name in names if moves else ():
        home.bind(name, NEW)
    await home.run(10)
    assert [(node, order.copy) for node, order in home.orders] == [("new" if moves else "old", "1" * 64)]
    assert [home.steering(name) for name in names] == [AT_NEW if moves else AT_OLD] * 2
    assert home.status("data-db-0")["restore"]["phase"] == "Restored"


async def delete_and_undelete(home: BackupHome, name: str) -> None:
    """As `veil undelete` does, it makes a claim with another uid and no annotations, which names the directory."""
    home.held = [directory := address_of(home.store.get(KIND, "default", name))]
    home.store.delete(KIND, "default", name)
    await home.run(10)
    await home.run(LEFT_S + 20)
    status = {"origin": origin_text(directory.origin), "data": [place_of(OLD)]}
    home.store.put({**home.put(KIND, name, asked_of("1Gi")), "status": status})
    home.held = []
    await home.run(10)
    await home.run(LEFT_S + 20)


@pytest.mark.parametrize("rule", ["its own", "its own on a replica's claim", "of a later StatefulSet"])
async def test_an_undeleted_claim_keeps_its_rule_and_its_copies(rule: str) -> None:
    home, name = BackupHome(), {"its own": "files", "of a later StatefulSet": "data-db-0"}.get(rule, "cache-db-0")
    if name == "files":
        await home.claim()
    else:
        await home.adopt(await home.statefulset({"data": [place_of(OLD)]}))
        await home.statefulset({"byClaims": True})
        home.store.delete("Workload", "default", "db")
    if name == "cache-db-0":
        live = home.store.get(KIND, "default", name)
        annotated = {**live, "metadata": {**live["metadata"], "annotations": {"veil.dev/backup": "daily"}}}
        await record_rules(annotated, live, home.store, cast(Any, home), home.clock.now_s())
    await home.skip(FIRST_COPY_AFTER_S)
    before = home.status(name)
    await delete_and_undelete(home, name)
    assert (home.status(name), before["copies"]) == (before, 1)


async def with_deleted_claim(claim: Obj) -> World:
    """Returns a chain on which OLD holds the data of that claim."""
    world, where = World(), object_id("default", "files")
    world.register(OLD_IDENTITY)
    world.anchor(
        "Namespace",
        object_id("default", ""),
        encode_envelope(Envelope(kind="Namespace", namespace="default", name="default", uid=bytes(16))),
    )
    envelope = Envelope(
        kind=KIND, namespace="default", name="files", uid=address_of(claim).uid, steering=Steering(places=AT_OLD[0])
    )
    world.anchor(KIND, where, encode_envelope(envelope))
    world.forget(KIND, where)
    return world


@pytest.mark.parametrize("fails", [False, True])
async def test_a_restore_ends_the_wait_for_held_data_and_one_that_fails_does_not(fails: bool) -> None:
    home = BackupHome()
    await home.claim()
    await home.skip(FIRST_COPY_AFTER_S)
    world = await with_deleted_claim(home.store.get(KIND, "default", "files"))
    await home.claim()
    home.store.put({**home.store.get(KIND, "default", "files"), "status": {}})

    def waits() -> bool:
        return blocking_claim(home.store.get(KIND, "default", "files"), world.projection) is not None

    assert waits()
    home.faults = {"restore": Refused("the repository is damaged")} if fails else {}
    await home.backups.restore("default", "files", "")
    await home.run(10)
    assert not waits(), "it may get a node, on which no program starts"
    home.bind("files", NEW)
    await home.run(10)
    assert (home.held_at_restore, waits(), home.steering()) == (([], True, ((), ())) if fails else ([(0,)], False, AT_NEW))
