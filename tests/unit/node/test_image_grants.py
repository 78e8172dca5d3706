"""What an operator hears of others' images that its settings keep from them."""

import base64
import json
from pathlib import Path
from unittest.mock import Mock

import pytest

from tests.doubles.clocks import HandClock
from veil.host.agent.warnings import InstanceWarnings
from veil.host.runtime.images.reference import parse_reference
from veil.host.runtime.images.registries import Registries
from veil.node.conditions.health import ConditionVerdict
from veil.node.image_grants import CHECK_S, ImagesGiven

PUBLIC, PRIVATE = parse_reference("93.184.215.14/a:1"), parse_reference("10.1.2.3/b:1")


@pytest.fixture
def logins(tmp_path: Path) -> Path:
    path = tmp_path / "config.json"
    path.write_text(json.dumps({"auths": {PUBLIC.registry: {"auth": base64.b64encode(b"a:b").decode()}}}))
    path.chmod(0o600)
    return path


async def test_registries_and_logins_that_others_no_longer_have_are_named(logins: Path) -> None:
    clock, standing = HandClock(1000.0), Mock(spec=InstanceWarnings)
    standing.others_images.return_value = {PUBLIC: ["shop/web-1-0"], PRIVATE: ["shop/db-1-0", "bank/db-1-0"]}
    given = ImagesGiven(standing, Registries(logins=logins), clock)
    assert await given.check() == "10.1.2.3 (shop/db-1-0, bank/db-1-0)"
    standing.others_images.return_value = {PUBLIC: ["shop/web-1-0"]}
    clock.time_s += CHECK_S
    assert await given.check() == ConditionVerdict(True, "LoginNotShared", "93.184.215.14 (shop/web-1-0)")
    shared = ImagesGiven(standing, Registries(logins=logins, shared=True), clock)
    assert await shared.check() == ""
