"""Data that outlives its replica, and the name that goes with it."""

import asyncio
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from tests.doubles.clocks import HandClock
from tests.doubles.runtime import Behaviour
from tests.unit.host.agent.volumes.database import db
from veil.host.agent.plan.references import in_place
from veil.host.agent.volumes.data_directories import KEPT_S, MARK, DataDirectories, KeptData
from veil.host.agent.volumes.directories import ClaimDirectory
from veil.model.wire.claims import home_name
from veil.model.wire.objects import object_id


@pytest.mark.looptime
async def test_the_next_replica_of_that_number_finds_what_the_last_one_left(host: Any) -> None:
    host.want(db(host))
    await host.until(lambda: host.running() == {host.id()})
    (mount,) = [mount for mount in host.machine.records[host.id()].spec.mounts if mount.destination == "/data"]
    (mount.source / "rows").write_text("1")
    assert mount.source == host.log_dir.with_name("claims") / home_name(host.key().object_id, "", "") / "data-0"
    host.want()
    await host.until(lambda: not host.machine.records, 60)
    host.want(db(host, generation=2))
    await host.until(lambda: host.running() == {host.id(generation=2)}, 60)
    (again,) = [mount for mount in host.machine.records[host.id(generation=2)].spec.mounts if mount.destination == "/data"]
    assert (again.source / "rows").read_text() == "1"


@pytest.mark.looptime
async def test_its_size_is_a_limit_and_it_stays_when_the_instance_is_evicted(host: Any) -> None:
    await host.restart_agent()  # in virtual time
    host.want(db(host))
    await host.until(lambda: host.running() == {host.id()})
    data = host.log_dir.with_name("claims") / home_name(host.key().object_id, "", "") / "data-0" / "rows"
    data.write_bytes(bytes(2 << 20))
    await host.until(lambda: host.status().reason == "Evicted", 30)
    assert host.status().message == "volume data used more than its size"
    assert data.exists()
    data.unlink()
    await host.until(lambda: host.running() == {host.id()}, 60)


@pytest.mark.looptime
async def test_a_named_claim_is_the_namespaces_own_and_waited_for(host: Any) -> None:
    named = {"name": "data", "claim": {"size": "1Mi", "name": "files", "uid": "0a" * 16}}
    mounts = [{"name": "data", "mountPath": "/data"}]
    container = {"name": "main", "image": "app:1", "command": ["serve"], "volumeMounts": mounts}
    wanted = host.instance(1, containers=[container], volumes=[named])
    host.want(replace(wanted, has_claims=False))
    await host.until(lambda: host.status() and host.status().reason == "WaitingForClaim")
    assert (host.status().phase, host.running()) == ("Creating", set())
    host.want(wanted)
    await host.until(lambda: host.running() == {host.id()})
    (mount,) = [mount for mount in host.machine.records[host.id()].spec.mounts if mount.destination == "/data"]
    home = home_name(object_id(wanted.namespace, "files"), "0a" * 16, "")
    assert mount.source == host.log_dir.with_name("claims") / home / "data"
    assert host.agent.warnings.claims() == {mount.source}


@pytest.mark.looptime
async def test_what_has_ended_waits_for_no_claim(host: Any) -> None:
    """Whoever deletes it afterwards changes nothing about how the work ended."""
    host.machine.behaviours["serve",] = Behaviour(exit_code=0)
    wanted = host.instance(1, restartPolicy="Never")
    host.want(wanted)
    await host.until(lambda: host.status().phase == "Succeeded")
    host.want(replace(wanted, has_claims=False))
    await asyncio.sleep(60)
    assert host.status().phase == "Succeeded"


@pytest.mark.looptime
async def test_what_names_something_that_is_not_there_waits(host: Any) -> None:
    template = {"volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "files"}}]}
    host.want(host.instance(1, **in_place(template, {})))
    await host.until(lambda: host.status() and host.status().reason == "ObjectMissing")
    assert (host.status().phase, host.running()) == ("Pending", set()), "a Job has not failed by that"


@pytest.mark.looptime
async def test_its_name_has_no_generation(host: Any) -> None:
    host.want(db(host, generation=7, identity="Number"))
    await host.until(lambda: host.running() == {host.id(generation=7)})
    spec = host.machine.records[host.id(generation=7)].spec
    assert (spec.hostname, spec.env["HOSTNAME"], spec.env["VEIL_INSTANCE"]) == ("w1-0", "w1-0", "w1-7-0")


def test_it_goes_a_week_after_its_workload(tmp_path: Path) -> None:
    clock, there = HandClock(), KeptData(homes=frozenset("a"))
    claims = DataDirectories(tmp_path / "claims", clock)
    claims.sync(there)
    for name in ("a", "b"):
        (tmp_path / "claims" / name / "data-0").mkdir(parents=True)
    claims.sync(there)
    clock.time_s += KEPT_S - 1
    claims.sync(KeptData(homes=frozenset("ab")))
    assert not (tmp_path / "claims" / "b" / MARK).exists(), "a chain that was taken back had it"
    claims.sync(there)
    clock.time_s += KEPT_S
    claims.sync(there)
    assert [path.name for path in (tmp_path / "claims").glob("[!.]*")] == ["a"]


def test_an_expired_directory_goes_alone_once_no_instance_has_it(tmp_path: Path) -> None:
    tmp_path /= "claims"
    claims, kept = (
        DataDirectories(tmp_path, HandClock()),
        KeptData(homes=frozenset("a"), expired=frozenset({"a/data-1", "b/data"})),
    )
    for name in ("data-0", "data-1"):
        (tmp_path / "a" / name).mkdir(parents=True)
    claims.sync(kept.besides([tmp_path / "a" / "data-1"]))
    assert (tmp_path / "a" / "data-1").exists()
    claims.sync(kept)
    assert [path.name for path in (tmp_path / "a").iterdir()] == ["data-0"]


@pytest.mark.looptime
async def test_it_has_the_directory_and_the_size_that_its_claim_says(host: Any) -> None:
    await host.restart_agent()  # in virtual time
    wanted = replace(db(host), claims={"data": ClaimDirectory("earlier/data-0")})
    host.want(wanted)
    await host.until(lambda: host.running() == {host.id()})
    began = host.machine.records[host.id()]
    host.want(replace(wanted, claims={"data": ClaimDirectory("earlier/data-0", 4 << 20)}))
    (host.log_dir.with_name("claims") / "earlier" / "data-0" / "rows").write_bytes(bytes(2 << 20))
    await asyncio.sleep(60)
    assert (host.status().phase, host.machine.records[host.id()]) == ("Running", began), "it grows under the program"


@pytest.mark.looptime
@pytest.mark.parametrize("keeps_claims", [True, False])
async def test_a_container_restarts_on_a_deleted_claim_that_waits_for_it(host: Any, keeps_claims: bool) -> None:
    await host.restart_agent()  # in virtual time
    host.want(db(host))
    await host.until(lambda: host.running() == {host.id()})
    host.want(replace(db(host), has_claims=False, keeps_claims=keeps_claims))
    host.machine.finish(host.id(), 1)
    await asyncio.sleep(60)
    assert host.running() == ({host.id()} if keeps_claims else set())
