"""A browser's tab, as far as servers see one: it sends by itself what no page can change."""

import json
import ssl
from typing import Any, Self

import aiohttp

from veil.api.console.guards import KEY_HEADER, KEY_PROTOCOL


class Tab:
    """``address``: the console's."""

    def __init__(self, address: str, trusted: ssl.SSLContext | None = None) -> None:
        self.address = address
        self.origin = address.rstrip("/")
        self.key = ""
        connector = aiohttp.TCPConnector(ssl=trusted) if trusted is not None else None
        jar = aiohttp.CookieJar(unsafe=True)  # also for addresses without a name
        self.http = aiohttp.ClientSession(cookie_jar=jar, connector=connector)

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *error: object) -> None:
        await self.http.close()

    async def ask(self, path: str, method: str = "GET", *, body: Any = None, **headers: str) -> aiohttp.ClientResponse:
        """As the console's own script asks; ``headers`` (with _ for -) replace what is sent, and empty ones are left out."""
        sent = {"Sec-Fetch-Site": "same-origin", "Sec-Fetch-Mode": "cors", "Sec-Fetch-Dest": "empty", KEY_HEADER: self.key}
        sent |= {"Origin": self.origin} if method != "GET" else {}
        sent |= {name.replace("_", "-"): value for name, value in headers.items()}
        data = None if body is None else json.dumps(body)
        sent = {name: value for name, value in sent.items() if value}
        response = await self.http.request(method, self.origin + path, headers=sent, data=data)
        await response.read()
        return response

    async def sign_in(self, ticket: str, **headers: str) -> aiohttp.ClientResponse:
        return await self.enter({"ticket": ticket}, **headers)

    async def enter(self, given: dict[str, str], **headers: str) -> aiohttp.ClientResponse:
        """With what proves who somebody is."""
        response = await self.ask("/session", "POST", body=given, **headers)
        self.key = (await response.json()).get("key", self.key)
        return response

    def connect(self, path: str, protocol: str, **headers: str) -> Any:
        """A WebSocket's context manager."""
        sent = {"Sec-Fetch-Site": "same-origin", "Sec-Fetch-Dest": "websocket", "Origin": self.origin}
        sent |= {name.replace("_", "-"): value for name, value in headers.items()}
        return self.http.ws_connect(
            self.origin + path, protocols=(protocol, KEY_PROTOCOL + self.key), headers={k: v for k, v in sent.items() if v}
        )
