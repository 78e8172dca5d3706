"""Streams pass a real haproxy and a real Squid whole, and a failure names the side that caused it."""

import asyncio
import random
import traceback
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import ExitStack
from dataclasses import replace
from pathlib import Path

import pytest
import trio

from tests.doubles.ports import free_port
from tests.integration.mesh import sites
from tests.integration.services.site_machine import a_certificate
from tests.proxy.squid import WHY_NOT, Rules, Squid, squid
from tests.proxy.tunnel_machine import HOST, PUBLIC, SERVICE, TunnelMachine, talking, tunnel_machine
from tests.waiting import until
from veil.base.outbound.hosts import ANYWHERE
from veil.base.outbound.sessions import Requests
from veil.base.processes.child import PROXY
from veil.cli.founding.machine import ask_chain
from veil.cluster.dialling.dialler import dial, dial_tunnel, is_tunnelled
from veil.cluster.dialling.tunnel import MemberService
from veil.cluster.mesh.addresses import parse_place
from veil.cluster.mesh.meshd import tunnels
from veil.errors import ChainUnavailable, Refused, RequestFailed
from veil.features.web_sites.node.issuing import Order, _new_account, issue

pytestmark = pytest.mark.skipif(bool(WHY_NOT), reason=WHY_NOT)

PASSWORD = "s3cr@t/#€"
DATA = random.Random(1).randbytes(12 << 20)

StartProxy = Callable[..., Squid]


