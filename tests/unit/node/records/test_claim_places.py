"""PersistentVolumeClaims are bound to the first node that is to run a replica with them, and no replica begins elsewhere."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import nullcontext

import pytest

from tests.unit.node.records.home import Home, a_home, claim, deployment, statefulset
from veil.base.types import Obj
from veil.errors import Conflict
from veil.model.manifest.kubernetes.volume_claims import KIND
from veil.model.wire.placement.rounds import InstanceStatus
from veil.model.wire.steering import APART
from veil.node.instances.claims import LocalNode
from veil.node.instances.replicas import desired_instances
from veil.secrecy.objects.canonical import Admitted

pytestmark = pytest.mark.looptime


@pytest.fixture
async def home() -> AsyncIterator[Home]:
    async with a_home() as made:
        yield made


async def test_the_first_that_names_it_decides_for_all(home: Home) -> None:
    await home.apply(claim("files"), deployment("backup", "files"), deployment("web", "files", replicas=2))
    home.put("web", 0, 1, "Failed")
    await home.sync()
    assert home.get("files")["status"] == {"phase": "Pending"}
    assert home.mounts(home.binding("web"), 1) is None
    home.put("web", 1, 2)
    home.put("backup", 0, 1)
    await home.sync()
    assert (home.data("Workload", "backup"), home.data("Workload", "web")) == ([home.place(1)], [home.place(1)] * 2)
    home.put("backup", 0, 2)
    await home.sync()
    assert home.data(KIND, "files") == [home.place(1)], "it stays where it is"
    assert home.mounts(home.binding("web"), 1) is not None
    assert home.mounts(home.binding("web"), 2) is None
    await home.apply(deployment("later", "files"))
    assert home.data("Workload", "later") == [home.place(1)], "no other node is asked for it"


async def test_what_was_applied_together_is_written_together(home: Home, monkeypatch: pytest.MonkeyPatch) -> None:
    """One after the other, each would wait for a block of its own. Those that fail hold up no other."""
    under_way, most, write = 0, 0, home.writer.write

    async def slowly(obj: Obj) -> None:
        nonlocal under_way, most
        under_way += 1
        most = max(most, under_way)
        await asyncio.sleep(0.01)
        under_way -= 1
        if obj["metadata"]["name"] == "c1":
            raise Conflict("another node was faster")
        await write(obj)

    for number in range(3):
        await home.apply(claim(f"c{number}"), deployment(f"w{number}", f"c{number}"))
        home.put(f"w{number}", 0, 1)
    monkeypatch.setattr(home.writer, "write", slowly)
    await home.places.sync()
    await home.read()
    assert most == 3
    assert [home.data("Workload", f"w{number}") for number in range(3)] == [[home.place(1)], [], [home.place(1)]]


async def test_a_claim_is_not_bound_to_a_node_that_is_down(home: Home) -> None:
    """It has no data there, and would keep the other claim from being restored elsewhere."""
    await home.apply(claim("files"), claim("cache"), deployment("web", "files"))
    await home.start("web")
    await home.apply(deployment("web", "files", "cache"))
    home.down.add(home.place(1))
    await home.sync()
    assert (home.data(KIND, "cache"), home.data("Workload", "web")) == ([], [home.place(1)])
    home.down.clear()
    await home.sync()
    assert home.data(KIND, "cache") == [home.place(1)]


async def test_claims_on_different_nodes_are_never_begun_again_on_one(home: Home) -> None:
    await home.apply(claim("a"), claim("b"), claim("c"), deployment("one", "a"), deployment("two", "b"))
    await home.start("one", node=1)
    await home.start("two", node=2)
    await home.apply(deployment("web", "a", "b", "c"))
    assert await home.start("web") is None
    assert (home.data("Workload", "web"), home.data(KIND, "c")) == ([APART], [])


async def test_each_replica_gets_claims_with_the_labels_of_its_template(home: Home) -> None:
    await home.apply(statefulset(replicas=2, volumes=("data", "log")))
    assert home.claims() == ["data-db-0", "data-db-1", "log-db-0", "log-db-1"]
    assert home.get("log-db-1")["metadata"]["labels"] == {"app": "db", "tier": "gold", "veil.dev/workload": "db"}
    assert home.mounts(home.binding("db", 1), 2) is None, "nothing is written before the chain says where"
    mounts = await home.start("db", 1, node=2)
    assert [one.rpartition("/")[2] for one in mounts or ()] == ["data-1", "log-1"]
    assert home.data("Workload", "db") == ["", home.place(2)]
    assert await home.start("db", 1, node=1) is None


async def test_the_home_node_makes_the_claims_that_the_asked_node_did_not(home: Home) -> None:
    await home.apply(statefulset())
    live = home.store.get("Workload", "default", "db")
    await home.writer.write({**live, "spec": live["spec"] | {"replicas": 2}})
    home.store.put({**(live := home.store.get("Workload", "default", "db")), "metadata": live["metadata"] | {"annotations": {}}})
    assert await home.start("db", 1) is not None
    assert home.get("data-db-1")["metadata"]["labels"] == home.get("data-db-0")["metadata"]["labels"]


async def test_a_statefulset_finds_its_data_after_it_was_deleted_and_scaled(home: Home) -> None:
    await home.apply(statefulset(replicas=2))
    before = [await home.start("db", 0, node=1), await home.start("db", 1, node=2)]
    await home.delete("StatefulSet", "db")
    await home.sync()
    await home.apply(statefulset(replicas=1))
    assert home.data("Workload", "db") == [home.place(1), home.place(2)], "no other node is asked"
    await home.apply(statefulset(replicas=2))
    assert [await home.start("db", 0, node=1), await home.start("db", 1, node=2)] == before


async def test_a_claim_can_be_filled_beforehand_and_read_afterwards(home: Home) -> None:
    await home.apply(claim("data-db-0"), deployment("filler", "data-db-0"))
    filled = await home.start("filler")
    await home.delete("Deployment", "filler")
    await home.apply(statefulset(replicas=2))
    assert filled is not None
    assert await home.start("db") == filled
    made = await home.start("db", 1)
    await home.apply(deployment("reader", "data-db-1"))
    assert await home.start("reader") == made


async def test_no_node_before_0_8_gets_a_replica_whose_data_it_would_not_find(home: Home) -> None:
    home.runs_release(1, "0.7.0")
    await home.apply(statefulset())
    before = await home.start("db")
    assert home.data("Workload", "db") == [home.place(1)], "it finds the StatefulSet's own directory"
    assert "removes their data in 7 days unless it runs 0.8.0" in "".join(await home.delete("StatefulSet", "db"))
    assert "not known to run 0.8.0" in "".join(await home.apply(statefulset()))
    await home.sync()
    assert home.data("Workload", "db") == [APART]
    home.runs_release(1, "0.8.0")
    assert await home.start("db") == before


async def test_a_claim_grows_by_a_patch_and_with_its_template_and_only_its_node_learns_that(home: Home) -> None:
    await home.apply(statefulset(replicas=2))
    for replica in range(2):
        await home.start("db", replica)
    await home.patch(KIND, "data-db-0", {"spec": {"resources": {"requests": {"storage": "5Gi"}}}})
    await home.apply(statefulset(replicas=2, size="2Gi"))
    await home.sync()
    assert [home.get(name)["status"]["capacity"]["storage"] for name in home.claims()] == ["5Gi", "2Gi"]
    assert [home.desired(home.binding("db"), node).claims["data"].size_bytes for node in (1, 2)] == [5 << 30, 0]


async def test_the_longest_names_have_room_for_all_that_a_claim_says(home: Home) -> None:
    name, volume, policy = "w" * 52, "v" * 63, {"whenDeleted": "Delete"}
    await home.apply(statefulset(name, volumes=(volume,), persistentVolumeClaimRetentionPolicy=policy))
    assert await home.start(name) is not None
    assert home.desired(home.binding(name), 1).claims[volume].size_bytes == 1 << 30


async def test_labels_that_a_claim_cannot_have_are_named_and_keep_no_replica_waiting(home: Home) -> None:
    written = statefulset()
    written["spec"]["volumeClaimTemplates"][0]["metadata"]["labels"] = {"a b": "c"} | {f"l{number}": "v" for number in range(15)}
    warnings = await home.apply(written)
    assert [one.partition(" is ignored")[0].rpartition("labels")[2] for one in warnings] == ['["a b"]', ".l9"]
    assert len(home.get("data-db-0")["metadata"]["labels"]) == 16
    assert await home.start("db") is not None


@pytest.mark.parametrize("names_version", [False, True])
async def test_a_patch_that_the_home_node_overtakes_is_applied_on_top(home: Home, names_version: bool) -> None:
    await home.apply(claim("files"))
    before = home.store.get(KIND, "default", "files")
    await home.node.writer.apply(Admitted.of({**before, "status": {"data": [home.place(1)]}}), before)
    version = {"resourceVersion": before["metadata"]["resourceVersion"]} if names_version else {}
    patching = asyncio.create_task(home.patch(KIND, "files", {"metadata": {"labels": {"a": "b"}, **version}}))
    await asyncio.sleep(0.1)
    await home.read()
    with pytest.raises(Conflict, match="has been modified") if names_version else nullcontext():
        await patching
    after = home.get("files")
    assert (after["status"]["phase"], "labels" in after["metadata"]) == ("Bound", not names_version)


async def test_a_node_starts_one_of_two_pods_on_a_claim_that_is_for_one(home: Home) -> None:
    await home.apply(claim("files", accessModes=["ReadWriteOncePod"]), deployment("one", "files"), deployment("two", "files"))
    await home.start("one")
    first, second = home.binding("one"), home.binding("two")
    node = LocalNode(home.place(1), status_of={first.key: InstanceStatus(phase="Running", observed_s=0)}.get)
    desired = desired_instances([first, second], home.world.nodes[1].projection, caught_up=True, node=node)
    assert (desired[first.key].has_claims, desired[second.key].has_claims) == (True, False)
