"""Other pages get nothing of the console: those of other sites, of other ports of this machine, of names that lead here."""

import aiohttp
import pytest

from tests.doubles.api import FakeNode, a_workload
from tests.unit.api.console.tab import Tab
from veil.api.console.guards import KEY_HEADER
from veil.api.console.live import PROTOCOL
from veil.api.console.server import Console
from veil.client.blocking import unix_config
from veil.client.kinds import WORKLOADS

LIST = WORKLOADS.path("default")


async def test_a_session_has_two_halves(tab: Tab, console: Console) -> None:
    assert (await tab.ask(LIST)).status == 200
    assert (await tab.ask(LIST, **{KEY_HEADER: ""})).status == 401, "the cookie alone, as other ports of this machine are sent it"
    async with Tab(tab.address) as other:
        other.key = tab.key
        assert (await other.ask(LIST)).status == 401, "the key alone"
        assert (await other.sign_in("nonsense")).status == 401
    assert (await tab.ask("/session", "DELETE")).status == 200
    assert (await tab.ask(LIST)).status == 401


@pytest.mark.parametrize(
    "headers",
    [
        {"Sec_Fetch_Site": "cross-site"},
        {"Sec_Fetch_Site": "same-site"},  # another port of this machine
        {"Sec_Fetch_Site": "none"},  # an address that somebody was led to
        {"Sec_Fetch_Site": "", "Origin": "http://127.0.0.1:8080"},
        {"Sec_Fetch_Site": "", "Origin": "null"},
        {"Sec_Fetch_Dest": "iframe"},
    ],
)
async def test_other_origins_read_and_write_nothing(
    tab: Tab, served: FakeNode, console: Console, headers: dict[str, str]
) -> None:
    assert (await tab.ask(LIST, **headers)).status == 403
    assert (await tab.ask(LIST, "POST", body=a_workload(), **headers)).status == 403
    assert (await tab.sign_in(console.ticket(unix_config(served.socket)), **headers)).status == 403
    assert served.writer.applied == []


@pytest.mark.parametrize("origin", ["http://127.0.0.1:1", ""])
async def test_sockets_are_for_the_own_origin(tab: Tab, origin: str) -> None:
    with pytest.raises(aiohttp.WSServerHandshakeError) as caught:
        await tab.connect("/live", PROTOCOL, Origin=origin, Sec_Fetch_Site="")
    assert caught.value.status == 403


async def test_names_that_lead_here_are_no_names_of_the_console(tab: Tab) -> None:
    port = tab.origin.rpartition(":")[2]
    for host, code in ((f"localhost:{port}", 200), (f"rebound.example:{port}", 421), ("127.0.0.1:1", 421), ("127.0.0.1", 421)):
        assert (await tab.ask(LIST, Host=host)).status == code
        assert (await tab.ask("/", Host=host)).status == code


async def test_pages_are_opened_by_people_and_loaded_by_nobody_else(tab: Tab) -> None:
    led = {"Sec_Fetch_Site": "cross-site", "Sec_Fetch_Mode": "navigate", "Sec_Fetch_Dest": "document", KEY_HEADER: ""}
    page = await tab.ask("/", **led)
    assert (page.status, page.content_type) == (200, "text/html")
    policy = page.headers["Content-Security-Policy"]
    assert "unsafe" not in policy
    assert {"default-src 'none'", "frame-ancestors 'none'", "trusted-types 'none'"} <= set(policy.split("; "))
    assert (await tab.ask("/", **led | {"Sec_Fetch_Dest": "iframe"})).status == 403
    assert (await tab.ask("/console.css", Sec_Fetch_Site="cross-site", Sec_Fetch_Mode="no-cors")).status == 403
    for path in ("/../server.py", "/%2e%2e/server.py", "/vendor/", "/nothing.js"):
        assert (await tab.ask(path)).status == 404


async def test_every_answer_says_how_it_may_be_used(tab: Tab) -> None:
    for path in (LIST, "/about", "/nothing"):
        headers = (await tab.ask(path)).headers
        assert headers["Content-Security-Policy"] == "default-src 'none'; frame-ancestors 'none'; sandbox"
        assert (headers["X-Content-Type-Options"], headers["Cross-Origin-Resource-Policy"]) == ("nosniff", "same-origin")
