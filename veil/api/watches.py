"""A watch sends every change of a kind as a line of JSON, or as a message of a WebSocket, for as long as the client listens.

A watch ends when its time is over, when the server closes, and, for the controllers, when this node is put in charge of
other objects: then objects that are no longer theirs are reported as deleted and the watch ends with 410, so that they list
again. A bookmark carries the version of at least BOOKMARK_PERIOD_S ago, so no event up to it can still be under way.

The controllers ask with PLAN_HEADER to be spared the changes that no plan depends on, which are most changes of a status.
"""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping
from contextlib import suppress
from functools import partial
from typing import Any, Literal

import msgspec
from aiohttp import web

from veil.api.guests import WithGuests
from veil.api.kinds import POD, Kind
from veil.api.kubernetes.held_pods import HeldPods, with_last_status
from veil.api.status import status_of
from veil.api.streams.websockets import PatientSocket
from veil.api.targets import is_true
from veil.base.concurrency.task_set import cancel_and_wait
from veil.base.types import Obj
from veil.errors import InvalidInput, VeilError
from veil.model.kube_rules.selectors import Match
from veil.model.rollout.instance import PLAN_HEADER, can_change_plan
from veil.model.store.objects import Gone, WatchEvent

BOOKMARK_PERIOD_S = 30.0
WATCH_DEFAULT_S = 1800.0
WATCH_MAX_S = 86400.0
HEARD_MAX_BYTES = 1 << 12
"""The largest message that a client may send on a WebSocket. It has only the protocol's own frames to send."""

Type = Literal["ADDED", "MODIFIED", "DELETED"]
Show = Callable[[Obj], Obj]
IsNews = Callable[[Obj, Obj], bool]
"""True if a client that has the first object is to be sent the second."""


class Signal:
    """Announces something that happens now and then; each next time has an event of its own."""

    def __init__(self) -> None:
        self.next = asyncio.Event()

    def fire(self) -> None:
        self.next.set()
        self.next = asyncio.Event()


