"""The API answers yes, no or for how many, never takes a refusal for a no, and leaves no trial behind."""

import asyncio
from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from tests.doubles.api import FakeNode, a_workload, an_instance
from tests.doubles.clocks import HandClock
from tests.doubles.trials import FakeTrials, answering, counted
from veil.api.fits.answers import NO_CANDIDATES, SEARCHED_TO_THE_END, cost_of
from veil.api.fits.questions import BESIDES, LEFT_OVER, WORKLOADS_MAX
from veil.base.types import Address, Obj
from veil.client import fits
from veil.client.api import ApiClient
from veil.client.blocking import unix_config
from veil.client.requests import Call
from veil.errors import ChainUnavailable, Forbidden, InvalidInput, LimitExceeded, ManifestInvalid, NotFound, VeilError
from veil.secrecy.placement import reasons

POD = {"containers": [{"name": "main", "image": "busybox", "resources": {"requests": {"cpu": "1"}}}]}
APPS = {"selector": {"matchLabels": {"app": "x"}}, "template": {"metadata": {"labels": {"app": "x"}}, "spec": POD}}
JOB = {"completions": 9, "parallelism": 3, "template": {"spec": {**POD, "restartPolicy": "Never"}}}
SERVICE = {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "front"}, "spec": {"ports": [{"port": 80}]}}


@pytest.fixture
async def trials(served: FakeNode, tmp_path: Path) -> FakeTrials:
    return await answering(served, tmp_path / "fits")


@pytest.fixture
async def client(trials: FakeTrials, tmp_path: Path) -> AsyncIterator[ApiClient]:
    async with ApiClient(unix_config(tmp_path / "fits")) as opened:
        yield opened


async def only(client: ApiClient, *objects: Obj) -> Obj:
    (item,) = (await client.fits(objects))["items"]
    return dict(item)


def with_claim(replicas: int) -> Obj:
    workload = a_workload(replicas=replicas, confidential=True)
    workload["spec"]["template"]["volumes"] = [{"name": "data", "persistentVolumeClaim": {"claimName": "files"}}]
    return workload


@pytest.mark.parametrize(
    ("status", "answer", "fitting", "message"),
    [
        (counted(4, 4), "Yes", 4, "all 4 replicas fit"),
        (counted(3, 4), "Some", 3, "3 of 4 replicas fit"),
        (counted(2, 4, "NoPlaceApart"), "Some", 2, "2 of 4 replicas fit"),
        (counted(0, 4), "No", 0, "none of 4 replicas fits"),
        (counted(0, 4, "HourlyLimit"), "Unknown", None, "veil why --reason HourlyLimit"),
        (counted(2, 4, "FewCandidates"), "Unknown", None, "after places for 2 of 4 replicas"),
    ],
)
async def test_only_a_search_to_the_end_is_an_answer(
    client: ApiClient, trials: FakeTrials, status: Obj, answer: str, fitting: int | None, message: str
) -> None:
    trials.statuses = [status]
    item = await only(client, a_workload(replicas=4))
    assert (item["name"], item["answer"], item["replicas"], item["fitting"]) == ("hello", answer, 4, fitting)
    assert message in item["message"]
    assert (len(trials.asked), trials.open_now()) == (1, [])


async def test_a_count_names_the_permission_that_would_raise_it(client: ApiClient, trials: FakeTrials) -> None:
    trials.statuses, trials.permissions = [counted(1, 2)], "its claim needs the permission of lab"
    item = await only(client, a_workload(replicas=2))
    assert (item["answer"], item["fitting"], item["reason"]) == ("Some", 1, reasons.PERMISSION_NEEDED)
    assert item["message"] == "1 of 2 replicas fits: its claim needs the permission of lab"


async def test_a_group_that_fits_partly_would_not_start(client: ApiClient, trials: FakeTrials) -> None:
    trials.statuses = [counted(3, 4)]
    assert "none would start" in (await only(client, a_workload(replicas=4, together=True)))["message"]


