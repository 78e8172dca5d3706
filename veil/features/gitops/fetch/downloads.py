"""Fetches the charts, bases and sources that a commit names, under the address rules of its GitSource. Blocks.

Each thing is a question for :class:`veil.features.gitops.fetch.answers.KeptAnswers`. The answer to a range or a branch is that of
the version or commit to which it leads, so a later commit can pin that one while its server is down.

The GitSource's credentials go only to its own repository. The clients are loaded on first use: most commits need none.
"""

import io
import math
import re
import tempfile
import time
from collections.abc import Mapping
from contextlib import ExitStack
from pathlib import Path
from urllib.parse import urlsplit

import msgspec
from dulwich.objects import Commit
from dulwich.repo import Repo

from veil.base.outbound.hosts import Hosts
from veil.errors import InvalidInput, VeilError
from veil.features.gitops.build.tree import Tree
from veil.features.gitops.fetch.address import Remote
from veil.features.gitops.fetch.answers import Keeping, KeptAnswers, Question, in_background
from veil.features.gitops.fetch.chart_index import ChartIndex, IndexEntry, address_in, newest_entry, newest_tag, parsed_index
from veil.features.gitops.fetch.commits import CommitTree
from veil.features.gitops.fetch.fetched_files import Answer
from veil.features.gitops.fetch.file_forms import require_form
from veil.features.gitops.fetch.refs import BRANCHES, TAGS, Ref, ResolvedRef
from veil.features.gitops.render.archives import unpacked
from veil.features.gitops.render.chart_versions import is_exact
from veil.features.gitops.render.ports import INTERVAL_DEFAULT_S, FileForm, SourceLogin
from veil.features.gitops.render.remote_bases import RemoteBase

REPOSITORIES_MAX = 16
"""How many other commits one build fetches at most."""

REPOSITORY_MAX_BYTES = 64 << 20

