"""This listener serves the pages of `veil ui` over TLS, for people with a browser and no command line. It is off unless set."""

import logging
import ssl
from collections.abc import Callable

from veil.api.console.server import Console
from veil.api.console.signing_texts import SigningTexts
from veil.api.signin.sign_ins import SignIns
from veil.base.settings.node import NodeSettings
from veil.base.types import Clock, Obj, Random
from veil.node.access.account_sockets import GuestAccounts
from veil.node.access.certificates import ConsoleCertificate
from veil.node.access.listeners import Endpoint
from veil.node.access.login import NodeLogin
from veil.secrecy.access.log import AccessLog

log = logging.getLogger(__name__)


class ConsoleListener:
    """Serves the console for this node. ``words`` returns what reasons mean and what to do about them."""

    # Many arguments: the console has a source for each way in.
    def __init__(
        self,
        settings: NodeSettings,
        endpoint: Endpoint,
        guests: GuestAccounts,
        *,
        chain_id: Callable[[], int],
        words: Callable[[], Obj],
        sign_ins: SignIns | None = None,
        access_log: AccessLog | None = None,
        clock: Clock,
        random: Random,
    ) -> None:
        self._settings = settings
        self._endpoint = endpoint
        self._guests = guests
        self._chain_id = chain_id
        self._words = words
        self._sign_ins = sign_ins
        self._access_log = access_log
        self._clock = clock
        self._random = random
        self._console: Console | None = None
        self._certificate: ConsoleCertificate | None = None

    async def open(self) -> str:
        """Begins to listen, and returns the console's address; empty where the operator wants none. Raises ConfigInvalid."""
        if self._settings.console_listen is None:
            return ""
        host, port = self._settings.console_listen
        context = self._context()
        names = self._endpoint.names(host)
        texts = SigningTexts(self._chain_id(), self._guests.operator, self._clock, self._random)
        entrance = NodeLogin(
            name=self._settings.name,
            token=self._endpoint.token(),
            socket=self._endpoint.socket,
            guests=self._guests,
            texts=texts,
            sign_ins=self._sign_ins,
        )
        self._console = Console(self._words(), entrance, access_log=self._access_log, clock=self._clock, random=self._random)
        self._guests.visiting = self._console.accounts
        port = await self._console.listen_tls(host, port, context, [*names, "localhost", "127.0.0.1", "::1"])
        address = f"https://{f'[{names[0]}]' if ':' in names[0] else names[0]}:{port}/"
        log.info("the console is at %s", address)
        return address

    async def close(self) -> None:
        if self._console is not None:
            await self._console.close()

    async def reload_certificate(self) -> None:
        """Loads the operator's certificate again if it has changed. Raises ConfigInvalid, and keeps the last certificate then."""
        if self._certificate is not None:
            self._certificate.reload()

    def _context(self) -> ssl.SSLContext:
        if self._settings.console_certificate is None:
            return self._endpoint.tls.context()
        self._certificate = ConsoleCertificate(self._settings.console_certificate)
        return self._certificate.context
