"""The API's client for the command line: one thread, the standard library only, so that `veil get` starts in no time.

Asks the same as :class:`veil.client.api.ApiClient` does. Not for concurrent use: make one for each thread.
"""

import http.client
import ssl
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any, Self

import msgspec

from veil.base.outbound.trust import trusting
from veil.base.types import Secret
from veil.client import requests
from veil.client._verbs import blocking_stream, blocking_verb
from veil.client.answers import Change, change_of, error_of, warning_of
from veil.client.connections import ALIVE_PATH, ENDED, TlsConnection, UnixConnection, life_of
from veil.client.kinds import Obj, Resource
from veil.client.kubeconfig import KubeConfig
from veil.client.requests import USER_AGENT, Call
from veil.errors import ConfigInvalid, Conflict, DeadlineExceeded, NodeUnavailable, NotFound, Unanswered, Untrusted

REQUEST_TIMEOUT_S = 30.0
"""How long a node may give no sign of life. An answer may take longer: a write waits for the chain."""

WATCH_QUIET_MAX_S = 90.0
"""The server sends a bookmark every 30 s: after this long without a byte it is gone."""

RECONNECT_PAUSE_S = 0.2
"""Between the end of one watch and the next, so that a server that ends them at once is not flooded."""

PIECE_BYTES = 65536


class BlockingClient:
    """Raises the errors that the API answers with; NodeUnavailable when it does not answer, Untrusted for a wrong certificate.

    ``answer_timeout_s``: how long a node that gives no sign of life is waited for. ``warn`` is given what the API has to say
    beside an answer.
    """

    def __init__(
        self, config: KubeConfig, *, answer_timeout_s: float = REQUEST_TIMEOUT_S, warn: Callable[[str], None] = lambda text: None
    ) -> None:
        self._config = config
        self._answer_timeout_s = answer_timeout_s
        self._warn = warn
        self._connection: http.client.HTTPConnection | None = None
        self._asked = False
        """Whether the node may have been given the request that is under way."""

    @property
    def config(self) -> KubeConfig:
        return self._config

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *error: object) -> None:
        self.close()

    def close(self) -> None:
        if self._connection is not None:
            self._connection.close()
            self._connection = None

    # verbs

    get = blocking_verb(requests.get)
    list = blocking_verb(requests.listing)
    create = blocking_verb(requests.create)
    update = blocking_verb(requests.update)
    apply = blocking_verb(requests.apply)
    patch = blocking_verb(requests.patch)
    delete = blocking_verb(requests.delete)
    fits = blocking_verb(requests.fits)
    logs = blocking_stream(requests.logs)

    def find(self, resource: Resource, name: str, namespace: str = "") -> Obj | None:
        """As :meth:`get`, None when there is no such object."""
        try:
            return self.get(resource, name, namespace)
        except NotFound:
            return None

    def watch(
        self,
        resource: Resource,
        namespace: str = "",
        *,
        since: str = "",
        labels: str = "",
        fields: str = "",
        timeout_s: float | None = None,
        table: bool = False,
    ) -> Iterator[Change]:
        """Every change, without end: reconnects when the server ends a watch. A new list's objects come as ADDED again.

        Raises DeadlineExceeded when ``timeout_s`` is over.
        """
        deadline = None if timeout_s is None else time.monotonic() + timeout_s
        while True:
            left_s = None if deadline is None else deadline - time.monotonic()
            if left_s is not None and left_s <= 0:
                raise DeadlineExceeded(f"{resource.plural}: not there after {timeout_s:g} s")
            call = requests.watching(
                resource,
                namespace,
                since=since,
                labels=labels,
                fields=fields,
                bookmarks=True,
                timeout_s=left_s or 0,
                table=table,
            )
            try:
                for change in self._changes(call, left_s):
                    since = change.object["metadata"].get("resourceVersion", since)
                    if change.type != "BOOKMARK":
                        yield change
            except Conflict:
                since = ""
            time.sleep(RECONNECT_PAUSE_S)

    def _changes(self, call: Call, left_s: float | None) -> Iterator[Change]:
        quiet_s = WATCH_QUIET_MAX_S if left_s is None else min(WATCH_QUIET_MAX_S, left_s + 1)
        try:
            with self._stream(call, quiet_s) as response:
                while line := response.readline():
                    yield change_of(line)
        except NodeUnavailable:
            if left_s is None or left_s > quiet_s:
                raise

    def version(self) -> Obj:
        return self.send(Call(method="GET", path="/version"))

    # transport

    def send(self, call: Call) -> Obj:
        """One request, its JSON answer."""
        for attempt in (1, 2):
            self._asked = False
            try:
                code, text = self._exchange(call)
                break
            except (OSError, http.client.HTTPException) as error:
                self.close()
                again = call.method == "GET" or not self._asked
                if attempt == 2 or not again or not isinstance(error, ENDED):
                    raise unavailable(self._config, error, open_end=self._asked and call.method != "GET") from error
        if code >= 400:
            raise error_of(code, text)
        answer: Obj = msgspec.json.decode(text)
        return answer

    def _pieces(self, call: Call) -> Iterator[bytes]:
        with self._stream(call, None if "follow" in call.query else self._answer_timeout_s, patient=True) as response:
            while piece := response.read1(PIECE_BYTES):
                yield piece

    def _exchange(self, call: Call) -> tuple[int, bytes]:
        if self._config.plugin is not None:
            self._config.plugin.token()  # it may ask the user, and the node closes a new connection that stays silent
        if self._connection is None:
            self._connection = self._connect(self._answer_timeout_s, patient=True)
            self._connection.connect()
        self._asked = True
        self._request(self._connection, call)
        response = self._connection.getresponse()
        life_of(self._config.server).seen()
        for header in response.headers.get_all("Warning") or ():
            self._warn(warning_of(header))
        return response.status, response.read()

    def _request(self, connection: http.client.HTTPConnection, call: Call) -> None:
        headers = {"Accept": call.accept, "User-Agent": USER_AGENT}
        if call.body is not None:
            headers["Content-Type"] = call.content_type
        headers |= self._config.authorization
        sent: Any = http.client.HTTPMessage()  # unlike a dict, it keeps a repeated name
        for name, value in (*headers.items(), *((name, text.encode().decode("latin-1")) for name, text in call.headers)):
            sent[name] = value
        connection.request(call.method, call.target, body=call.body, headers=sent)

    @contextmanager
    def _stream(self, call: Call, quiet_s: float | None, *, patient: bool = False) -> Iterator[http.client.HTTPResponse]:
        connection = self._connect(quiet_s, patient=patient)
        try:
            self._request(connection, call)
            response = connection.getresponse()
            if response.status >= 400:
                raise error_of(response.status, response.read())
            yield response
        except (OSError, http.client.HTTPException) as error:
            raise unavailable(self._config, error) from error
        finally:
            connection.close()

    def _connect(self, quiet_s: float | None, *, patient: bool) -> http.client.HTTPConnection:
        """``patient``: after ``quiet_s`` without a byte it is waited on as long as the node gives a sign of life."""
        waiting = self._require_life if patient else None
        if (path := self._config.socket) is not None:
            return UnixConnection(path, quiet_s, waiting)
        host = self._config.server.removeprefix("https://").split("/", 1)[0]
        return TlsConnection(host, tls_context(self._config), quiet_s, waiting)

    def _require_life(self) -> None:
        """Raises TimeoutError, or what else keeps the node from answering."""
        life_of(self._config.server).require(self._answer_timeout_s, self._ask_for_life)

    def _ask_for_life(self) -> None:
        connection = self._connect(self._answer_timeout_s, patient=False)
        try:
            connection.request("GET", ALIVE_PATH)
            connection.getresponse().read()
        finally:
            connection.close()


