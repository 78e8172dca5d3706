"""Every path of a node's API, as the API itself names them, and what it answers there."""

import asyncio
import re
from pathlib import Path

import aiohttp

from veil.api.app import application
from veil.api.discovery import documents
from veil.api.ports import Caller
from veil.api.routes.documents import DocumentRoutes
from veil.api.server import ApiServer

SUBJECTS = {"{namespace}": "default", "{name}": "hello", "{path}": "api/v1"}
BY_OBJECT = "/{root}/{rest}"
"""Where all objects are, by their kind."""


def routes(api: ApiServer) -> set[str]:
    """Those of the application, as they are written there, but for documents that are the same for everybody."""
    backend = api._backend(Caller(name="users"))
    found = {route.resource.canonical for route in application(backend).router.routes() if route.resource is not None}
    return found - {document + end for document in DocumentRoutes(backend)._discovery for end in ("", "/")}


async def paths(api: ApiServer, socket: Path) -> list[str]:
    """With each object that is there, and all that can be asked of it."""
    found = [re.sub(r"{\w+}", lambda part: SUBJECTS[part[0]], route) for route in routes(api) if route != BY_OBJECT]
    found += documents()
    async with aiohttp.ClientSession(connector=aiohttp.UnixConnector(str(socket))) as session:
        for document, content in documents().items():
            names = [one["name"] for one in content.get("resources", ()) if one.get("verbs")]
            for plural in (name for name in names if "/" not in name):
                found.append(f"{document}/{plural}")
                async with session.get(f"http://node{document}/{plural}") as answer:
                    listed = (await answer.json()).get("items") or []
                below = [name.partition("/")[2] for name in names if name.startswith(f"{plural}/")]
                for metadata in (one["metadata"] for one in listed):
                    of = f"/namespaces/{metadata['namespace']}" if metadata.get("namespace") else ""
                    place = f"{document}{of}/{plural}/{metadata['name']}"
                    found += [place, *(f"{place}/{one}" for one in below)]
    return sorted({*found})


async def answers(socket: Path, asked: list[str], method: str = "GET") -> dict[str, tuple[int, bytes]]:
    """Status and body, by path."""

    async def one(session: aiohttp.ClientSession, path: str) -> tuple[str, tuple[int, bytes]]:
        async with session.request(method, f"http://node{path}") as answer:
            return path, (answer.status, await answer.read())

    async with aiohttp.ClientSession(connector=aiohttp.UnixConnector(str(socket))) as session:
        return dict(await asyncio.gather(*(one(session, path) for path in asked)))
