"""Keeps the certificates of open listeners valid. New connections get the new one, and open ones go on."""

import asyncio
import ssl
from collections.abc import Callable
from pathlib import Path

from veil.api.access.tls import ApiCertificates, ensure_certificates, server_context
from veil.base.types import Clock
from veil.errors import ConfigInvalid

POLL_S = 60.0

CHECK_S = 86400.0
"""How often a child process checks the node's own certificates while neither its names nor its clock jump."""


class OwnCertificates:
    """Has the node's CA and its certificate for ``hosts``, in ``directory``. Methods raise ConfigInvalid."""

    def __init__(self, directory: Path, hosts: Callable[[], list[str]], clock: Clock) -> None:
        self._directory = directory
        self._hosts = hosts
        self._clock = clock
        self._contexts: list[ssl.SSLContext] = []
        self._checked_hosts: list[str] = []
        self._checked_s = 0.0
        self._are_loaded = True

    def ensure(self) -> ApiCertificates:
        """Returns the files, which are valid now. Blocks."""
        if self._is_due():
            hosts = self._hosts()
            now_s = self._clock.now_s()
            ensure_certificates(self._directory, hosts, self._clock)
            self._checked_hosts = hosts
            self._checked_s = now_s
            self._are_loaded = not self._contexts
        return ApiCertificates.of(self._directory)

    def context(self) -> ssl.SSLContext:
        """Returns a listener's context, which :meth:`renew` keeps valid. Blocks."""
        self._contexts.append(server_context(self.ensure()))
        return self._contexts[-1]

    async def renew(self) -> None:
        if self._is_due() or not self._are_loaded:
            files = await asyncio.to_thread(self.ensure)
            for context in self._contexts:
                context.load_cert_chain(files.certificate, files.key)
            self._are_loaded = True

    def _is_due(self) -> bool:
        return self._hosts() != self._checked_hosts or not 0 <= self._clock.now_s() - self._checked_s < CHECK_S


class ConsoleCertificate:
    """Loads the console's certificate from the operator's file, which another program renews. Raises ConfigInvalid."""

    def __init__(self, path: Path) -> None:
        self._path = path
        self._loaded: bytes | None = None
        self.context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        self.context.minimum_version = ssl.TLSVersion.TLSv1_2
        self.reload()

    def reload(self) -> None:
        """Tries a changed file on another context first: a failed load would leave the listener without a key."""
        try:
            if (content := self._path.read_bytes()) != self._loaded:
                for context in (ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER), self.context):
                    context.load_cert_chain(self._path)
                self._loaded = content
        except OSError as error:
            hint = "use a PEM file with the certificate, its chain and the key"
            raise ConfigInvalid(f"VEIL_CONSOLE_CERTIFICATE: {self._path}: {error}", hint=hint) from error
