"""Nodes and endpoints for `veil doctor` to examine."""

from collections.abc import Sequence
from pathlib import Path
from typing import Any

import msgspec

from veil.base.settings.loading import load_settings
from veil.cli.diagnosis import local_checks
from veil.client.command_line.check_results import CheckResult
from veil.cluster.chain.endpoints.rpc import RpcAnswer, _Response
from veil.errors import ChainUnavailable

ROOT = Path(__file__).parents[4]
NOW_S = 1_700_000_000.0
EPOCH = {
    "epoch": 1,
    "mode": "threshold",
    "parameters": "flooded",
    "threshold": 2,
    "committee": 3,
    "holdsShare": True,
    "sealsMarks": True,
}


def condition(kind: str, value: str = "True", reason: str = "Fine", message: str = "") -> dict[str, str]:
    return {"type": kind, "status": value, "reason": reason, "message": message}


def a_node(name: str, *conditions: dict[str, str], phase: str = "Active", **status: Any) -> dict[str, Any]:
    return {
        "apiVersion": "veil.dev/v1alpha1",
        "kind": "Node",
        "metadata": {"name": name},
        "status": {"phase": phase, "conditions": list(conditions), **status},
    }


HERE = condition("Reachable", reason="SwimAlive")
AWAY = condition("Reachable", "False", "SwimDown")


class FakeRpc:
    """An endpoint of chain 31337: a contract unless ``code`` is 0x, a newest block of ``age_s``, or none that is ``final``."""

    def __init__(self, age_s: float = 1.0, code: str = "0x6080", *, away: bool = False, final: bool = True) -> None:
        header = {"number": "0x10", "hash": "0x00", "parentHash": "0x00", "timestamp": hex(int(NOW_S - age_s))}
        self.values: Sequence[Any] = ("0x7a69", code, header, header if final else None)
        self.away = away
        self.closed = False
        self.name = "http://chain"

    async def batch(self, calls: Sequence[tuple[str, Any]]) -> list[RpcAnswer]:
        if self.away:
            raise ChainUnavailable("http://x does not answer", hint="start the chain")
        responses = [_Response(id=i, result=msgspec.Raw(msgspec.json.encode(value))) for i, value in enumerate(self.values)]
        return [RpcAnswer("http://x", response, method) for response, (method, _) in zip(responses, calls, strict=True)]

    async def close(self) -> None:
        self.closed = True


async def chain(directory: Path, rpc: FakeRpc) -> dict[str, CheckResult]:
    found = await local_checks._chain(load_settings(directory, {}), NOW_S, lambda url: rpc)  # type: ignore[arg-type,return-value]
    assert rpc.closed
    return {finding.check: finding for finding in found}
