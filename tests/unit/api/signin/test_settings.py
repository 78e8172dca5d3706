"""A node with a wrong setting for its provider does not start."""

from pathlib import Path

import pytest

from tests.doubles.clocks import HandClock
from veil.api.signin.sign_ins import SignIns
from veil.base.settings.loading import load_settings
from veil.base.types import SystemRandom
from veil.errors import ConfigInvalid

NODE = {"VEIL_NODE_NAME": "berlin", "VEIL_CHAIN_RPC": "http://chain.invalid", "VEIL_CONTRACT_ADDRESS": "0x1"}
PROVIDER = {"VEIL_OIDC_ISSUER": "https://id.invalid/realms/staff", "VEIL_OIDC_CLIENT_ID": "veil"}


@pytest.mark.parametrize(
    ("name", "text"),
    [("ISSUER", "http://id.invalid"), ("CLIENT_ID", ""), ("CLIENT_SECRET_FILE", "{}/absent"), ("AUTHORITIES", "{}/absent")],
)
def test_the_wrong_setting_is_named(tmp_path: Path, name: str, text: str) -> None:
    variables = NODE | PROVIDER | {f"VEIL_OIDC_{name}": text.format(tmp_path)}
    with pytest.raises(ConfigInvalid, match=f"^VEIL_OIDC_{name}:"):
        SignIns(load_settings(tmp_path, variables).oidc, tmp_path, HandClock(), SystemRandom())
