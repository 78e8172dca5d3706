"""Chromium at a phone's width, before the real API of a sample node."""

from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import pytest

from tests.waiting import ENOUGH_S


@pytest.fixture
async def page() -> AsyncIterator[Any]:
    from playwright.async_api import expect

    from tests.browser.look import chromium

    expect.set_options(timeout=1000 * ENOUGH_S)
    async with chromium() as browser:
        tab, wrong = await browser.new_page(viewport={"width": 390, "height": 800}), []
        tab.set_default_timeout(1000 * ENOUGH_S)
        tab.on("pageerror", lambda error: wrong.append(str(error)))
        yield tab
    assert not wrong


@pytest.fixture
async def sample(tmp_path: Path) -> AsyncIterator[Any]:
    from tests.browser.look import sample_console

    async with sample_console(tmp_path) as started:
        yield started
