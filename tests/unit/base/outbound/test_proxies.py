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
