"""A capability in the assembly's list needs nothing else to be part of the node."""

import asyncio
from collections.abc import AsyncIterator, Callable, Mapping
from contextlib import asynccontextmanager
from dataclasses import dataclass, field
from pathlib import Path
from unittest.mock import AsyncMock, MagicMock, Mock, patch

import pytest

from tests.doubles.api import a_workload, features_api
from tests.doubles.mesh.serving import unchecked
from tests.unit.node.conditions.table import health_of, verdict
from tests.unit.node.instances.bindings import binding
from tests.unit.node.ports.running import running
from tests.unit.secrecy.access.whole_node import Whole, whole_node
from veil.api.extension import WriteHooks
from veil.base.types import PeerId
from veil.cli.nodes.features import features_for
from veil.cluster.mesh.ports import PeerState
from veil.cluster.mesh.serving import CheckedHandler
from veil.features.backups import capability as backups
from veil.features.web_sites.capability import SitesCapability
from veil.node.conditions.health import Condition
from veil.node.duties import Duties
from veil.node.instances.replicas import desired_instances
from veil.node.loop import Periodic
from veil.node.parts import assembly
from veil.node.parts.feature_ports import ports_for
from veil.node.parts.forward_references import Duty
from veil.node.ports.capability import Capability
from veil.node.ports.feature import Features
from veil.secrecy.access.table import REQUESTS, Content

pytestmark = pytest.mark.looptime

PERIOD_S = 100.0


@dataclass
class Echo(Capability):
    """Counts the passes of its loops, and answers with the question."""

    loop: str = "echo"
    protocol: str = "echo/1"
    condition: str = "Echoing"
    passes: list[str] = field(default_factory=list)
    is_closed: bool = False

    def loops(self) -> list[Periodic]:
        async def note(name: str) -> None:
            self.passes.append(name)

        return [
            Periodic(self.loop, lambda: note("kind"), PERIOD_S, woken_by_kinds=("Workload",)),
            Periodic(f"{self.loop} of the mesh", lambda: note("mesh"), PERIOD_S, woken_by_mesh=True),
            Periodic(f"{self.loop} of the chain", lambda: note("chain"), PERIOD_S, needs_chain=True, woken_by_registry=True),
        ]

    def protocols(self) -> Mapping[str, CheckedHandler]:
        async def answer(sender: PeerId, payload: bytes) -> bytes:
            return payload

        return {self.protocol: unchecked(answer)}

    def conditions(self) -> list[Condition]:
        return [Condition(self.condition, "Heard", "Silent", lambda: "no echo")]

    async def close(self) -> None:
        self.is_closed = True

    async def passes_after(self, change: Callable[[], object], seconds: float = 1) -> set[str]:
        self.passes.clear()
        change()
        await asyncio.sleep(seconds)
        return set(self.passes)


@asynccontextmanager
async def node_with(directory: Path, *capabilities: Capability) -> AsyncIterator[Whole]:
    with (
        patch.object(assembly, "CAPABILITIES", [Mock(return_value=one) for one in capabilities]),
        patch.dict(REQUESTS, dict.fromkeys(("echo/1", "other/1"), (Content.PUBLIC,))),
        patch("veil.features.FEATURES", ()),
    ):
        async with whole_node(directory) as whole:
            yield whole


async def test_its_loops_run_and_are_woken_by_what_they_name(tmp_path: Path) -> None:
    echo = Echo()
    async with node_with(tmp_path, echo) as whole, running(whole, "echo"):
        world, member = whole.world, whole.peers["member"].peer
        assert await echo.passes_after(lambda: None) == {"kind", "mesh"}, "the third waits for the chain"
        whole.node.state.follower.caught_up = True
        assert await echo.passes_after(lambda: None) == set()
        assert await echo.passes_after(lambda: world.store.put(a_workload("other"))) == {"kind"}
        assert await echo.passes_after(lambda: world.mesh.see(member, PeerState.DEAD)) == {"mesh"}
        assert await echo.passes_after(lambda: world.register(world.other)) == {"chain"}
        assert await echo.passes_after(lambda: None, PERIOD_S) == {"kind", "mesh", "chain"}


async def test_its_protocol_is_served_and_its_condition_is_on_the_node(tmp_path: Path) -> None:
    async with node_with(tmp_path, Echo()) as whole:
        assert await whole.peers["member"].mesh.request(whole.world.mesh.peer_id, "echo/1", b"hello") == b"hello"
        with patch("veil.node.conditions.checks.check_runtime", Mock(return_value="")):
            await whole.node.health.conditions.sync()
        shown = {one["type"]: one for one in whole.world.store.get("Node", "", "here")["status"]["conditions"]}["Echoing"]
        assert (shown["status"], shown["reason"], shown["message"]) == ("False", "Silent", "no echo")


