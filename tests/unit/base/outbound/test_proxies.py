"""Which proxy is asked, from the environment."""

import pytest

from veil.base.outbound.proxies import proxy_for

NAMES = ("http_proxy", "https_proxy", "no_proxy", "all_proxy")


@pytest.fixture(autouse=True)
def _environment(monkeypatch: pytest.MonkeyPatch) -> None:
    for name in NAMES:
        monkeypatch.delenv(name, raising=False)
        monkeypatch.delenv(name.upper(), raising=False)


def test_without_a_proxy_it_is_asked_directly() -> None:
    assert proxy_for("https://registry.example/v2/") is None


def test_each_scheme_has_its_own(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("HTTPS_PROXY", "http://user:word@proxy.example:3128")
    assert proxy_for("https://registry.example/v2/") == "http://user:word@proxy.example:3128"
    assert proxy_for("http://registry.example/v2/") is None


def test_some_hosts_are_asked_directly(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("https_proxy", "http://proxy.example:3128")
    monkeypatch.setenv("no_proxy", ".inner.example,10.0.0.7")
    for host in ("a.inner.example", "10.0.0.7:5000", "localhost:5000", "127.0.0.1", "[::1]:1"):
        assert proxy_for(f"https://{host}/v2/") is None, host
    assert proxy_for("https://outer.example/") is not None


def test_no_proxy_can_list_networks(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("HTTPS_PROXY", "http://proxy.example:3128")
    monkeypatch.setenv("NO_PROXY", "a.example, 10.0.0.0/8,2001:db8::/32")
    hosts = ("10.1.2.3:443", "[2001:db8::1]:443", "11.0.0.1", "b.example")
    assert [proxy_for(f"https://{host}/") is None for host in hosts] == [True, True, False, False]


@pytest.mark.parametrize(
    ("written", "read"),
    [
        ("proxy.example:3128", "http://proxy.example:3128"),
        ("http://ann:p@ss/w#rd:1@proxy.example:3128/", "http://ann:p%40ss%2Fw%23rd%3A1@proxy.example:3128/"),
        (r"http://LAB\ann:p%40ss@proxy.example", "http://LAB%5Cann:p%40ss@proxy.example"),
    ],
)
def test_a_proxy_is_read_as_people_write_it(monkeypatch: pytest.MonkeyPatch, written: str, read: str) -> None:
    monkeypatch.setenv("HTTPS_PROXY", written)
    assert proxy_for("https://outer.example/") == read
