"""Asks a repository which commit a ref is: cheap enough for every interval, on the event loop, with a deadline.

No thread waits for a server, so one that hangs holds up no other source.
"""

import asyncio
import contextlib
import os
import signal
import ssl
from collections.abc import AsyncIterator, Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import TypeVar, cast

from dulwich.errors import GitProtocolError, HangupException, NotGitRepository
from dulwich.object_store import peel_sha
from dulwich.repo import Repo

from veil.base.outbound.hosts import ANYWHERE, Hosts
from veil.base.outbound.sessions import Requests
from veil.base.processes import subprocesses
from veil.errors import FetchTimeout, GitUnavailable, LimitExceeded, RefNotFound, RepositoryNotFound, RequestFailed
from veil.features.gitops.fetch import advertisement, https, ssh
from veil.features.gitops.fetch.address import Credentials, Remote
from veil.features.gitops.fetch.redaction import redacted
from veil.features.gitops.fetch.refs import BRANCHES, PEELED, TAGS, Ref, Refs, ResolvedRef

__all__ = ["Credentials", "Ref", "Remote", "ResolvedRef", "connections", "resolve"]

DEADLINE_S = 20.0
CONNECT_TIMEOUT_S = 30.0
KEPT_S = 600.0
"""A connection is kept for so long after a request, if its server keeps it too."""

REFS_MAX_BYTES = 64 << 20
READ_AT_ONCE_BYTES = 64 << 10
"""A list of refs up to this size is read on the event loop: some milliseconds."""

SAID_MAX_BYTES = 64 << 10
"""How much is kept of what ssh writes to standard error."""

_FLUSH = b"0000"
_READERS = ThreadPoolExecutor(2, thread_name_prefix="git-refs")

T = TypeVar("T")


def connections(hosts: Hosts = ANYWHERE) -> Requests:
    """Returns a session that keeps https connections between requests. The caller closes it."""
    return Requests(hosts, connect_s=CONNECT_TIMEOUT_S, silence_s=None, kept_s=KEPT_S, packed=True)


async def resolve(remote: Remote, ref: Ref, *, session: Requests | None = None, deadline_s: float = DEADLINE_S) -> ResolvedRef:
    """Returns the commit that ``ref`` is now. ``session`` comes from :func:`connections` for the remote's hosts.

    Raises Forbidden, RefNotFound, RepositoryNotFound, AuthenticationFailed, GitUnavailable, FetchTimeout, CertificateUntrusted,
    HostKeyUnknown, HostKeyChanged.
    """
    if ref.commit:
        return ResolvedRef(ref.commit)
    async with contextlib.AsyncExitStack() as stack:
        if session is None and remote.parts.scheme == "https":
            session = await stack.enter_async_context(connections(remote.hosts))
        async with _answering(remote, str(ref), deadline_s):
            if resolved := await _choose_from_refs(remote, [ref.prefix], session, ref.among):
                return resolved
            raise await _choose_from_refs(remote, ref.near, session, ref.missing)


async def resolve_name(remote: Remote, name: str) -> str:
    """Returns the commit of a full ref, or else of the tag or branch of that name. Raises what :func:`resolve` raises."""
    names = [name] if name == "HEAD" or name.startswith("refs/") else [TAGS + name, BRANCHES + name]
    async with connections(remote.hosts) as session, _answering(remote, name, DEADLINE_S):
        refs: Refs = await _choose_from_refs(remote, names, session, lambda refs: refs)
    for full in names:
        if full in refs:
            return refs.get(full + PEELED, refs[full])
    raise RefNotFound(f"the repository has no {name}", hint="name a tag, a branch, or a commit by all 40 digits")


async def tag_names(remote: Remote) -> list[str]:
    """Returns the names of all tags. Raises what :func:`resolve` raises."""
    async with connections(remote.hosts) as session, _answering(remote, "each tag", DEADLINE_S):
        refs: Refs = await _choose_from_refs(remote, [TAGS], session, lambda refs: refs)
    return [name.removeprefix(TAGS) for name in refs if name.startswith(TAGS) and not name.endswith(PEELED)]


@contextlib.asynccontextmanager
async def _answering(remote: Remote, ref: str, deadline_s: float) -> AsyncIterator[None]:
    try:
        async with asyncio.timeout(deadline_s):
            yield
    except TimeoutError as error:
        raise FetchTimeout(
            f"{remote.host} did not say in {deadline_s:.0f} s which commit {ref} is", hint="Veil tries again"
        ) from error
    except (GitProtocolError, HangupException, ValueError, AssertionError, IndexError) as error:
        raise GitUnavailable(
            f"{remote.host} does not answer as a Git server: {redacted(str(error), remote.credentials)}", hint="check the URL"
        ) from None


async def _choose_from_refs(remote: Remote, prefixes: Sequence[str], session: Requests | None, choose: Callable[[Refs], T]) -> T:
    """Returns what ``choose`` makes of all refs with these prefixes, and perhaps others."""
    match remote.parts.scheme:
        case "https":
            assert session is not None
            return await _over_https(remote, prefixes, session, choose)
        case "ssh":
            return await _over_ssh(remote, prefixes, choose)
        case _:
            return await asyncio.to_thread(lambda: choose(_on_this_machine(remote)))