@pytest.fixture
async def clinic(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[TunnelMachine]:
    for name in PROXY:
        monkeypatch.delenv(name, raising=False)
    async with tunnel_machine(tmp_path) as machine:
        yield machine


@pytest.fixture
def start_proxy(tmp_path: Path, clinic: TunnelMachine, monkeypatch: pytest.MonkeyPatch) -> Iterator[StartProxy]:
    """Only the proxy resolves the clinic's name. Its password is written as it is."""
    rules = Rules(hosts={HOST: "127.0.0.1"}, connect_port=clinic.by_name.tunnel_port, login=("lab", PASSWORD))

    def start(password: str = PASSWORD, **changes: object) -> Squid:
        proxy = stack.enter_context(squid(tmp_path / "squid", replace(rules, **changes)))
        monkeypatch.setenv("HTTPS_PROXY", f"lab:{password}@127.0.0.1:{proxy.port}")
        return proxy

    with ExitStack() as stack:
        yield start


@pytest.mark.parametrize("opens_tls", [None, PUBLIC], ids=["plain", "opens TLS"])
async def test_a_stream_is_whole_although_the_proxy_is_killed(
    clinic: TunnelMachine, start_proxy: StartProxy, opens_tls: object
) -> None:
    proxy = start_proxy(opens_tls=opens_tls)
    async with talking(await dial_tunnel(clinic.by_name, SERVICE)) as (reader, writer):
        writer.write(DATA)
        received = b""
        for _ in range(2):
            received += await reader.readexactly(len(DATA) // 3)
            await asyncio.to_thread(proxy.restart)
        received += await reader.readexactly(len(DATA) - len(received))
        assert received == DATA
    await until(lambda: not clinic.connections, 10, every_s=0.01)
    assert {request.method for request in proxy.access_log()} <= {"CONNECT", "POST"}


async def test_the_direct_way_is_preferred(clinic: TunnelMachine) -> None:
    for port, needs_tunnel in ((clinic.service_port, False), (free_port(), True)):
        with await dial(clinic.by_address, SERVICE, port) as connection:
            assert is_tunnelled(connection) == needs_tunnel


@pytest.mark.parametrize(
    ("changes", "reason"),
    [
        ({"password": "s3cr@t-wrong"}, "407 Proxy Authentication Required to CONNECT .*rejects the login"),
        ({"hosts": {"other.example": "127.0.0.1"}}, "403 Forbidden to CONNECT .*its rules do not allow"),
        ({"connect_port": 1}, "403 Forbidden"),
        ({"is_off": True}, "503 Service Unavailable to CONNECT .*the fault is behind it"),
        ({"opens_tls": PUBLIC}, r"503 Service Unavailable \(ERR_SECURE_CONNECT_FAIL\).*does not trust its certificate"),
    ],
)
async def test_the_proxys_answer_is_told_without_its_login(
    clinic: TunnelMachine, start_proxy: StartProxy, changes: dict[str, object], reason: str
) -> None:
    await clinic.lead_to({}, a_certificate(HOST))
    address = clinic.by_name
    if "is_off" in changes:
        address = address._replace(tunnel_port=free_port())
        changes = {"connect_port": address.tunnel_port}
    proxy = start_proxy(**changes)
    with pytest.raises(ConnectionError, match=f"the proxy 127.0.0.1:{proxy.port}.* answers {reason}") as raised:
        await dial_tunnel(address, SERVICE)
    assert ("s3cr" in str(raised.value), raised.value.__cause__) == (False, None)


@pytest.mark.parametrize(
    ("proxy", "reason"),
    [
        ("http://lab:s3cret@127.0.0.1:1", "the proxy 127.0.0.1:1 cannot be reached: port 1 of 127.0.0.1 is refused"),
        ("http://lab:s3cret@127.0.0.1:port", "is not of the form"),
        ("http://lab:s3cret", "is not of the form"),
        ("socks5://lab:s3cret@127.0.0.1:1", "is not of the form"),
    ],
)
async def test_a_faulty_proxy_is_told_without_its_login(
    clinic: TunnelMachine, monkeypatch: pytest.MonkeyPatch, proxy: str, reason: str
) -> None:
    monkeypatch.setenv("HTTPS_PROXY", proxy)
    with pytest.raises(ConnectionError, match=reason) as raised:
        await dial_tunnel(clinic.by_name, SERVICE)
    assert "s3cret" not in str(raised.value)


@pytest.mark.parametrize("written", ["", "http://lab:s3cret"])
async def test_no_error_has_the_login(start_proxy: StartProxy, monkeypatch: pytest.MonkeyPatch, written: str) -> None:
    """The errors of images and of Git reach tenants."""
    start_proxy()
    if written:
        monkeypatch.setenv("HTTPS_PROXY", written)
    with pytest.raises(RequestFailed, match="not of the form" if written else "403") as raised:
        async with Requests(ANYWHERE, connect_s=10, silence_s=10) as requests, requests.request("GET", "https://r.example/"):
            pass
    assert "s3cr" not in "".join(traceback.format_exception(raised.value))

    with pytest.raises(ChainUnavailable) as of_chain:
        await ask_chain("https://rpc.example/", "eth_chainId")
    with pytest.raises(Refused) as of_issuer:
        await issue(Order(directory="https://acme.example/", account=_new_account().account, names=("a.example",)))
    assert "s3cr" not in of_chain.value.message + of_issuer.value.message


async def test_the_mesh_connects_through_a_proxy_that_opens_tls(
    clinic: TunnelMachine, start_proxy: StartProxy, tmp_path: Path
) -> None:
    start_proxy(opens_tls=PUBLIC)
    loop = asyncio.get_running_loop()
    tunnel = f"/dns/{HOST}/tcp/{clinic.by_name.tunnel_port}/https"

    async def scenario() -> None:
        async with sites.sites(tmp_path / "mesh", 3) as (reachable, closed, other):
            place = parse_place(reachable.host.addresses()[0])
            leading = asyncio.run_coroutine_threadsafe(clinic.lead_to({MemberService.MESH: (place.host, place.port)}), loop)
            await trio.to_thread.run_sync(leading.result)
            reachable.registered = closed.registered = {reachable.peer, closed.peer, other.peer}
            await closed.host.dial(reachable.peer, "/ip4/127.0.0.1/tcp/1", tunnel)
            await sites.until(lambda: reachable.host.neighbours() == [closed.peer])
            assert reachable.host.addresses_of(closed.peer) == [], "the tunnel's own address is no proof of the caller's"
            assert await closed.host.probe_address(reachable.peer, tunnel) == str(clinic.by_name)
            assert await closed.host.probe_address(other.peer, tunnel) == ""

    await asyncio.to_thread(sites.play, scenario)
    await until(lambda: not asyncio.all_tasks(tunnels._loop()), every_s=0.01)
