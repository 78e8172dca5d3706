"""`veil why` names the commands for a claim that waits for held data, and `veil discard` acts on no other claim."""

import json
from uuid import UUID

import pytest

from tests.doubles.api import FakeNode, a_workload, an_instance
from tests.doubles.manifests import a_claim
from tests.unit.cli.invocation import Veil
from veil.base.types import Obj
from veil.model.manifest.schemas import API_VERSION

HELD = {"held": {"type": "DataHeld", "status": "True", "reason": "DataHeld", "message": "a node holds the data"}}


def store_claim(served: FakeNode, status: Obj) -> None:
    metadata = {"name": "data-hello-0", "namespace": "default", "uid": str(UUID(int=1))}
    served.store.put({**a_claim(), "apiVersion": API_VERSION, "metadata": metadata, "status": status})


@pytest.mark.parametrize("reason", ["WaitingForClaim", "DataStays"])
@pytest.mark.parametrize("target", ["wl/hello", "hello-1-0", "pvc/data-hello-0"])
async def test_both_commands_are_named_until_the_owner_has_chosen(veil: Veil, served: FakeNode, reason: str, target: str) -> None:
    workload = a_workload(ordered=True)
    workload["spec"]["template"]["volumes"] = [{"name": "data", "claim": {"size": "1Gi"}}]
    served.store.put({**workload, "metadata": workload["metadata"] | {"uid": str(UUID(int=2))}})
    served.store.put(an_instance("hello-1-0", "Pending", conditions=[{"type": "Placed", "status": "False", "reason": reason}]))
    store_claim(served, HELD)
    said = (await veil("why", target)).out
    assert [one in said for one in ("`veil undelete pvc/", "`veil discard pvc/", "a node holds the data")] == [True] * 3
    assert (await veil("discard", "pvc/data-hello-0")).code == 0
    assert "DataHeld" not in [one["reason"] for one in json.loads((await veil("why", target, "-o", "json")).out)]


async def test_neither_command_reports_what_has_not_happened(veil: Veil, served: FakeNode) -> None:
    store_claim(served, {"data": ["0a" * 16]})
    discarded, undeleted = await veil("discard", "pvc/data-hello-0"), await veil("undelete", "pvc/other")
    assert (discarded.code, "keeps its data" in discarded.err, served.writer.applied) == (1, True, [])
    assert (undeleted.code, "no node holds data" in undeleted.err) == (1, True)
