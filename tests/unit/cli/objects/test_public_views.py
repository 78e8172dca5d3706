"""`veil apply --show-public` against the chain's real writer."""

import json
import re
from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from tests.doubles.api import FakeNode
from tests.unit.cli.invocation import Veil
from tests.unit.node.records.home import Home, a_home
from veil.api import targets
from veil.api.server import ApiServer
from veil.base.types import public_name
from veil.client.blocking import unix_config
from veil.client.kubeconfig import write
from veil.errors import InvalidInput
from veil.model.wire.objects import namespace_id
from veil.model.wire.policy import NEW_CLUSTER

pytestmark = pytest.mark.long(in_ci=True)

PAGE = (Path(__file__).parents[4] / "docs/reference/public-fields.md").read_text()
MANIFEST, SESSION = re.findall(r"(?s)```\w*\n(.*?)```", PAGE)
SHOW = ("apply", "-f", "study.yaml", "--dry-run=server", "--show-public")


@pytest.fixture
async def home(veil: Veil, served: FakeNode, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[Home]:
    """Its namespace `default` is older than hidden names."""
    monkeypatch.chdir(tmp_path)
    save(MANIFEST)
    async with a_home(NEW_CLUSTER.least_version) as node:
        server = ApiServer(served.sources_with(store=node.store, writer=node.writer), served.access_log)
        await server.listen_unix(socket := served.socket.with_name("home.sock"))
        write(tmp_path / "config", {"test": unix_config(socket)}, "test")
        yield node
        await server.close()


def save(manifest: str) -> None:
    Path("study.yaml").write_text(manifest)


def without_random(text: str) -> str:
    return re.sub(r"x-[a-z2-7]{26}|12D3Koo\w+", "RANDOM", text)


async def test_it_prints_what_the_manual_shows_and_changes_nothing(veil: Veil, home: Home) -> None:
    before = len(home.world.ledger.blocks), len(home.world.network.passed), home.store.resource_version
    ran = await veil(*SHOW)
    assert without_random(f"$ veil {' '.join(SHOW)}\n{ran.out}{ran.err}") == without_random(SESSION)
    assert (len(home.world.ledger.blocks), len(home.world.network.passed), home.store.resource_version) == before
    assert not home.node.name_keys.earlier_keys(namespace_id("study"))


async def test_an_unchanged_object_shows_the_alias_that_it_has(veil: Veil, home: Home) -> None:
    assert (await veil("apply", "-f", "study.yaml")).code == 0
    await home.read()
    _, job = json.loads((await veil(*SHOW, "-o", "json")).out)["items"]
    assert (job["kind"], job["namespace"], job["name"]) == ("Job", "study", "patient-4711")
    assert job["chain"]["name"] == public_name(home.store.get("Workload", "study", "patient-4711")) != job["name"]


@pytest.mark.parametrize(("old", "new"), [("study", "default"), ("---", "spec: {names: Public}\n---")])
async def test_an_old_or_public_namespace_shows_names_and_labels(veil: Veil, home: Home, old: str, new: str) -> None:
    save(MANIFEST.replace(old, new))
    _, job = json.loads((await veil(*SHOW, "-o", "json")).out)["items"]
    assert (job["chain"]["name"], job["chain"]["labels"]) == ("patient-4711", {"diagnosis": "c50"})


async def test_a_missing_namespace_is_not_guessed(veil: Veil, home: Home) -> None:
    save(MANIFEST.partition("---")[2])
    ran = await veil(*SHOW)
    assert (ran.code, ran.out, "create it first" in ran.err) == (1, "", True)


async def test_a_node_that_ignores_the_option_is_reported(veil: Veil, home: Home, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(targets, "is_true", lambda text: False)
    ran = await veil(*SHOW)
    assert (ran.code, ran.out, "update it" in ran.err) == (1, "", True)


async def test_it_is_only_for_a_dry_run(veil: Veil) -> None:
    assert "needs --dry-run=server" in (await veil("apply", "-f", "study.yaml", "--show-public")).err
    for query in ({"showPublic": "true"}, {"assumedNames": "Public"}, {"dryRun": "All", "showPublic": "1", "assumedNames": "a"}):
        with pytest.raises(InvalidInput):
            targets.parse_options(query)
