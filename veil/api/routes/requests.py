"""Several routes read the same two things from a request."""

from aiohttp import web

from veil.api import bodies
from veil.api.targets import Options, parse_options
from veil.errors import InvalidInput
from veil.types import Obj


async def object_in(request: web.Request) -> Obj:
    """Returns the request's body. Raises InvalidInput if that is no object."""
    body = await bodies.read(request)
    if not isinstance(body, dict):
        raise InvalidInput("the body must be a JSON object")
    return body


def options_of(request: web.Request) -> Options:
    """Returns the options of a write, which the query and the client's name give."""
    return parse_options(request.query, request.headers.get("User-Agent", ""))