class Watch:
    """Decides which lines one client's watch is sent. ``show`` turns a stored object into what is sent.

    The client never had an object for which ``concerned`` is false, so it gets no line about it. An object whose ``identity``
    changes is sent as deleted, and then as added.
    """

    def __init__(
        self,
        objects: WithGuests,
        kind: Kind,
        match: Match,
        show: Show,
        query: Mapping[str, str],
        *,
        concerned: Match,
        identity: Callable[[Obj], str] = lambda obj: "",
        held: HeldPods | None = None,
    ) -> None:
        self._held = held
        self._objects = objects
        self._store = objects.store
        self._kind = kind
        self._match = match
        self._concerned = concerned
        self._identity = identity
        self._show = show
        self._since = _version(query)
        self._bookmarks = is_true(query.get("allowWatchBookmarks", ""))
        self._initial_end = is_true(query.get("sendInitialEvents", ""))
        self.timeout_s = _timeout(query)
        self._seen: dict[tuple[str, str], Obj | None] = {}
        """The objects that the client has, and None for those that it lacks. The client may or may not have any other."""
        self._renamed: dict[tuple[str, str], tuple[str, Obj]] = {}
        """For each object that is sent under another name than its stored one: that name, and what was sent last."""

    async def lines(self, closing: asyncio.Event, reset: asyncio.Event, is_news: IsNews | None = None) -> AsyncIterator[bytes]:
        """Yields the lines, in batches. Ends with ``closing``, after ``timeout_s``, or with an ERROR line."""
        try:
            since = self._store.resource_version if not self._since else self._since
            first = self._first(since)
            events = self._objects.watch(self._kind.stored, since, *(["Workload"] if self._held else []))
            if first:
                yield first
            async for line in self._follow(partial(self._next_line, events, is_news), closing, reset, since):
                yield line
        except VeilError as error:
            yield _line("ERROR", status_of(error))

    def _first(self, since: int) -> bytes:
        """Remembers the objects that exist already, and returns their lines if the client gave no version."""
        chunks = []
        for obj in self._objects.list(self._kind.stored):
            if self._since and int(obj["metadata"]["resourceVersion"]) > since:
                continue
            matches = self._match(obj)
            self._seen[_key(obj)] = obj if matches else None
            if matches and (not self._since or self._kind == POD):
                served = self._as_sent(obj)
                chunks += [_line("ADDED", served)] if not self._since else []
        if self._held:
            chunks += [_line("ADDED", served) for served in self._held.begin() if not self._since]
        if self._initial_end:
            chunks.append(self._bookmark(since, {"annotations": {"k8s.io/initial-events-end": "true"}}))
        return b"".join(chunks)

    async def _follow(
        self, next_line: Callable[[], Awaitable[bytes]], closing: asyncio.Event, reset: asyncio.Event, since: int
    ) -> AsyncIterator[bytes]:
        deadline = asyncio.get_running_loop().time() + self.timeout_s
        ends = [asyncio.ensure_future(event.wait()) for event in (closing, reset)]
        following = asyncio.ensure_future(next_line())
        quiet_since = since
        try:
            while (left_s := deadline - asyncio.get_running_loop().time()) > 0:
                await asyncio.wait({following, *ends}, timeout=min(left_s, BOOKMARK_PERIOD_S), return_when="FIRST_COMPLETED")
                if closing.is_set():
                    return
                if following.done():
                    line = following.result()
                    following = asyncio.ensure_future(next_line())
                    yield line
                elif not reset.is_set() and self._bookmarks:
                    yield self._bookmark(quiet_since, {})
                if reset.is_set() and not following.done():
                    yield self._reset_lines()
                    return
                quiet_since = self._store.resource_version
        finally:
            await cancel_and_wait(*ends, following)

    async def _next_line(self, events: AsyncIterator[WatchEvent], is_news: IsNews | None) -> bytes:
        while not (line := self._event(await anext(events), is_news)):
            pass
        return line

    def _event(self, event: WatchEvent, is_news: IsNews | None) -> bytes:
        """Returns the lines of an event. An object that stops matching is sent as deleted, and one that starts to as added."""
        key = _key(event.object)
        obj = event.object
        if self._held and obj["kind"] == "Workload":
            return _line(*change) if (change := self._held.change(event)) else b""
        if key not in self._seen and not self._concerned(obj):
            return b""
        if self._held and event.type == "MODIFIED" and self._held.is_leaving(obj):
            return b""
        before = self._seen.get(key, event.before)
        matches = self._match(obj)
        if event.type == "DELETED":
            self._seen.pop(key, None)
            if self._held and (pod := self._held.after(obj)):
                self._renamed.pop(key, None)
                return _line("MODIFIED" if before is not None else "ADDED", pod)
            return _line("DELETED", self._last(obj)) if before is not None or matches else b""
        self._seen[key] = obj if matches else None
        if not matches:
            return _line("DELETED", self._last(obj)) if before is not None else b""
        if before is not None and self._identity(before) != self._identity(obj):
            last = {**before, "metadata": {**before["metadata"], "resourceVersion": str(event.rv)}}
            return _line("DELETED", self._show(last)) + _line("ADDED", self._as_sent(obj))
        if key in self._renamed and _name_in(self._show(obj)) != self._renamed[key][0] and not self._has_successor(key):
            return _line("DELETED", self._last(obj)) + _line("ADDED", self._as_sent(obj))  # its containers outlast a single Pod
        if before is not None and is_news is not None and not is_news(before, obj):
            return b""
        return _line("MODIFIED" if before is not None else "ADDED", self._as_sent(obj))

    def _as_sent(self, obj: Obj) -> Obj:
        """Returns what is sent of an existing object, and remembers it if it is sent under another name."""
        served = self._show(obj)
        key = _key(obj)
        self._renamed.pop(key, None)
        if (name := _name_in(served)) != key[1]:
            self._renamed[key] = name, served
        return served

    def _last(self, obj: Obj) -> Obj:
        """Returns what is sent of a deleted object, under the name that the client knows.

        The object that gave it that name may be gone already. If another object has the name by now, the name is not used.
        """
        key = _key(obj)
        is_own = key in self._renamed and not self._has_successor(key)
        _, last_sent = self._renamed.pop(key, ("", {}))
        if not is_own:
            return self._show(obj)
        last_sent = with_last_status(last_sent, obj)
        return {**last_sent, "metadata": {**last_sent["metadata"], "resourceVersion": obj["metadata"]["resourceVersion"]}}

    def _has_successor(self, key: tuple[str, str]) -> bool:
        """True if another object is sent under the name of this renamed one."""
        name = self._renamed[key][0]
        return any(other != key and (other[0], other_name) == (key[0], name) for other, (other_name, _) in self._renamed.items())

    def _reset_lines(self) -> bytes:
        lost = [obj for obj in self._seen.values() if obj is not None and not self._match(obj)]
        gone = Gone("the set of objects that this node coordinates has changed", hint="list again, then watch from there")
        return b"".join([*(_line("DELETED", self._show(obj)) for obj in lost), _line("ERROR", status_of(gone))])

    def _bookmark(self, rv: int, extra: Obj) -> bytes:
        resource = self._kind.resource
        metadata = {"resourceVersion": str(rv), "creationTimestamp": None, **extra}
        return _line("BOOKMARK", {"kind": resource.kind, "apiVersion": resource.api_version, "metadata": metadata})


