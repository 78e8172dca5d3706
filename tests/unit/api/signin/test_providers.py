"""Sign-in works with each provider's habits, and a deleted person is out within five minutes."""

import asyncio
import json
from collections.abc import AsyncIterator
from dataclasses import replace
from pathlib import Path
from unittest.mock import AsyncMock

import pytest
from aiohttp import web
from yarl import URL

from tests.doubles.clocks import HandClock
from tests.unit.api.signin.providers import SECRET, Dex, Entra, Form, Google, HeaderOnly, Okta, Standard, refusal
from tests.waiting import ENOUGH_S
from veil.api.access.tls import ensure_certificates, server_context
from veil.api.signin.people import CONFIRM_S
from veil.api.signin.provider import ANSWER_S
from veil.api.signin.sign_ins import UPKEEP_S, SignIns
from veil.base.settings.groups import OidcSettings
from veil.base.types import SystemClock, SystemRandom
from veil.client.sign_in import PENDING, SignInProof, SignInResult
from veil.errors import Forbidden, Unavailable
from veil.secrecy.access.users import Unauthenticated

WAY_BACK = "http://127.0.0.1:1/callback"


class Node:
    def __init__(self, provider: Standard, settings: OidcSettings, directory: Path) -> None:
        self.provider, self.settings, self.directory = provider, settings, directory
        self.restart()

    def restart(self, **settings: str) -> None:
        self.sign_ins = SignIns(replace(self.settings, **settings), self.directory, self.provider.clock, SystemRandom())

    async def by_browser(self) -> SignInResult:
        self.provider.clock.time_s += 1
        offer = await self.sign_ins.people().offer_page(WAY_BACK)
        self.provider.visit(URL(offer.url).query)
        return await self.sign_ins.people().begin(SignInProof(offer.verifier, "code", WAY_BACK), "")

    async def by_device(self) -> SignInResult:
        offer = await self.sign_ins.people().offer_code("")
        assert offer.url == self.provider.issuer
        proof = SignInProof(offer.verifier, device_code=offer.device_code)
        assert (await self.sign_ins.people().begin(proof, "")).waiting == PENDING
        self.provider.is_code_confirmed = True
        return await self.sign_ins.people().begin(proof, "")

    async def wait(self, *, minutes: int) -> None:
        for _ in range(int(minutes * 60 / UPKEEP_S)):
            self.provider.clock.time_s += UPKEEP_S
            await self.sign_ins.keep_up()

    def state(self, session: SignInResult) -> str:
        try:
            self.sign_ins.credential(session.token)
        except Unauthenticated:
            return "ended"
        except Unavailable:
            return "suspended"
        return "works"


@pytest.fixture
async def node(request: pytest.FixtureRequest, tmp_path: Path) -> AsyncIterator[Node]:
    provider, files = request.param(HandClock()), ensure_certificates(tmp_path / "tls", ["127.0.0.1"], SystemClock())
    runner = web.ServerRunner(web.Server(provider.answer))
    await runner.setup()
    await web.TCPSite(runner, "127.0.0.1", 0, ssl_context=server_context(files)).start()
    provider.issuer = f"https://127.0.0.1:{runner.addresses[0][1]}"
    (tmp_path / "secret").write_text(SECRET)
    settings = OidcSettings(
        issuer=provider.issuer, client_id="veil", client_secret_file=tmp_path / "secret", authorities=files.ca
    )
    yield Node(provider, settings, tmp_path)
    await runner.cleanup()


def at(*providers: type[Standard]) -> pytest.MarkDecorator:
    return pytest.mark.parametrize("node", providers, indirect=True)


@pytest.mark.long(in_ci=True)
@at(Standard, HeaderOnly, Dex, Okta, Entra, Google)
@pytest.mark.parametrize("sign_in", [Node.by_browser, Node.by_device])
async def test_a_person_signs_in_stays_and_is_out_five_minutes_after_the_deletion(node: Node, sign_in) -> None:
    watch = node.sign_ins.credential((session := await sign_in(node)).token)
    await node.wait(minutes=8)
    assert node.state(session) == "works"
    node.provider.deleted.add("ada")
    await node.wait(minutes=5)
    assert not watch.is_valid()
    node.restart()
    assert node.state(session) != "works"


def test_the_five_minutes_cover_the_loops_pause_and_a_slow_answer() -> None:
    assert CONFIRM_S + UPKEEP_S + ANSWER_S <= 300


@pytest.mark.long(in_ci=True)
@at(Standard)
async def test_a_renewal_that_hangs_delays_no_other_person(node: Node) -> None:
    sessions = []
    for node.provider.subject in ("ada", "bob"):
        sessions.append(await node.by_browser())
    both_asked = asyncio.Barrier(2)

    async def trade(_: Form) -> web.Response:
        await asyncio.wait_for(both_asked.wait(), min(ENOUGH_S, ANSWER_S / 2))
        return refusal("invalid_grant")

    node.provider.trade = trade
    await node.wait(minutes=4)
    assert [node.state(session) for session in sessions] == ["ended", "ended"]


