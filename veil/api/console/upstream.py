"""Sends the console's requests to its node, with the kubeconfig's token and certificate authority, which no browser has."""

from collections.abc import Mapping
from copy import copy
from typing import Any

import aiohttp
from yarl import URL

from veil.client.blocking import unavailable
from veil.client.connectors import CONNECT_TIMEOUT_S, connector
from veil.client.kubeconfig import KubeConfig
from veil.errors import ConfigInvalid, VeilError
from veil.secrecy.access.log import SOURCE_HEADER

FAILURES = (aiohttp.ClientError, TimeoutError, OSError)
"""A request raises one of these when the node is unreachable."""


class Upstream:
    """Holds the connections to one node. Make it and use it on the same event loop."""

    def __init__(self, config: KubeConfig) -> None:
        self._config = config
        self._base = "http://localhost" if config.socket is not None else config.server
        timeout = aiohttp.ClientTimeout(total=None, sock_connect=CONNECT_TIMEOUT_S)
        self._session = aiohttp.ClientSession(connector=connector(config), timeout=timeout, auto_decompress=False)  # noqa: TID251 - the user names the node

    def with_token_of(self, config: KubeConfig) -> Upstream:
        """Returns the same connections for another user of the node."""
        other = copy(self)
        other._config = config
        return other

    async def close(self) -> None:
        await self._session.close()

    def ask(
        self, method: str, target: str, *, source: str = "", headers: Mapping[str, str] | None = None, body: bytes | None = None
    ) -> Any:
        """Returns the context manager of a request. Raises FAILURES.

        ``target`` is the path and the query, already encoded. ``source`` is the visitor's address.
        """
        all_headers = {**(headers or {}), **self._headers(source)}
        return self._session.request(method, self._url(target), headers=all_headers, data=body, allow_redirects=False)

    def open_socket(self, target: str, protocols: tuple[str, ...], *, source: str = "") -> Any:
        """Returns the context manager of a WebSocket. Raises FAILURES."""
        return self._session.ws_connect(self._url(target), protocols=protocols, headers=self._headers(source), max_msg_size=0)

    def unreachable_error(self, error: Exception, *, is_write: bool = False) -> VeilError:
        """Returns the error that says which node does not answer, why, and what to do."""
        if isinstance(error, aiohttp.ClientConnectorCertificateError):
            return unavailable(self._config, error.certificate_error)
        was_asked = not isinstance(error, aiohttp.ClientConnectorError | aiohttp.ConnectionTimeoutError)
        return unavailable(self._config, error, open_end=is_write and was_asked)

    def _headers(self, source: str) -> dict[str, str]:
        try:
            return {**self._config.authorization, SOURCE_HEADER: source}
        except ConfigInvalid as error:  # the kubeconfig's credential program has failed
            raise OSError(error.message) from error

    def _url(self, target: str) -> URL:
        return URL(self._base + target, encoded=True)
