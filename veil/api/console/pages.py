"""Reads the console's static files once, and serves each by exactly its name."""

from functools import cache
from pathlib import Path
from typing import NamedTuple

from aiohttp import web

from veil.api.console.guards import PAGE_POLICY

STATIC = Path(__file__).parent / "static"

_TYPES = {".html": "text/html", ".js": "text/javascript", ".css": "text/css", ".svg": "image/svg+xml"}


class Page(NamedTuple):
    content: bytes
    type: str


@cache
def pages() -> dict[str, Page]:
    """Returns the static files by their paths. Licences and other texts lie beside them, and are not served."""
    by_path = {
        "/" + path.relative_to(STATIC).as_posix(): Page(path.read_bytes(), _TYPES[path.suffix])
        for path in STATIC.rglob("*")
        if path.suffix in _TYPES
    }
    return by_path | {"/": by_path["/index.html"]}


async def respond(request: web.Request) -> web.Response:
    page = pages()[request.path]
    headers = {"Content-Security-Policy": PAGE_POLICY, "Cache-Control": "no-cache"}
    return web.Response(body=page.content, content_type=page.type, charset="utf-8", headers=headers)