@pytest.mark.long(in_ci=True)
@at(Dex)
@pytest.mark.parametrize(
    ("body", "state"),
    [('{"error": "invalid_request"}', "suspended"), ("<html>", "suspended"), ('{"error": "server_error"}', "works")],
)
async def test_a_session_goes_on_after_the_provider_has_failed(node: Node, body: str, state: str) -> None:
    session = await node.by_browser()
    node.provider.trade = AsyncMock(side_effect=lambda _: web.Response(status=500, text=body))
    await node.wait(minutes=6)
    assert node.state(session) == state
    del node.provider.trade
    await node.wait(minutes=1)
    assert node.state(session) == "works"


@at(Dex)
async def test_a_renewal_that_hangs_suspends_its_session(node: Node, monkeypatch: pytest.MonkeyPatch) -> None:
    session, is_over = await node.by_browser(), asyncio.Event()

    async def trade(_: Form) -> web.Response:
        await is_over.wait()
        return web.Response()

    node.provider.trade, renewals = trade, node.sign_ins.people().renewals
    monkeypatch.setattr("veil.api.signin.provider.Deadline", lambda _: asyncio.timeout(0.1))
    await renewals.renew(*renewals.sessions())
    is_over.set()
    assert node.state(session) == "suspended"


@pytest.mark.long(in_ci=True)
@at(Dex)
async def test_a_visit_to_the_console_leaves_the_persons_other_sessions_alone(node: Node) -> None:
    *earlier, console = [await node.by_browser() for _ in range(3)]
    await node.sign_ins.sign_out(console.token)
    node.restart()
    await node.wait(minutes=10)
    assert [node.state(session) for session in (*earlier, console)] == ["works", "works", "ended"]
    node.provider.deleted.add("ada")
    await node.wait(minutes=5)
    assert [node.state(session) for session in earlier] == ["suspended", "suspended"]


@pytest.mark.long(in_ci=True)
@at(Dex)
@pytest.mark.parametrize(("signs_in", "minutes", "state"), [("ada", 4, "works"), ("ada", 5, "ended"), ("bob", 4, "ended")])
async def test_a_displaced_session_waits_a_minute_for_its_person(node: Node, signs_in: str, minutes: int, state: str) -> None:
    """Dex displaces the token when the person confirms a device code, some seconds before the node gets the new one."""
    session = await node.by_browser()
    node.provider.refresh_tokens.clear()
    await node.wait(minutes=minutes)
    assert node.state(session) != "works"
    node.provider.subject = signs_in
    await node.by_device()
    await node.wait(minutes=1)
    assert node.state(session) == state


@pytest.mark.long(in_ci=True)
@at(Standard)
async def test_a_new_sign_in_revives_no_session_that_the_provider_has_revoked(node: Node) -> None:
    stolen = await node.by_browser()
    node.provider.refresh_tokens.clear()
    own = await node.by_browser()
    await node.wait(minutes=5)
    assert [node.state(stolen), node.state(own)] == ["ended", "works"]


@pytest.mark.long(in_ci=True)
@at(Dex)
async def test_sessions_that_0_8_0_has_stored_go_on(node: Node) -> None:
    sessions = [await node.by_browser(), await node.by_browser()]
    for record, token in zip(node.sign_ins.tokens.valid(), ("displaced", *node.provider.refresh_tokens), strict=True):
        path = node.directory / "tokens" / f"{record.name}.json"
        stored = {"issuer": node.provider.issuer, "client_id": "veil", "subject": "ada", "confirmed_s": record.created_s}
        path.write_text(json.dumps(json.loads(path.read_text()) | {"session": stored | {"refresh_token": token}}))
    node.restart()
    for _ in range(9):
        assert [node.state(session) for session in sessions] == ["works", "works"]
        await node.wait(minutes=1)


@pytest.mark.long(in_ci=True)
@at(Okta)
async def test_the_node_remembers_where_the_secret_goes_and_reports_a_wrong_one(node: Node) -> None:
    await node.by_browser()
    await node.wait(minutes=5)
    assert node.provider.refused_clients == 1
    node.settings.client_secret_file.write_text("wrong")
    node.restart()
    with pytest.raises(Forbidden, match="invalid_client"):
        await node.by_browser()


@pytest.mark.long(in_ci=True)
@at(Entra)
async def test_a_person_with_too_many_groups_is_told(node: Node) -> None:
    assert (await node.by_browser()).warnings == ()
    node.provider.claims = {"_claim_names": {"groups": "src1"}}
    (warning,) = (await node.by_browser()).warnings
    assert "too many groups" in warning


@at(Standard)
async def test_the_operator_can_decide_on_the_page_for_consent(node: Node) -> None:
    node.restart(prompt="off")
    (warning,) = (await node.by_browser()).warnings
    assert "VEIL_OIDC_PROMPT=consent" in warning
    node.provider.offers = dict
    node.restart(prompt="consent")
    await node.wait(minutes=1)
    assert (await node.by_browser()).warnings == ()
