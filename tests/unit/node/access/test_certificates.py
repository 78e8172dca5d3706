"""A running node keeps its certificates valid, and its kubeconfigs right."""

import ssl
import time
from contextlib import suppress
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from ipaddress import ip_address
from pathlib import Path
from typing import Any

import pytest

from tests.doubles.clocks import HandClock
from veil.api.access import certifying
from veil.api.access.tls import ApiCertificates
from veil.base.settings.node import NodeSettings
from veil.base.types import Clock, Secret
from veil.client import kubeconfig
from veil.errors import ConfigInvalid
from veil.node.access.certificates import ConsoleCertificate
from veil.node.access.listeners import Endpoint


@pytest.fixture(autouse=True)
def certify_without_a_child(monkeypatch: pytest.MonkeyPatch) -> None:
    def ensure(directory: Path, hosts: list[str], clock: Clock) -> None:
        monkeypatch.setattr("sys.argv", ["", str(directory), str(clock.now_s()), *hosts])
        certifying.main()

    monkeypatch.setattr("veil.node.access.certificates.ensure_certificates", ensure)


def endpoint_in(directory: Path, clock: Clock | None = None, **changed: Any) -> Endpoint:
    return Endpoint(NodeSettings(directory=directory, name="lab", rpc_urls=(), contract="", **changed), clock)


def is_trusted(context: ssl.SSLContext, ca_pem: str, host: str = "localhost") -> bool:
    """True if a client with this CA completes a handshake today."""
    up, down = ssl.MemoryBIO(), ssl.MemoryBIO()
    client = ssl.create_default_context(cadata=ca_pem).wrap_bio(down, up, server_hostname=host)
    for side in (client, context.wrap_bio(up, down, server_side=True)):
        with suppress(ssl.SSLWantReadError):
            side.do_handshake()
    with suppress(ssl.SSLCertVerificationError):
        client.do_handshake()
        return True
    return False


@pytest.mark.parametrize("started_days_ago", [366, 11 * 365, -30])
async def test_the_first_kubeconfig_is_served_for_years_and_after_a_wrong_clock(tmp_path: Path, started_days_ago: int) -> None:
    endpoint = endpoint_in(tmp_path, clock := HandClock(time.time() - started_days_ago * 86400))
    api, console, ca_pem = endpoint.tls.context(), endpoint.tls.context(), endpoint.tls.ensure().ca_pem
    endpoint.announce(6443)
    assert not is_trusted(api, ca_pem)
    clock.time_s += started_days_ago * 86400
    await endpoint.renew()
    assert is_trusted(api, ca_pem)
    assert is_trusted(console, ca_pem)


async def test_a_ca_with_an_end_gets_a_successor_and_both_count(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    start, endless = datetime.now(UTC) - timedelta(days=2000), certifying.CA_VALIDITY
    monkeypatch.setattr(certifying, "CA_VALIDITY", (start, start + timedelta(days=3650)))
    endpoint = endpoint_in(tmp_path, clock := HandClock(start.timestamp()))
    context, first = endpoint.tls.context(), endpoint.tls.ensure().ca_pem
    endpoint.announce(6443)
    (tmp_path / "kubeconfig").write_bytes((tmp_path / "api/kubeconfig").read_bytes())
    monkeypatch.setattr(certifying, "CA_VALIDITY", endless)
    clock.time_s += 2000 * 86400
    await endpoint.renew()
    assert (second := kubeconfig.load(tmp_path / "kubeconfig").ca_pem) != first
    assert is_trusted(context, first)
    assert is_trusted(context, second)


async def test_certificate_and_kubeconfig_follow_the_machines_address(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    addresses = [ip_address("192.0.2.1")]
    monkeypatch.setattr("veil.node.access.listeners.machine_addresses", lambda: addresses)
    endpoint = endpoint_in(tmp_path, api_listen="0.0.0.0:6443", announce=("/dns/lab.example/tcp/4001",))
    context = endpoint.tls.context()
    endpoint.announce(6443)
    addresses[0] = ip_address("192.0.2.2")
    await endpoint.renew()
    config = kubeconfig.load(tmp_path / "api/kubeconfig")
    assert config.server == "https://192.0.2.2:6443"
    assert all(is_trusted(context, config.ca_pem, host) for host in ("192.0.2.2", "lab.example"))


def test_the_operators_kubeconfig_follows_port_token_and_ca_and_keeps_the_rest(tmp_path: Path) -> None:
    endpoint_in(tmp_path).announce(4567)
    own = replace(kubeconfig.load(tmp_path / "api/kubeconfig"), namespace="team")
    other = kubeconfig.KubeConfig(server="https://city.example", ca_pem="another", token=Secret(b"other"), context="city")
    kubeconfig.write(path := tmp_path / "kubeconfig", {"research": own, "city": other}, "research")
    for name in ("token", "ca.crt"):
        (tmp_path / "api" / name).unlink()
    endpoint_in(tmp_path).announce(6443)
    assert kubeconfig.load(path) == replace(kubeconfig.load(tmp_path / "api/kubeconfig"), namespace="team", context="research")
    assert kubeconfig.load(path).server == "https://127.0.0.1:6443"
    assert kubeconfig.load(path, "city") == other


def test_a_renewal_that_wrote_only_the_key_is_repeated(tmp_path: Path) -> None:
    files = endpoint_in(tmp_path).tls.ensure()
    files.key.write_bytes(endpoint_in(tmp_path / "other").tls.ensure().key.read_bytes())
    assert is_trusted(endpoint_in(tmp_path).tls.context(), files.ca_pem)


def test_the_console_takes_a_renewed_file_and_outlasts_a_wrong_one(tmp_path: Path) -> None:
    def write(certified: ApiCertificates, keyed: ApiCertificates) -> Path:
        (path := tmp_path / "console.pem").write_bytes(certified.certificate.read_bytes() + keyed.key.read_bytes())
        return path

    first, second = (endpoint_in(tmp_path / name).tls.ensure() for name in "ab")
    console = ConsoleCertificate(write(first, first))
    write(second, first)
    with pytest.raises(ConfigInvalid, match="VEIL_CONSOLE_CERTIFICATE"):
        console.reload()
    assert is_trusted(console.context, first.ca_pem)
    write(second, second)
    console.reload()
    assert is_trusted(console.context, second.ca_pem)
