"""Pictures of every page, in light, dark and on a phone: ``python -m tests.browser.look DIRECTORY [SCREEN…]``.

For whoever changes a page: nothing says as soon what looks wrong. ``python -m tests.browser.look docs`` makes those of
docs/how-to/use-the-console.md anew (needs pngquant). Needs ``make .setup/browser``.
"""

import asyncio
import subprocess
import sys
import tempfile
from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

from playwright.async_api import async_playwright, expect

from tests.browser.sample import IMAGE, Entrance, sample_node
from tests.doubles.api import FakeNode
from tests.unit.features.backups.node.home import BackupHome
from veil.api.console.server import Console
from veil.base.types import Secret
from veil.cli.ui import words
from veil.client.blocking import unix_config

SCREENS = {
    "overview": "overview",
    "storage": "storage",
    "claim": "storage/default/files",
    "namespaces": "namespaces",
    "datasets": "datasets",
    "workloads": "workloads",
    "workload": "workloads/default/web",
    "why": "workloads/default/import",
    "apply": "apply",
    "log": "logs/default/workload/web",
    "members": "members",
    "member": "members/berlin",
    "rounds": "rounds",
    "round": "rounds/7-10-0",
    "policy": "policy",
    "keys": "keys",
    "sources": "sources",
    "source": "sources/default/billing",
    "events": "events",
    "lending": "lending",
}
LOOKS = {"light": ((1200, 800), "light"), "dark": ((1200, 800), "dark"), "narrow": ((390, 800), "light")}
NOWHERE_ELSE = "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"
CHROMIUM = Path(__file__).with_name("steady-chromium")
DRAWN_MS = 1500

PICTURES = Path(__file__).parents[2] / "docs" / "how-to" / "pictures"
IN_DOCS = {"overview": 560, "workload": 700, "round": 800, "policy": 800}
"""The screens on the page, and how much of each is shown."""


@asynccontextmanager
async def chromium(*options: str) -> AsyncIterator[Any]:
    async with async_playwright() as started:
        browser = await started.chromium.launch(executable_path=CHROMIUM, args=[NOWHERE_ELSE, *options])
        yield browser
        await browser.close()


@dataclass
class SampleConsole:
    node: FakeNode
    home: BackupHome
    console: Console
    listens_at: str

    def address(self, role: str = "") -> str:
        """Returns an address that opens one session: with all rights, or with a token of :class:`Roles`."""
        config = replace(unix_config(self.node.socket), context="berlin", token=Secret(role.encode()) if role else None)
        return f"{self.listens_at}#ticket={self.console.ticket(config)}"


@asynccontextmanager
async def sample_console(directory: Path, **sources: Any) -> AsyncIterator[SampleConsole]:
    """Of :mod:`tests.browser.sample`, with these sources in place of its own."""
    home, console = BackupHome(), Console(words())
    node = await sample_node(directory, home, **sources)
    try:
        yield SampleConsole(node, home, console, await console.listen())
    finally:
        await console.close()
        await node.close()
        await home.close()


async def enter(page: Any, address: str, where: str = "overview") -> None:
    """Until the page has read the address, which is another one then."""
    await page.goto("about:blank")
    await page.goto(address)
    await page.get_by_role("navigation").wait_for()
    await page.evaluate("(where) => { location.hash = where }", where)


async def confirm(page: Any, action: str, fields: Mapping[str, str] = {}) -> None:
    """Presses the first button of an action, fills in its question by the fields' labels, and waits until it is done."""
    await page.get_by_role("button", name=action, exact=True).first.click()
    question = page.get_by_role("dialog")
    await question.wait_for()
    for label, text in fields.items():
        await question.get_by_label(label).fill(text)
    await question.locator("select:invalid").wait_for(state="detached")
    await question.get_by_role("button", name=action).click()
    await expect(question).to_have_text([])


async def go(page: Any, screen: str) -> None:
    await page.evaluate("(where) => { location.hash = where }", SCREENS[screen])
    await page.wait_for_timeout(DRAWN_MS)


async def look(directory: Path, screens: list[str]) -> None:
    directory.mkdir(parents=True, exist_ok=True)
    door = Console({}, Entrance())
    entrance = await door.listen()
    with tempfile.TemporaryDirectory() as place:
        async with chromium() as browser, sample_console(Path(place)) as sample:
            for name, ((width, height), scheme) in LOOKS.items():
                page = await browser.new_page(viewport={"width": width, "height": height}, color_scheme=scheme)
                page.on("pageerror", lambda error: print("error:", error))
                await page.goto(entrance)
                await page.get_by_role("button", name="Sign in").wait_for()
                await page.screenshot(path=directory / f"entrance-{name}.png")
                await enter(page, sample.address())
                for screen in screens:
                    await go(page, screen)
                    await page.screenshot(path=directory / f"{screen}-{name}.png", full_page=True)
                await page.close()
    await door.close()


async def illustrate() -> None:
    """The policy's page with a draft."""
    with tempfile.TemporaryDirectory() as place:
        async with chromium() as browser, sample_console(Path(place)) as sample:
            page = await browser.new_page(viewport={"width": 1200, "height": 800}, color_scheme="light")
            await enter(page, sample.address())
            for screen, height in IN_DOCS.items():
                await go(page, screen)
                if screen == "policy":
                    await page.get_by_label("Image by its digest").fill(IMAGE.replace("3f", "5c"))
                    await page.get_by_role("button", name="Allow", exact=True).click()
                    await page.get_by_role("button", name="Discard").scroll_into_view_if_needed()
                path = PICTURES / f"console-{'draft' if screen == 'policy' else screen}.png"
                await page.screenshot(path=path, clip={"x": 0, "y": 0, "width": 1200, "height": height})
                subprocess.run(["pngquant", "--force", "--strip", "--output", path, "48", path], check=True)


if __name__ == "__main__":
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    asyncio.run(illustrate() if sys.argv[1] == "docs" else look(Path(sys.argv[1]), sys.argv[2:] or list(SCREENS)))
