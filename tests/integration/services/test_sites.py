"""Requests from outside to sites, through a real haproxy, to services of this machine."""

import asyncio
import hashlib
import io
import os
import re
import shutil
import signal
import socket
import ssl
import subprocess
from contextlib import ExitStack
from pathlib import Path

import aiohttp
import pytest
from msgspec import structs

from bench.mesh.wires import wires
from tests.doubles.ports import free_port
from tests.integration.held import HELD_DEADLINE_S, held
from tests.integration.services.site_machine import Machine, a_certificate, a_machine
from tests.waiting import ENOUGH_S, until
from veil.errors import ContainerFailed
from veil.host.runtime.machine.programs import search_path
from veil.host.services import proxy
from veil.host.services.carrier import haproxy, outgoing, sites
from veil.host.services.carrier.sites import PROGRAM, Sites
from veil.host.services.state import Certificate, SiteRoute

pytestmark = [
    pytest.mark.runtime,
    pytest.mark.skipif(os.geteuid() != 0, reason="haproxy's worker gives up root's rights"),
    pytest.mark.skipif(shutil.which(PROGRAM, path="/usr/sbin:/usr/bin") is None, reason="apt-get install haproxy"),
]

UNIT = Path(__file__).parents[3] / "packaging" / "systemd" / "veil-node.service"
UPLOAD_BYTES = 32 << 20


async def ask(machine: Machine, host: str, path: str = "/", **more: object) -> tuple[int, dict[str, str]]:
    """By HTTP, without following anybody."""
    headers = {"Host": host, "X-Forwarded-For": "203.0.113.9"}
    async with aiohttp.ClientSession() as client:
        url = f"http://127.0.0.1:{machine.http}{path}"
        async with client.request("POST", url, headers=headers, allow_redirects=False, **more) as answer:  # type: ignore[arg-type]
            is_said = answer.content_type == "application/json"
            return answer.status, await answer.json() if is_said else {**answer.headers, "text": await answer.text()}


async def test_a_site_leads_to_its_service_and_nobody_elses_name_does(machine: Machine, monkeypatch: pytest.MonkeyPatch) -> None:
    proxy_status = await machine.serve(machine.site("shop.test"), machine.site("*.shop.test", thumbprint=""))
    assert (proxy_status.ports, proxy_status.reason) == ((machine.http, machine.https), "")
    body = os.urandom(UPLOAD_BYTES)
    status, said = await ask(machine, f"Shop.test:{machine.http}", "/a/b?c=d", data=io.BytesIO(body))
    assert (status, said["path"], said["body"]) == (200, "/a/b?c=d", hashlib.sha256(body).hexdigest())
    assert (said["X-Forwarded-For"], said["X-Forwarded-Proto"]) == ("127.0.0.1", "http"), "not what the client says"
    assert [(await ask(machine, host))[0] for host in ("www.shop.test", "a.www.shop.test", "other.test")] == [200, 404, 404]
    assert (await ask(machine, "shop.test", "/gone/1"))[0] == 503

    monkeypatch.setattr(outgoing, "HOLD_S", 0.0)
    (service,) = machine.state.services
    machine.state = structs.replace(machine.state, services=(structs.replace(service, workloads=()),))
    status, said = await ask(machine, "shop.test")
    assert (status, said["text"]) == (502, "Nobody answers behind this address for now.\n")

    process = proxy.running(machine.directory)
    assert process is not None
    assert await machine.serve() == proxy.ProxyStatus()
    await asyncio.wait_for(process.wait_gone(), 10)


async def asked(machine: Machine, path: str, *lines: str) -> bytes:
    """The answer to a request whose path and headers are sent as they are."""
    reader, writer = await asyncio.open_connection("127.0.0.1", machine.http)
    writer.write("\r\n".join([f"GET {path} HTTP/1.1", "Host: shop.test", "Connection: close", *lines, "", ""]).encode())
    try:
        return await asyncio.wait_for(reader.read(), 20)
    finally:
        writer.close()


