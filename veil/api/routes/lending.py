"""These routes show and change what this node lends."""

import msgspec
from aiohttp import web

from veil.api.ports import LendingSource
from veil.api.routes.replies import reply
from veil.api.routes.requests import object_in
from veil.client.requests import LENDING_PATH
from veil.errors import InvalidInput
from veil.host.lending.changes import TermsChange


class LendingRoutes:
    """Answers the node's operator."""

    def __init__(self, source: LendingSource) -> None:
        self._source = source

    def add_to(self, router: web.UrlDispatcher) -> None:
        router.add_get(LENDING_PATH, self._show)
        router.add_patch(LENDING_PATH, self._change)

    async def _show(self, request: web.Request) -> web.Response:
        return reply(await self._source.show())

    async def _change(self, request: web.Request) -> web.Response:
        if "dryRun" in request.query:
            raise InvalidInput("dryRun: a change of the terms has no dry run")
        try:
            change = msgspec.convert(await object_in(request), TermsChange)
        except msgspec.ValidationError as error:
            raise InvalidInput(f"this is no change of the terms: {error}", hint="see docs/how-to/lend-a-share.md") from None
        return reply(await self._source.change(change))
