"""A person without the command line: into a node's console by a wallet, a token, or the organisation's provider."""

from pathlib import Path
from typing import Any

import pytest
from eth_account.messages import encode_defunct

from tests.browser.wallet import NAME, PAGE
from tests.oidc.office import open_office
from tests.oidc.provider import ADA, running_provider
from tests.waiting import ENOUGH_S, until
from veil.base.types import Secret
from veil.client.kubeconfig import KubeConfig, dump
from veil.cluster.chain.records import Right

expect = pytest.importorskip("playwright.async_api", reason="no Playwright: `make .setup/browser`").expect

from tests.browser.look import chromium  # noqa: E402
from tests.unit.node.access.console_listener import VIEWER, opened  # noqa: E402

expect.set_options(timeout=1000 * ENOUGH_S)

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(300)]

ANY_CERTIFICATE = "--ignore-certificate-errors"
"""With Playwright's own option, each handshake fails first and is repeated."""


@pytest.fixture(autouse=True)
def _patient_ports(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("veil.cluster.inbound.web_port.HANDSHAKE_S", ENOUGH_S)


def play(method: str, params: list[str]) -> Any:
    """A wallet that signs texts, and nothing else."""
    if method == "eth_requestAccounts":
        return [VIEWER.address.lower()]
    assert method == "personal_sign", method
    return "0x" + VIEWER.sign_message(encode_defunct(hexstr=params[0])).signature.hex().removeprefix("0x")


async def test_a_wallet_leads_in_and_a_token_back(tmp_path: Path) -> None:
    async with opened(tmp_path) as scene, chromium(ANY_CERTIFICATE) as browser:
        scene.grant(Right.VIEW)
        address = await scene.listener.open()
        context = await browser.new_context()
        page = await context.new_page()
        await page.expose_function("playWallet", play)
        await page.add_init_script(PAGE)
        await page.goto(f"{address}#workloads")
        await page.get_by_role("button", name=f"Sign in with {NAME}").click()
        await expect(page.get_by_role("heading", name="Workloads")).to_be_visible()
        await expect(page.get_by_role("gridcell", name="web", exact=True)).to_have_count(1)
        await expect(page.get_by_role("link", name="Apply a manifest")).to_have_count(0)

        key = "{ headers: { 'X-Veil-Key': localStorage.getItem('veil.key') }, method: 'DELETE' }"
        await page.evaluate(f"fetch('/session', {key})")
        own, other = (KubeConfig(server="https://node:1", token=token) for token in (scene.endpoint.token(), Secret(b"x" * 64)))
        (tmp_path / "kubeconfig").write_text(dump({"other": other, "own": own}, "other"))
        await page.get_by_label("Kubeconfig").set_input_files(tmp_path / "kubeconfig")
        await expect(page.get_by_role("dialog")).to_have_count(0)
        await expect(page.get_by_role("gridcell", name="web", exact=True)).to_have_count(2)
        await context.close()


async def test_a_person_signs_in_with_the_organisation(tmp_path: Path) -> None:
    with running_provider(tmp_path / "provider") as provider:
        async with open_office(tmp_path, provider.settings) as office, chromium(ANY_CERTIFICATE) as browser:
            address = await office.console.open()
            provider.change(consoles=[address])
            page = await browser.new_page()
            page.set_default_timeout(1000 * ENOUGH_S)
            page.on("requestfailed", lambda request: print(request.url, request.failure))
            button = page.get_by_role("button", name="Sign in with your organisation")
            workload = page.get_by_role("gridcell", name="web", exact=True)
            await page.goto(f"{address}?code=another&state=another")
            await expect(page.get_by_role("alert")).to_contain_text("did not begin that sign-in")
            await button.click()
            await page.get_by_role("link", name="Cancel").click()
            await expect(page.get_by_role("alert")).to_contain_text("The provider refuses")

            await page.goto(f"{address}#workloads")
            await button.click()
            await page.locator("[name=login]").fill("ada")
            await page.locator("[name=password]").fill("any")
            await page.get_by_role("button", name="Sign-in").click()
            await page.get_by_role("button", name="Continue").click()
            await expect(workload).to_be_visible()
            await expect(page.get_by_role("banner")).to_contain_text("ada@example.org")
            assert page.url == f"{address}#workloads"
            assert (ADA, "/session") in office.logged()

            await page.goto("about:blank")
            provider.change(outage={"path": "/"})
            await office.restart()
            await office.later()
            await page.goto(f"{await office.console.open()}#workloads")
            await expect(workload).to_be_visible()

            provider.change(outage=None)
            await office.sign_ins.tokens.revoke(*office.sign_ins.tokens.valid())
            await expect(page.get_by_role("dialog", name="Sign in again")).to_be_visible()
            await button.click()
            await page.get_by_role("button", name="Continue").click()
            await expect(workload).to_be_visible()
            await page.get_by_role("button", name="Sign out").click()
            await until(lambda: not office.sign_ins.tokens.valid())
