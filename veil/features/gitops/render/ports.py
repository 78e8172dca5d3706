"""Says what a build asks of servers other than its repository's."""

from collections.abc import Mapping
from typing import Protocol

from veil.features.gitops.build.tree import Tree

SourceLogin = Mapping[str, str]
"""Holds the texts of a source's Secrets, under Flux's keys: username, password, identity, known_hosts, ca.crt and others."""


class OtherServers(Protocol):
    """Fetches under the node's address rules (:class:`veil.features.gitops.fetch.downloads.Downloads`). Raises InvalidInput."""

    def chart(self, repository: str, name: str, versions: str, login: SourceLogin) -> bytes:
        """Returns the archive of the newest version in the range, from a chart repository or an OCI registry."""
        ...

    def artifact(self, url: str, ref: Mapping[str, str], media_type: str, login: SourceLogin) -> bytes:
        """Returns the first layer of that type, or of any, of the OCI artifact with a ``digest``, ``semver`` or ``tag``."""
        ...

    def file(self, url: str, login: SourceLogin) -> bytes: ...

    def repository(self, url: str, ref: Mapping[str, str], login: SourceLogin) -> Tree:
        """Returns the files of a ``commit``, ``name``, ``semver``, ``tag`` or ``branch``; without any, those of HEAD."""
        ...

    def is_followed(self, url: str, ref: Mapping[str, str]) -> bool:
        """True if that is the commit which is being built."""
        ...

    @property
    def were_asked(self) -> bool: ...
