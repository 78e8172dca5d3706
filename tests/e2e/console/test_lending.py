"""The console shows a lender its guests and its hours."""

from typing import Any

import pytest

from veil.api.guests import GUEST

expect = pytest.importorskip("playwright.async_api", reason="no Playwright: `make .setup/browser`").expect

from tests.browser.look import enter  # noqa: E402

pytestmark = pytest.mark.e2e


async def test_hours_are_plotted_and_guests_followed(page: Any, sample: Any) -> None:
    await enter(page, sample.address(), "lending")
    await page.get_by_label("Period").select_option("1h")
    await page.get_by_label("Plot").select_option("memoryGiBHours")
    await expect(page.locator(".figure")).to_have_text(["4 Memory GiB hours"] * 2)
    assert await page.get_by_role("img", name="hours lent over time").locator("rect").count() >= 2 * 60
    guests = page.get_by_role("grid", name="Guests").locator("tbody tr")
    await expect(guests).to_contain_text(["city/tiles-1-0", "lab/train-1-0"])
    sample.node.store.delete(GUEST, "city", "tiles-1-0")
    await expect(guests).to_have_count(1)
    await guests.click()
    await expect(page.get_by_role("log")).to_contain_text("epoch 3 of 5")
    await enter(page, sample.address("view:default"), "lending")
    await expect(guests).to_contain_text("No other organisation")
    await expect(page.get_by_role("link", name="Lending")).to_have_count(0)