async def test_it_is_closed_after_the_api_and_before_the_mesh() -> None:
    echo, parts, found = Echo(), AsyncMock(), []
    parts.capabilities = [echo]
    parts.state.store, parts.state.projection, parts.local.journal = Mock(), Mock(), Mock()
    parts.listeners.api.close.side_effect = parts.state.mesh.close.side_effect = lambda: found.append(echo.is_closed)
    await assembly.close_parts(parts)
    assert found == [False, True]


@pytest.mark.parametrize("name", ["echo", "health"])
async def test_a_loop_name_that_is_taken_is_refused(tmp_path: Path, name: str) -> None:
    async with node_with(tmp_path, Echo(), Echo(name, "other/1", "Other")) as whole:
        with pytest.raises(ValueError, match=f"claim the loop {name}"):
            Duties(whole.node).loops()


async def test_a_node_does_not_start_with_a_protocol_that_the_access_table_lacks(tmp_path: Path) -> None:
    with pytest.raises(ValueError, match="the access table lacks unlisted/1"):
        async with node_with(tmp_path, Echo(protocol="unlisted/1")):
            pass


def test_two_that_claim_one_protocol_are_refused_before_either_serves() -> None:
    core = MagicMock()
    with (
        patch.object(assembly, "CAPABILITIES", [lambda _: Echo(), lambda _: Echo("other", "echo/1", "Other")]),
        pytest.raises(ValueError, match="claim the protocol echo/1"),
    ):
        assembly._make_capabilities(core, Features(capabilities={}))
    core.state.mesh.serve.assert_not_called()


def test_a_condition_that_is_taken_is_refused() -> None:
    with pytest.raises(ValueError, match="claim the condition Funded"):
        health_of(capabilities=[Echo(condition="Funded")])


async def test_no_listed_capability_takes_a_protocol_of_the_core_parts(tmp_path: Path) -> None:
    listed = assembly.CAPABILITIES
    features = features_for(Mock(runtime="process"))
    async with node_with(tmp_path) as whole:
        of_the_core = set(whole.world.mesh._handlers)
        capabilities = [make(whole.node) for make in listed]
        capabilities += [make(ports_for(name, whole.node)) for name, make in features.capabilities.items()]
        claimed = {protocol for capability in capabilities for protocol in capability.protocols()}
    assert claimed
    assert claimed.isdisjoint(of_the_core)


async def test_the_listed_capabilities_give_the_node_their_loops_and_sources(tmp_path: Path) -> None:
    async with whole_node(tmp_path) as whole:
        waits = {loop.name: loop.needs_chain or loop.removes for one in whole.node.capabilities for loop in one.loops()}
        sources = whole.node.listeners.api._sources
    assert {name for name, needs_chain in waits.items() if not needs_chain} == {
        "bookmarks",
        "causes for bookmarks",
        "keepers of bookmarks",
        "changed objects",
        "listening for holders",
        "jobs on claims",
        "notices to guests",
        "port for joiners",
        "sessions",
        "tunnel",
    }
    assert waits.keys() >= {"GitSources", "backups of claims", "autoscalers", "statuses of autoscalers", "sites", "certificates"}
    assert {name for extension in sources.extensions for name in extension.subresources} == {"preview"}
    assert {route.subresource for extension in sources.extensions for route in extension.routes} == {"copies", "restore"}
    doubled = features_api(sources.store, sources.writer, sources.clock)
    hooked = [type(extension.writes) for extension in sources.extensions if type(extension.writes) is not WriteHooks]
    assert [WriteHooks, *hooked] == [type(extension.writes) for extension in doubled], "the doubles write as a real node does"
    assert None not in (sources.overview, sources.datasets, sources.usage)
    assert list(sources.authenticators) == [sources.sign_ins] == [whole.node.listeners.console._sign_ins]


async def test_a_change_of_the_sites_wakes_the_services_and_shows_in_the_condition() -> None:
    core, carrier = MagicMock(), Mock(sites=(), proxy_status=Mock(reason="SitePortTaken", message="port 80"))
    core.replicas.hosting.services = carrier
    sites = SitesCapability(ports_for("web_sites", core))
    loop, health = next(one for one in sites.loops() if one.name == "sites"), health_of(capabilities=[sites])
    assert {*loop.woken_by_kinds} == {"Ingress", "Service", "Secret"}
    assert (await verdict("SitesReady", health)).reason == "NoSites"
    with patch.object(sites._directory, "sync", AsyncMock(side_effect=lambda: setattr(carrier, "sites", ("shop",)))):
        await loop.work()
        await loop.work()
    core.forward.wake.assert_called_once_with(Duty.SERVICES)
    assert await verdict("SitesReady", health) == (False, "SitePortTaken", "port 80")


async def test_backups_know_the_instances_that_the_agent_is_to_run(tmp_path: Path) -> None:
    with patch.object(backups, "LocalClaims") as made:
        async with whole_node(tmp_path) as whole:
            wanted = desired_instances([binding()], whole.world.projection, caught_up=False)
            whole.node.replicas.hosting.agent.set_desired(wanted)
            assert wanted
            assert made.call_args.kwargs["desired"]() == wanted
