"""A restore holds programs back until the data is whole, and loses nothing if it fails."""

import asyncio

import pytest
from msgspec.structs import replace

from tests.unit.features.backups.node.home import AT_NEW, AT_OLD, NEW, OLD, BackupHome, copied, naming
from veil.base.identity import peer_id_text
from veil.errors import Conflict, InvalidInput, NotFound, Refused, RestoreNeedsConfirmation
from veil.features.backups.claim_notes import claim_notes
from veil.features.backups.node.choice import FIRST_COPY_AFTER_S, choose_copy, claims_sharing_node
from veil.features.backups.node.restores import NODE_WAIT_S
from veil.model.manifest.claims import terminating
from veil.model.manifest.kubernetes.volume_claims import KIND
from veil.model.store.backups.records import RECORD, as_record, state_in, state_name
from veil.model.wire.claims import ListedCopy
from veil.model.wire.steering import place_of
from veil.secrecy.objects.claims.views import to_kubernetes

pytestmark = pytest.mark.looptime
OF_REPLICA = ("data-db-0", "cache-db-0")


async def test_a_node_that_lives_keeps_the_claim() -> None:
    home = await copied()
    await home.backups.restore("default", "files", "")
    await home.run(20)
    assert (home.done("restore"), home.held_at_restore, home.steering()) == (["old"], [(0,)], AT_OLD)
    assert home.status()["restore"]["phase"] == "Restored"


async def test_an_excluded_node_gets_no_order_and_loses_the_claim_only_with_consent() -> None:
    home = await copied()
    home.excluded.add(OLD)
    await home.skip(86400)
    assert home.done("copy") == ["old"]
    assert "outside the organisations" in str(home.status())
    with pytest.raises(RestoreNeedsConfirmation, match="outside the organisations"):
        await home.backups.restore("default", "files", "")
    await home.backups.restore("default", "files", "", confirmed=True)
    await home.run(20)
    home.bind("files", NEW)
    await home.run(20)
    assert home.done("restore") == ["new"]
    assert "old" not in home.done("list")


async def test_claims_leave_a_lost_node_together_also_if_the_home_node_restarts() -> None:
    home = await copied("files", "index")
    web = naming(home, "files", "index")
    home.dead.add(OLD)
    notes = list(claim_notes(web, 0, [to_kubernetes(one, home.store) for one in home.store.list(KIND)]))
    assert f"{home.status()['newestCopyTime']}. If its node is gone for good: veil restore pvc/files" in notes[0]
    await home.backups.restore("default", "files", "")
    await home.run(20)
    assert (home.steering(), home.steering("index"), home.status()["restore"]["phase"]) == (((), (0,)), ((), (0,)), "Restoring")
    with pytest.raises(Conflict, match="being restored"):
        await home.backups.restore("default", "index", "")
    await home.backups.close()
    home.restart()
    home.bind("files", NEW)
    home.bind("index", NEW)
    await home.run(20)
    assert (home.held_at_restore, home.steering(), home.steering("index")) == ([(0,), (0,)], AT_NEW, AT_NEW)
    home.dead.clear()
    await home.skip(86400)
    assert home.done("copy") == ["old", "old", "new", "new"], "the node that came back copies nothing"


async def test_a_claim_keeps_its_place_until_the_lease_of_its_own_workload_has_ended() -> None:
    home = await copied()
    naming(home, "files")
    for name in ("web", "other"):
        instance = home.put("Instance", name, {"workload": name, "generation": 1, "replica": 0})
        home.store.put({**instance, "status": {"peer": peer_id_text(OLD), "phase": "Running"}})
    home.dead.add(OLD)
    await home.backups.restore("default", "files", "")
    await home.run(20)
    assert home.steering() == ((place_of(OLD),), (0,))
    home.store.delete("Instance", "default", "web")
    await home.run(20)
    assert home.steering() == ((), (0,))
    await home.backups.close()


@pytest.mark.parametrize("finds_a_node", [True, False])
async def test_after_a_failure_the_claim_belongs_to_its_old_node_again(finds_a_node: bool) -> None:
    home = await copied()
    home.dead.add(OLD)
    home.faults["restore"] = Refused("the repository is damaged")
    await home.backups.restore("default", "files", "")
    await home.run(20)
    if finds_a_node:
        home.bind("files", NEW)
    await home.skip(0 if finds_a_node else NODE_WAIT_S)
    said = home.status()["restore"]
    assert (said["phase"], home.steering()) == ("Failed", AT_OLD)
    assert ("damaged" if finds_a_node else "no node accepted") in said["message"]


@pytest.mark.parametrize("cause", ["no backup", "cache", "is deleted", "least version"])
async def test_a_restore_that_is_refused_changes_nothing(cause: str) -> None:
    home = await copied()
    home.dead.add(OLD)
    if cause == "no backup":
        home.copies.clear()
    elif cause == "cache":
        await home.claim("cache", every="")
        naming(home, "files", "cache")
    elif cause == "is deleted":
        home.store.put(terminating(home.store.get(KIND, "default", "files"), "2026-12-24T00:00:00Z"))
    else:
        home.least_version = (0, 5, 0)
    writes = home.writes
    with pytest.raises(Refused, match={"least version": "allows nodes before"}.get(cause, cause)):
        await home.backups.restore("default", "files", "")
    await home.run(20)
    assert (home.writes, home.steering()) == (writes, AT_OLD)


