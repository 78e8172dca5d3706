"""Serves the console: its pages, its login, and the node's API for users who have signed in.

`veil ui` serves it on the loopback of the user's machine, and a node serves it to all who reach it
(:mod:`veil.node.access.console`). The two differ in how people sign in.
"""

import asyncio
import ssl
from collections.abc import Collection

import msgspec
from aiohttp import web

from veil import __version__
from veil.api.console import applying, live, pages, workloads
from veil.api.console.guards import ConsoleAddress, give_headers, guard, halves_of, refusal
from veil.api.console.login import Login, Visitor
from veil.api.console.relay import pass_on
from veil.api.console.sessions import Halves, LoginSessions
from veil.api.console.upstream import Upstream
from veil.base.types import Clock, Obj, Random, SystemClock, SystemRandom
from veil.client.kubeconfig import KubeConfig
from veil.cluster.inbound.web_port import KEPT_S, WebPort
from veil.errors import ConfigInvalid, InvalidInput, Refused, Unavailable
from veil.secrecy.access.log import AccessLog

HOST = "127.0.0.1"
LOGIN_PATH = "/session"
SIGN_IN = "sign-in"
"""The access log records a sign-in under this verb."""

BODY_MAX_BYTES = 1 << 20
"""The node's API has the same limit."""

SHUTDOWN_TIMEOUT_S = 1.0

RECHECK_S = 1.0
"""How soon an open page learns that its token has ended."""

_VISITOR = web.RequestKey("visitor", Visitor)


