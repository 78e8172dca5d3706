"""Serves a kubelet's port, with one request on each connection.

Veil's API speaks SPDY and WebSockets as a kubelet does. So the server rewrites the head of a request for logs, a command or a
port, and then copies bytes without reading them.
"""

import asyncio
import http.client
import io
import ssl
from contextlib import closing, suppress
from dataclasses import dataclass
from http import HTTPStatus
from urllib.parse import parse_qsl, urlencode, urlsplit

import msgspec

from veil.base.concurrency.task_set import cancel_and_wait
from veil.base.types import Obj
from veil.client.blocking import tls_context
from veil.client.kinds import PODS
from veil.errors import VeilError
from veil.features.virtual_node.cluster import OwnKubernetes
from veil.features.virtual_node.kinds import POD_METRICS, remote_name
from veil.features.virtual_node.kubelet.callers import identify, is_allowed
from veil.features.virtual_node.kubelet.metrics import UseCounters
from veil.features.virtual_node.remote import RemoteNamespace

HEAD_TIMEOUT_S = 30.0
HEAD_MAX_BYTES = 1 << 20
"""The largest head of a request, as in a kubelet. The head has the whole command."""

_PIECE_BYTES = 1 << 16
_END_OF_HEAD = b"\r\n\r\n"
_SESSIONS = {"exec": "exec", "attach": "attach", "portForward": "portforward"}
_SUBRESOURCES = _SESSIONS | {"containerLogs": "log"}
_PARAMETERS = {"input": "stdin", "output": "stdout", "error": "stderr", "port": "ports"}
_PASSED_HEADERS = ("upgrade", "x-stream-protocol-version", "sec-websocket-key", "sec-websocket-protocol", "sec-websocket-version")


@dataclass(frozen=True, slots=True)
class _Request:
    method: str
    path: list[str]
    query: list[tuple[str, str]]
    headers: http.client.HTTPMessage
    reader: asyncio.StreamReader
    writer: asyncio.StreamWriter

    def answer(self, status: HTTPStatus, text: str, content_type: str = "text/plain; charset=utf-8") -> None:
        body = text.encode()
        headers = [("Content-Type", content_type), ("Content-Length", str(len(body))), ("Connection", "close")]
        self.writer.write(_head(f"HTTP/1.1 {status.value} {status.phrase}", headers) + body)


