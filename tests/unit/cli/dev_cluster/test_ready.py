"""When a node of a development cluster is ready: all of its conditions are met, but those that somebody wants otherwise."""

from typing import Any

import pytest

from veil.cli.dev_cluster import nodes
from veil.cli.dev_cluster.layout import ClusterRecord, NodeRecord
from veil.errors import NodeUnavailable

pytestmark = pytest.mark.looptime

NODE = NodeRecord(name="node-2", peer_id="12D3KooWx", operator="0x11", directory="/nowhere")
OWN = {"type": nodes.OWN_CONDITION, "status": "True", "reason": "CaughtUp", "message": ""}


class Api:
    """A node that says this of itself."""

    def __init__(self, conditions: list[dict[str, str]]) -> None:
        self._conditions = conditions

    async def __aenter__(self) -> Api:
        return self

    async def __aexit__(self, *_: object) -> None: ...

    async def get(self, *_: object) -> dict[str, Any]:
        return {"status": {"conditions": self._conditions}}


async def wait(monkeypatch: pytest.MonkeyPatch, reason: str) -> None:
    unmet = {"type": "Eligible", "status": "False", "reason": reason, "message": ""}
    monkeypatch.setattr(nodes, "runs", lambda *_: True)
    monkeypatch.setattr(nodes, "api_of", lambda _: Api([OWN, unmet]))
    await nodes.wait_ready(ClusterRecord(runtime="process"), NODE)


async def test_a_cordoned_node_is_ready(monkeypatch: pytest.MonkeyPatch) -> None:
    await wait(monkeypatch, "Cordoned")


async def test_a_node_that_lacks_something_is_not(monkeypatch: pytest.MonkeyPatch) -> None:
    with pytest.raises(NodeUnavailable, match="Eligible: Pending"):
        await wait(monkeypatch, "Pending")
