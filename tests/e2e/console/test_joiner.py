"""One member approves a joiner in the console and another by the command, on a real council."""

import asyncio
import json
from collections.abc import AsyncIterator
from contextlib import closing
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from tests.doubles.clocks import HandClock
from tests.integration.chain.organisations.founded import Founded, founded_on
from tests.unit.node.founding.lines import CHARTER
from veil.base.settings.loading import load_settings, write_settings
from veil.cli.main import run
from veil.cluster.chain.devchain import DevChain
from veil.cluster.chain.events.history import read_registry
from veil.errors import Forbidden
from veil.features.overview.cluster import ClusterOverview
from veil.model.store.objects import ObjectStore
from veil.node.founding.answers import OperatorAnswers, write_answers
from veil.node.founding.words import six_words
from veil.node.ports.council import CouncilVote

expect = pytest.importorskip("playwright.async_api", reason="no Playwright: `make .setup/browser`").expect

from tests.browser.look import confirm, enter, sample_console  # noqa: E402

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(240)]


@pytest.fixture
async def founded(tmp_path: Path) -> AsyncIterator[Founded]:
    """The members alpha and beta each have a directory of their name."""
    anvil = DevChain(tmp_path / "anvil")
    await anvil.start()
    try:
        async with founded_on(anvil) as cluster:
            await cluster.join("beta", "alpha")
            registry = {"VEIL_CHAIN_RPC": anvil.rpc_url, "VEIL_CONTRACT_ADDRESS": cluster.deployment.registry}
            for name, machine in cluster.machines.items():
                (home := tmp_path / name).mkdir()
                machine.signer.save(home / "operator.key")
                write_settings(home, registry | {"VEIL_NODE_NAME": name, "VEIL_CONTRACT_BLOCK": str(cluster.deployment.block)})
                write_answers(home, OperatorAnswers(CHARTER, name, "192.0.2.1", 100, anvil.rpc_url, organisation=name))
            yield cluster
    finally:
        await anvil.stop()


async def test_only_the_heard_words_approve(
    founded: Founded, page: Any, tmp_path: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("veil.features.overview.cluster.CHAIN_WAIT_S", None)
    alpha, request, clock = founded["alpha"], await founded.invited("lab"), HandClock()
    await alpha.council.relay(request)
    words = " ".join(six_words(CHARTER, b"", founded.deployment.block, request.digest(founded.terms("lab"))))
    settings, store = load_settings(tmp_path / "alpha"), ObjectStore(None, reserve_rv=lambda count: 1)
    with closing(await read_registry(alpha.chain)) as projection:
        closed, opened = (
            ClusterOverview(one, CouncilVote(one, alpha.chain), projection, store, lambda: None, clock)
            for one in (settings, replace(settings, api_approvals=("members",)))
        )
        with pytest.raises(Forbidden, match="through its API"):
            await closed.approve("lab", words)
        async with sample_console(tmp_path, overview=opened) as sample:
            await enter(page, sample.address("node-operator"))
            joiner = page.get_by_role("listitem").filter(has_text="lab asks to join")
            await expect(joiner).to_contain_text("alpha, beta")
            await joiner.get_by_role("button").click()
            for wrong, answer in (("zoo zoo", "6 are needed"), ("zoo " * 6, "nothing was approved")):
                await page.get_by_label("The six words").fill(wrong)
                await page.keyboard.press("Enter")
                await expect(page.get_by_role("alert")).to_contain_text(answer)
            assert not (await alpha.council.invitation(request.ticket)).approvals
            await page.reload()
            await confirm(page, "Approve", {"The six words": words})
            await expect(joiner).to_contain_text("1 of 2 approvals")
            await expect(joiner.get_by_role("button")).to_have_count(0)

        capsys.readouterr()
        assert await asyncio.to_thread(run, ("status", "-o", "json", "--dir", str(tmp_path / "beta"))) == 0
        assert "beta: `veil approve lab` (1 of 2 so far)" in json.loads(capsys.readouterr().out)["next"]
        assert await asyncio.to_thread(run, ("approve", "lab", "--words", words, "--dir", str(tmp_path / "beta"))) == 0
        assert [one.name for one in await alpha.council.organisations()] == ["alpha", "beta", "lab"]
