"""Says what a build asks of servers other than its repository's."""

from collections.abc import Mapping
from enum import Enum
from typing import Protocol

from veil.features.gitops.build.tree import Tree
from veil.features.gitops.render.remote_bases import RemoteBase

INTERVAL_DEFAULT_S = 300.0
"""How long the answer for a range, a tag, a branch or an address counts, unless a file of Flux has an interval for it."""

SourceLogin = Mapping[str, str]
"""Holds the texts of a source's Secrets, under Flux's keys: username, password, identity, known_hosts, ca.crt and others."""

SECRET_NAME = "secretRef/name"  # noqa: S105 - a key
"""Under this key, which no Secret can have, a login holds the name of its Secret."""


class FileForm(Enum):
    """Says what a fetched file has to hold."""

    ANY = "anything"
    YAML = "mapping or list in YAML"
    MANIFESTS = "manifest"


class OtherServers(Protocol):
    """Fetches under the node's address rules (:class:`veil.features.gitops.fetch.downloads.Downloads`). Raises InvalidInput.

    An answer that can change counts for ``interval_s``, and longer while its server fails.
    """

    warnings: list[str]
    """Says where the build has got something else than its files name."""

    def chart(self, repository: str, name: str, versions: str, login: SourceLogin, interval_s: float) -> bytes:
        """Returns the archive of the newest version in the range, from a chart repository or an OCI registry."""
        ...

    def artifact(self, url: str, ref: Mapping[str, str], media_type: str, login: SourceLogin, interval_s: float) -> bytes:
        """Returns the first layer of that type, or of any, of the OCI artifact with a ``digest``, ``semver`` or ``tag``."""
        ...

    def file(self, url: str, form: FileForm) -> bytes: ...

    def file_or_base(self, url: str, base: RemoteBase) -> bytes:
        """Returns the manifests at an address that kustomize can read in both ways; nothing if it names ``base``."""
        ...

    def repository(self, url: str, ref: Mapping[str, str], login: SourceLogin, interval_s: float) -> Tree:
        """Returns the files of a ``commit``, ``name``, ``semver``, ``tag`` or ``branch``; without any, those of HEAD."""
        ...

    def is_followed(self, url: str, ref: Mapping[str, str]) -> bool:
        """True if that is the commit which is being built."""
        ...

    @property
    def due_s(self) -> float | None:
        """Returns in how many seconds the first answer is due; None if the build needed none."""
        ...
