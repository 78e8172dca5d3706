"""Rounds are listed for a workload that there is."""

from pathlib import Path

import pytest

from tests.doubles.api import FakeNode, a_workload
from veil.base.types import Obj
from veil.client.api import ApiClient
from veil.client.blocking import unix_config
from veil.client.kinds import WORKLOADS
from veil.client.requests import Call
from veil.errors import NotFound


class FakeRounds:
    """Implements RoundSource."""

    async def rounds(self, namespace: str, workload: str) -> list[Obj]:
        return [{"round": "ab", "of": f"{namespace}/{workload}"}]


async def test_they_are_listed_by_workload(served: FakeNode, tmp_path: Path) -> None:
    served.give(rounds=FakeRounds())
    await served.server.listen_unix(tmp_path / "rounds")
    served.store.put(a_workload())
    async with ApiClient(unix_config(tmp_path / "rounds")) as client:
        found = await client.send(Call(method="GET", path=WORKLOADS.path("default", "hello", "rounds")))
        assert found["items"] == [{"round": "ab", "of": "default/hello"}]
        with pytest.raises(NotFound):
            await client.send(Call(method="GET", path=WORKLOADS.path("default", "none", "rounds")))
