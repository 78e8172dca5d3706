"""The API approves only what the operator has opened to it, and its overview outlasts a silent chain."""

import asyncio
from dataclasses import replace
from pathlib import Path
from unittest.mock import AsyncMock, Mock

import msgspec
import pytest

from tests.browser.sample import PROGRAM, Overview, Roles, datasets
from tests.doubles.api import FakeNode
from tests.doubles.results import hold
from veil.api.routes.overview import TEXT_MAX
from veil.base.types import Obj, Secret
from veil.client.api import ApiClient
from veil.client.blocking import unix_config
from veil.client.kinds import NODES
from veil.client.requests import Call
from veil.errors import ChainUnavailable, Forbidden, InvalidInput, NotFound, VeilError
from veil.features.overview import cluster
from veil.host.datasets.site import DatasetFiles

HEART, WAITING = "datasets/heart/approval", {"request": PROGRAM.id}


def test_requests_stay_on_the_machine_unless_datasets_are_opened(tmp_path: Path) -> None:
    closed = datasets(tmp_path, ("members",))
    assert closed.listed() == {"approvesHere": False, "items": [{"name": "heart", "requests": 1, "reviews": 0}]}
    with pytest.raises(Forbidden, match="through its API"):
        closed.approve("heart", PROGRAM.id, by="ada", note="")


async def test_a_wrong_approval_changes_nothing(served: FakeNode, tmp_path: Path) -> None:
    served.give(datasets=datasets(tmp_path), overview=Overview(), authenticators=(Roles(),))
    await served.server.listen_unix(socket := tmp_path / "s")
    cases: list[tuple[bytes, str, Obj, type[VeilError]]] = [
        (b"admin", HEART, WAITING, Forbidden),
        (b"admin", "invitations/lab/approval", {"words": "zoo"}, Forbidden),
        (b"node-operator", f"{HEART}?dryRun=All", WAITING, InvalidInput),
        (b"node-operator", HEART, WAITING | {"note": "x" * (TEXT_MAX + 1)}, InvalidInput),
        (b"node-operator", HEART, WAITING | {"by": "root"}, InvalidInput),
        (b"node-operator", HEART, {"request": 1}, InvalidInput),
        (b"node-operator", HEART, {}, NotFound),
        (b"node-operator", "datasets/lung/approval", WAITING, NotFound),
    ]
    for role, path, body, error in cases:
        async with ApiClient(replace(unix_config(socket), token=Secret(role))) as client:
            with pytest.raises(error):
                await client.send(Call(method="POST", path=f"{NODES.prefix}/{path}", body=msgspec.json.encode(body)))
    assert not DatasetFiles(tmp_path, None).approvals.all()


@pytest.mark.parametrize("hangs", [True, False])
async def test_a_silent_chain_is_reported_and_asked_once_for_all(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, hangs: bool
) -> None:
    asked = AsyncMock(side_effect=asyncio.Event().wait if hangs else ChainUnavailable("https://rpc.example/a-key"))
    monkeypatch.setattr(cluster, "CHAIN_WAIT_S", 0)
    settings, clock = Mock(directory=tmp_path, api_approvals=()), Mock()
    overview = cluster.ClusterOverview(
        settings,
        Mock(invitations=lambda council: asked()),
        Mock(organisations=tuple, members=dict, policy=bytes),
        Mock(list=lambda _: []),
        lambda: None,
        clock,
    )
    for now_s, calls in ((0, 1), (cluster.KEPT_S - 1, 1), (cluster.KEPT_S, 2)):
        clock.now_s.return_value = now_s
        assert ((await overview.report())["next"], asked.call_count) == ([cluster.CHAIN_SILENT], calls)


def test_results_stay_on_the_machine_unless_datasets_are_opened(tmp_path: Path) -> None:
    closed = datasets(tmp_path, ("members",))
    hold(DatasetFiles(tmp_path, None), "r1", {"results/a": b"rows"})
    assert closed.listed()["items"] == [{"name": "heart", "requests": 1, "reviews": 1}]
    with pytest.raises(Forbidden, match="through its API"):
        closed.result_file("heart", "r1", "results/a", may=bool)
    with pytest.raises(Forbidden, match="through its API"):
        closed.review("heart", "r1", release=["results/a"], refusal="", by="ada", note="", may=bool)


def test_a_reviewer_needs_the_right_to_each_dataset_of_a_run(tmp_path: Path) -> None:
    opened = datasets(tmp_path)
    hold(DatasetFiles(tmp_path, None), "r1", {"results/a": b"rows"}, ("heart", "lung"))
    with pytest.raises(Forbidden, match="further dataset"):
        opened.result_file("heart", "r1", "results/a", may="heart".__eq__)
    with pytest.raises(Forbidden, match="further dataset"):
        opened.review("heart", "r1", release=["results/a"], refusal="", by="ada", note="", may="heart".__eq__)


async def test_only_an_operator_reads_and_releases_results(served: FakeNode, tmp_path: Path) -> None:
    served.give(datasets=datasets(tmp_path), authenticators=(Roles(),))
    await served.server.listen_unix(socket := tmp_path / "s")
    hold(files := DatasetFiles(tmp_path, None), "r1", {"results/a": b"rows"})
    path = f"{NODES.prefix}/datasets/heart/results"
    reading = Call(method="GET", path=path, query={"run": "r1", "file": "results/a"})
    release = Call(method="POST", path=path, body=b'{"run": "r1", "release": ["results/a"]}')

    async def send(role: bytes, call: Call) -> Obj:
        async with ApiClient(replace(unix_config(socket), token=Secret(role))) as client:
            return await client.send(call)

    cases: list[tuple[bytes, Call, type[VeilError]]] = [
        *((role, call, Forbidden) for role in (b"view", b"admin") for call in (reading, release)),
        (b"node-operator", replace(reading, query={"run": "r1", "file": "result.json"}), NotFound),
        (b"node-operator", replace(release, query={"dryRun": "All"}), InvalidInput),
        (b"node-operator", replace(release, body=b'{"run": "r1"}'), InvalidInput),
        (b"node-operator", replace(release, body=b'{"run": "r1", "release": ["results/a"], "by": "root"}'), InvalidInput),
    ]
    for role, call, error in cases:
        with pytest.raises(error):
            await send(role, call)
    assert (await send(b"node-operator", reading))["text"] == "rows"
    assert (await send(b"node-operator", release))["state"] == "released"
    assert [entry.who for entry in files.record.entries()] == ["ada"]
