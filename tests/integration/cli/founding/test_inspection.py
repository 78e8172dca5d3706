"""What `veil join` and `veil registry status` say about the founding, on anvil."""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager
from unittest.mock import AsyncMock

import pytest
from msgspec.structs import replace

from tests.integration.chain.organisations.altered import FRIEND, plant_in_council, schedule
from tests.integration.chain.organisations.founded import Founded, founded_on
from tests.integration.cli.registry_place import Place
from tests.unit.node.founding.lines import CHARTER, LINE
from veil.base.settings.loading import read_env_file, write_settings
from veil.cli.founding import inspection
from veil.cli.founding.join import _join
from veil.cli.founding.machine import NewMachine
from veil.cluster.chain.governance.deploy import ADMIN
from veil.cluster.chain.governance.time_to_leave import DELAY_S
from veil.cluster.chain.records import role_id
from veil.errors import ChainUnavailable, Refused, Untrusted
from veil.node.founding.answers import OperatorAnswers

pytestmark = pytest.mark.chain


class NodeStarts(Exception):
    """Ends `veil join` where it would start the node."""


@asynccontextmanager
async def invited(place: Place) -> AsyncIterator[tuple[Founded, Callable[[], Awaitable[object]]]]:
    """Yields a cluster, and a function that admits beta, whose directory is that of ``place``."""
    async with founded_on(place.chain, delay_s=DELAY_S) as founded:
        request = await founded.invited("beta")
        await founded["alpha"].council.relay(request)
        (place.home / "operator.key").unlink()
        founded["beta"].signer.save(place.home / "operator.key")
        where = {"VEIL_CONTRACT_ADDRESS": founded.deployment.registry, "VEIL_CONTRACT_BLOCK": str(founded.deployment.block)}
        write_settings(place.home, {"VEIL_NODE_NAME": "beta", "VEIL_CHAIN_RPC": place.chain.rpc_url, **where})
        yield founded, lambda: founded["alpha"].council.approve(request.ticket, request.digest(founded.terms("beta")))


async def join(place: Place, founded: Founded, *, yes: bool = True) -> None:
    """Runs `veil join` from the inviter's word that beta is admitted."""
    line = replace(LINE, chain_id=founded["alpha"].chain.chain_id)
    answers = OperatorAnswers(CHARTER, "beta", "192.0.2.1", 100, place.chain.rpc_url, line, organisation="beta")
    machine = NewMachine(place.home, answers, no_systemd=True)
    machine.prepare = AsyncMock()
    machine.start_node = AsyncMock(side_effect=NodeStarts)
    await _join(machine, line, is_confirmed=yes)


async def test_an_honest_founding_needs_no_question(place: Place, capsys: pytest.CaptureFixture[str]) -> None:
    assert (await place.node("registry", "status"))["founding"] == "NotChecked"  # an administrator's registry
    async with invited(place) as (founded, admit):
        await admit()
        with pytest.raises(NodeStarts):
            await join(place, founded, yes=False)
        printed = capsys.readouterr().err
        assert "members in the registry: alpha, beta" in printed
        assert "warning" not in printed
        shown = await place.node("registry", "status")
        assert (shown["founding"], shown["timelockCalls"]) == ("Released", [])


async def test_planted_storage_keeps_a_new_node_from_starting(place: Place, monkeypatch: pytest.MonkeyPatch) -> None:
    plant_in_council(monkeypatch, lambda _: {bytes(32): 1})
    async with invited(place) as (founded, admit):
        await admit()
        with pytest.raises(Untrusted, match="no known release"):
            await join(place, founded)
        _, out, err = await place.veil("registry", "status", "--dir", str(place.home))
        assert "Altered" in out
        assert "warning: no known release" in err

        late = {"VEIL_CONTRACT_BLOCK": str(founded.deployment.block + 1)}  # as a lying invitation would have it
        write_settings(place.home, read_env_file(place.home / "node.env") | late)
        with pytest.raises(ChainUnavailable, match="was not checked"):
            await join(place, founded)

        (place.home / "kubeconfig").touch()  # a member can always start again
        with pytest.raises(NodeStarts):
            await join(place, founded)


async def test_a_call_that_is_scheduled_just_before_the_admission_is_shown(
    place: Place, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(inspection, "is_attended", lambda: True)
    monkeypatch.setattr("click.confirm", lambda *_, **__: False)
    async with invited(place) as (founded, admit):
        joining = asyncio.create_task(join(place, founded, yes=False))
        assert not (await asyncio.wait([joining], timeout=2))[0]
        await schedule(founded, founded["alpha"].council.registry_call("grantRole", role_id(ADMIN), FRIEND))
        await admit()
        with pytest.raises(Refused, match="not started"):
            await joining

        capsys.readouterr()
        with pytest.raises(NodeStarts):
            await join(place, founded, yes=True)
        assert "grantRole" in capsys.readouterr().err
        (call,) = (await place.node("registry", "status"))["timelockCalls"]
        assert call.startswith(f"grantRole(role: {ADMIN}, account: {FRIEND})")
