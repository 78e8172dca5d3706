"""What an operator gives of registries, decided from values alone."""

import base64
import json
from pathlib import Path

import pytest

from veil.base.types import Secret
from veil.errors import Forbidden
from veil.host.runtime.images.credentials import RegistryLogin
from veil.host.runtime.images.reference import parse_reference
from veil.host.runtime.images.registries import Registries

IMAGE = parse_reference("93.184.215.14/company/app:1")


@pytest.fixture
def logins(tmp_path: Path) -> Path:
    path = tmp_path / "config.json"
    entry = {"auth": base64.b64encode(b"operator:password").decode()}
    path.write_text(json.dumps({"auths": {IMAGE.registry: entry}}))
    path.chmod(0o600)
    return path


def test_the_operators_login_is_for_those_that_it_trusts(logins: Path) -> None:
    alone, shared = Registries(logins=logins), Registries(logins=logins, shared=True)
    own = RegistryLogin("somebody", Secret(b"else"))
    used = [one.login(None, IMAGE, trusted=trusted) for one in (alone, shared) for trusted in (True, False)]
    assert [login.username if login else "" for login in used] == ["operator", "", "operator", "operator"]
    assert alone.login(own, IMAGE, trusted=False) == own
    assert not alone.gives_to_all(IMAGE)
    assert shared.gives_to_all(IMAGE)
    assert Registries().gives_to_all(IMAGE)


@pytest.mark.parametrize(
    ("registry", "trusted", "untrusted"),
    [
        ("93.184.215.14", True, True),
        ("10.1.2.3", True, False),
        ("127.0.0.1:5000", True, False),
        ("localhost:5000", True, False),
        ("169.254.169.254", False, False),
    ],
)
def test_where_registries_may_be(registry: str, trusted: bool, untrusted: bool) -> None:
    reference = parse_reference(f"{registry}/app:1")
    for is_trusted, may in ((True, trusted), (False, untrusted)):
        if may:
            Registries().check(reference, trusted=is_trusted)
        else:
            with pytest.raises(Forbidden) as refused:
                Registries().check(reference, trusted=is_trusted)
            assert "VEIL_REGISTRY_HOSTS=" in refused.value.hint
        Registries(listed=(registry.partition(":")[0],)).check(reference, trusted=is_trusted)
