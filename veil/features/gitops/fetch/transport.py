"""Fetches objects with dulwich, over https or ssh, and only from the server that the source names.

Blocks, and has no overall deadline: the parent process enforces that.
"""

import contextlib
import errno
import logging
import os
import re
import resource
import socket
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator, Mapping
from http import HTTPStatus
from pathlib import Path
from typing import IO, Any
from urllib.parse import urlsplit

import urllib3
from dulwich.client import GitClient, HttpGitClient, SSHGitClient, SSHVendor, SubprocessWrapper
from dulwich.errors import GitProtocolError
from dulwich.objects import ObjectID
from dulwich.repo import Repo

from veil.base.outbound.hosts import Hosts
from veil.base.outbound.proxies import proxy_for, split_login
from veil.base.outbound.servers import Server
from veil.base.processes import subprocesses
from veil.errors import CommitGone, GitUnavailable, LimitExceeded, VeilError
from veil.features.gitops.fetch import https, ssh
from veil.features.gitops.fetch.address import Remote, addresses_of
from veil.features.gitops.fetch.redaction import redacted

SILENCE_S = 30.0
"""A server that sends nothing for so long has broken off."""

_NO_REFS = b"refs/veil/none"
"""The server is asked for objects by their ids, and need not list its refs."""

_NOT_GIVEN = re.compile("not our ref|unadvertised object")
_NOT_FILTERED = re.compile("filter '.*' not supported")
_TAIL_BYTES = 256

logging.getLogger("dulwich.client").setLevel(logging.ERROR)  # it warns of servers without filters, which is no fault


class _FilterRefused(GitUnavailable):
    """The server has filters, and not the one that it was asked for."""


def fetch(
    remote: Remote,
    repository: Repo,
    want: str,
    *,
    leave: str,
    have: str = "",
    depth: int | None = None,
    at_most_bytes: int | None = None,
) -> None:
    """Puts an object and what it needs into ``repository``. ``leave`` is a Git filter for what the server may omit.

    ``have`` names a commit that the server need not send, although it is not here. So thin packs, which have deltas against its
    objects, are switched off.

    Raises CommitGone, LimitExceeded past ``at_most_bytes``, and what :func:`veil.features.gitops.fetch.remote.resolve` raises.
    """
    try:
        _fetch(remote, repository, want, leave, have, depth, at_most_bytes)
    except _FilterRefused:
        _fetch(remote, repository, want, "", have, depth, at_most_bytes)


def _fetch(
    remote: Remote, repository: Repo, want: str, leave: str, have: str, depth: int | None, at_most_bytes: int | None
) -> None:
    over_ssh = remote.parts.scheme == "ssh"
    heard = _ResponseTail()
    address = ssh.address(remote) if over_ssh else ""
    with tempfile.TemporaryFile() as stderr, tempfile.TemporaryFile() as pack, ssh.Ssh(remote, address) as files:
        client = _over_ssh(files, stderr, heard) if over_ssh else _Https(remote, heard, is_filtered=bool(leave))
        try:
            client.fetch_pack(
                remote.path if over_ssh else https.address(remote),
                lambda _refs, depth=None: [ObjectID(want.encode())],
                _Haves([ObjectID(have.encode())] if have else []),
                _LimitedWriter(pack, at_most_bytes, _room_bytes(repository)).write,
                depth=depth,
                ref_prefix=[_NO_REFS],
                filter_spec=leave.encode(),
            )
            if pack.tell():
                pack.seek(0)
                repository.object_store.add_thin_pack(pack.read, None)
        except VeilError, MemoryError:
            raise
        except Exception as error:
            if isinstance(error, OSError) and not isinstance(error, ConnectionError):
                raise  # this node's disk
            stderr.seek(0)
            raise _explained(remote, want, error, stderr.read().decode(errors="replace"), heard.last) from None


def _explained(remote: Remote, want: str, error: Exception, ssh_errors: str, last_bytes: bytes) -> VeilError:
    error_text = redacted(f"{error}", remote.credentials)
    everything = f"{error_text} {ssh_errors} {last_bytes.decode(errors='replace')}"
    if _NOT_FILTERED.search(everything):
        return _FilterRefused(f"{remote.host} does not accept a filter that it offers", hint="ask its operator to allow filters")
    if _NOT_GIVEN.search(everything):
        return CommitGone(
            f"{remote.host} does not give the commit {want[:12]}: its ref was moved, or the server gives only the newest ones",
            hint="a moved ref is resolved again; an old commit needs uploadpack.allowReachableSHA1InWant at the server",
        )
    if remote.parts.scheme == "ssh":
        return ssh.explained(remote, ssh_errors)
    return GitUnavailable(f"{remote.host} broke off: {error_text or type(error).__name__}", hint="Veil tries again")


def _room_bytes(repository: Repo) -> int:
    """Returns what may still be fetched into it: all packs together may take what this process may write to one file."""
    limit, _ = resource.getrlimit(resource.RLIMIT_FSIZE)
    if limit == resource.RLIM_INFINITY:
        return sys.maxsize
    return max(0, limit - sum(path.stat().st_size for path in Path(repository.path).rglob("*.pack")))


class _LimitedWriter:
    """Writes to a file only so much: ``at_most_bytes`` of what the server sends, and ``room_bytes`` of the disk."""

    def __init__(self, file: IO[bytes], at_most_bytes: int | None, room_bytes: int) -> None:
        self._file = file
        self._left = sys.maxsize if at_most_bytes is None else at_most_bytes
        self._room = room_bytes

    def write(self, data: bytes) -> int:
        self._left -= len(data)
        if self._left < 0:
            raise LimitExceeded("the server sends more data than expected")
        self._room -= len(data)
        if self._room < 0:
            raise OSError(errno.EFBIG, os.strerror(errno.EFBIG))
        return self._file.write(data)