OUT = ("..", ".", "%2e%2e", "%2E.", ".%2e", "%252e%252e", "..;a=b", "..%3b", ".;")
"""Parts of a path by which a service leaves the one that an Ingress opens."""


async def test_a_path_does_not_lead_out_of_what_an_ingress_opens(machine: Machine) -> None:
    await machine.serve(machine.site("shop.test", ways=(SiteRoute("/public", False, "shop/web", 80),)))
    slashes = ("/{}/admin", "%2f{}%2fadmin", "\\{}\\admin", "%5C{}%5cadmin", "/{}")
    for path in (f"/public{form.format(part)}" for part in OUT for form in slashes):
        assert (await asked(machine, path)).startswith(b"HTTP/1.1 400 "), path
    assert (await asked(machine, "/admin")).startswith(b"HTTP/1.1 404 ")
    for path in ("/public/...", "/public/.well-known/a..b", "/public/a.", "/public/100%", "/public/a?to=/../b", "/public/..a/.b"):
        assert (await asked(machine, path)).startswith(b"HTTP/1.1 200 "), path


async def test_headers_that_a_service_could_take_for_others_are_left_out(machine: Machine) -> None:
    await machine.serve(machine.site("shop.test"))
    forged = [
        f"{name}: forged" for name in ("Proxy", "X_Forwarded_For", "X-Real_IP", "x_real-ip", "X-Forwarded-For", "Forwarded")
    ]
    answer = (await asked(machine, "/", *forged, "X-Request-Id: kept", "api_key: kept")).partition(b"\r\n\r\n")[2].decode()
    assert "forged" not in answer
    assert answer.count("kept") == 2