_CHART_LAYER = "application/vnd.cncf.helm.chart.content.v1.tar+gzip"
_COMMIT = re.compile(r"[0-9a-f]{40}")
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

    ``folder`` is for repositories, and the caller deletes it. Without ``keeping``, all that is fetched goes there.
    """

    def __init__(
        self,
        hosts: Hosts,
        folder: Path,
        followed: tuple[Remote, ResolvedRef] | None = None,
        *,
        keeping: Keeping | None = None,
        deadline_s: float = 120.0,
    ) -> None:
        super().__init__()
        self._hosts = hosts
        self._folder = folder
        self._followed = followed
        scope = hosts, followed[0].url if followed else ""  # other rules, or another repository, may not reach the same
        self._answers = KeptAnswers(keeping or Keeping(str(folder / "fetched"), time.time()), scope, deadline_s)
        self.callback(self._answers.sweep)
        self.warnings = self._answers.warnings
        self._indexes: dict[tuple[str, str], ChartIndex] = {}
        self._trees: dict[str, Tree] = {}
        """Holds the commits that this build has opened."""

    @property
    def due_s(self) -> float | None:
        return self._answers.due_s

    def chart(self, repository: str, name: str, versions: str, login: SourceLogin, interval_s: float) -> bytes:
        question = self._chart(repository, name, versions, login, interval_s)
        return self._answers.current_or_last(f"chart {name} of {repository}", question).content

    def artifact(self, url: str, ref: Mapping[str, str], media_type: str, login: SourceLogin, interval_s: float) -> bytes:
        return self._answers.current_or_last(url, self._artifact(url, ref, media_type, login, interval_s)).content

    def file(self, url: str, form: FileForm) -> bytes:
        question = Question(("file", url, form), {}, lambda last: self._named_file(url, form, last), INTERVAL_DEFAULT_S)
        return self._answers.current_or_last(url, question).content

    def file_or_base(self, url: str, base: RemoteBase) -> bytes:
        def ask(last: Answer | None) -> Answer:
            if last and not last.content:
                return last
            try:
                answer = self._named_file(url, FileForm.MANIFESTS, last)
            except VeilError as error:
                if last:
                    raise
                try:
                    question = self._commit(base.url, {"name": base.ref}, {}, INTERVAL_DEFAULT_S)
                    self._tree(self._answers.current(question)).target(base.path)
                except VeilError as other:
                    raise InvalidInput(f"as a file, {error.message}; as a repository, {other.message}", hint=other.hint) from None
                return Answer(b"")
            return answer

        return self._answers.current_or_last(url, Question(("file or base", url), {}, ask, INTERVAL_DEFAULT_S)).content

    def repository(self, url: str, ref: Mapping[str, str], login: SourceLogin, interval_s: float) -> Tree:
        return self._tree(self._answers.current_or_last(url, self._commit(url, ref, login, interval_s)))

    def is_followed(self, url: str, ref: Mapping[str, str]) -> bool:
        if self._followed is None or _place(url) != _place(self._followed[0].url):
            return False
        (kind, name) = _chosen(ref)
        resolved = self._followed[1]
        return not ref or {"branch": BRANCHES, "tag": TAGS}.get(kind, "") + name in (resolved.ref, resolved.commit)

    def _chart(self, repository: str, name: str, wanted: str, login: SourceLogin, interval_s: float) -> Question:
        def ask(last: Answer | None) -> Answer:
            if repository.startswith("oci://"):
                url = f"{repository.rstrip('/')}/{name}"
                if is_exact(wanted):
                    return self._layer(f"{url}:{wanted.replace('+', '_')}", _CHART_LAYER, login, last)
                tag, warning = newest_tag(self._tags(url, login), wanted, as_helm=True)
                version = tag.replace("_", "+")
                if version == wanted:
                    return self._layer(f"{url}:{tag}", _CHART_LAYER, login, last)
            else:
                entries = self._index(repository, login).get(name, {})
                version, warning = newest_entry(entries, wanted)
                if version == wanted:
                    return self._archive(repository, entries[version], login, last)
            return Answer(self._answers.current(self._chart(repository, name, version, login, 0)).content, warning=warning)

        return Question(("chart", repository.rstrip("/"), name, wanted), login, ask, math.inf if is_exact(wanted) else interval_s)

    def _index(self, repository: str, login: SourceLogin) -> ChartIndex:
        """Returns the entries of a repository. They are kept in place of the index, which is parsed only if it has changed."""
        url = address_in(repository, "index.yaml")

        def ask(last: Answer | None) -> Answer:
            answer = self._file(url, login, last)
            return answer if answer is last else Answer(msgspec.json.encode(parsed_index(answer.content)), answer.validators)

        key = url, self._answers.reader(login)
        if key not in self._indexes:
            entries = self._answers.current(Question(("index", url), login, ask, 0)).content
            self._indexes[key] = msgspec.json.decode(entries, type=ChartIndex)
        return self._indexes[key]

    def _archive(self, repository: str, entry: IndexEntry, login: SourceLogin, last: Answer | None) -> Answer:
        from veil.features.gitops.fetch.web_files import verified

        url = address_in(repository, entry.url)
        if url.startswith("oci://"):
            return self._layer(url, _CHART_LAYER, {}, last)
        if content := self._answers.files(login).content(entry.digest):
            return Answer(content)
        answer = self._file(url, login, None if entry.digest else last, login_for=repository)
        unpacked(verified(answer.content, entry.digest))  # or else a page of errors would be kept for good
        return answer

    def _artifact(self, url: str, ref: Mapping[str, str], media_type: str, login: SourceLogin, interval_s: float) -> Question:
        def ask(last: Answer | None) -> Answer:
            if ref.get("digest"):
                return self._layer(f"{url}@{ref['digest']}", media_type, login, last)
            if not ref.get("semver"):
                return self._layer(f"{url}:{ref['tag'].replace('+', '_')}" if ref.get("tag") else url, media_type, login, last)
            tags = [tag for tag in self._tags(url, login) if re.search(ref.get("semverFilter", ""), tag)]
            tag, warning = newest_tag(tags, ref["semver"], as_helm=False)
            return Answer(self._answers.current(self._artifact(url, {"tag": tag}, media_type, login, 0)).content, warning=warning)

        return Question(("artifact", url, dict(ref), media_type), login, ask, math.inf if ref.get("digest") else interval_s)

    def _commit(self, url: str, ref: Mapping[str, str], login: SourceLogin, interval_s: float) -> Question:
        """Returns the question for the pack of the commit that ``ref`` names."""
        kind, name = _chosen(ref)
        is_pinned = kind in ("commit", "name") and bool(_COMMIT.fullmatch(name))

        def ask(last: Answer | None) -> Answer:
            from veil.features.gitops.fetch.remote import resolve, resolve_name, tag_names

            remote = self._remote(url, login)
            if is_pinned:
                return last or self._answers.awaited(url, in_background(lambda: self._pack(remote, name)))
            warning = ""
            if kind == "semver":
                tags = [tag for tag in self._answers.awaited(url, tag_names(remote)) if "_" not in tag]  # in Git it is no +
                tag, warning = newest_tag(tags, name, as_helm=False)
                commit = self._answers.awaited(url, resolve_name(remote, TAGS + tag))
            elif kind == "name":
                commit = self._answers.awaited(url, resolve_name(remote, name))
            else:
                commit = self._answers.awaited(url, resolve(remote, Ref(**{kind: name}))).commit
            if not _COMMIT.fullmatch(commit):
                raise InvalidInput("it does not name its commits by SHA-1")
            return msgspec.structs.replace(
                self._answers.current(self._commit(url, {"commit": commit}, login, 0)), warning=warning
            )

        return Question(("commit", url, "commit" if is_pinned else kind, name), login, ask, math.inf if is_pinned else interval_s)

    def _remote(self, url: str, login: SourceLogin) -> Remote:
        if not url.startswith(("https://", "ssh://")):
            raise InvalidInput("the address of another repository must begin with https:// or ssh://")
        credentials = {_CREDENTIALS[name]: text for name, text in self._trusting(url, login).items() if name in _CREDENTIALS}
        remote = Remote.of({"url": url, "credentials": credentials}, self._hosts)
        if self._followed and not login and _place(url) == _place(self._followed[0].url):
            remote = self._followed[0]
        if remote.parts.scheme == "ssh" and not remote.credentials.private_key:
            raise InvalidInput("ssh needs a key: use https://, or a GitRepository with a secretRef")
        return remote

    def _pack(self, remote: Remote, commit: str) -> Answer:
        from veil.features.gitops.fetch import partial_clone, transport

        self._require_room()
        with tempfile.TemporaryDirectory(dir=self._folder) as folder, Repo.init_bare(folder) as repository:
            transport.fetch(
                remote, repository, commit, depth=1, leave=partial_clone.SMALL_FILES, at_most_bytes=REPOSITORY_MAX_BYTES
            )
            if commit.encode() not in repository or not isinstance(repository[commit.encode()], Commit):
                raise InvalidInput(f"{commit} is not a commit", hint="correct the ref")
            return Answer(next(Path(folder).rglob("*.pack")).read_bytes(), {"commit": commit})

    def _tree(self, pack: Answer) -> Tree:
        name = pack.validators["commit"]
        if name not in self._trees:
            self._require_room()
            repository = self.enter_context(Repo.init_bare(tempfile.mkdtemp(dir=self._folder)))
            repository.object_store.add_thin_pack(io.BytesIO(pack.content).read, None)
            commit = repository[name.encode()]
            assert isinstance(commit, Commit)
            self._trees[name] = CommitTree(repository.object_store, commit.tree)
        return self._trees[name]

    def _require_room(self) -> None:
        if len(self._trees) >= REPOSITORIES_MAX:
            raise InvalidInput(f"the commit names more than REPOSITORIES_MAX={REPOSITORIES_MAX} others: split the source")

    def _tags(self, url: str, login: SourceLogin) -> list[str]:
        from veil.features.gitops.fetch.web_files import oci_tags

        return self._answers.awaited(url, oci_tags(url.removeprefix("oci://"), login, self._hosts))

    def _layer(self, url: str, media_type: str, login: SourceLogin, last: Answer | None) -> Answer:
        from veil.features.gitops.fetch.web_files import oci_layer

        files = self._answers.files(login)
        request = oci_layer(url.removeprefix("oci://"), media_type, login, self._hosts, last=last, files=files)
        return self._answers.awaited(url, request)

    def _file(self, url: str, login: SourceLogin, last: Answer | None, *, login_for: str = "") -> Answer:
        from veil.features.gitops.fetch.web_files import web_file

        request = web_file(url, self._trusting(url, login), self._hosts, login_for=login_for or url, last=last)
        return self._answers.awaited(url, request)

    def _named_file(self, url: str, form: FileForm, last: Answer | None) -> Answer:
        answer = self._file(url, {}, last)
        if answer is not last:
            require_form(answer.content, form)
        return answer

    def _trusting(self, url: str, login: SourceLogin) -> SourceLogin:
        """Returns ``login`` with a certificate authority. The GitSource's own is the default for every address on its server."""
        own = self._followed[0].ca if self._followed and urlsplit(url).hostname == self._followed[0].host else ""
        return {"ca.crt": login.get("caFile", own), **login}


def _chosen(ref: Mapping[str, str]) -> tuple[str, str]:
    """Returns the field that counts, in Flux's order."""
    return next(((kind, ref[kind]) for kind in ("commit", "name", "semver", "tag", "branch") if ref.get(kind)), ("name", "HEAD"))


def _place(url: str) -> str:
    """Returns what the addresses of one repository over https and ssh have in common."""
    return re.sub(r"^\w+://([^/]*@)?|(\.git)?/*$", "", url)