class _ResponseTail:
    """Keeps the last bytes from the server. dulwich drops the reason that protocol 2 gives for refusing a commit."""

    def __init__(self) -> None:
        self.last = b""

    def while_reading(self, read: Callable[..., bytes]) -> Callable[..., bytes]:
        def reading(*count: int) -> bytes:
            data = read(*count)
            self.last = (self.last + data[-_TAIL_BYTES:])[-_TAIL_BYTES:]
            return data

        return reading


class _Haves:
    """Holds what this side has already, for a server that asks."""

    def __init__(self, commits: list[ObjectID]) -> None:
        self._commits = iter(commits)

    def __next__(self) -> ObjectID | None:
        return next(self._commits, None)

    def ack(self, sha: ObjectID, /) -> None:
        pass

    def nak(self) -> None:
        pass


def _over_ssh(files: ssh.Ssh, stderr: IO[bytes], heard: _ResponseTail) -> GitClient:
    class Vendor(SSHVendor):
        def run_command(self, host: str, command: bytes, *_: object, **__: object) -> SubprocessWrapper:
            arguments = files.command(command.decode(), version=2)
            pipe = subprocess.PIPE
            try:
                process = subprocesses.start_blocking(arguments, bufsize=0, stdin=pipe, stdout=pipe, stderr=stderr)
            except FileNotFoundError:
                raise ssh.missing() from None
            carrier = SubprocessWrapper(process)
            carrier.read = heard.while_reading(carrier.read)
            return carrier

    return SSHGitClient("", vendor=Vendor(), thin_packs=False)  # the vendor knows the host


def _connecting_to(hosts: Hosts) -> type[urllib3.HTTPSConnectionPool]:
    """Returns a pool that connects to the addresses that may be asked, and to no others."""

    class Connection(urllib3.connection.HTTPSConnection):
        def _new_conn(self) -> socket.socket:
            name = self.host
            *others, last = addresses_of(hosts, name, self.port)
            try:
                for address in others:
                    self.host = address
                    with contextlib.suppress(urllib3.exceptions.HTTPError):
                        return super()._new_conn()
                self.host = last
                return super()._new_conn()
            finally:
                self.host = name  # which the certificate has to be for

    class Pool(urllib3.HTTPSConnectionPool):
        ConnectionCls = Connection

    return Pool


def _pool(remote: Remote) -> urllib3.PoolManager:  # noqa: TID251 - veil.base.outbound judges its addresses
    options: dict[str, Any] = {
        "ssl_context": https.trust(remote.ca),
        "timeout": urllib3.Timeout(connect=SILENCE_S, read=SILENCE_S),
        "retries": False,
    }
    if proxy := proxy_for(https.address(remote)):
        remote.hosts.check_address(Server(remote.host))
        url, login = split_login(proxy)
        return urllib3.ProxyManager(url, proxy_headers=login, proxy_ssl_context=https.trust(""), **options)
    pool = urllib3.PoolManager(**options)  # noqa: TID251 - veil.base.outbound judges its addresses
    pool.pool_classes_by_scheme = {"https": _connecting_to(remote.hosts)}
    return pool


class _Https(HttpGitClient):
    """Sends credentials to the source's own server only, and gives Veil's reasons."""

    def __init__(self, remote: Remote, heard: _ResponseTail, *, is_filtered: bool) -> None:
        """``is_filtered`` says whether objects are asked for with a filter, which the server may take for a bad request."""
        self._remote = remote
        self._heard = heard
        self._is_filtered = is_filtered
        super().__init__(https.address(remote), pool_manager=_pool(remote), thin_packs=False)

    def _http_request(
        self,
        url: str,
        headers: Mapping[str, str] | None = None,
        data: bytes | Iterator[bytes] | None = None,
        raise_for_status: bool = True,
    ) -> tuple[Any, Callable[[int], bytes]]:
        remote = self._remote
        first_url = url
        if urlsplit(url)[:2] != urlsplit(https.address(remote))[:2]:
            raise GitUnavailable(
                f"{remote.host} sends its objects from another server", hint="use the address of the other server"
            )
        all_headers = {"User-Agent": https.USER_AGENT, **(headers or {})}
        if login := remote.credentials.login():
            all_headers["Authorization"] = https.authorization(*login)
        try:
            for _ in range(https.REDIRECTS_MAX):
                response: Any = self.pool_manager.request(
                    "GET" if data is None else "POST", url, headers=all_headers, body=data, preload_content=False, redirect=False
                )
                location = response.headers.get("Location")
                if (target := https.followed(remote, url, response.status, location)) is None:
                    break
                url = target
        except urllib3.exceptions.SSLError as error:
            raise https.untrusted(remote, error) from None
        except urllib3.exceptions.HTTPError as error:
            raise https.unreachable(remote, error) from None
        response.content_type = response.headers.get("Content-Type", "")
        if refusal := https.refusal(remote, response.status, location, response.content_type):
            is_filter = self._is_filtered and data is not None and response.status == HTTPStatus.BAD_REQUEST
            raise _FilterRefused(refusal.message, hint=refusal.hint) if is_filter else refusal
        response.redirect_location = url if url != first_url else ""
        return response, self._heard.while_reading(lambda count: _read(response, count))


def _read(response: Any, count: int) -> bytes:
    try:
        data: bytes = response.read(count)
    except urllib3.exceptions.HTTPError as error:
        raise GitProtocolError(str(error)) from error
    return data
