"""Which texts name a server. Nothing here is resolved or connected to."""

import pytest

from veil.base.outbound.servers import NAME_MAX_CHARS, Server
from veil.errors import Forbidden
from veil.features.kubernetes_member.objects.images import is_open_to_all
from veil.host.runtime.images.reference import parse_reference
from veil.host.runtime.images.registries import Registries

ODD_ADDRESSES = ["127.1", "2130706433", "0177.0.0.1", "127.0.0.01", "0x7f.1", "0X7F000001", "127.0.0.0x1"]
LONGEST = ("a." * NAME_MAX_CHARS)[:NAME_MAX_CHARS]


@pytest.mark.parametrize(
    ("text", "host", "is_address"),
    [
        ("Git.Example.org.", "git.example.org.", False),
        ("my_registry", "my_registry", False),
        ("1.2.3.4a", "1.2.3.4a", False),
        ("bücher.example", "xn--bcher-kva.example", False),
        (LONGEST, LONGEST, False),
        ("10.0.0.1", "10.0.0.1", True),
        ("FD12:0::7", "fd12::7", True),
    ],
)
def test_names_and_addresses(text: str, host: str, is_address: bool) -> None:
    assert (Server(text).host, Server(text).address is not None) == (host, is_address)


@pytest.mark.parametrize(
    "text", [*ODD_ADDRESSES, "127.0.0.1.", "１２７。０。０。１", "", "a..b", "a b", "a\n", "a:1", LONGEST + "a"]
)
def test_what_is_neither(text: str) -> None:
    with pytest.raises(Forbidden, match="neither a host name nor"):
        Server(text)


@pytest.mark.parametrize("host", ODD_ADDRESSES)
def test_neither_docker_nor_a_kubelet_gets_such_a_host(host: str) -> None:
    assert not is_open_to_all(f"{host}:5000", ("*.1", host))
    with pytest.raises(Forbidden, match="neither a host name nor"):
        Registries().check(parse_reference(f"{host}:5000/a/b"), trusted=False)
