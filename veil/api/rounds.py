"""The API lists the placement rounds of a workload, those that placed nothing among them."""

from typing import Protocol

from veil.base.types import Obj
from veil.client.kinds import WORKLOADS

PATH = f"{WORKLOADS.prefix}/namespaces/{{namespace}}/{WORKLOADS.plural}/{{name}}/rounds"


class RoundSource(Protocol):
    """Gathers the rounds of a workload. Implemented by :class:`veil.node.peers.rounds.MeshRounds`."""

    async def rounds(self, namespace: str, workload: str) -> list[Obj]:
        """Returns the workload's rounds, the newest first."""
        ...


async def listed(source: RoundSource, namespace: str, workload: str) -> Obj:
    items = await source.rounds(namespace, workload)
    return {"kind": "RoundList", "apiVersion": WORKLOADS.api_version, "metadata": {}, "items": items}