@pytest.mark.parametrize(
    ("version", "kind", "spec", "replicas"),
    [
        ("apps/v1", "Deployment", {"replicas": 5, **APPS}, 5),
        ("apps/v1", "StatefulSet", {"replicas": 2, **APPS}, 2),
        ("apps/v1", "DaemonSet", APPS, 7),
        ("batch/v1", "Job", JOB, 3),
        ("batch/v1", "CronJob", {"schedule": "0 * * * *", "jobTemplate": {"spec": JOB}}, 3),
        ("v1", "Pod", POD, 1),
    ],
)
async def test_every_form_is_asked_about(
    client: ApiClient, trials: FakeTrials, version: str, kind: str, spec: Obj, replicas: int
) -> None:
    trials.statuses, trials.eligible = [counted(replicas, replicas)], 7
    item = await only(client, {"apiVersion": version, "kind": kind, "metadata": {"name": "x"}, "spec": spec})
    assert (item["answer"], item["replicas"], trials.asked[0].parts.replicas) == ("Yes", replicas, replicas)


async def test_several_are_asked_each_alone_and_other_kinds_are_skipped(client: ApiClient, trials: FakeTrials) -> None:
    trials.statuses = [counted(2, 2), counted(0, 2)]
    found = await client.fits([a_workload("one"), SERVICE, a_workload("other")])
    assert [(item["name"], item["answer"]) for item in found["items"]] == [("one", "Yes"), ("other", "No")]
    assert (found["answer"], found["askedTogether"], found["reserved"]) == ("Some", False, False)
    assert found["skipped"] == [{"kind": "Service", "name": "front"}]
    assert found["notes"][0] == fits.EACH_ALONE
    assert "at least 6 replicas" in found["notes"][1]
    assert trials.open_at_once == 1
    assert len({one.parts.name for one in trials.asked}) == 2


async def test_a_workload_of_the_same_name_stays_as_it_is(client: ApiClient, trials: FakeTrials, served: FakeNode) -> None:
    before, trials.statuses = served.store.put(a_workload()), [counted(2, 2)]
    assert (await only(client, a_workload()))["notes"] == [BESIDES]
    assert served.store.list("Workload") == [before]


async def test_public_facts_answer_for_nothing(client: ApiClient, trials: FakeTrials) -> None:
    assert (await only(client, a_workload(replicas=0)))["answer"] == "Yes"
    trials.eligible = 0
    item = await only(client, a_workload())
    assert (item["answer"], item["reason"], item["cost"]["decisions"], trials.asked) == ("No", "NoCandidates", 0, [])
    assert "no Active node matches" in item["message"]


async def test_a_claim_may_come_with_the_manifest(client: ApiClient, trials: FakeTrials) -> None:
    spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
    claim = {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "files"}, "spec": spec}
    assert (await only(client, with_claim(1)))["reason"] == "ObjectMissing"
    assert (await only(client, with_claim(2), claim))["reason"] == "SharedClaim"
    trials.statuses = [counted(1, 1)]
    assert (await only(client, with_claim(1), claim))["answer"] == "Yes"
    (trial,) = trials.asked
    assert trial.parts.resources is not None
    assert trial.parts.resources.data_bytes == 1 << 30


async def test_a_wait_that_runs_out_says_for_what(served: FakeNode, tmp_path: Path) -> None:
    served.give(clock=HandClock(step_s=fits.TIMEOUT_S))
    trials = await answering(served, tmp_path / "late")
    trials.statuses = [{"conditions": [{"type": "Placed", "status": "False", "reason": "QuorumMissing"}]}]
    async with ApiClient(unix_config(tmp_path / "late")) as client:
        item = await only(client, a_workload())
    assert (item["answer"], item["reason"], trials.open_now()) == ("Unknown", "TimedOut", [])
    assert "QuorumMissing" in item["message"]


async def test_a_client_that_goes_away_leaves_nothing_and_asks_no_more(client: ApiClient, trials: FakeTrials) -> None:
    asking = asyncio.create_task(client.fits([a_workload("one"), a_workload("other")]))
    await trials.written.wait()
    asking.cancel()
    await asyncio.wait([asking])
    await asyncio.wait_for(trials.removed.wait(), fits.TIMEOUT_S / 4)
    assert (len(trials.asked), trials.open_now()) == (1, [])


async def test_a_node_that_stops_removes_its_trial(client: ApiClient, trials: FakeTrials, served: FakeNode) -> None:
    asking = asyncio.create_task(only(client, a_workload()))
    await trials.written.wait()
    served.server._closing.fire()
    assert ((await asking)["reason"], trials.open_now()) == ("Interrupted", [])


