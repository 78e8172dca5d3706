"""The tunnel's port leads to its machine's services alone, limits each address, and is shared with web sites."""

import asyncio
import socket
import ssl
import subprocess
import time
from collections.abc import AsyncIterator
from contextlib import closing
from pathlib import Path
from unittest.mock import AsyncMock

import aiohttp
import pytest

from tests.doubles.ports import free_port
from tests.integration.services.site_machine import a_certificate
from tests.proxy.tunnel_machine import HOST, PUBLIC, SERVICE, TunnelMachine, shorten, talking, tunnel_machine
from tests.waiting import until
from veil.base.identity import Identity
from veil.cli.node_backup.old_machine import still_runs
from veil.cluster.dialling import tunnel_client
from veil.cluster.dialling.dialler import dial_tunnel
from veil.cluster.dialling.tunnel import PATH, MemberService, is_from_tunnel
from veil.host.services.carrier import haproxy, tunnel
from veil.host.services.encryption import server_context
from veil.host.services.state import Certificate


@pytest.fixture
async def clinic(tmp_path: Path) -> AsyncIterator[TunnelMachine]:
    async with tunnel_machine(tmp_path) as machine:
        yield machine


async def post(clinic: TunnelMachine, path: str, data: bytes = b"", *, source: str = "127.0.0.1") -> tuple[int, bytes]:
    """Sends one request, which lies about its address."""
    connector = aiohttp.TCPConnector(ssl=False, local_addr=(source, 0))
    url = f"https://{clinic.by_address}{PATH}{path}"
    headers = {"X-Real-IP": "192.0.2.1"}
    async with aiohttp.ClientSession(connector=connector) as session, session.post(url, data=data, headers=headers) as answer:
        return answer.status, await answer.read()


async def token_of(clinic: TunnelMachine, source: str = "127.0.0.1") -> str:
    return (await post(clinic, SERVICE, source=source))[1].decode()


async def test_it_leads_nowhere_else(clinic: TunnelMachine) -> None:
    for path in (str(clinic.service_port), f"127.0.0.1:{clinic.service_port}", "mesh", "", "x/up/0", "x/down/-1"):
        assert (await post(clinic, path))[0] in (404, 410, 503), path
    assert not clinic.connections
    with pytest.raises(ConnectionRefusedError, match="does not run behind it"):
        await dial_tunnel(clinic.by_address, MemberService.MESH)


async def test_a_name_does_not_lead_to_the_dialling_machine(clinic: TunnelMachine) -> None:
    with pytest.raises(ConnectionError, match="no address of another machine"):
        await dial_tunnel(clinic.by_address._replace(host="localhost"), SERVICE)


async def test_a_service_tells_callers_apart(clinic: TunnelMachine) -> None:
    seen = []
    for source in ("127.0.0.2", "127.0.0.2", "127.0.0.3"):
        seen.append((await post(clinic, f"{await token_of(clinic, source)}/down/0"))[1].decode().strip())
    assert seen[0] == seen[1] != seen[2]
    assert all(map(is_from_tunnel, seen))


@pytest.mark.parametrize(("limit", "other"), [("ADDRESS_STREAMS_MAX", 200), ("STREAMS_MAX", 429)])
async def test_streams_are_bounded(clinic: TunnelMachine, monkeypatch: pytest.MonkeyPatch, limit: str, other: int) -> None:
    monkeypatch.setattr(tunnel, limit, 1)
    token = await token_of(clinic)
    assert [(await post(clinic, SERVICE, source=source))[0] for source in ("127.0.0.1", "127.0.0.2")] == [429, other]
    await post(clinic, f"{token}/end")
    assert (await post(clinic, SERVICE))[0] == 200