async def _parse_greeting(data: bytes, prefixes: Sequence[str], choose: Callable[[Refs], T]) -> tuple[bytes, T | None]:
    """Returns the request for the wanted refs, or what ``choose`` makes of them where the server has listed them already."""

    def read() -> tuple[bytes, T | None]:
        hello = advertisement.greeting(data, prefixes)
        return hello.ask, None if hello.ask else choose(hello.refs)

    return await _run_parser(read, len(data))


async def _answered(data: bytes, choose: Callable[[Refs], T]) -> T:
    return await _run_parser(lambda: choose(advertisement.answer(data)), len(data))


async def _run_parser(read: Callable[[], T], size: int) -> T:
    """Calls ``read``. A long list takes seconds to parse, so that is done in a thread, for two servers at a time."""
    return read() if size <= READ_AT_ONCE_BYTES else await asyncio.get_running_loop().run_in_executor(_READERS, read)


async def _over_https(remote: Remote, prefixes: Sequence[str], session: Requests, choose: Callable[[Refs], T]) -> T:
    url, data = await _exchange(remote, session, "GET", https.address(remote) + https.REFS)
    request, choice = await _parse_greeting(data, prefixes, choose)
    if not request:
        return cast(T, choice)
    _, data = await _exchange(remote, session, "POST", url.removesuffix(https.REFS) + https.UPLOAD_PACK, request)
    return await _answered(data, choose)


async def _exchange(remote: Remote, session: Requests, method: str, url: str, body: bytes | None = None) -> tuple[str, bytes]:
    """Returns the answer, and the address that gave it: a renamed repository has another one."""
    headers = {"User-Agent": https.USER_AGENT, "Git-Protocol": "version=2"}
    if body is not None:
        headers["Content-Type"] = "application/x-git-upload-pack-request"
    if login := remote.credentials.login():
        headers["Authorization"] = https.authorization(*login)
    try:
        for _ in range(https.REDIRECTS_MAX):
            async with session.request(method, url, data=body, headers=headers, trust=https.trust(remote.ca)) as response:
                location = response.headers.get("Location")
                if target := https.followed(remote, url, response.status, location):
                    url = target
                    continue
                if refusal := https.refusal(remote, response.status, location, response.headers.get("Content-Type", "")):
                    raise refusal
                return url, await response.read(max_bytes=REFS_MAX_BYTES)
    except LimitExceeded:
        raise _too_many(remote) from None
    except RequestFailed as error:
        if isinstance(error.__cause__, ssl.CertificateError):
            raise https.untrusted(remote, error.__cause__) from None
        raise https.unreachable(remote, error) from None
    raise GitUnavailable(f"{remote.host} redirects in a loop", hint="check the URL")


async def _over_ssh(remote: Remote, prefixes: Sequence[str], choose: Callable[[Refs], T]) -> T:
    address = await asyncio.to_thread(ssh.address, remote)
    with ssh.Ssh(remote, address) as files:
        try:
            process = await subprocesses.start(
                *files.command(ssh.upload_pack(remote), version=2),
                stdin=asyncio.subprocess.PIPE,
                stdout=asyncio.subprocess.PIPE,
                stderr=asyncio.subprocess.PIPE,
                start_new_session=True,
            )
        except FileNotFoundError:
            raise ssh.missing() from None
        assert process.stdin is not None
        assert process.stdout is not None
        assert process.stderr is not None
        stderr_reader = asyncio.create_task(_read_beginning(process.stderr), name="ssh-stderr")
        try:
            request, choice = await _parse_greeting(await _section(remote, process.stdout), prefixes, choose)
            if not request:
                return cast(T, choice)
            process.stdin.write(request)
            return await _answered(await _section(remote, process.stdout), choose)
        except asyncio.IncompleteReadError, ConnectionError:
            raise ssh.explained(remote, (await stderr_reader).decode(errors="replace")) from None
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)
            process.stdin.close()
            await process.wait()
            await stderr_reader


async def _section(remote: Remote, stream: asyncio.StreamReader) -> bytes:
    """Reads up to and including the next flush packet."""
    pieces = [b""]
    size = 0
    while pieces[-1] != _FLUSH:
        head = await stream.readexactly(len(_FLUSH))
        pieces += [head] if head == _FLUSH else [head + await stream.readexactly(max(0, int(head, 16) - len(head)))]
        size += len(pieces[-1])
        if size > REFS_MAX_BYTES:
            raise _too_many(remote)
    return b"".join(pieces)


async def _read_beginning(stream: asyncio.StreamReader) -> bytes:
    """Returns the first SAID_MAX_BYTES. The rest is read too, so that the writer does not block."""
    kept = b""
    while piece := await stream.read(SAID_MAX_BYTES):
        kept += piece[: SAID_MAX_BYTES - len(kept)]
    return kept


def _too_many(remote: Remote) -> LimitExceeded:
    return LimitExceeded(f"{remote.host} lists more than {REFS_MAX_BYTES >> 20} MB of refs", hint="delete old ones")


def _on_this_machine(remote: Remote) -> Refs:
    try:
        with contextlib.closing(Repo(remote.path)) as repository:
            refs = {name.decode(errors="replace"): value for name, value in repository.refs.as_dict().items()}
            peeled = {name: peel_sha(repository.object_store, value)[1].id for name, value in refs.items()}
            tags = {name + PEELED: value for name, value in peeled.items() if value != refs[name]}
            return {name: value.decode() for name, value in (refs | tags).items()}
    except NotGitRepository, OSError, KeyError:
        raise RepositoryNotFound(f"there is no repository in {remote.path}", hint="check the URL") from None
