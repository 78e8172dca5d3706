"""`veil why` names what was meant, and its advice stays in the user's namespace."""

import pytest

from tests.doubles.api import FakeNode, a_workload
from tests.unit.cli.invocation import Veil
from veil.cli.diagnosis import why


async def test_a_slip_gets_the_name_and_advice_gets_the_namespace(
    veil: Veil, served: FakeNode, monkeypatch: pytest.MonkeyPatch
) -> None:
    served.store.put(a_workload() | {"metadata": {"name": "web", "namespace": "shop", "generation": 1}})
    assert "did you mean web?" in (await veil("why", "wbe", "-n", "shop")).err
    monkeypatch.setattr(why, "_text", lambda *_: ["`veil discard pvc/a`"])
    assert "`veil discard pvc/a -n shop`" in (await veil("why", "web", "-n", "shop")).out
