"""Says which registries and logins a machine's operator gives to the callers that it trusts, and to all others.

The author of a workload names its images, and the machine fetches them. Unless the operator gives more, an untrusted caller has
what everybody has: images of public registries, without the operator's logins.
"""

import contextlib
from dataclasses import dataclass, field
from pathlib import Path

from veil.errors import Forbidden, ImageUnavailable
from veil.outbound.hosts import ANY, Hosts
from veil.outbound.proxies import proxy_for
from veil.runtime.images.credentials import RegistryLogin, login_for, login_to_use, usable
from veil.runtime.images.known_manifests import KnownManifests
from veil.runtime.images.reference import ImageReference, server_of
from veil.runtime.images.registry import RegistrySource

HTTPS_PORT = 443

_THIS_MACHINE = ("localhost", "127.0.0.0/8", "::1")
"""Where an operator runs a registry of its own, without a certificate."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Registries:
    """The operator's settings for registries.

    ``logins``: its file of logins (:mod:`veil.runtime.images.credentials`), which all callers use if they are ``shared``.
    ``listed``: registries beside public ones for all callers (:class:`veil.outbound.hosts.Hosts`).
    """

    logins: Path | None = None
    shared: bool = False
    listed: tuple[str, ...] = ()
    _known: KnownManifests = field(default_factory=KnownManifests, init=False, compare=False, repr=False)

    def source(self, reference: ImageReference, login: RegistryLogin | None, *, trusted: bool) -> RegistrySource:
        """Returns the way to an image in its registry. ``login``: see :meth:`login`."""
        return RegistrySource(reference, login, self.hosts(trusted=trusted), self._known)

    def hosts(self, *, trusted: bool) -> Hosts:
        """Returns where registries, and what they refer to, may be."""
        listed = (*self.listed, *_THIS_MACHINE) if trusted else self.listed
        return Hosts(listed, private=trusted, setting="VEIL_REGISTRY_HOSTS", on="this node")

    def login(self, own: RegistryLogin | None, reference: ImageReference, *, trusted: bool) -> RegistryLogin | None:
        """Returns the caller's ``own`` login, or else the operator's if the caller may use it.

        Blocks. Raises ImageUnavailable for a file of no use.
        """
        logins = self.logins if trusted or self.shared else None
        return login_to_use(own, logins, reference.registry, reference.repository)

    def gives_to_all(self, reference: ImageReference) -> bool:
        """True if an image that is here may have come without anything that is the operator's alone. Blocks.

        A registry whose name is not known now was public as far as anybody can tell.
        """
        try:
            if not self.shared and usable(login_for(self.logins, reference.registry, reference.repository)) is not None:
                return False
            self.check(reference, trusted=False)
        except (Forbidden, ImageUnavailable):
            return False
        return True

    def check(self, reference: ImageReference, *, trusted: bool) -> None:
        """Raises Forbidden where the registry's name leads to addresses that the caller may not have asked. Blocks."""
        hosts, server = self.hosts(trusted=trusted), server_of(reference.endpoint.partition("://")[2])
        hosts.check_address(server)
        if ANY not in hosts.listed and proxy_for(reference.endpoint) is None:
            with contextlib.suppress(OSError):
                hosts.addresses_of(server, HTTPS_PORT)
