"""Answers get their form here: JSON, errors as Status documents, remarks as warnings. Each answer is timed."""

import time
from collections.abc import Mapping
from typing import Any

import msgspec
from aiohttp import web
from aiohttp.typedefs import Handler

from veil.api.routes.requests import API_BODY_MAX_BYTES
from veil.api.status import Rejected, code_and_reason, status_of
from veil.api.targets import RequestTarget
from veil.base.monitoring import metrics
from veil.client.answers import warning_header
from veil.cluster.channel.remarks import remarks_heard
from veil.errors import ManifestInvalid, VeilError

TARGET = web.RequestKey("target", RequestTarget)
SUCCESS = {"kind": "Status", "apiVersion": "v1", "metadata": {}, "status": "Success"}
_VERBS = {"GET": "get", "POST": "create", "PUT": "update", "PATCH": "patch", "DELETE": "delete"}


def reply(body: Any, code: int = 200, headers: Mapping[str, str] | None = None) -> web.Response:
    """Returns a response with ``body`` as JSON."""
    data = body if isinstance(body, bytes) else msgspec.json.encode(body)
    return web.Response(body=data, status=code, content_type="application/json", headers=headers)


def not_allowed() -> Rejected:
    """Returns the error for a method that a resource does not have."""
    return Rejected(405, "MethodNotAllowed", "the server does not allow this method on the requested resource")


@web.middleware
async def as_status(request: web.Request, handler: Handler) -> web.StreamResponse:
    """Turns Veil's errors, and those of the HTTP library, into Status documents."""
    try:
        return await handler(request)
    except VeilError as error:
        return _failure(request, error)
    except web.HTTPRequestEntityTooLarge:
        limit = f"API_BODY_MAX_BYTES={API_BODY_MAX_BYTES}"
        return _failure(request, Rejected(413, "RequestEntityTooLarge", f"the body is over {limit}"))
    except web.HTTPNotFound:
        return _failure(request, Rejected(404, "NotFound", "the server could not find the requested resource"))
    except web.HTTPMethodNotAllowed:
        return _failure(request, Rejected(405, "MethodNotAllowed", "the server does not allow this method here"))


@web.middleware
async def timed(request: web.Request, handler: Handler) -> web.StreamResponse:
    """Measures how long answers take.

    Watches, logs and commands take as long as the client wishes: they are streams, and not counted.
    """
    began_s = time.monotonic()
    response = await handler(request)
    target = request.get(TARGET)
    verb = _VERBS.get(request.method)
    if target is not None and verb is not None and isinstance(response, web.Response):
        resource = "/".join(part for part in (target.kind.resource.plural, target.subresource) if part)
        verb = "list" if verb == "get" and not target.name else verb
        metrics.API_REQUEST.labels(verb, resource).observe(time.monotonic() - began_s)
    return response


@web.middleware
async def with_remarks(request: web.Request, handler: Handler) -> web.StreamResponse:
    """Adds what was remarked during a write to the answer, as warnings."""
    if request.method == "GET":
        return await handler(request)
    with remarks_heard() as remarks:
        response = await handler(request)
    for text in remarks:
        response.headers.add("Warning", warning_header(text))
    return response


def _failure(request: web.Request, error: VeilError) -> web.Response:
    target = request.get(TARGET)
    details = dict(target.details) if target else None
    if target and details and isinstance(error, ManifestInvalid):
        details |= {"kind": target.kind.resource.kind}
    response = reply(status_of(error, details), code_and_reason(error)[0])
    for text in error.warnings if isinstance(error, Rejected) else ():
        response.headers.add("Warning", warning_header(text))
    return response