async def test_its_instances_go_with_the_trial(client: ApiClient, trials: FakeTrials, served: FakeNode) -> None:
    asking = asyncio.create_task(only(client, a_workload()))
    await trials.written.wait()
    other = served.store.put(an_instance("hello-1-0"))
    served.store.put(an_instance(f"{trials.asked[0].parts.name}-1-0", "Pending"))
    served.store.put({**trials.open_now()[0], "status": counted(2, 2)})
    await asking
    assert served.store.list("Instance") == [other]


async def test_a_trial_that_cannot_be_removed_is_reported(client: ApiClient, trials: FakeTrials, served: FakeNode) -> None:
    asking = asyncio.create_task(only(client, a_workload()))
    await trials.written.wait()
    trials.faults.append(ChainUnavailable("no endpoint answers"))
    served.store.put({**trials.open_now()[0], "status": counted(2, 2)})
    item = await asking
    assert (item["answer"], item["notes"]) == ("Yes", [LEFT_OVER])


async def test_it_needs_the_right_to_write_and_to_hear(client: ApiClient, trials: FakeTrials) -> None:
    trials.faults.append(Forbidden("not yours"))
    with pytest.raises(Forbidden, match="not yours"):
        await client.fits([a_workload()])
    trials.is_heard = False
    with pytest.raises(Forbidden, match="would not hear"):
        await client.fits([a_workload()])
    assert trials.asked == []


async def test_guests_and_controllers_cannot_ask(trials: FakeTrials, served: FakeNode, tmp_path: Path) -> None:
    await served.server.listen_guest(tmp_path / "guest", Address("0x" + "1" * 40), lambda obj: True)
    await served.server.listen_controllers(tmp_path / "own", lambda obj: True)
    for socket, refusal in (("guest", Forbidden), ("own", NotFound)):
        async with ApiClient(unix_config(tmp_path / socket)) as client:
            with pytest.raises(refusal):
                await client.fits([a_workload()])
    assert trials.asked == []


@pytest.mark.parametrize(
    ("objects", "error"),
    [
        ([SERVICE], InvalidInput),
        ([a_workload(), a_workload("wrong", repicas=2)], ManifestInvalid),
        ([a_workload(), {**a_workload(), "metadata": {"name": "far", "namespace": "none"}}], NotFound),
        ([a_workload(f"w{number}") for number in range(WORKLOADS_MAX + 1)], LimitExceeded),
    ],
)
async def test_nothing_is_asked_when_the_input_is_wrong(
    client: ApiClient, trials: FakeTrials, objects: list[Obj], error: type[VeilError]
) -> None:
    with pytest.raises(error):
        await client.fits(objects)
    assert trials.asked == []


@pytest.mark.parametrize("text", ["0", "-1", "601", "soon"])
async def test_a_wait_has_a_limit(client: ApiClient, text: str) -> None:
    with pytest.raises(InvalidInput, match="timeoutSeconds"):
        await client.send(Call(method="POST", path=fits.PATH, query={"timeoutSeconds": text}, body=b"{}"))


def test_only_what_the_committee_decided_costs() -> None:
    decided = {"outcome": "CapacityShort", "replicas": [0, 1, 2], "steps": [{"step": "committed"}, {"step": "decided"}]}
    refused = {"outcome": "HourlyLimit", "replicas": [0, 1, 2], "steps": [{"step": "committed"}]}
    full = {**refused, "outcome": "NoNodeFits"}
    assert cost_of([decided, refused, full], 8, answered=3) == {"decisions": 2, "replicas": 4, "replicasPerHour": 8}
    assert cost_of([refused], 8, answered=0) == {"decisions": 0, "replicas": 0, "replicasPerHour": 8}
    assert cost_of([decided], 0, answered=3)["replicas"] == 0


def test_the_reasons_are_those_that_placement_gives() -> None:
    """The API may not import placement, so it spells them itself."""
    assert {"Fits", reasons.NO_NODE_FITS, reasons.DATA_STAYS, reasons.NO_PLACE_APART} == SEARCHED_TO_THE_END
    assert NO_CANDIDATES == reasons.NO_CANDIDATES
