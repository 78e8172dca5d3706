"""Refuses requests from other web pages: those of other sites, and those that workloads publish on this machine.

Each rule names what it is against. Browsers say by themselves where a request comes from (``Sec-Fetch-…``, ``Origin``), and no
page can change that; what says nothing is no browser, and still needs a session.
"""

import re
from collections.abc import Callable, Collection
from typing import NamedTuple, TypeVar

import msgspec
from aiohttp import web
from aiohttp.typedefs import Handler, Middleware

from veil.console.sessions import Halves, LoginSessions
from veil.inbound.web_port import mark_authenticated

G = TypeVar("G")

KEY_HEADER = "X-Veil-Key"
KEY_PROTOCOL = "veil.key."
"""Pages can give a WebSocket no headers, but subprotocols."""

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
"""Of what is no page: a browser that is led there shows text."""


class ConsoleAddress(NamedTuple):
    """Where a console is. ``port`` None: any, as behind a proxy or a forwarded port."""

    names: Collection[str]
    port: int | None
    secure: bool

    def is_named(self, host: str) -> bool:
        """Whether that is what a browser calls it."""
        found = re.fullmatch(r"(\[[^\]]+\]|[^:]+)(?::(\d+))?", host)
        if found is None or found[1].strip("[]").lower() not in {name.lower() for name in self.names}:
            return False
        return self.port is None or found[2] == str(self.port)

    def origin(self, host: str) -> str:
        return f"{'https' if self.secure else 'http'}://{host}"


def refusal(code: int, message: str) -> web.Response:
    """As the API says it."""
    body = msgspec.json.encode({"kind": "Status", "apiVersion": "v1", "status": "Failure", "code": code, "message": message})
    return web.Response(body=body, status=code, content_type="application/json")


async def give_headers(request: web.Request, response: web.StreamResponse) -> None:
    """A signal of the application: of each answer, also of streams."""
    for name, value in {**HEADERS, "Content-Security-Policy": DATA_POLICY}.items():
        response.headers.setdefault(name, value)


def halves_of(request: web.Request, cookie: str) -> Halves:
    """``cookie``: its name. What is missing is empty."""
    offered = [word.strip() for word in request.headers.get("Sec-WebSocket-Protocol", "").split(",")]
    by_protocol = next((word.removeprefix(KEY_PROTOCOL) for word in offered if word.startswith(KEY_PROTOCOL)), "")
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
    """``pages`` are paths that anybody may read; ``login`` is where a session begins. ``found`` is what the session is for.

    ``find`` returns that. ``over``: what to do once a session is over.
    """

    @web.middleware
    async def check(request: web.Request, handler: Handler) -> web.StreamResponse:
        here = place()
        if not here.is_named(request.host):  # a name that was made to lead here
            return refusal(421, f"this is not {request.host}: open {' or '.join(sorted(here.names))}, with the same port")
        site = request.headers.get("Sec-Fetch-Site", "same-origin")
        if request.headers.get("Sec-Fetch-Dest") in _FRAMES:  # clicks that are meant for another page
            return refusal(403, "the console is not shown in other pages")
        if request.method == "GET" and request.path in pages:
            led_here = request.headers.get("Sec-Fetch-Mode") == "navigate"
            return await handler(request) if led_here or site == "same-origin" else refusal(403, "these files are the console's")
        origin = request.headers.get("Origin", "")
        is_socket = request.headers.get("Upgrade", "").lower() == "websocket"
        if site != "same-origin" or ((origin or is_socket) and origin != here.origin(request.host)):  # also another port's page
            return refusal(403, "only the console's own pages may ask this")
        if request.path == login:
            return await handler(request)
        halves = halves_of(request, cookie())
        visitor = find(halves)
        if visitor is None:
            return refusal(401, f"this session is over: {over}")
        request[found] = visitor
        mark_authenticated(request)

        def cut() -> None:
            if request.transport is not None:
                request.transport.abort()

        with sessions.held(halves, cut):
            return await handler(request)

    return check
