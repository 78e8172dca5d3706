"""`veil discard` marks one claim, and none that is being deleted."""

from tests.doubles.api import FakeNode
from tests.unit.cli.invocation import Veil
from veil.model.manifest.claims import STARTS_EMPTY, terminating
from veil.model.manifest.kubernetes.volume_claims import KIND, asked_of
from veil.model.manifest.schemas import API_VERSION

CLAIM = {"apiVersion": API_VERSION, "kind": KIND, "metadata": {"name": "files", "namespace": "default"}, "spec": asked_of("1Gi")}
UID = "5864b1d3-10f0-47fb-9732-e95a457d94cf"


async def test_the_mark_holds_for_this_claim_alone(served: FakeNode, veil: Veil) -> None:
    served.store.put({**CLAIM, "metadata": {"name": "files", "namespace": "default", "uid": UID, "generation": 1}})
    assert (await veil("discard", "pvc/files")).code == 0
    assert served.writer.applied[-1]["metadata"]["labels"] == {STARTS_EMPTY: UID}


async def test_a_claim_that_is_being_deleted_is_refused(served: FakeNode, veil: Veil) -> None:
    served.store.put(terminating(CLAIM, "2026-01-01T00:00:00Z"))
    code, _, err = await veil("discard", "pvc/files")
    assert (code != 0, "still being deleted" in err) == (True, True)
