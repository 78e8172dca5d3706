"""The console asks the API with each visitor's own token."""

import ssl
from collections.abc import AsyncIterator

import aiohttp
import pytest

from tests.oidc.office import Office
from veil.client.sign_in import TokenWish

SECRETS = "/api/v1/namespaces/default/secrets"


@pytest.fixture
async def browser(office: Office) -> AsyncIterator[aiohttp.ClientSession]:
    connector = aiohttp.TCPConnector(ssl=ssl.create_default_context(cadata=office.authority))
    async with aiohttp.ClientSession(await office.console.open(), connector=connector) as session:
        yield session


async def test_visitors_share_no_permission(office: Office, browser: aiohttp.ClientSession) -> None:
    async def enter(token: str) -> dict[str, str]:
        answer = await browser.post("/session", json={"token": token})
        return {"Cookie": answer.headers["Set-Cookie"].partition(";")[0], "X-Veil-Key": (await answer.json())["key"]}

    async def status(headers: dict[str, str], path: str = SECRETS) -> int:
        async with browser.get(path, headers=headers) as answer:
            return answer.status

    token, record = await office.sign_ins.tokens.for_program(TokenWish("view", "default", 60), "local")
    own, viewer = await enter(office.endpoint.token().reveal().decode()), await enter(token)
    assert [await status(one) for one in (own, viewer, viewer | {"Authorization": "none"}, own)] == [200, 403, 403, 200]
    assert [(await (await browser.get("/about", headers=one)).json())["user"] for one in (own, viewer)] == ["", record.user.name]
    await office.sign_ins.tokens.revoke(record)
    assert [await status(viewer), await status(viewer, "/about")] == [401, 401]
    async with browser.post("/session", json={"token": token}) as refused:
        assert refused.status == 403
