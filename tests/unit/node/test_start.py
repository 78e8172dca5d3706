"""A node that does not get through its start closes what it has opened, and one that does has a loop for every duty."""

import asyncio
import logging
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from unittest.mock import AsyncMock, MagicMock, Mock

import pytest

from tests.unit.secrecy.access.whole_node import whole_node
from veil.errors import ChainUnavailable, ConfigInvalid, MeshUnavailable
from veil.model.wire.needs import ContainerResources
from veil.node import duties, node
from veil.node.duties import Duties
from veil.node.parts.forward_references import Duty


@pytest.fixture
def local(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Mock]:
    made = Mock(chain=AsyncMock(), signer=AsyncMock(), runtime=AsyncMock(), faults=logging.NullHandler(), small=None)
    made.settings.directory = tmp_path
    monkeypatch.setattr(node, "make_local_resources", lambda *_: made)
    yield made
    logging.getLogger().removeHandler(made.faults)


def closed(local: Mock) -> list[str]:
    return [name.removesuffix(".close") for name, _, _ in local.mock_calls if name.endswith(".close")]


async def test_a_node_that_is_stopped_while_it_waits_for_the_chain_closes_what_it_has(local: Mock) -> None:
    stop = asyncio.Event()

    async def away() -> None:
        stop.set()
        raise ChainUnavailable("away")

    local.chain.start.side_effect = away
    await node.run_node(Mock(), Mock(), stop)
    assert closed(local) == ["chain", "journal"]
    local.runtime.start_driver.assert_not_called()


async def test_a_part_that_refuses_its_settings_leaves_nothing_open(local: Mock, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(node, "make_parts", Mock(side_effect=ConfigInvalid("too many labels")))
    with pytest.raises(ConfigInvalid, match="too many labels"):
        await node.run_node(Mock(), Mock(), asyncio.Event())
    assert closed(local) == ["runtime", "chain", "journal"]


async def test_a_mesh_that_does_not_start_ends_all_parts_once(local: Mock, monkeypatch: pytest.MonkeyPatch) -> None:
    parts, close_parts = MagicMock(), AsyncMock()
    parts.local.settings.otlp_endpoint, parts.local.settings.preset = "", "dev"
    parts.state.mesh.start = AsyncMock(side_effect=MeshUnavailable("the port is taken"))
    monkeypatch.setattr(node, "make_parts", lambda *_: parts)
    monkeypatch.setattr(node, "close_parts", close_parts)
    with pytest.raises(MeshUnavailable, match="the port is taken"):
        await node.run_node(Mock(), Mock(), asyncio.Event())
    close_parts.assert_awaited_once_with(parts)
    assert closed(local) == []


async def test_every_duty_that_can_be_woken_has_its_loop(tmp_path: Path) -> None:
    async with whole_node(tmp_path) as whole:
        assert set(Duty) <= Duties(whole.node).loops().keys()


async def test_the_log_hides_the_figures_of_what_the_agent_is_to_run(monkeypatch: pytest.MonkeyPatch) -> None:
    wanted = Mock(resources=Mock(containers={"web": ContainerResources(memory_bytes=3_145_728)}))
    monkeypatch.setattr(duties, "desired_instances", lambda *_, **__: {Mock(): wanted})
    parts = MagicMock()
    parts.local.identity.peer_id = bytes(38)
    parts.replicas.updated_objects.apply_to = lambda desired, bindings: desired
    made = Duties(parts)
    assert made.figures.without("a limit of 3145728 bytes") == "a limit of 3145728 bytes"
    await made._sync_agent()
    assert made.figures.without("a limit of 3145728 bytes") == "a limit of … bytes"


async def test_the_agent_gets_no_replica_whose_work_the_node_has_done(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(duties, "desired_instances", to_desired := Mock(return_value={}))
    parts, new, repeat = MagicMock(), Mock(), Mock()
    parts.local.identity.peer_id = bytes(38)
    parts.replicas.placement.bindings_for_agent.return_value = [new, repeat]
    parts.replicas.placement.settle_repeats.return_value = {repeat.key}
    await Duties(parts)._sync_agent()
    assert to_desired.call_args.args[0] == [new]


@pytest.mark.long(in_ci=True)
def test_a_node_imports_the_chain_first_and_so_keeps_its_recursion_limit() -> None:
    """With the limit that eth_account sets, a deeply nested request would end the process (:mod:`veil.cluster.chain`)."""
    code = "import sys; before = sys.getrecursionlimit(); import veil.node.node; print(sys.getrecursionlimit() == before)"
    done = subprocess.run([sys.executable, "-W", "ignore", "-c", code], capture_output=True, text=True, timeout=60)
    assert done.stdout == "True\n", done.stderr