async def test_a_full_tunnel_ends_streams_that_are_only_held(clinic: TunnelMachine, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(tunnel, "STREAMS_MAX", 1)
    monkeypatch.setattr(tunnel, "UNCONFIRMED_S", 0.0)
    held = await token_of(clinic)
    await post(clinic, f"{held}/down/0")
    assert [(await post(clinic, path))[0] for path in (SERVICE, f"{held}/down/0")] == [200, 410]


async def test_http2_gives_an_address_no_more_open_requests(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(haproxy, "CLIENT_CONNECTIONS_MAX", 3)
    shorten(monkeypatch, poll_s=2.0)
    async with tunnel_machine(tmp_path) as clinic:
        await clinic.machine.serve(clinic.machine.site("shop.example"))
        token = await token_of(clinic)
        _, first_line = await post(clinic, f"{token}/down/0")
        urls = [f"https://{clinic.by_address}{PATH}{token}/down/{len(first_line)}"] * 8
        options = ["-sk", "--http2", "--parallel", "--noproxy", "*", "-XPOST", "-w", "%{stderr}%{http_version} %{http_code}\n"]
        curl = await asyncio.to_thread(subprocess.run, ["curl", *options, *urls], capture_output=True, text=True)
    assert (curl.stderr.count("2 200\n"), curl.stderr.count("2 429\n")) == (3, 5)


@pytest.mark.parametrize("step", [0, 1])
async def test_a_lying_tunnel_keeps_no_stream_and_no_caller_busy(
    step: int, clinic: TunnelMachine, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(
        tunnel._Stream, "take", take := AsyncMock(side_effect=lambda offset, _: offset + step * (take.call_count > 1))
    )
    monkeypatch.setattr(tunnel._Stream, "give", give := AsyncMock(return_value=b"x" * step))
    shorten(monkeypatch, linger_s=0.3)
    began_s = time.monotonic()
    with await dial_tunnel(clinic.by_address, SERVICE) as connection:
        connection.send(b"introduction")
    await until(lambda: not tunnel_client._streams, every_s=0.05)
    assert take.call_count + give.call_count <= 4 + 2 * (time.monotonic() - began_s) / tunnel_client.IDLE_PAUSE_S


async def test_one_address_sends_a_bounded_number_of_requests(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(haproxy, "TUNNEL_REQUESTS_PER_S", 1)
    async with tunnel_machine(tmp_path) as clinic:
        answers = await asyncio.gather(*(post(clinic, "x/end") for _ in range(20)))
        assert 429 in [status for status, _ in answers]
        assert (await post(clinic, "x/end", source="127.0.0.2"))[0] == 410


async def test_a_repeated_request_changes_nothing(clinic: TunnelMachine) -> None:
    token = await token_of(clinic)
    _, first_line = await post(clinic, f"{token}/down/0")
    sent = [(0, b"ab"), (0, b"ab"), (1, b"bc"), (9, b"gap")]
    assert [(await post(clinic, f"{token}/up/{offset}", data))[1] for offset, data in sent] == [b"2", b"2", b"3", b"3"]
    assert (await post(clinic, f"{token}/down/0"))[1] == first_line
    echoed = b""
    while len(echoed) < 3:
        echoed += (await post(clinic, f"{token}/down/{len(first_line + echoed)}"))[1]
    assert (echoed, (await post(clinic, f"{token}/down/0"))[0]) == (b"abc", 410)


async def test_repeated_polls_do_not_keep_a_strangers_stream(clinic: TunnelMachine, monkeypatch: pytest.MonkeyPatch) -> None:
    async def is_gone() -> bool:
        return (await post(clinic, f"{token}/down/0"))[0] == 410

    shorten(monkeypatch, abandoned_s=1.0)
    token = await token_of(clinic)
    await until(is_gone, every_s=0.05)


async def test_the_last_bytes_arrive_before_the_end(clinic: TunnelMachine) -> None:
    async with talking(await dial_tunnel(clinic.by_address, SERVICE)) as (reader, writer):
        writer.write(b"bye")
        assert await reader.read() == b"bye"


@pytest.mark.parametrize("slow_end", ["service", "caller"])
async def test_an_end_that_does_not_read_slows_the_other_and_loses_nothing(
    clinic: TunnelMachine, monkeypatch: pytest.MonkeyPatch, slow_end: str
) -> None:
    shorten(monkeypatch, poll_s=0.05)
    monkeypatch.setattr(tunnel_client, "IDLE_PAUSE_S", 0.05)
    requests = []
    post_once = tunnel_client._TunnelStream._post_once

    async def counted(self: tunnel_client._TunnelStream, path: str, data: bytes) -> bytes:
        requests.append(path)
        return await post_once(self, path, data)

    monkeypatch.setattr(tunnel_client._TunnelStream, "_post_once", counted)
    data = b"".join(number.to_bytes(4) * 1024 for number in range(16 << 10))
    if slow_end == "service":
        clinic.may_read.clear()
    async with talking(await dial_tunnel(clinic.by_address, SERVICE)) as (reader, writer):
        writer.write(data)
        await until(lambda: any(requests.count(path) > 3 for path in requests[-4:] if path.startswith("up")), every_s=0.02)
        assert writer.transport.get_write_buffer_size() > 0
        clinic.may_read.set()
        assert await reader.readexactly(len(data)) == data


async def test_no_wildcard_replaces_the_tunnels_certificate(clinic: TunnelMachine, tmp_path: Path) -> None:
    files = ["-keyout", tmp_path / "key", "-out", tmp_path / "crt"]
    subprocess.run(["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", f"/CN={HOST}", *files], check=True)
    await clinic.lead_to({}, (tmp_path / "crt").read_text() + (tmp_path / "key").read_text())
    wildcard = Certificate(("*.example",), a_certificate("*.example"))
    await clinic.machine.serve(clinic.machine.site("*.example"), certificates=(wildcard,))
    shown = []
    for name in (HOST, "shop.example"):
        tls = {"ssl": tunnel_client._unchecked_tls(), "server_hostname": name}
        _, writer = await asyncio.open_connection("127.0.0.1", clinic.machine.https, **tls)
        shown.append(ssl.DER_cert_to_PEM_cert(writer.get_extra_info("ssl_object").getpeercert(binary_form=True)))
        writer.transport.abort()
    assert (shown[0] == (tmp_path / "crt").read_text(), shown[1] in wildcard.pem) == (True, True)


async def test_a_restore_finds_the_old_machine_behind_its_tunnel(clinic: TunnelMachine) -> None:
    node = Identity.generate()
    with closing(await asyncio.start_server(clinic.echo, "127.0.0.1", port := free_port(), ssl=server_context(node))):
        await clinic.lead_to({MemberService.MESH: ("127.0.0.1", clinic.service_port), SERVICE: ("127.0.0.1", port)})
        settings = {"VEIL_LIBP2P_ANNOUNCE": f"/ip4/127.0.0.1/tcp/1,/ip4/127.0.0.1/tcp/{clinic.machine.https}/https"}
        assert [await still_runs(settings, peer) for peer in (node.peer_id, Identity.generate().peer_id)] == [True, False]


async def test_a_web_site_comes_and_goes_at_the_same_port(clinic: TunnelMachine) -> None:
    machine = clinic.machine
    trust = ssl.create_default_context(cadata=PUBLIC.certificate)
    trust.verify_flags &= ~ssl.VERIFY_X509_STRICT

    async def visit(host: str) -> bytes:
        connection = socket.create_connection(("127.0.0.1", machine.https))
        reader, writer = await asyncio.open_connection(sock=connection, ssl=trust, server_hostname=host)
        writer.write(f"GET /cart HTTP/1.0\r\nHost: {host}\r\n\r\n".encode())
        answer = await reader.read()
        writer.close()
        return answer

    async with talking(await dial_tunnel(clinic.by_address, SERVICE)) as (reader, writer):
        certificate = Certificate(("shop.example",), PUBLIC.issue("shop.example"))
        untrusted = Certificate(("clinic.example",), a_certificate("clinic.example"))
        status = await machine.serve(machine.site("shop.example"), certificates=(certificate, untrusted))
        assert (status.ports, status.reason) == ((machine.http, machine.https), "")
        assert b'"path": "/cart"' in await visit("shop.example")
        assert b" 404 " in await visit("clinic.example")
        async with talking(await dial_tunnel(clinic.by_address, SERVICE)):
            assert (await machine.serve()).ports == (machine.https,)
        writer.write(b"still here\n")
        assert await reader.readline() == b"still here\n"