def tls_context(config: KubeConfig) -> ssl.SSLContext:
    """Trusts the kubeconfig's CA and nothing else (the system's CAs when it names none). Raises ConfigInvalid."""
    try:
        context = trusting(cadata=config.ca_pem or None)
    except (ssl.SSLError, ValueError) as error:
        raise ConfigInvalid(f"the kubeconfig's certificate authority is damaged: {error}") from error
    context.minimum_version = ssl.TLSVersion.TLSv1_2
    return context


def unavailable(config: KubeConfig, error: Exception, *, open_end: bool = False) -> NodeUnavailable | Untrusted:
    """The node's API could not be talked to: which one, why, and what to do.

    ``open_end``: it had been asked to change something, and may do so anyway.
    """
    if isinstance(error, ssl.SSLCertVerificationError):
        return Untrusted(
            f"{config.server}: the server's certificate is not the kubeconfig's: {error.verify_message}",
            hint="the node was created again, or another server answers: get the kubeconfig from the node again",
        )
    why = "no answer in time" if isinstance(error, TimeoutError) else str(error) or type(error).__name__
    if open_end:
        return Unanswered(
            f"the node's API at {config.server} has not answered: {why}; whether it did what it was asked is not known",
            hint="repeat it when the node answers: steps that were already done stay as they are",
        )
    return NodeUnavailable(
        f"the node's API at {config.server} does not answer: {why}",
        hint="is the node running? see `systemctl status veil-node` or `veil dev status`, "
        "or name another node's kubeconfig in VEIL_KUBECONFIG",
    )


def unix_config(path: Path, namespace: str = "default") -> KubeConfig:
    """The configuration of a node's unix socket."""
    return KubeConfig(server=f"unix://{path}", namespace=namespace)


def token_config(server: str, ca_pem: str, token: str) -> KubeConfig:
    """Returns the configuration for a node's TLS listener."""
    return KubeConfig(server=server, ca_pem=ca_pem, token=Secret(token.encode()))
