"""Says which registries and logins a machine's operator gives to the callers that it trusts, and to all others.

The author of a workload names its images, and the machine fetches them. Unless the operator gives more, an untrusted caller has
what everybody has: images of public registries, without the operator's logins.
"""

import asyncio
import contextlib
import logging
from collections.abc import AsyncIterator
from dataclasses import dataclass, field
from pathlib import Path
from urllib.parse import urlsplit

from msgspec import structs

from veil.base.outbound.hosts import ANY, Hosts
from veil.base.outbound.proxies import proxy_for
from veil.errors import DigestMismatch, Forbidden, ImageUnavailable
from veil.host.runtime.images.credentials import RegistryLogin, login_for, login_to_use, usable
from veil.host.runtime.images.known_manifests import KnownManifests
from veil.host.runtime.images.reference import DOCKER_HUB, ImageReference, has_registry, server_of
from veil.host.runtime.images.registry import RegistrySource

log = logging.getLogger(__name__)

HTTPS_PORT = 443

_THIS_MACHINE = ("localhost", "127.0.0.0/8", "::1")
"""Where an operator runs a registry of its own, without a certificate."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Registries:
    """The operator's settings for registries.

    ``logins`` is the operator's file of logins (:mod:`veil.host.runtime.images.credentials`), which all callers use if
    ``shared``. ``listed`` has the registries that all callers may use besides public ones
    (:class:`veil.base.outbound.hosts.Hosts`). ``mirrors`` has URLs that are asked first, each with its registry or ``*``.
    """

    logins: Path | None = None
    shared: bool = False
    listed: tuple[str, ...] = ()
    mirrors: tuple[tuple[str, str], ...] = ()
    _known: KnownManifests = field(default_factory=KnownManifests, init=False, compare=False, repr=False)

    @contextlib.asynccontextmanager
    async def source(
        self, reference: ImageReference, login: RegistryLogin | None, *, trusted: bool
    ) -> AsyncIterator[RegistrySource]:
        """Yields the first mirror that has an image, or else its registry. Only the registry gets ``login`` (:meth:`login`)."""
        hosts = self.hosts(trusted=trusted)
        mirrors = self._mirrors_of(reference)
        if mirrors and not trusted and not await asyncio.to_thread(self._is_open_to_all, reference):
            mirrors = []
        for mirror in mirrors:
            mirror_login = await asyncio.to_thread(self._mirror_login, mirror, reference) if trusted or self.shared else None
            mirror_hosts = structs.replace(hosts, listed=(*hosts.listed, urlsplit(mirror).hostname or ""))
            async with RegistrySource(reference, mirror_login, mirror_hosts, self._known, mirror=mirror) as source:
                try:
                    await source.root()
                except (ImageUnavailable, DigestMismatch) as error:
                    log.warning("mirror %s: %s", mirror, error.message)
                    continue
                yield source
                return
        async with RegistrySource(reference, login, hosts, self._known) as source:
            yield source

    def _mirrors_of(self, reference: ImageReference) -> list[str]:
        named = [url for registry, url in self.mirrors if registry == reference.registry.lower()]
        return (named or [url for registry, url in self.mirrors if registry == ANY]) if has_registry(reference) else []

    def _mirror_login(self, mirror: str, reference: ImageReference) -> RegistryLogin | None:
        url = urlsplit(mirror)
        return usable(login_for(self.logins, url.netloc, f"{url.path}/{reference.repository}".lstrip("/")))

    def _is_open_to_all(self, reference: ImageReference) -> bool:
        """False for a registry of the operator's private networks, which a mirror must not open. Blocks."""
        try:
            if reference.registry != DOCKER_HUB and not self.hosts(trusted=False).lists(server_of(reference.registry)):
                self.check(reference, trusted=False)
        except Forbidden:
            return False
        return True

    def hosts(self, *, trusted: bool) -> Hosts:
        """Returns where registries, and what they refer to, may be."""
        listed = (*self.listed, *_THIS_MACHINE) if trusted else self.listed
        return Hosts(listed, private=trusted, setting="VEIL_REGISTRY_HOSTS", on="this node")

    def login(self, own: RegistryLogin | None, reference: ImageReference, *, trusted: bool) -> RegistryLogin | None:
        """Returns the caller's ``own`` login, or else the operator's if the caller may use it.

        Blocks. Raises ImageUnavailable if the file is unusable.
        """
        logins = self.logins if trusted or self.shared else None
        return login_to_use(own, logins, reference.registry, reference.repository)

    def gives_to_all(self, reference: ImageReference) -> bool:
        """True if a local image can have been fetched without the operator's private logins and networks. Blocks.

        A registry whose name does not resolve counts as public.
        """
        try:
            if not self.shared and usable(login_for(self.logins, reference.registry, reference.repository)) is not None:
                return False
            if not self.shared and any(self._mirror_login(mirror, reference) for mirror in self._mirrors_of(reference)):
                return False
        except ImageUnavailable:
            return False
        return self._is_open_to_all(reference)

    def check(self, reference: ImageReference, *, trusted: bool) -> None:
        """Raises Forbidden where the registry's name leads to addresses that are closed to the caller. Blocks."""
        hosts = self.hosts(trusted=trusted)
        server = server_of(reference.endpoint.partition("://")[2])
        hosts.check_address(server)
        if ANY not in hosts.listed and proxy_for(reference.endpoint) is None:
            with contextlib.suppress(OSError):
                hosts.addresses_of(server, HTTPS_PORT)
