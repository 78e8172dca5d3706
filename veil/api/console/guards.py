"""Refuses requests from other web pages: those of other sites, and those that workloads publish on this machine.

The comment at each rule names the attack that it stops. Browsers say by themselves where a request comes from (``Sec-Fetch-…``,
``Origin``), and no page can change that. A client without these headers is no browser, and still needs a session.
"""

import re
from collections.abc import Callable, Collection
from typing import NamedTuple, TypeVar

import msgspec
from aiohttp import web
from aiohttp.typedefs import Handler, Middleware

from veil.api.console.sessions import Halves, LoginSessions
from veil.cluster.inbound.web_port import mark_authenticated

G = TypeVar("G")

KEY_HEADER = "X-Veil-Key"
KEY_PROTOCOL = "veil.key."
"""A WebSocket carries the key in a subprotocol with this prefix, because a page cannot set its headers."""

_FRAMES = {"iframe", "frame", "fencedframe", "embed", "object"}

HEADERS = {
    "X-Content-Type-Options": "nosniff",
    "X-Frame-Options": "DENY",
    "Referrer-Policy": "no-referrer",
    "Cross-Origin-Opener-Policy": "same-origin",
    "Cross-Origin-Resource-Policy": "same-origin",
    "Cache-Control": "no-store",
}

PAGE_POLICY = (
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; base-uri 'none'; "
    "form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'"
)
"""Code and styles are the console's own files. None is written into a page, and no text becomes code."""

DATA_POLICY = "default-src 'none'; frame-ancestors 'none'; sandbox"
"""Applies to every answer that is not a page, so that a browser that is sent there only shows text."""


class ConsoleAddress(NamedTuple):
    """Says under which names and port browsers reach a console.

    A ``port`` of None allows any, as behind a proxy or a forwarded port.
    """

    names: Collection[str]
    port: int | None
    secure: bool

    def is_named(self, host: str) -> bool:
        """True if ``host``, from a request's Host header, is an address of this console."""
        match = re.fullmatch(r"(\[[^\]]+\]|[^:]+)(?::(\d+))?", host)
        if match is None or match[1].strip("[]").lower() not in {name.lower() for name in self.names}:
            return False
        return self.port is None or match[2] == str(self.port)

    def origin(self, host: str) -> str:
        return f"{'https' if self.secure else 'http'}://{host}"


def refusal(code: int, message: str) -> web.Response:
    """Returns an error response in the form of the API's Status."""
    body = msgspec.json.encode({"kind": "Status", "apiVersion": "v1", "status": "Failure", "code": code, "message": message})
    return web.Response(body=body, status=code, content_type="application/json")


async def give_headers(request: web.Request, response: web.StreamResponse) -> None:
    """Adds the security headers. The application calls it before each response, streams included."""
    for name, value in {**HEADERS, "Content-Security-Policy": DATA_POLICY}.items():
        response.headers.setdefault(name, value)


def halves_of(request: web.Request, cookie: str) -> Halves:
    """Returns the session's halves in a request. ``cookie`` is the cookie's name. A missing half is empty."""
    protocols = [word.strip() for word in request.headers.get("Sec-WebSocket-Protocol", "").split(",")]
    by_protocol = next((word.removeprefix(KEY_PROTOCOL) for word in protocols if word.startswith(KEY_PROTOCOL)), "")
    return Halves(request.cookies.get(cookie, ""), request.headers.get(KEY_HEADER) or by_protocol)


def guard(
    place: Callable[[], ConsoleAddress],
    sessions: LoginSessions[G],
    cookie: Callable[[], str],
    found: web.RequestKey[G],
    *,
    find: Callable[[Halves], G | None],
    pages: Collection[str],
    login: str,
    over: str,
) -> Middleware:
    """Returns the middleware that checks where a request comes from, and that it has a session.

    ``pages`` are paths that need no session, and ``login`` is where a session begins. ``find`` returns a session's visitor, which
    the request then has under the key ``found``. ``over`` tells the user what to do once a session is over.
    """

    @web.middleware
    async def check(request: web.Request, handler: Handler) -> web.StreamResponse:
        address = place()
        if not address.is_named(request.host):  # DNS rebinding: another site's name that resolves to this machine
            return refusal(421, f"this is not {request.host}: open {' or '.join(sorted(address.names))}, with the same port")
        site = request.headers.get("Sec-Fetch-Site", "same-origin")
        if request.headers.get("Sec-Fetch-Dest") in _FRAMES:  # clickjacking: clicks that are meant for another page
            return refusal(403, "the console is not shown in other pages")
        if request.method == "GET" and request.path in pages:
            is_visit = request.headers.get("Sec-Fetch-Mode") == "navigate"
            return await handler(request) if is_visit or site == "same-origin" else refusal(403, "these files are the console's")
        origin = request.headers.get("Origin", "")
        is_socket = request.headers.get("Upgrade", "").lower() == "websocket"
        if site != "same-origin" or (
            (origin or is_socket) and origin != address.origin(request.host)
        ):  # also another port's page
            return refusal(403, "only the console's own pages may ask this")
        if request.path == login:
            return await handler(request)
        halves = halves_of(request, cookie())
        visitor = find(halves)
        if visitor is None:
            return refusal(401, f"this session is over: {over}")
        request[found] = visitor
        mark_authenticated(request)

        def abort_connection() -> None:
            if request.transport is not None:
                request.transport.abort()

        with sessions.call_on_close(halves, abort_connection):
            return await handler(request)

    return check
