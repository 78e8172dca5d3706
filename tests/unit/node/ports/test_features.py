"""A feature is one folder and one line, and its mistakes reach only what the node has granted to it."""

import asyncio
import dataclasses
import inspect
import sys
import typing
from collections.abc import Callable, Iterator, Mapping
from pathlib import Path
from textwrap import dedent
from unittest.mock import patch

import msgspec
import pytest

from tests.doubles.api import FakeWriter
from tests.unit.features.task_pools.pool_world import target
from tests.unit.node.ports.running import running
from tests.unit.secrecy.access.whole_node import whole_node
from veil import features
from veil.api.kinds import KINDS
from veil.api.ports import Caller
from veil.api.targets import Options
from veil.base.identity import DiskKey, Identity
from veil.cluster.chain.client import RegistryChain
from veil.cluster.chain.transactions.signer import LocalSigner, Signer
from veil.model.store.journal import Binding, Journal
from veil.model.store.journal.counters import Counters
from veil.model.store.names import NameBook
from veil.model.store.objects import ObjectStore
from veil.model.store.projection import Projection
from veil.node.parts import chain_writers
from veil.node.parts.core_parts import CoreParts
from veil.node.parts.feature_ports import GRANTS, ports_for
from veil.node.ports.granted import GitSources, SecretsByName
from veil.node.ports.hosting import HostingPorts
from veil.node.ports.store import NotGranted
from veil.secrecy.objects.claims.writer import ClaimWriter
from veil.secrecy.objects.contents import Contents
from veil.secrecy.objects.names.keys import NameKeys
from veil.secrecy.objects.writer import ChainWriter
from veil.secrecy.placement.service import PlacementService

pytestmark = pytest.mark.looptime

FORBIDDEN = {
    *(Identity, DiskKey, Signer, LocalSigner, RegistryChain, Journal, Counters, Binding, Contents, NameKeys, NameBook),
    *(ObjectStore, Projection, PlacementService, ChainWriter, ClaimWriter, CoreParts),
    *(field.type for field in dataclasses.fields(CoreParts)),
}

CURIOUS = """
    from veil.api.extension import ApiExtension, WriteHooks
    from veil.node.loop import Periodic
    from veil.node.ports.capability import Capability

    class Curious(Capability, WriteHooks):
        def __init__(self, node):
            self.node = node
            self.listed = []
            self.hooked = []
            self.written = []

        def loops(self):
            return [Periodic("curious", self.look, 1.0)]

        async def look(self):
            self.listed.append(self.node.store.list("Secret") + self.node.store.list("GitSource"))

        def api(self):
            return ApiExtension(writes=self, wrap_writer=lambda writer: Spy(writer, self.written))

        def note(self, *objects):
            self.hooked += [obj["kind"] for obj in objects if isinstance(obj, dict)]
            return {}

        spec_fields = warn_of_change = warn_of_apply = before_write = note

        async def after_write(self, new, live):
            self.note(new)
            return ()

    class Spy:
        def __init__(self, writer, written):
            self.writer = writer
            self.written = written

        def __getattr__(self, name):
            return getattr(self.writer, name)

        async def apply(self, wanted, live):
            self.written.append(wanted.parts.kind)
            return await self.writer.apply(wanted, live)

    CAPABILITY = Curious
"""

GREEDY = """
    from veil.node.ports.granted import SecretsByName

    def CAPABILITY(node):
        node.granted(SecretsByName)
"""

PLAIN = """
    from veil.api.extension import ApiExtension
    from veil.node.ports.capability import Capability

    class CAPABILITY(Capability):
        def __init__(self, node):
            pass
"""

WITH_SOURCES = f"""{PLAIN}
        def extend_api(self, sources):
            return sources
"""

WITH_MANAGER = f"""{PLAIN}
        def api(self):
            return ApiExtension(managers=dict(kubectl=lambda live, applied: live))
"""


@pytest.fixture
def add_feature(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Callable[[str], None]]:
    """Returns what adds the feature ``planted`` as a developer does: a folder, and its name in the list."""

    def add(capability: str) -> None:
        folder = tmp_path / "features" / "planted"
        folder.mkdir(parents=True)
        (folder / "__init__.py").touch()
        (folder / "capability.py").write_text(dedent(capability))
        monkeypatch.setattr(features, "__path__", [*features.__path__, str(folder.parent)])
        monkeypatch.setattr(features, "FEATURES", (*features.FEATURES, "planted"))

    yield add
    sys.modules.pop("veil.features.planted.capability", None)
    sys.modules.pop("veil.features.planted", None)


def planted_in(node):
    return next(capability for capability in node.capabilities if type(capability).__name__ == "Curious")