async def test_a_client_is_one_in_all_of_its_ipv6_network(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(haproxy, "CLIENT_CONNECTIONS_MAX", 3)
    with wires() as made, made.add().inside():
        addresses = [f"fd00:0:0:{network}::{number}" for network, number in ((1, 1), (1, 2), (1, 3), (1, 4), (2, 1))]
        for address in addresses:
            subprocess.run(["ip", "address", "add", f"{address}/128", "dev", "lo", "nodad"], check=True)
        async with a_machine(tmp_path) as machine:
            await machine.serve(machine.site("shop.test"))
            outcomes = []
            with ExitStack() as stack:
                for address in addresses:
                    client = stack.enter_context(socket.create_connection(("::1", machine.http), source_address=(address, 0)))
                    try:
                        outcomes.append(await said(client) == b"HTTP/1.1 200")
                    except ConnectionResetError:
                        outcomes.append(False)
    assert outcomes == [True, True, True, False, True]


async def test_haproxy_knows_nothing_of_the_nodes_environment(machine: Machine, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("VEIL_CHAIN_RPC", "https://rpc.example/v3/API-KEY")
    monkeypatch.setenv("HTTPS_PROXY", "http://me:password@proxy.example")
    await machine.serve(machine.site("shop.test"))
    process = proxy.running(machine.directory)
    assert process is not None
    async with asyncio.timeout(ENOUGH_S):
        while not (given := Path(f"/proc/{process.pid}/environ").read_text()):  # it begins anew once its worker is there
            await asyncio.sleep(0.01)
    assert "PATH=" in given
    assert not [word for word in ("API-KEY", "password") if word in given]


async def test_with_a_certificate_clients_are_sent_to_https(machine: Machine) -> None:
    pem = a_certificate("shop.test")
    certificate = Certificate(("shop.test",), pem)
    site = machine.site("shop.test", redirect=True, thumbprint="thumb")
    await machine.serve(site, machine.site("plain.test"), certificates=(certificate,))
    status, said = await ask(machine, "shop.test", "/a?b=c")
    assert (status, said["Location"]) == (308, f"https://shop.test:{machine.https}/a?b=c")
    assert (await ask(machine, "plain.test"))[0] == 200
    status, said = await ask(machine, "shop.test", "/.well-known/acme-challenge/to_K-en")
    assert (status, said["text"]) == (200, "to_K-en.thumb"), "an issuer asks by HTTP"

    context = ssl.create_default_context(cadata=pem[: pem.index("-----BEGIN PRIVATE")])
    async with aiohttp.ClientSession(connector=aiohttp.TCPConnector(ssl=context)) as client:
        url, how = f"https://127.0.0.1:{machine.https}/", {"headers": {"Host": "shop.test"}}
        async with client.get(url, server_hostname="shop.test", **how) as answer:
            said = await answer.json()
        assert (said["X-Forwarded-Proto"], said["X-Forwarded-Port"]) == ("https", str(machine.https))
        with pytest.raises(aiohttp.ClientConnectorError):
            await client.get(url, server_hostname="plain.test", **how)


async def test_connections_outlive_new_rules_and_whoever_wrote_the_old_ones(machine: Machine) -> None:
    await machine.serve(machine.site("shop.test"))
    before = proxy.running(machine.directory)
    async with aiohttp.ClientSession() as client:
        url = f"http://127.0.0.1:{machine.http}/socket"
        async with client.ws_connect(url, headers={"Host": "shop.test"}) as talk:
            old, machine.sites = machine.sites, machine.anew()
            await machine.serve(machine.site("shop.test"), machine.site("new.test"))
            old.close()
            async with asyncio.timeout(ENOUGH_S):
                while (await ask(machine, "new.test"))[0] != 200:
                    await asyncio.sleep(0.05)
            await talk.send_str("you")
            assert (await talk.receive_str(timeout=ENOUGH_S)) == "heard you"
    assert proxy.running(machine.directory) == before


async def said(connection: socket.socket) -> bytes:
    """The begin of the answer. The connection stays open."""
    connection.sendall(b"GET / HTTP/1.1\r\nHost: shop.test\r\n\r\n")
    connection.settimeout(10)
    return await asyncio.to_thread(connection.recv, 12)


async def test_one_client_leaves_connections_to_the_others(machine: Machine, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(haproxy, "CLIENT_CONNECTIONS_MAX", 3)
    await machine.serve(machine.site("shop.test"))
    with ExitStack() as stack:
        for _ in range(3):
            assert await said(stack.enter_context(socket.create_connection(("127.0.0.1", machine.http)))) == b"HTTP/1.1 200"
        with pytest.raises(aiohttp.ClientError):
            await ask(machine, "shop.test")
        with socket.create_connection(("127.0.0.1", machine.http), source_address=("127.0.0.2", 0)) as other:
            assert await said(other) == b"HTTP/1.1 200"
    assert (await ask(machine, "shop.test"))[0] == 200


async def test_a_port_that_another_program_has_is_left_to_it(machine: Machine) -> None:
    with socket.create_server(("127.0.0.1", machine.https)):
        proxy_status = await machine.serve(machine.site("shop.test"))
        assert (proxy_status.ports, proxy_status.reason) == ((machine.http,), "SitePortTaken")
        assert str(machine.https) in proxy_status.message
        assert (await ask(machine, "shop.test"))[0] == 200
    assert (await machine.serve(machine.site("shop.test"))).ports == (machine.http, machine.https)


async def test_a_haproxy_that_listens_late_is_not_taken_for_another_program(
    machine: Machine, monkeypatch: pytest.MonkeyPatch
) -> None:
    until_open = Sites._until_open

    async def too_late(self: Sites, ports: list[int]) -> None:
        await until_open(self, ports)
        raise ContainerFailed("haproxy does not listen")

    with monkeypatch.context() as slow:
        slow.setattr(Sites, "_until_open", too_late)
        assert (await machine.serve(machine.site("shop.test"))).reason == "NotListening"
    proxy_status = await machine.serve(machine.site("other.test"))
    assert (proxy_status.ports, proxy_status.reason) == ((machine.http, machine.https), "")


@pytest.mark.parametrize("step", ["-c", "-W"], ids=["check", "start"])
async def test_a_haproxy_that_is_held_before_it_listens_serves_afterwards(
    machine: Machine, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, step: str
) -> None:
    gate, opened, program = tmp_path / "gate", tmp_path / "opened", shutil.which(PROGRAM, path=search_path())
    gate.write_text(f'#!/bin/sh\nwhile [ "$1" = {step} ] && [ ! -e {opened} ]; do sleep 0.02; done\nexec {program} "$@"\n')
    gate.chmod(0o700)
    monkeypatch.setattr(sites, "PROGRAM", str(gate))
    with monkeypatch.context() as hurried:
        hurried.setattr(sites, "CHECK_S", 1.0)
        assert (await machine.serve(machine.site("shop.test"))).reason == "NotListening"
    opened.touch()

    async def is_mended() -> bool:
        return not (await machine.serve(machine.site("shop.test"))).reason

    await until(is_mended, every_s=0.1)
    assert await is_served(machine, "shop.test")


@pytest.mark.parametrize("has_new_port", [False, True])
async def test_a_haproxy_that_is_held_at_a_reload_gets_the_rules_that_follow(
    machine: Machine, monkeypatch: pytest.MonkeyPatch, has_new_port: bool
) -> None:
    await machine.serve(machine.site("shop.test"))
    process = proxy.running(machine.directory)
    assert process is not None
    await until(lambda: hears_reloads(process.pid))
    if has_new_port:
        machine.http = free_port()
        machine.state = structs.replace(machine.state, site_ports=(machine.http, machine.https))
    with monkeypatch.context() as hurried, held(process.pid):
        hurried.setattr(proxy, "ENDS_S", HELD_DEADLINE_S / proxy.ASKED_MAX)
        assert (await machine.serve(machine.site("late.test"))).reason == "NotListening"
    await until(lambda: is_served(machine, "late.test"), despite=(aiohttp.ClientError,))
    status = await machine.serve(machine.site("shop.test"))
    assert (status.ports, status.reason) == ((machine.http, machine.https), "")
    await until(lambda: is_served(machine, "shop.test"), every_s=0.1, despite=(aiohttp.ClientError,))


def hears_reloads(pid: int) -> bool:
    """True once haproxy's master sleeps in its loop: it ignores the signal while it starts."""
    status = dict(line.split(":", 1) for line in Path(f"/proc/{pid}/status").read_text().splitlines())
    heard = int(status["SigCgt"], 16) & ~int(status["SigBlk"], 16)
    return "sleeping" in status["State"] and bool(heard >> (signal.SIGUSR2 - 1) & 1)


async def is_served(machine: Machine, host: str) -> bool:
    return (await ask(machine, host))[0] == 200


async def test_haproxy_does_with_what_the_service_unit_leaves_it(
    machine: Machine, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    sets = re.findall(r"^CapabilityBoundingSet=(.*)$", UNIT.read_text(), re.M)
    left = ",".join(["-all", *(f"+{name.removeprefix('CAP_').lower()}" for one in sets for name in one.split())])
    bound = tmp_path / "haproxy"
    program = shutil.which(PROGRAM, path=search_path())
    bound.write_text(f'#!/bin/sh\nexec setpriv --no-new-privs --bounding-set={left} {program} "$@"\n')
    bound.chmod(0o755)
    monkeypatch.setattr(shutil, "which", lambda *_, **__: str(bound))
    proxy_status = await machine.serve(machine.site("shop.test"))
    assert (proxy_status.reason, (await ask(machine, "shop.test"))[0]) == ("", 200)


async def test_it_ends_also_while_it_takes_new_rules(machine: Machine) -> None:
    await machine.serve(machine.site("shop.test"))
    process = proxy.running(machine.directory)
    await machine.serve(machine.site("shop.test"), machine.site("new.test"))
    machine.sites.stop()
    assert process is not None
    assert not process.alive()


async def test_without_haproxy_it_says_so(machine: Machine, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(shutil, "which", lambda *_, **__: None)
    assert (await machine.serve(machine.site("shop.test"))).reason == "HaproxyMissing"