async def test_a_copy_is_chosen_by_time_day_or_id() -> None:
    copies = [ListedCopy(id=f"{day}" * 16, at_s=day * 86400 + 3600) for day in (1, 2, 3)]
    asked = {"": 2, "1970-01-03": 1, "1970-01-03T01:00:00Z": 1, "1970-01-03T01:30:00+01:00": 0, "11111111": 0}
    assert {at: copies.index(choose_copy("files", copies, at)) for at in asked} == asked
    with pytest.raises(NotFound):
        choose_copy("files", copies, "1970-01-01")
    with pytest.raises(InvalidInput):
        choose_copy("files", copies, "yesterday")


async def lost_replica(*, replicas: int = 1) -> BackupHome:
    home = BackupHome()
    await home.adopt(await home.statefulset({"data": [place_of(OLD)]}, replicas=replicas))
    await home.skip(FIRST_COPY_AFTER_S)
    home.dead.add(OLD)
    return home


@pytest.mark.long(in_ci=True)
async def test_a_statefulset_without_replicas_keeps_its_claims_and_they_get_their_place_back() -> None:
    home = await lost_replica(replicas=0)
    await home.backups.restore("default", "data-db-0", "")
    await home.run(20)
    assert [home.steering(name) for name in OF_REPLICA] == [((), (0,))] * 2
    await home.skip(NODE_WAIT_S)
    assert [home.steering(name) for name in OF_REPLICA] == [AT_OLD] * 2


async def test_a_replicas_claim_without_copies_leaves_the_lost_node_too() -> None:
    home = await lost_replica()
    await home.backups.restore("default", "data-db-0", "")
    await home.run(20)
    assert home.steering("cache-db-0") == ((), (0,))
    for name in OF_REPLICA:
        home.bind(name, NEW)
    await home.run(20)
    assert ([home.steering(name) for name in OF_REPLICA], home.done("restore")) == ([AT_NEW] * 2, ["new"])
    assert "missing: cache-db-0 has no backups, and starts empty" in home.status("data-db-0")["restore"]["notes"]


@pytest.mark.long(in_ci=True)
async def test_a_replicas_claim_on_a_node_that_lives_keeps_its_place() -> None:
    home = await lost_replica()
    home.bind("cache-db-0", NEW)
    await home.backups.restore("default", "data-db-0", "")
    await home.run(20)
    await home.skip(NODE_WAIT_S)
    assert (home.steering("cache-db-0"), home.status("data-db-0")["restore"]["notes"]) == (AT_NEW, [])


async def test_a_claim_takes_along_all_claims_of_the_replica_that_it_is_tied_to() -> None:
    home = BackupHome()
    workloads = [await home.statefulset({}), naming(home, "files", "data-db-1")]
    assert claims_sharing_node("files", workloads) == {"files", "data-db-1", "cache-db-1"}


def finish_elsewhere(home: BackupHome) -> None:
    """Does what another home node does that has taken the restore over."""
    state = state_in(live := home.store.get(RECORD, "default", state_name("files")))
    assert state is not None
    assert state.restore is not None
    done = replace(state, restore=replace(state.restore, phase="Restored", released=True))
    home.store.put({**live, "spec": as_record("default", "", done)["spec"]})
    home.store.put({**home.store.get(KIND, "default", "files"), "status": {"data": [place_of(NEW)]}})


async def test_a_home_node_that_was_cut_off_does_not_undo_the_restore_that_another_has_finished() -> None:
    home = await copied()
    home.dead.add(OLD)
    await home.backups.restore("default", "files", "")
    await home.run(20)
    home.dead.add(NEW)
    finish_elsewhere(home)
    await home.run(20)
    assert (home.steering(), home.status()["restore"]["phase"]) == (AT_NEW, "Restored")


async def test_a_home_node_that_returns_with_an_old_record_does_not_restore_again() -> None:
    home = await copied()
    home.dead.add(OLD)
    await home.backups.restore("default", "files", "")
    await home.run(20)
    await home.backups.close()
    home.restart()
    home.lags = True
    home.store.put({**home.store.get(KIND, "default", "files"), "status": {"data": [place_of(NEW)]}})
    await home.run(20)
    assert (home.done("restore"), home.steering()) == ([], AT_NEW)


async def test_a_claim_on_another_node_neither_stops_a_restore_nor_is_replaced() -> None:
    home = await copied("files", "index")
    await home.claim("cache", every="")
    naming(home, "files", "index", "cache")
    home.bind("index", NEW)
    home.bind("cache", NEW)
    home.dead.add(OLD)
    assert list((await home.backups.restore("default", "files", ""))["status"]["restore"]["copies"]) == ["files"]
    await home.backups.close()


async def test_the_end_of_a_deleted_claims_copy_leaves_the_new_claims_order_alone() -> None:
    home = await copied()
    home.faults["copy"] = Refused("the claim is not on this node")
    home.lasts_s["copy"] = 60
    home.backups.copy_now("default", "files")
    await asyncio.sleep(1)
    await home.claim()
    home.store.put({**home.store.get(KIND, "default", "files"), "status": {}})
    await home.backups.restore("default", "files", "")
    await home.run(120)
    assert home.status()["restore"]["phase"] == "Restoring"
    await home.backups.close()
