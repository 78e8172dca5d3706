"""This route answers "would it fit?" for a manifest in YAML or JSON, as `veil apply` takes it."""

from aiohttp import web

from veil.api.access.actions import action_on
from veil.api.access.guard import user_of
from veil.api.fits.questions import FitQuestions, FitRequest
from veil.api.kinds import WORKLOAD
from veil.api.routes.backend import Backend
from veil.api.routes.replies import reply
from veil.api.targets import RequestTarget
from veil.base.types import Obj
from veil.client import fits
from veil.errors import InvalidInput
from veil.model.manifest.schemas import ANCHORED_KINDS, DEFAULT_NAMESPACE
from veil.model.manifest.validation.validate import read
from veil.model.rollout.trial_limits import TRIAL_WAIT_MAX_S


class FitRoutes:
    """Answers people and tools. Controllers have no use for a question, and guests may not write."""

    def __init__(self, backend: Backend) -> None:
        self._backend = backend

    def add_to(self, router: web.UrlDispatcher) -> None:
        """Adds the route if its source is there."""
        if self._backend.sources.trial_terms is not None and not self._backend.caller.controllers:
            router.add_post(fits.PATH, self._ask)

    async def _ask(self, request: web.Request) -> web.Response:
        sources = self._backend.sources
        namespace = request.query.get("namespace") or DEFAULT_NAMESPACE
        assert sources.trial_terms is not None
        timeout_s = _timeout_s(request.query.get("timeoutSeconds", ""))
        left_out = list[str]()
        objects = read(await request.read(), "manifest", kinds=ANCHORED_KINDS, left_out=left_out.append)

        def is_abandoned() -> bool:
            return self._backend.of(request).closing.is_set() or request.transport is None or request.transport.is_closing()

        question = FitRequest(
            objects=[_within(obj, namespace) for obj in objects], timeout_s=timeout_s, is_abandoned=is_abandoned
        )
        for workload_namespace in {obj["metadata"]["namespace"] for obj in question.objects if obj["kind"] in fits.ASKED_KINDS}:
            sources.authorizer.check(
                user_of(request), action_on(RequestTarget(kind=WORKLOAD, namespace=workload_namespace), "create")
            )
        review = await FitQuestions(sources, sources.trial_terms, question).review()
        return reply(review | {"notes": [*left_out, *review["notes"]]})


def _within(obj: Obj, namespace: str) -> Obj:
    return {**obj, "metadata": {"namespace": namespace, **obj["metadata"]}}


def _timeout_s(text: str) -> float:
    """Raises InvalidInput."""
    if not text:
        return fits.TIMEOUT_S
    if not (text.isascii() and text.isdigit() and len(text) < 19 and 0 < int(text) <= TRIAL_WAIT_MAX_S):
        raise InvalidInput(
            f"timeoutSeconds: Invalid value: {text!r}", hint=f"give 1 to TRIAL_WAIT_MAX_S={TRIAL_WAIT_MAX_S:g} seconds"
        )
    return float(text)
