"""The real client on a real registry does what every Chain must, whatever client or provider is asked.

`make soak-chain` plays every case with each of them. Otherwise each case has anvil and every EACH-th of the others.
"""

import os
from collections.abc import Awaitable, Callable
from typing import Any

import pytest

from tests.integration.chain.clients import PROFILES, Profile, answering
from tests.integration.chain.conformance import CASES

pytestmark = pytest.mark.chain


EACH = 1 if os.environ.get("STORM_SEEDS") else 4

PLAYED = [
    pytest.param(case, profile, id=f"{profile.name}-{case.__name__}")
    for number, case in enumerate(CASES)
    for place, profile in enumerate(PROFILES)
    if place == 0 or (place + number) % EACH == 0
]


@pytest.mark.parametrize(("case", "profile"), PLAYED)
async def test_registry(case: Callable[[Any], Awaitable[None]], profile: Profile, deployed: Any) -> None:
    async with answering(profile, deployed.chain.rpc_url) as endpoint:
        deployed.answers_at, deployed.has_levels = endpoint.url, profile.levels
        await deployed.play(case)
