"""Files of logins as docker, podman, Kubernetes and people write them."""

import json
from typing import Any

import pytest

from veil.base.types import Secret
from veil.errors import ImageUnavailable
from veil.host.runtime.images.credentials import Logins, credential_helper_hint, usable

ANN = {"auth": "YW5uOm9wZW4gc2VzYW1l"}


def found(registry: str, repository: str = "a", **document: Any) -> str | None:
    """The user's name."""
    login = usable(Logins((Secret(json.dumps(document).encode()),)).find(registry, repository))
    return None if login is None else login.username


@pytest.mark.parametrize(
    ("name", "registry"),
    [
        ("r.io", "r.io"),
        ("https://r.io", "r.io"),
        ("https://r.io/v1/", "r.io"),
        ("r.io/v2", "r.io"),
        ("http://127.0.0.1:5000", "127.0.0.1:5000"),
        ("https://index.docker.io/v1/", "docker.io"),
        ("https://index.docker.io/v2/", "docker.io"),
        ("registry-1.docker.io", "docker.io"),
        ("*.azurecr.io", "ours.azurecr.io"),
    ],
)
def test_names_of_registries(name: str, registry: str) -> None:
    assert found(registry, auths={name: ANN}) == "ann"


@pytest.mark.parametrize(
    ("name", "registry"), [("r.io", "r.io.example"), ("*.io", "a.b.io"), ("r.io", "R.io:5000"), ("r.io/team", "r.io")]
)
def test_a_login_is_for_no_other_registry(name: str, registry: str) -> None:
    assert found(registry, auths={name: ANN}) is None


def test_podman_has_logins_for_parts_of_a_registry() -> None:
    auths = {"quay.io": {"username": "all", "password": "p"}, "quay.io/team": ANN}
    assert found("quay.io", "team/app", auths=auths) == "ann"
    assert found("quay.io", "teammate/app", auths=auths) == "all"


@pytest.mark.parametrize(
    "entry", [{"auth": "YW5uOm9wZW4gc2VzYW1lcw"}, {"auth": "YW5uOnBhc3MAAAA="}, {"username": "ann", "password": "p"}]
)
def test_how_a_login_is_written(entry: dict[str, str]) -> None:
    """Without padding, with the zeros of an old docker, in clear."""
    assert found("r.io", auths={"r.io": entry}) == "ann"


@pytest.mark.parametrize(
    ("document", "program"),
    [
        ({"auths": None}, ""),
        ({}, ""),
        ({"auths": {"r.io": {}}, "credsStore": "desktop"}, "docker-credential-desktop"),
        ({"credHelpers": {"r.io": "ecr-login"}}, "docker-credential-ecr-login"),
        ({"credHelpers": {"other.io": "ecr-login"}, "credsStore": "desktop"}, ""),
    ],
)
def test_without_a_login_an_image_is_asked_for_by_nobody(document: dict[str, Any], program: str) -> None:
    """So that public ones can be had. Where a program keeps the login, the message to who is refused says which."""
    assert found("r.io", **document) is None
    assert (program or "None") in credential_helper_hint(Logins((Secret(json.dumps(document).encode()),)).find("r.io")) + "None"


def test_a_login_that_is_here_goes_before_a_program_that_has_one() -> None:
    texts = ({"credHelpers": {"r.io": "ecr-login"}}, {"auths": {"r.io": ANN}})
    login = Logins(tuple(Secret(json.dumps(text).encode()) for text in texts)).find("r.io")
    assert login is not None
    assert (login.username, credential_helper_hint(login)) == ("ann", "")


def test_an_entry_that_is_none_is_refused() -> None:
    with pytest.raises(ImageUnavailable):
        found("r.io", auths={"r.io": {"auth": "YQ=="}})