class KubeletServer:
    """Answers the API server and the metrics server about the Pods of one Node."""

    def __init__(self, node_name: str, cluster: OwnKubernetes, veil: RemoteNamespace) -> None:
        self._node_name = node_name
        self._cluster = cluster
        self._veil = veil
        self._to_veil = tls_context(veil.config)
        self._counters = UseCounters(cluster.clock.now_s())

    async def listen(self, address: str, port: int, context: ssl.SSLContext) -> asyncio.Server:
        return await asyncio.start_server(self._serve, address, port, ssl=context, limit=HEAD_MAX_BYTES)

    async def _serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with closing(writer), suppress(OSError, EOFError):  # the caller has gone
            if request := await _read_request(reader, writer):
                try:
                    await self._guard(request)
                except VeilError as error:
                    request.answer(HTTPStatus.SERVICE_UNAVAILABLE, error.message)

    async def _guard(self, request: _Request) -> None:
        """Authorizes a request, and routes it. A session needs the verb create, even when it comes as the GET of a WebSocket."""
        client = self._cluster.client
        route = request.path[0]
        verb = "create" if route in _SESSIONS else "get"
        subresource = "metrics" if route == "metrics" else "proxy"
        caller = await identify(client, request.writer.get_extra_info("peercert"), request.headers.get("Authorization", ""))
        if caller is None:
            request.answer(HTTPStatus.UNAUTHORIZED, "Unauthorized")
        elif not await is_allowed(client, caller, verb, subresource, self._node_name):
            request.answer(HTTPStatus.FORBIDDEN, f"Forbidden (user={caller['user']}, verb={verb}, resource=nodes/{subresource})")
        else:
            await self._route(request)

    async def _route(self, request: _Request) -> None:
        match request.path:
            case ["healthz"]:
                request.answer(HTTPStatus.OK, "ok")
            case ["pods"]:
                pod_list = {"apiVersion": "v1", "kind": "PodList", "items": self._pods()}
                request.answer(HTTPStatus.OK, msgspec.json.encode(pod_list).decode(), "application/json")
            case ["metrics", "resource"]:
                used = (await self._veil.client.list(POD_METRICS, self._veil.name))["items"]
                text = self._counters.exposition(self._pods(), used, self._cluster.clock.now_s())
                request.answer(HTTPStatus.OK, text, "text/plain; version=0.0.4")
            case [route, namespace, name, *container] if route in _SUBRESOURCES and len(container) <= 1:
                await self._pass_on(request, namespace, name, "".join(container))
            case _:
                request.answer(HTTPStatus.NOT_FOUND, "a virtual node has no such page")

    def _pods(self) -> list[Obj]:
        return list(self._cluster.pods.objects.values())

    async def _pass_on(self, request: _Request, namespace: str, name: str, container: str) -> None:
        pod = next(
            (
                candidate
                for candidate in self._pods()
                if (candidate["metadata"]["namespace"], candidate["metadata"]["name"]) == (namespace, name)
            ),
            None,
        )
        if pod is None:
            request.answer(HTTPStatus.NOT_FOUND, f'pod "{name}" does not exist')
        elif reason := _why_unstarted(pod, container):
            request.answer(HTTPStatus.BAD_REQUEST, f'container "{container}" in pod "{name}" is waiting to start: {reason}')
        else:
            path = PODS.path(self._veil.name, remote_name(pod["metadata"]["uid"]), _SUBRESOURCES[request.path[0]])
            query = [("container", container), *((_PARAMETERS.get(key, key), value) for key, value in request.query)]
            await self._relay(request, f"{path}?{urlencode(query)}")

    async def _relay(self, request: _Request, target: str) -> None:
        server = urlsplit(self._veil.config.server)
        headers = [(name, " ".join(value.split())) for name, value in request.headers.items() if name.lower() in _PASSED_HEADERS]
        headers += [("Host", server.netloc), ("Connection", "Upgrade" if "Upgrade" in request.headers else "close")]
        try:
            async with asyncio.timeout(HEAD_TIMEOUT_S):
                opening = asyncio.open_connection(server.hostname, server.port or 443, ssl=self._to_veil)  # noqa: TID251 - the owner names the node
                reader, writer = await opening
        except OSError as error:
            request.answer(HTTPStatus.SERVICE_UNAVAILABLE, f"Veil's node does not answer: {error}")
            return
        with closing(writer):
            writer.write(
                _head(f"{request.method} {server.path}{target} HTTP/1.1", [*headers, *self._veil.config.authorization.items()])
            )
            request.writer.write(head := await reader.readuntil(_END_OF_HEAD))
            # Without an upgrade, nothing more of the caller reaches Veil: its next byte or its end closes the connection.
            from_caller = _copy(request.reader, writer) if head.startswith(b"HTTP/1.1 101") else request.reader.read(1)
            directions = [asyncio.ensure_future(from_caller), asyncio.ensure_future(_copy(reader, request.writer))]
            try:
                await asyncio.wait(directions, return_when=asyncio.FIRST_COMPLETED)
            finally:
                await cancel_and_wait(*directions)


async def _read_request(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> _Request | None:
    """Reads the head of a request. Returns None unless it is a well-formed GET or POST."""
    try:
        async with asyncio.timeout(HEAD_TIMEOUT_S):
            line, _, rest = (await reader.readuntil(_END_OF_HEAD)).partition(b"\r\n")
        method, target, _version = line.decode("ascii").split(" ")
        headers = http.client.parse_headers(io.BytesIO(rest))
        url = urlsplit(target)
    except ValueError, asyncio.LimitOverrunError, http.client.HTTPException:
        return None
    query = parse_qsl(url.query, keep_blank_values=True)
    return _Request(method, url.path.strip("/").split("/"), query, headers, reader, writer) if method in ("GET", "POST") else None


def _head(line: str, headers: list[tuple[str, str]]) -> bytes:
    return "\r\n".join([line, *(f"{name}: {value}" for name, value in headers)]).encode("latin-1") + _END_OF_HEAD


async def _copy(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    while piece := await reader.read(_PIECE_BYTES):
        writer.write(piece)
        await writer.drain()


def _why_unstarted(pod: Obj, container: str) -> str:
    """Returns the reason why a container waits for its first start; empty if it has run."""
    for status in (*pod["status"].get("initContainerStatuses", ()), *pod["status"].get("containerStatuses", ())):
        if status["name"] == container and not status.get("lastState"):
            return str(status["state"].get("waiting", {}).get("reason", ""))
    return ""
