"""These routes show the cluster at a glance, and accept decisions on joiners, and on the programs and results of datasets."""

import asyncio
from collections.abc import Callable
from dataclasses import replace

import msgspec
from aiohttp import web

from veil.api.access.actions import action_of
from veil.api.access.read_only_accounts import ReadOnlyAccount
from veil.api.routes.backend import Backend
from veil.api.routes.replies import reply
from veil.api.routes.requests import object_in
from veil.client.kinds import NODES
from veil.errors import InvalidInput

TEXT_MAX = 500
"""The most characters of one field of an approval."""


class _Review(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """Holds a reviewer's decision."""

    run: str
    release: tuple[str, ...] = ()
    refuse: str = ""
    note: str = ""


class OverviewRoutes:
    """Answers people and tools."""

    def __init__(self, backend: Backend) -> None:
        self._backend = backend
        self._caller = backend.caller
        self._sources = backend.sources

    def add_to(self, router: web.UrlDispatcher) -> None:
        """Adds the routes whose source is there."""
        if self._sources.overview is not None and not self._caller.controllers:
            router.add_get(f"{NODES.prefix}/overview", self._report)
            router.add_post(f"{NODES.prefix}/invitations/{{name}}/approval", self._approve_joiner)
        if self._sources.datasets is not None and not self._caller.controllers:
            router.add_get(f"{NODES.prefix}/datasets", self._list_datasets)
            router.add_post(f"{NODES.prefix}/datasets/{{name}}/approval", self._approve_program)
            router.add_get(f"{NODES.prefix}/datasets/{{name}}/results", self._result_file)
            router.add_post(f"{NODES.prefix}/datasets/{{name}}/results", self._review)
        if self._sources.usage is not None and not self._caller.controllers:
            router.add_get(f"{NODES.prefix}/usage", self._usage)
        if self._sources.exposed_workloads is not None and not self._caller.controllers:
            router.add_get(f"{NODES.prefix}/exposedworkloads", self._list_exposed_workloads)

    async def _list_exposed_workloads(self, request: web.Request) -> web.Response:
        assert self._sources.exposed_workloads is not None
        return reply({"items": self._sources.exposed_workloads()})

    async def _usage(self, request: web.Request) -> web.Response:
        assert self._sources.usage is not None
        return reply(await self._sources.usage.report(request.query.get("since", "30d"), request.query.get("until", "0s")))

    async def _report(self, request: web.Request) -> web.Response:
        assert self._sources.overview is not None
        withheld = {"decisions": None, "approvesHere": False} if isinstance(self._caller, ReadOnlyAccount) else {}
        return reply(await self._sources.overview.report() | withheld)

    async def _approve_joiner(self, request: web.Request) -> web.Response:
        assert self._sources.overview is not None
        (words,) = await _texts(request, "words")
        return reply(await self._sources.overview.approve(request.match_info["name"], words))

    async def _list_datasets(self, request: web.Request) -> web.Response:
        assert self._sources.datasets is not None
        return reply(await asyncio.to_thread(self._sources.datasets.listed))

    async def _approve_program(self, request: web.Request) -> web.Response:
        assert self._sources.datasets is not None
        (program, note) = await _texts(request, "request", "note")
        name = request.match_info["name"]
        by = self._backend.of(request).caller.username
        return reply(await asyncio.to_thread(self._sources.datasets.approve, name, program, by=by, note=note))

    async def _result_file(self, request: web.Request) -> web.Response:
        assert self._sources.datasets is not None
        asked = (request.match_info["name"], request.query.get("run", ""), request.query.get("file", ""))
        return reply(await asyncio.to_thread(self._sources.datasets.result_file, *asked, may=self._may_on_dataset(request)))

    async def _review(self, request: web.Request) -> web.Response:
        assert self._sources.datasets is not None
        if "dryRun" in request.query:
            raise InvalidInput("dryRun: reviews have no dry run")
        try:
            review = msgspec.convert(await object_in(request), _Review)
        except msgspec.ValidationError as error:
            raise InvalidInput(f"a review has run, and release or refuse, and note: {error}") from error
        decided = await asyncio.to_thread(
            self._sources.datasets.review,
            request.match_info["name"],
            review.run,
            release=review.release,
            refusal=review.refuse,
            by=self._backend.of(request).caller.username,
            note=review.note,
            may=self._may_on_dataset(request),
        )
        return reply(decided)

    def _may_on_dataset(self, request: web.Request) -> Callable[[str], bool]:
        """Returns whether the caller may make the same request for another dataset."""
        caller = self._backend.of(request).caller
        action = action_of(request)
        return lambda name: caller.may(replace(action, name=name))


async def _texts(request: web.Request, *names: str) -> list[str]:
    """Returns these fields of an approval. Raises InvalidInput."""
    if "dryRun" in request.query:
        raise InvalidInput("dryRun: approvals have no dry run")
    for name, value in (body := await object_in(request)).items():
        if name not in names:
            raise InvalidInput(f"an approval has only {' and '.join(names)}")
        if not isinstance(value, str) or len(value) > TEXT_MAX:
            raise InvalidInput(f"{name}: must be a text of at most TEXT_MAX={TEXT_MAX} characters")
    return [body.get(name, "") for name in names]
