"""Every page for everybody: what axe can find of WCAG 2.2 AA in light and dark, on a narrow screen, and by the keyboard."""

import re
from pathlib import Path
from typing import Any

import pytest

from tests.waiting import ENOUGH_S
from veil.api.console.server import Console

expect = pytest.importorskip("playwright.async_api", reason="no Playwright: `make .setup/browser`").expect

from tests.browser.look import SCREENS, chromium, sample_console  # noqa: E402
from tests.browser.sample import Entrance  # noqa: E402

AXE = Path(__file__).parents[2] / ".setup" / "axe" / "node_modules" / "axe-core" / "axe.min.js"
WCAG_AA = ["wcag2a", "wcag2aa", "wcag21a", "wcag21aa", "wcag22aa"]
TITLES = ("Overview", "Workloads", "Storage", "Git sources", "Events", "Namespaces", "Members", "Datasets", "Keys")
PHONE = {"width": 360, "height": 700}
THE_CODES_WORDS = re.compile(r"\b(True|False|undefined|NaN|NoNextEpoch|EpochComplete|NoNodeFits|SWIM|append \d+|default-16)\b")
SHOWS = {
    "overview": "6 things need attention",
    "storage": "default/files",
    "claim": "Back up now",
    "namespaces": "clinic",
    "datasets": "lab asks to run",
    "workloads": "3 workloads",
    "workload": "shop.example.org",
    "why": "No node has room",
    "apply": "Check only",
    "log": "GET /basket",
    "members": "Asking to join: school",
    "member": "3.1 of 5.4 bits",
    "rounds": "default/web-1-0",
    "round": "8 checks agree",
    "policy": "Draft a change",
    "keys": "berlin, paris, oslo together",
    "sources": "2 Git sources",
    "source": "the server refused the key",
    "events": "it has stopped answering",
    "lending": "Any hours of lisbon",
}
SCROLLS = """[document.documentElement, ...document.querySelectorAll("nav, .rows, .list")]
  .some((one) => one.scrollWidth > one.clientWidth)"""

expect.set_options(timeout=1000 * ENOUGH_S)

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(480)]


async def troubles(page: Any, name: str, *, dark: bool = True) -> dict[tuple[str, str, str], str]:
    """What keeps somebody out of the page as it is, by screen, scheme and rule."""
    found = {}
    for scheme, rules in (("light", WCAG_AA), ("dark", ["color-contrast"]))[: 1 + dark]:
        await page.emulate_media(color_scheme=scheme)
        said = await page.evaluate("(rules) => axe.run(document, { runOnly: rules, resultTypes: ['violations'] })", rules)
        assert said["passes"], "axe looked at nothing"
        found |= {(name, scheme, one["id"]): one["nodes"][0]["html"] for one in said["violations"]}
    wide = await page.evaluate(SCROLLS)
    return found | ({(name, "", "wider than a phone"): ""} if wide else {})


async def test_they_are_for_everybody(tmp_path: Path) -> None:
    door, wrong = Console({}, Entrance()), []
    async with chromium() as browser, sample_console(tmp_path) as sample:
        page = await browser.new_page(viewport=PHONE)
        page.on("pageerror", lambda error: wrong.append(str(error)))
        await page.add_init_script(path=AXE)
        await page.goto(await door.listen())
        await expect(page.get_by_role("heading", name="Sign in to berlin")).to_be_visible()
        found = await troubles(page, "entrance")
        await page.get_by_label("Token").fill("nonsense")
        await page.get_by_role("button", name="Sign in").click()
        await expect(page.get_by_role("alert")).to_contain_text("not this node's token")

        await page.goto(sample.address())
        await expect(page.get_by_role("link", name="Rounds", exact=True)).to_be_in_viewport(ratio=1)
        for number, (name, where) in enumerate(SCREENS.items()):
            await page.evaluate("(where) => { location.hash = where }", where)
            await expect(page.locator("main")).to_contain_text(SHOWS[name])
            await expect(page.locator("main")).not_to_contain_text(THE_CODES_WORDS, use_inner_text=True)
            await expect(page.get_by_text("Reading…")).to_have_count(0)
            found |= await troubles(page, name, dark=number % 3 == 0)  # all screens have the same colours
        await page.evaluate("(where) => { location.hash = where }", SCREENS["workload"])
        await page.get_by_role("button", name="Delete").click()
        await page.get_by_label("to confirm").fill("web")
        found |= await troubles(page, "question")
        await page.get_by_role("button", name="Cancel").click()
        assert not found
        for number, title in enumerate(TITLES, 1):
            await page.keyboard.press(str(number))
            await expect(page.get_by_role("heading", name=title, level=1)).to_be_visible()
    assert not wrong
    await door.close()
