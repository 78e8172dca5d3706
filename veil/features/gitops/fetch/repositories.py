"""Reads the repositories of GitSources, through :mod:`veil.features.gitops.fetch.remote` and :mod:`.gitops.fetch.checkout`.

Credentials are taken from the source for every request, so that a new token counts at once.
"""

import asyncio
import shutil
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping, Sequence
from contextlib import asynccontextmanager
from pathlib import Path

from veil.base.outbound.hosts import Hosts
from veil.base.outbound.sessions import Requests
from veil.base.types import Obj, Secret
from veil.errors import Forbidden, RewriteNeedsConfirmation
from veil.features.gitops.fetch.address import Remote
from veil.features.gitops.fetch.answers import Keeping
from veil.features.gitops.fetch.checkout import checkout
from veil.features.gitops.fetch.fetchd import AppliedCommit, FetchAnswer, FetchLimits
from veil.features.gitops.fetch.fetched_files import store_of
from veil.features.gitops.fetch.refs import TAGS, Ref, ResolvedRef
from veil.features.gitops.fetch.remote import connections, resolve
from veil.features.gitops.fetch.rendering import BuildScope
from veil.features.gitops.fetch.signatures import Policy
from veil.model.kube_rules.duration import parse_duration

TIMEOUT_DEFAULT = "1m"

AT_ONCE = 8
"""How many commits are read at a time, each in a process that may take much memory.

A node that takes over starts all sources at once.
"""

PATIENCE_S = 20.0
"""After this wait a source reads its commit anyway, because the servers of the others may hang."""


async def _owns_all(_: str) -> bool:
    return True


class Repositories:
    """Implements :class:`veil.features.gitops.sync.commit_reader.Git`. ``folder`` is the node's, for what is fetched.

    The author of a GitSource need not run the node that reads it. So ``local`` are the folders of this machine whose repositories
    may be read, and ``hosts`` the servers that may be asked besides public ones (:class:`veil.base.outbound.hosts.Hosts`).
    ``owns`` says whether a namespace is the operator's own: its sources are read from the operator's private networks, too.
    """

    def __init__(
        self,
        folder: Path,
        *,
        local: Sequence[Path] = (),
        hosts: Sequence[str] = (),
        owns: Callable[[str], Awaitable[bool]] = _owns_all,
        clock: Callable[[], float] = time.time,
    ) -> None:
        self._folder = folder
        self._listed = tuple(hosts)
        self._owns = owns
        self._clock = clock
        self._local = [path.resolve() for path in local]
        self._sessions: dict[Hosts, Requests] = {}
        self._places = asyncio.Semaphore(AT_ONCE)  # noqa: TID251 - any source can fill it, and none waits beyond PATIENCE_S

    async def resolve(self, source: Obj) -> ResolvedRef:
        """Returns the commit that the source's ref names now: see :func:`veil.features.gitops.fetch.remote.resolve`."""
        spec = source["spec"]
        hosts = await self._hosts(source)
        remote = self._remote(spec, hosts)
        if hosts not in self._sessions:  # sources share kept connections only under the same address rules
            self._sessions[hosts] = connections(hosts)
        return await resolve(remote, Ref(**spec["ref"]), session=self._sessions[hosts], deadline_s=_timeout_s(spec))

    async def read(
        self, source: Obj, resolved: ResolvedRef, *, applied: str = "", stored: Mapping[str, Obj] | None = None
    ) -> FetchAnswer:
        """Returns the objects of the source's commit: see :func:`veil.features.gitops.fetch.checkout.checkout`."""
        spec = source["spec"]
        remote = self._remote(spec, await self._hosts(source))
        applied_ref = (source.get("status") or {}).get("lastAppliedRef", "") if applied else ""
        confirmed = (spec.get("request") or {}).get("prune") == resolved.commit
        if spec.get("verify") and not confirmed and Ref(**spec["ref"]).goes_back(resolved, applied_ref):
            raise RewriteNeedsConfirmation(
                f"the newest version is {resolved.ref.removeprefix(TAGS)}, and {applied_ref.removeprefix(TAGS)} runs",
                hint="an old signature stays valid, so you have to confirm this commit, or set a range without the newer one",
            )
        key = (spec.get("credentials") or {}).get("ageKey")
        scope = BuildScope(
            path=spec.get("path", ""),
            ignore=spec.get("ignore") or (),
            namespace=source["metadata"]["namespace"],
            name=source["metadata"]["name"],
            age_key=Secret(key.encode()) if key else None,
            stored=stored,
        )
        request = (spec.get("request") or {}).get("at", "")
        async with self._place():
            return await checkout(
                remote,
                resolved,
                folder=self._folder,
                scope=scope,
                verify=Policy.of(spec["verify"]) if spec.get("verify") else None,
                applied=AppliedCommit(commit=applied, ref=applied_ref, confirmed=confirmed),
                limits=FetchLimits(deadline_s=_timeout_s(spec)),
                keeping=Keeping(str(store_of(self._folder, source)), self._clock(), request),
            )

    async def forget(self, source: Obj) -> None:
        """Removes what the source has fetched."""
        await asyncio.to_thread(shutil.rmtree, store_of(self._folder, source), ignore_errors=True)

    @asynccontextmanager
    async def _place(self) -> AsyncIterator[None]:
        try:
            async with asyncio.timeout(PATIENCE_S):
                await self._places.acquire()
        except TimeoutError:
            yield
            return
        try:
            yield
        finally:
            self._places.release()

    async def _hosts(self, source: Obj) -> Hosts:
        return Hosts(self._listed, await self._owns(source["metadata"]["namespace"]))

    def _remote(self, spec: Obj, hosts: Hosts) -> Remote:
        """Raises Forbidden for a repository of this machine that is not to be read."""
        remote = Remote.of(spec, hosts)
        if remote.parts.scheme == "file" and not any(Path(remote.path).resolve().is_relative_to(path) for path in self._local):
            raise Forbidden(
                f"the home node that syncs lets no GitSource read its files in {remote.path}",
                hint=f"add the folder to that node's settings, VEIL_GIT_PATHS={remote.path}, and restart the node",
            )
        return remote

    async def close(self) -> None:
        for session in self._sessions.values():
            await session.close()


def _timeout_s(spec: Obj) -> float:
    return parse_duration(spec.get("timeout", TIMEOUT_DEFAULT))