class Console:
    """Serves the console.

    ``words`` maps each reason to its meaning and advice. ``entrance`` offers ways of signing in besides tickets.
    """

    def __init__(
        self,
        words: Obj,
        entrance: Login | None = None,
        *,
        access_log: AccessLog | None = None,
        clock: Clock | None = None,
        random: Random | None = None,
    ) -> None:
        self._access_log = access_log
        self._words = words
        self._entrance = entrance
        self._sessions = LoginSessions[Visitor](clock or SystemClock(), random or SystemRandom())
        self._nodes: dict[str, Upstream] = {}
        """Holds the connections to each node, by its server's address."""
        self._runner: web.AppRunner | None = None
        self._public_port: WebPort | None = None
        self._place = ConsoleAddress((), None, secure=False)
        self._port = 0

    async def listen(self, port: int = 0) -> str:
        """Listens on this machine's loopback, and returns the console's URL. Port 0 picks a free one. Raises ConfigInvalid."""
        await self._listen_at(HOST, port, None, "choose another --port")
        self._place = ConsoleAddress((HOST, "localhost"), self._port, secure=False)
        return f"http://{HOST}:{self._port}/"

    async def listen_tls(self, host: str, port: int, context: ssl.SSLContext, names: Collection[str]) -> int:
        """Listens with TLS for browsers that call the console by one of ``names``. Returns the port. Raises ConfigInvalid."""
        self._place = ConsoleAddress(names, None, secure=True)
        await self._listen_at(host, port, context, "set VEIL_CONSOLE_LISTEN")
        return self._port

    def ticket(self, config: KubeConfig) -> str:
        """Returns a ticket that opens one session with the node of ``config``.

        It goes after the # of the console's address, a part that browsers send to no server.
        """
        return self._sessions.ticket(Visitor(config))

    def accounts(self) -> set[str]:
        """Returns the accounts that have a session."""
        return {visitor.account for visitor in self._sessions.visitors()}

    async def close(self) -> None:
        if self._public_port is not None:
            self._public_port.close()
        if self._runner is not None:
            await self._runner.cleanup()
        for node in self._nodes.values():
            await node.close()

    async def _listen_at(self, host: str, port: int, context: ssl.SSLContext | None, hint: str) -> None:
        app = self._application()
        if context is not None:
            self._public_port = WebPort(context)
            self._public_port.watch(app)
        self._runner = web.AppRunner(app, access_log=None, shutdown_timeout=SHUTDOWN_TIMEOUT_S, keepalive_timeout=KEPT_S)
        await self._runner.setup()
        try:
            if self._public_port is not None:
                self._port = await self._public_port.open(self._runner, host, port)
            else:
                await web.TCPSite(self._runner, host, port).start()
                self._port = self._runner.addresses[0][1]
        except OSError as error:
            await self.close()
            raise ConfigInvalid(f"the console cannot listen on {host}:{port}: {error}", hint=hint) from error

    def _application(self) -> web.Application:
        session_over_hint = "sign in again" if self._entrance is not None else "run `veil ui` again"
        static_pages = pages.pages()
        middleware = guard(
            lambda: self._place,
            self._sessions,
            self._cookie,
            _VISITOR,
            find=self._visitor,
            pages=static_pages,
            login=LOGIN_PATH,
            over=session_over_hint,
        )
        app = web.Application(client_max_size=BODY_MAX_BYTES, middlewares=[middleware])
        app.on_response_prepare.append(give_headers)

        async def follow(request: web.Request) -> web.StreamResponse:
            token_watch = asyncio.create_task(self._end_with_token(halves_of(request, self._cookie()), request[_VISITOR]))
            try:
                return await live.follow(request, self._node(request))
            finally:
                token_watch.cancel()

        async def apply(request: web.Request) -> web.StreamResponse:
            return await applying.respond(request, self._node(request), request[_VISITOR].config.namespace)

        async def manifest(request: web.Request) -> web.StreamResponse:
            return await applying.show(request, self._node(request))

        async def ask(request: web.Request) -> web.StreamResponse:
            return await pass_on(request, self._node(request))

        for path in static_pages:
            app.router.add_get(path, pages.respond)
        app.router.add_get(LOGIN_PATH, self._offer)
        app.router.add_post(LOGIN_PATH, self._begin)
        app.router.add_delete(LOGIN_PATH, self._end)
        app.router.add_get("/about", self._about)
        app.router.add_get("/live", follow)
        app.router.add_post("/apply", apply)
        app.router.add_get("/manifest/{plural}/{namespace}/{name}", manifest)
        workloads.add_to(app.router, self._node)
        app.router.add_route("*", "/{root:apis?}/{rest:.+}", ask)
        return app

    def _node(self, request: web.Request) -> Upstream:
        """Returns the connection to the node, with the token of the request's visitor."""
        config = request[_VISITOR].config
        if config.server not in self._nodes:
            self._nodes[config.server] = Upstream(config)
        return self._nodes[config.server].with_token_of(config)

    def _visitor(self, halves: Halves) -> Visitor | None:
        if self._entrance is None:
            return self._sessions.find(halves)
        return self._entrance.visitor(halves, None) or self._entrance.visitor(halves, self._sessions.find(halves))

    async def _end_with_token(self, halves: Halves, visitor: Visitor) -> None:
        if self._entrance is not None and visitor.user:
            while self._entrance.visitor(halves, visitor) is not None:  # noqa: ASYNC110 - a token also ends by the clock
                await asyncio.sleep(RECHECK_S)
            self._sessions.end(halves)

    def _cookie(self) -> str:
        """Returns the cookie's name. It has the port, because two consoles on one host share cookies, but not sessions."""
        name = f"veil-console-{self._port}"
        return f"__Host-{name}" if self._place.secure else name

    async def _offer(self, request: web.Request) -> web.Response:
        """Answers with the ways of signing in; none if `veil ui` opened the console."""
        return web.json_response(self._entrance.ways() if self._entrance is not None else {})

    async def _begin(self, request: web.Request) -> web.Response:
        try:
            fields = msgspec.json.decode(await request.read(), type=dict[str, str])
        except msgspec.DecodeError, UnicodeDecodeError:
            return refusal(400, 'a session begins with {"ticket": "…"}')
        if self._entrance is None or "ticket" in fields:
            halves = self._sessions.open(fields.get("ticket", ""))
            if halves is None:
                return refusal(401, "this address was used, or is too old: run `veil ui` again")
            return self._session_response(halves)
        try:
            if "account" in fields:
                return web.json_response(self._entrance.text(fields["account"], request.host))
            if "provider" in fields:
                return web.json_response(await self._entrance.provider_page(request.host))
            if "code" in fields:
                halves, user = await self._entrance.begin(
                    fields["code"], fields.get("verifier", ""), request.host, request.remote or ""
                )
                self._note(request, user)
                return self._session_response(halves)
            visitor = await self._entrance.admit(fields, request.host)
            self._note(request, visitor.user or visitor.account or "local")
            return self._session_response(self._sessions.begin(visitor))
        except InvalidInput as error:
            return refusal(400, str(error))
        except Refused as error:
            self._note(request, None)
            return refusal(403, str(error))
        except Unavailable as error:
            return refusal(503, str(error))

    def _note(self, request: web.Request, user: str | None) -> None:
        """Writes a sign-in to the access log. ``user`` is None if it was refused."""
        if self._access_log is None:
            return
        source = request.remote or ""
        agent = request.headers.get("User-Agent", "")
        if user is None:
            self._access_log.refused(SIGN_IN, path=LOGIN_PATH, source=source, agent=agent)
        else:
            self._access_log.note(SIGN_IN, user=user, code=200, path=LOGIN_PATH, source=source, agent=agent)

    def _session_response(self, halves: Halves) -> web.Response:
        response = web.json_response({"key": halves.key})
        # Secure where there is a certificate: on loopback there is none, and not every browser makes an exception for that.
        secure = self._place.secure
        response.set_cookie(self._cookie(), halves.cookie, httponly=True, secure=secure, samesite="Strict", path="/")
        return response

    async def _end(self, request: web.Request) -> web.Response:
        halves = halves_of(request, self._cookie())
        try:
            if self._entrance is not None:
                await self._entrance.end(halves)
        except Unavailable as error:
            return refusal(503, str(error))
        finally:
            self._sessions.end(halves)
        response = web.json_response({})
        response.del_cookie(self._cookie(), path="/", secure=self._place.secure)
        return response

    async def _about(self, request: web.Request) -> web.Response:
        """Answers with the node's address, the visitor, and the explanations of reasons."""
        config, account, user = request[_VISITOR]
        about = {"server": config.server, "context": config.context, "namespace": config.namespace, "version": __version__}
        return web.json_response(
            {**about, "account": account, "user": user, "byCommand": self._entrance is None, "words": self._words}
        )