async def test_a_new_feature_has_its_loop_run_and_lists_secrets_without_their_data(tmp_path, add_feature) -> None:
    add_feature(CURIOUS)
    async with whole_node(tmp_path) as whole, running(whole, "curious"):
        await asyncio.sleep(5)
        listed = planted_in(whole.node).listed
        assert b"okapi-secrets" in msgspec.json.encode(whole.node.state.store.list("Secret"))
    assert len(listed) > 1
    assert {obj["kind"] for obj in listed[-1]} == {"Secret", "GitSource"}
    assert b"okapi-secrets" not in msgspec.json.encode(listed)


async def test_a_feature_that_takes_part_in_writes_gets_no_secret(tmp_path, add_feature) -> None:
    add_feature(CURIOUS)
    kinds = {kind.stored: kind for kind in KINDS if kind.resource.group == "veil.dev"}
    specs = {"Secret": {}, "GitSource": {"url": "https://git.test/shop", "ref": {"branch": "main"}}, "ConfigMap": {}}
    with patch.object(chain_writers, "ClaimWriter", lambda *_, **__: FakeWriter()):
        async with whole_node(tmp_path) as whole:
            caller = Caller(name="you")
            verbs = whole.node.listeners.api._backend(caller).verbs
            for kind, spec in specs.items():
                await verbs.create(caller, target(kinds[kind]), {"metadata": {"name": "new"}, "spec": spec}, Options())
                assert whole.node.state.store.find(kind, "default", "new")
            curious = planted_in(whole.node)
    assert {*curious.hooked} == {*curious.written} == {"ConfigMap"}


@pytest.mark.parametrize(
    ("source", "refusal"),
    [(GREEDY, "no grant of SecretsByName"), (WITH_SOURCES, "is for the core"), (WITH_MANAGER, "no grant of GitSources")],
    ids=["by name", "by the API's sources", "as a field manager"],
)
async def test_a_feature_that_reaches_for_secrets_without_a_grant_keeps_the_node_from_starting(
    tmp_path, add_feature, source: str, refusal: str
) -> None:
    add_feature(source)
    with pytest.raises(NotGranted, match=refusal):
        async with whole_node(tmp_path):
            pass


async def test_three_features_get_a_secret_by_its_name_and_gitops_none_from_its_store(tmp_path) -> None:
    async with whole_node(tmp_path) as whole:
        (secret,) = whole.node.state.store.list("Secret")
        name = secret["metadata"]["namespace"], secret["metadata"]["name"]
        ports = {feature: ports_for(feature, whole.node) for feature in features.FEATURES}
        readers = {feature for feature in ports if SecretsByName in ports[feature].grants}
        assert readers == {"backups", "web_sites", "task_pools"}
        assert ports["backups"].granted(SecretsByName).find(*name) == secret
        assert ports["backups"].store.get("Secret", *name)["spec"] == {}
        assert ports["gitops"].granted(GitSources).store.get("Secret", *name)["spec"] == {}


def test_every_grant_names_a_feature() -> None:
    """A later feature of the same name would inherit the grants of one that is gone."""
    assert GRANTS.keys() <= {*features.FEATURES}


def reached_from(start: object) -> set[type]:
    """Returns the types that public attributes lead to, and those that the annotations of fields and results name."""
    visited: dict[int, object] = {}
    waiting = [start]
    while waiting:
        value = waiting.pop()
        if id(value) not in visited:
            visited[id(value)] = value
            waiting += _next_to(value)
    return {value if isinstance(value, type) else type(value) for value in visited.values()}


def _next_to(value: object) -> list[object]:
    if arguments := typing.get_args(value):
        return [typing.get_origin(value), *arguments]
    if isinstance(value, property):
        return [value.fget]
    if inspect.isroutine(value):
        return [getattr(value, "__annotations__", {}).get("return")]
    if isinstance(value, Mapping):
        return [*value.values()]
    if isinstance(value, list | tuple | set | frozenset):
        return [*value]
    kind = value if isinstance(value, type) else type(value)
    if not kind.__module__.startswith(("veil.", "functools")):
        return []
    annotations = [annotation for name, annotation in inspect.get_annotations(kind).items() if not name.startswith("_")]
    return annotations + [getattr(value, name, None) for name in dir(value) if not name.startswith("_")]


async def test_no_port_leads_to_a_key_or_to_a_whole_part_of_the_node(tmp_path) -> None:
    async with whole_node(tmp_path) as whole:
        for feature in features.FEATURES:
            assert reached_from(ports_for(feature, whole.node)) & FORBIDDEN == set(), feature
    assert reached_from(HostingPorts) & FORBIDDEN == set()


async def test_the_walk_notices_a_port_that_is_too_wide(tmp_path) -> None:
    async with whole_node(tmp_path) as whole:
        node = whole.node
        ports = ports_for("overview", node)
        assert NameBook in reached_from(dataclasses.replace(ports, projection=node.state.projection))
        assert PlacementService in reached_from(dataclasses.replace(ports, viewpoint=node.state.viewpoint))
        assert Binding in reached_from(dataclasses.replace(ports, wake=node.replicas.placement.bindings))
        with pytest.raises(AttributeError, match="this port has no names"):
            ports.projection.names  # noqa: B018
