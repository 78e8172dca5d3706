"""These routes begin and end a person's session. They need no token."""

import asyncio
import re

from aiohttp import web

from veil.api.access.access_log import PERSON
from veil.api.access.tls import ApiCertificates
from veil.api.routes.replies import reply
from veil.api.routes.requests import message_in
from veil.api.signin.sign_ins import SignIns
from veil.client import sign_in
from veil.errors import Forbidden, InvalidInput
from veil.secrecy.access.users import Unauthenticated

_LOOPBACK = re.compile(r"http://127\.0\.0\.1:[0-9]{1,5}/callback")


class SignInRoutes:
    """Answers `veil login` and `veil logout`."""

    def __init__(self, sign_ins: SignIns) -> None:
        self._sign_ins = sign_ins

    def add_to(self, router: web.UrlDispatcher) -> None:
        """Adds the routes."""
        router.add_get(sign_in.ABOUT, self._about)
        router.add_post(sign_in.BROWSER, self._browser)
        router.add_post(sign_in.DEVICE, self._device)
        router.add_post(sign_in.SESSION, self._begin)
        router.add_delete(sign_in.SESSION, self._end)

    async def _about(self, request: web.Request) -> web.Response:
        issuer = self._sign_ins.people().provider.settings.issuer
        authority = await asyncio.to_thread(ApiCertificates.of(self._sign_ins.directory).ca.read_text)
        return reply({"issuer": issuer, "authority": authority})

    async def _browser(self, request: web.Request) -> web.Response:
        wish = await message_in(request, sign_in.BrowserWish)
        _check_redirect(wish.redirect_uri)
        return reply(await self._sign_ins.people().offer_page(wish.redirect_uri))

    async def _device(self, request: web.Request) -> web.Response:
        return reply(await self._sign_ins.people().offer_code(request.remote or ""))

    async def _begin(self, request: web.Request) -> web.Response:
        proof = await message_in(request, sign_in.SignInProof)
        if not proof.device_code:
            _check_redirect(proof.redirect_uri)
        try:
            result = await self._sign_ins.people().begin(proof, request.remote or "")
        except Forbidden as error:
            raise Unauthenticated(error.message, hint=error.hint) from error
        request[PERSON] = result.user
        return reply(result, 202 if result.waiting else 201)

    async def _end(self, request: web.Request) -> web.Response:
        request[PERSON] = await self._sign_ins.sign_out(request.headers.get("Authorization", "").removeprefix("Bearer "))
        return reply({})


def _check_redirect(redirect_uri: str) -> None:
    if not _LOOPBACK.fullmatch(redirect_uri):
        raise InvalidInput("redirectUri is not on the loopback", hint="use http://127.0.0.1:PORT/callback")