async def respond(request: web.Request, watch: Watch, closing: asyncio.Event, reset: asyncio.Event) -> web.StreamResponse:
    """Sends a watch's lines until it ends or the client goes away."""
    lines = watch.lines(closing, reset, can_change_plan if PLAN_HEADER in request.headers else None)
    if request.headers.get("Upgrade", "").lower() == "websocket":
        return await _respond_by_socket(request, lines)
    response = web.StreamResponse(headers={"Content-Type": "application/json"})
    response.enable_chunked_encoding()
    try:
        await response.prepare(request)
        async for line in lines:
            await response.write(line)
    except ConnectionError:
        return response
    finally:
        await lines.aclose()  # type: ignore[attr-defined]
    return response


async def _respond_by_socket(request: web.Request, lines: AsyncIterator[bytes]) -> web.StreamResponse:
    """Sends one text message for each event. Browsers want one of the protocols that they offer, and all mean the same here.

    Source: Kubernetes' apiserver, endpoints/handlers/watch.go.
    """
    offered = request.headers.get("Sec-WebSocket-Protocol", "").split(",")
    socket = PatientSocket(protocols=[protocol.strip() for protocol in offered], max_msg_size=HEARD_MAX_BYTES)
    await socket.prepare(request)
    work = [asyncio.ensure_future(_send(socket, lines)), asyncio.ensure_future(_until_gone(socket))]
    try:
        await asyncio.wait(work, return_when=asyncio.FIRST_COMPLETED)
    finally:
        await cancel_and_wait(*work)
        await lines.aclose()  # type: ignore[attr-defined]
    await socket.close()
    return socket


async def _send(socket: web.WebSocketResponse, lines: AsyncIterator[bytes]) -> None:
    with suppress(ConnectionError):
        async for batch in lines:
            for line in batch.splitlines():
                await socket.send_str(line.decode())


async def _until_gone(socket: web.WebSocketResponse) -> None:
    """Returns when the client has closed the socket. Its messages are ignored."""
    async for _ in socket:
        pass


def _key(obj: Obj) -> tuple[str, str]:
    return obj["metadata"].get("namespace", ""), obj["metadata"]["name"]


def _name_in(served: Obj) -> str:
    """Returns the name of an object, or of the only object in a Table."""
    rows = served.get("rows") or ()
    obj = rows[0].get("object") or {} if rows else served
    return str((obj.get("metadata") or {}).get("name", ""))


def _line(kind: str, obj: Any) -> bytes:
    return msgspec.json.encode({"type": kind, "object": obj}) + b"\n"


def _version(query: Mapping[str, str]) -> int:
    text = query.get("resourceVersion") or "0"
    if is_true(query.get("sendInitialEvents", "")):
        return 0
    if not text.isascii() or not text.isdigit() or len(text) > 18:
        raise InvalidInput(f"resourceVersion: Invalid value: {text!r}")
    return int(text)


def _timeout(query: Mapping[str, str]) -> float:
    text = query.get("timeoutSeconds") or ""
    if not text:
        return WATCH_DEFAULT_S
    if not text.isascii() or not text.isdigit():
        raise InvalidInput(f"timeoutSeconds: Invalid value: {text!r}")
    return min(float(text) or WATCH_DEFAULT_S, WATCH_MAX_S)
