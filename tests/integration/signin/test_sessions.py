"""A node with a real provider: what begins a session, what ends it, and what does not."""

import asyncio
from dataclasses import replace
from pathlib import Path

import pytest
from yarl import URL

from tests.doubles.calls import calls
from tests.oidc.office import WAY_BACK, Office
from tests.oidc.provider import ADA, RunningProvider, agree
from tests.waiting import ENOUGH_S
from veil.api.signin.people import FROM_ADDRESS, SESSION_S, UNRENEWED_S
from veil.api.signin.provider import ANSWER_MAX_BYTES, READ_AGAIN_S, OidcProvider
from veil.api.signin.sign_ins import OUTAGE_DAYS_MAX
from veil.base.settings.groups import OidcSettings
from veil.client import sign_in
from veil.client.kinds import WORKLOADS
from veil.errors import InvalidInput, Refused, Unavailable

DOWN = {"path": "/"}


async def id_token(office: Office) -> str:
    proof = await office.proof()
    grant = {"grant_type": "authorization_code", "code": proof["code"], "code_verifier": proof["verifier"]}
    return (await office.sign_ins.people().provider.tokens({**grant, "redirect_uri": WAY_BACK})).id_token


async def test_a_session_follows_the_provider_through_new_groups_and_keys(office: Office, provider: RunningProvider) -> None:
    token = await office.session()
    assert office.logged() == [(ADA, sign_in.SESSION)]
    for group, key in (("lab", "first"), ("desk", "second")):
        provider.change(groups={"ada": [group]}, key=key)
        await office.later()
        assert set((await office.user(token))["groups"]) == {f"oidc:{group}", "system:authenticated"}
        await office.restart()
    await office.later(SESSION_S)
    with pytest.raises(Refused, match="session has expired"):
        await office.user(token)


@pytest.mark.parametrize(("groups", "why"), [({}, "session has expired"), ({"ada": []}, "cannot list")])
async def test_a_person_who_leaves_loses_a_running_watch(
    office: Office, provider: RunningProvider, groups: dict, why: str
) -> None:
    async with office.client(await office.session()) as client, asyncio.timeout(ENOUGH_S):
        changes = client.watch(WORKLOADS, "default")
        await anext(changes)
        provider.change(groups=groups)
        await office.later()
        assert {change.type async for change in changes} <= {"BOOKMARK"}
        with pytest.raises(Refused, match=why):
            await client.list(WORKLOADS, "default")


async def test_an_outage_signs_nobody_out(office: Office, provider: RunningProvider) -> None:
    tokens = await office.session(), await id_token(office)
    answers = [
        (0, ""),
        (503, ""),
        (200, "<html>"),
        (403, "<html>"),
        (429, '{"error": "busy"}'),
        (400, '{"error": "server_error"}'),
    ]
    answers.append((400, '{"error": "invalid_grant"}' + " " * ANSWER_MAX_BYTES))
    for outage in (*({"path": "/token", "status": status, "body": body} for status, body in answers), DOWN):
        provider.change(outage=outage)
        await office.later()
        assert (await office.user(tokens[0]))["username"] == ADA, outage
    await office.restart()
    await office.later(86400)
    assert [(await office.user(token))["username"] for token in tokens] == [ADA, ADA]
    with pytest.raises(Unavailable, match="the provider does not answer"):
        await office.post(sign_in.DEVICE)

    await office.later(OUTAGE_DAYS_MAX * 86400)
    with pytest.raises(Unavailable, match="OUTAGE_DAYS_MAX"):
        await office.user(tokens[0])
    provider.change(outage=None)
    await office.later()
    assert (await office.user(tokens[0]))["username"] == ADA


