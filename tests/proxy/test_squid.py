"""The tests' proxy is as strict as the tests of closed sites believe."""

import ssl
import threading
from collections.abc import Iterator
from dataclasses import replace
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import httpx
import pytest

from tests.doubles.ports import free_port
from tests.proxy.authority import Authority
from tests.proxy.squid import WHY_NOT, Request, Rules, squid
from tests.waiting import blocking_until

pytestmark = pytest.mark.skipif(bool(WHY_NOT), reason=WHY_NOT)

HOST = "clinic.example"
PUBLIC = Authority("public")
WEBSOCKET = {"Connection": "Upgrade", "Upgrade": "websocket"}


class EchoUpgrade(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        self.send_response(200)
        self.send_header("Asked-For", self.headers.get("Upgrade", "nothing"))
        self.send_header("Content-Length", "0")
        self.end_headers()


@pytest.fixture
def rules(tmp_path: Path) -> Iterator[Rules]:
    """Allow one running server."""
    (tmp_path / "server.pem").write_text(PUBLIC.issue(HOST))
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(tmp_path / "server.pem")
    with ThreadingHTTPServer(("127.0.0.1", 0), EchoUpgrade) as server:
        server.socket = context.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever).start()
        yield Rules(hosts={HOST: "127.0.0.1"}, connect_port=server.server_port)
        server.shutdown()


def get(proxy: str, port: int, *, host: str = HOST, trusted: Authority = PUBLIC) -> httpx.Response:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.load_verify_locations(cadata=trusted.certificate)
    return httpx.get(f"https://{host}:{port}/", headers=WEBSOCKET, proxy=proxy, verify=context, trust_env=False, timeout=60)


def test_it_connects_only_to_its_hosts_and_its_port(tmp_path: Path, rules: Rules) -> None:
    with squid(tmp_path, rules) as proxy:
        assert get(proxy.url, rules.connect_port).headers["Asked-For"] == "websocket"
        with pytest.raises(httpx.ProxyError, match="403"):
            get(proxy.url, free_port())
        with pytest.raises(httpx.ProxyError, match="403"):
            get(proxy.url, rules.connect_port, host="127.0.0.1")


def test_it_asks_for_the_login_also_after_a_restart(tmp_path: Path, rules: Rules) -> None:
    with squid(tmp_path, replace(rules, login=("lab", "p@ss:word"))) as proxy:
        with pytest.raises(httpx.ProxyError, match="407"):
            get(proxy.url.replace("word", "ward"), rules.connect_port)
        proxy.restart()
        assert get(proxy.url, rules.connect_port).status_code == 200
        blocking_until(lambda: Request("127.0.0.1", 200, "CONNECT", f"{HOST}:{rules.connect_port}", "lab") in proxy.access_log())


def test_with_tls_opened_it_passes_no_websocket_and_verifies_the_server(tmp_path: Path, rules: Rules) -> None:
    with squid(tmp_path, replace(rules, opens_tls=PUBLIC)) as proxy:
        assert get(proxy.url, rules.connect_port, trusted=proxy.authority).headers["Asked-For"] == "nothing"
        blocking_until(lambda: "GET" in [request.method for request in proxy.access_log()])
        proxy.rules = replace(rules, opens_tls=Authority("another"))
        proxy.restart()
        assert get(proxy.url, rules.connect_port, trusted=proxy.authority).status_code == 503
