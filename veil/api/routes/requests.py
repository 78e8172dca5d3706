"""Reads the options and the body of a request: JSON, YAML for apply patches, or the protobuf of kubectl and client-go."""

from typing import Any, TypeVar

import msgspec
from aiohttp import web

from veil.api.kubernetes import protobuf
from veil.api.targets import Options, parse_options
from veil.base.types import Obj
from veil.errors import InvalidInput

API_BODY_MAX_BYTES = 1024 * 1024
"""The largest request body: a workload's body twice (kubectl keeps a copy in an annotation) and room to spare."""

MESSAGE_MAX_BYTES = 32 * 1024
"""The largest body of a sign-in, which strangers can send."""

T = TypeVar("T")


def media_type(request: web.Request) -> str:
    return request.headers.get("Content-Type", "application/json").split(";", 1)[0].strip().lower()


async def body_of(request: web.Request) -> Any:
    """Returns the value that the body encodes; None when there is no body. Raises InvalidInput."""
    form = media_type(request)
    raw = await request.read()
    if form == protobuf.MEDIA_TYPE:
        return protobuf.decode(raw) if raw else None
    if not raw.strip():
        return None
    try:
        return msgspec.json.decode(raw)
    except (msgspec.DecodeError, UnicodeDecodeError, RecursionError) as error:
        if form.endswith("yaml"):
            return _yaml(raw)
        raise InvalidInput(f"the body is not JSON: {error}") from error


def _yaml(raw: bytes) -> Any:
    from veil.model.manifest.parse import load

    try:
        documents = load(raw.decode(), "")
    except UnicodeDecodeError as error:
        raise InvalidInput(f"the body is not UTF-8: {error}") from error
    if len(documents) != 1:
        raise InvalidInput(f"the body has {len(documents)} documents, one is expected")
    return documents[0].value


async def object_in(request: web.Request) -> Obj:
    """Returns the request's body. Raises InvalidInput if that is no object."""
    body = await body_of(request)
    if not isinstance(body, dict):
        raise InvalidInput("the body must be a JSON object")
    return body


async def message_in(request: web.Request, kind: type[T]) -> T:
    """Returns the request's small JSON body as a ``kind``. Raises InvalidInput."""
    if request.content_length is None or request.content_length > MESSAGE_MAX_BYTES or "Content-Encoding" in request.headers:
        raise InvalidInput(f"the body needs a plain length of at most MESSAGE_MAX_BYTES={MESSAGE_MAX_BYTES}")
    try:
        return msgspec.json.decode(await request.read(), type=kind)
    except (msgspec.DecodeError, UnicodeDecodeError, RecursionError) as error:
        raise InvalidInput(f"the body is not the expected JSON: {error}") from error


def options_of(request: web.Request) -> Options:
    """Returns the options of a write, which the query and the client's name give."""
    return parse_options(request.query, request.headers.get("User-Agent", ""))