async def test_a_node_that_stops_during_a_renewal_keeps_the_new_refresh_token(
    office: Office, monkeypatch: pytest.MonkeyPatch
) -> None:
    token, provider = await office.session(), office.sign_ins.people().provider
    trade = provider.tokens

    async def interrupted(grant: dict[str, str]) -> object:
        given = await trade(grant)
        renewing.cancel()
        await asyncio.sleep(0)
        return given

    monkeypatch.setattr(provider, "tokens", interrupted)
    renewing = asyncio.create_task(office.later())
    await asyncio.wait([renewing])
    assert renewing.cancelled()
    await office.restart()
    await office.later()
    assert (await office.user(token))["username"] == ADA


async def test_a_new_key_counts_and_a_withdrawn_one_does_not(
    office: Office, provider: RunningProvider, monkeypatch: pytest.MonkeyPatch
) -> None:
    old = await id_token(office)
    assert (await office.user(old))["username"] == ADA
    provider.change(key="second")
    office.clock.time_s += READ_AGAIN_S + 1
    readings = calls(monkeypatch, OidcProvider, "_read")
    assert (await office.user(await id_token(office)))["username"] == ADA
    with pytest.raises(Refused, match="not signed with a key of the provider"):
        await office.user(old)
    assert len(readings) == 1


async def test_tokens_are_for_one_issuer_one_client_and_a_time(office: Office, provider: RunningProvider) -> None:
    session, token = await office.session(), await id_token(office)
    for settings, why in (
        (replace(provider.settings, client_id="with-secret"), "audience is not with-secret"),
        (replace(provider.settings, issuer=f"{provider.settings.issuer}/"), "the provider calls itself"),
        (OidcSettings(), "Unauthorized"),
    ):
        await office.restart(settings)
        with pytest.raises((Refused, Unavailable), match=why):
            await office.user(token)
        with pytest.raises(Refused, match="provider has changed"):
            await office.user(session)
    await office.restart(provider.settings)
    office.clock.time_s += 366 * 86400
    with pytest.raises(Refused, match="ID token has expired"):
        await office.user(token)


async def test_a_code_works_once_and_only_for_the_sign_in_that_asked(office: Office) -> None:
    proof = await office.proof()
    await office.post(sign_in.SESSION, **proof)
    for wrong in (proof, await office.proof() | {"verifier": "0" * 64}):
        with pytest.raises(Refused, match="invalid_grant"):
            await office.post(sign_in.SESSION, **wrong)
    offer = await office.post(sign_in.BROWSER, redirectUri=WAY_BACK)
    back = URL(await agree(str(URL(offer["url"]).update_query(nonce="another")), office.oidc))
    with pytest.raises(Refused, match="another sign-in"):
        await office.post(sign_in.SESSION, code=back.query["code"], verifier=offer["verifier"], redirectUri=WAY_BACK)
    with pytest.raises(InvalidInput, match="loopback"):
        await office.post(sign_in.BROWSER, redirectUri=office.server)


async def test_a_client_with_a_secret_and_without_refresh_tokens(office: Office, tmp_path: Path) -> None:
    (tmp_path / "secret").write_text("a secret: +%\n")
    await office.restart(replace(office.oidc, client_id="with-secret", client_secret_file=tmp_path / "secret", scopes=("email",)))
    token = await office.session()
    await office.later(UNRENEWED_S - 1)
    assert (await office.user(token))["username"] == ADA
    await office.later(2)
    with pytest.raises(Refused, match="expired"):
        await office.user(token)


async def test_the_providers_certificate_is_checked(office: Office) -> None:
    await office.restart(replace(office.oidc, authorities=None))
    with pytest.raises(Unavailable, match="certificate verify failed"):
        await office.session()


async def test_strangers_cannot_flood_the_provider(office: Office) -> None:
    offer = await office.post(sign_in.DEVICE)
    for _ in range(int(FROM_ADDRESS.burst) - 1):
        assert (await office.post(sign_in.SESSION, **offer)).keys() == {"waiting"}
    with pytest.raises(Unavailable, match="too many sign-ins"):
        await office.post(sign_in.SESSION, **offer)
    with pytest.raises(InvalidInput, match="MESSAGE_MAX_BYTES"):
        await office.post(sign_in.SESSION, verifier="v" * 33_000)
