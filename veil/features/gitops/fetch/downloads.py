"""Fetches the charts, bases and sources that a commit names, under the address rules of its GitSource. Blocks.

The GitSource's credentials go only to its own repository. The clients are loaded on first use: most commits need none.
"""

import asyncio
import re
from collections.abc import Iterator, Mapping
from contextlib import ExitStack, contextmanager
from pathlib import Path
from urllib.parse import urljoin, urlsplit

import msgspec
from dulwich.objects import Commit
from dulwich.repo import Repo

from veil.base.outbound.hosts import Hosts
from veil.errors import InvalidInput, VeilError
from veil.features.gitops.build.tree import Tree
from veil.features.gitops.fetch.address import Remote
from veil.features.gitops.fetch.chart_index import entries_of, newest
from veil.features.gitops.fetch.commits import CommitTree
from veil.features.gitops.fetch.refs import BRANCHES, TAGS, Ref, ResolvedRef
from veil.features.gitops.render.ports import SourceLogin
from veil.model.manifest.values.versions import version_of

REPOSITORIES_MAX = 16
"""How many other commits one build fetches at most."""

REPOSITORY_MAX_BYTES = 64 << 20

_CHART_LAYER = "application/vnd.cncf.helm.chart.content.v1.tar+gzip"
_CREDENTIALS = {
    "username": "username",
    "password": "password",
    "identity": "privateKey",
    "known_hosts": "knownHosts",
    "ca.crt": "ca",
}
"""Holds a GitSource's names for the keys of Flux's Secrets."""


class Downloads(ExitStack):
    """Implements :class:`veil.features.gitops.render.ports.OtherServers`.

    ``folder`` is for repositories, and the caller deletes it.
    """

    def __init__(self, hosts: Hosts, folder: Path, followed: tuple[Remote, ResolvedRef] | None = None) -> None:
        super().__init__()
        self._hosts = hosts
        self._folder = folder
        self._followed = followed
        self._indexes: dict[str, bytes] = {}
        self._trees: dict[tuple[str, str], Tree] = {}
        self._repositories = 0
        self.were_asked = False

    def chart(self, repository: str, name: str, versions: str, login: SourceLogin) -> bytes:
        from veil.features.gitops.fetch.web_files import oci_layer, verified

        base = repository.rstrip("/") + "/"
        if base.startswith("oci://"):
            return self.artifact(base + name, {"tag" if version_of(versions) else "semver": versions or "*"}, _CHART_LAYER, login)
        with self._asking(f"chart {name} of {repository}"):
            if base not in self._indexes:
                self._indexes[base] = self._file(base + "index.yaml", login)
            entries = entries_of(self._indexes[base], name)
            entry = entries[newest(entries, versions)]
            url = urljoin(base, entry["urls"])
            if url.startswith("oci://"):
                return asyncio.run(oci_layer(url, {}, _CHART_LAYER, {}, self._hosts))
            return verified(self._file(url, login, login_for=base), entry.get("digest", ""))

    def artifact(self, url: str, ref: Mapping[str, str], media_type: str, login: SourceLogin) -> bytes:
        from veil.features.gitops.fetch.web_files import oci_layer

        with self._asking(url):
            return asyncio.run(oci_layer(url, ref, media_type, login, self._hosts))

    def file(self, url: str, login: SourceLogin) -> bytes:
        with self._asking(url):
            return self._file(url, login)

    def repository(self, url: str, ref: Mapping[str, str], login: SourceLogin) -> Tree:
        key = url, repr(sorted(ref.items()))
        with self._asking(url):
            if not url.startswith(("https://", "ssh://")):
                raise InvalidInput("the address of another repository must begin with https:// or ssh://")
            credentials = {_CREDENTIALS[name]: text for name, text in self._trusting(url, login).items() if name in _CREDENTIALS}
            remote = Remote.of({"url": url, "credentials": credentials}, self._hosts)
            if self._followed and not login and _place(url) == _place(self._followed[0].url):
                remote = self._followed[0]
            if remote.parts.scheme == "ssh" and not remote.credentials.private_key:
                raise InvalidInput("ssh needs a key: use https://, or a GitRepository with a secretRef")
            if key not in self._trees:
                self._trees[key] = self._fetched(remote, ref)
            return self._trees[key]

    def is_followed(self, url: str, ref: Mapping[str, str]) -> bool:
        if self._followed is None or _place(url) != _place(self._followed[0].url):
            return False
        (kind, name) = _chosen(ref)
        resolved = self._followed[1]
        return not ref or {"branch": BRANCHES, "tag": TAGS}.get(kind, "") + name in (resolved.ref, resolved.commit)

    def _fetched(self, remote: Remote, ref: Mapping[str, str]) -> Tree:
        from veil.features.gitops.fetch import partial_clone, transport
        from veil.features.gitops.fetch.remote import resolve, resolve_name

        self._repositories += 1
        if self._repositories > REPOSITORIES_MAX:
            raise InvalidInput(f"the commit names more than REPOSITORIES_MAX={REPOSITORIES_MAX} others: split the source")
        kind, name = _chosen(ref)
        if kind != "name":
            name = asyncio.run(resolve(remote, Ref(**{kind: name}))).commit
        elif not re.fullmatch(r"[0-9a-f]{40}", name):
            name = asyncio.run(resolve_name(remote, name))
        repository = self.enter_context(Repo.init_bare(self._folder / f"other-{self._repositories}", mkdir=True))
        transport.fetch(remote, repository, name, depth=1, leave=partial_clone.SMALL_FILES, at_most_bytes=REPOSITORY_MAX_BYTES)
        if name.encode() not in repository or not isinstance(commit := repository[name.encode()], Commit):
            raise InvalidInput(f"{name} is not a commit", hint="correct the ref")
        return CommitTree(repository.object_store, commit.tree)

    def _file(self, url: str, login: SourceLogin, *, login_for: str = "") -> bytes:
        from veil.features.gitops.fetch.web_files import web_file

        return asyncio.run(web_file(url, self._trusting(url, login), self._hosts, login_for=login_for or url))

    def _trusting(self, url: str, login: SourceLogin) -> SourceLogin:
        """Returns ``login`` with a certificate authority. The GitSource's own is the default for every address on its server."""
        own = self._followed[0].ca if self._followed and urlsplit(url).hostname == self._followed[0].host else ""
        return {"ca.crt": login.get("caFile", own), **login}

    @contextmanager
    def _asking(self, what: str) -> Iterator[None]:
        """Turns each failure into InvalidInput, to which the build adds its file. It hides the address's login and query."""
        safe_address = re.sub(r"(?<=//)[^/]*@|\?.*", "", what)
        self.were_asked = True
        try:
            yield
        except VeilError as error:
            hint = error.hint.replace("imagePullSecrets, or VEIL_REGISTRY_CREDENTIALS", "secretRef")
            raise InvalidInput(f"{safe_address} cannot be fetched: {error.message}", hint=hint) from None
        except (ValueError, TimeoutError, re.error, msgspec.DecodeError):
            raise InvalidInput(
                f"{safe_address} cannot be fetched: no usable answer", hint="check the address and the ref"
            ) from None


def _chosen(ref: Mapping[str, str]) -> tuple[str, str]:
    """Returns the field that counts, in Flux's order."""
    return next(((kind, ref[kind]) for kind in ("commit", "name", "semver", "tag", "branch") if ref.get(kind)), ("name", "HEAD"))


def _place(url: str) -> str:
    """Returns what the addresses of one repository over https and ssh have in common."""
    return re.sub(r"^\w+://([^/]*@)?|(\.git)?/*$", "", url)
