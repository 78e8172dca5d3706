"""Calls ssh as Git's transport, and says what its messages mean.

Its files are in memory only. ssh opens them by /proc, so that no private key reaches a disk; for that, the process that calls
it must be one whose open files its own user may see (``PR_SET_DUMPABLE``).
"""

import base64
import hashlib
import os
import re
from types import TracebackType
from typing import Self

from veil.base.processes import libc
from veil.errors import (
    AuthenticationFailed,
    GitUnavailable,
    HostKeyChanged,
    HostKeyUnknown,
    RepositoryNotFound,
    VeilError,
)
from veil.features.gitops.fetch.address import Remote, addresses_of
from veil.features.gitops.fetch.redaction import redacted

PORT = 22
CONNECT_TIMEOUT_S = 10

_OFFERED_KEY = re.compile(r"Server host key: (\S+) (SHA256:\S+)")
_PINNED_LINE = re.compile(r"Offending \S+ key in \S+:(\d+)")
_NO_REPOSITORY = re.compile(r"does not appear to be a git repository|repository .*not found|no such file", re.IGNORECASE)
_OWN_WORDS = re.compile(r"debug\d: |OpenSSH_|Authenticated to|Transferred: |Bytes per second|@")


class Ssh:
    """Builds a command line for one server, which is good inside ``with``."""

    def __init__(self, remote: Remote, address: str) -> None:
        """``address`` comes from :func:`address`."""
        self._remote = remote
        self._address = address
        self._files: list[int] = []

    def __enter__(self) -> Self:
        return self

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None) -> None:
        while self._files:
            os.close(self._files.pop())

    def command(self, command: str, *, version: int) -> list[str]:
        """Returns the arguments that run ``command`` at the server. ``version`` is the protocol that is asked for."""
        parts = self._remote.parts
        key = self._remote.credentials.key_file()
        options = {
            "BatchMode": "yes",
            "IdentitiesOnly": "yes",
            "IdentityAgent": "none",
            "IdentityFile": "none" if key is None else self._file("key", key),
            "PreferredAuthentications": "publickey",
            "StrictHostKeyChecking": "yes",
            "HostName": self._address,
            "HostKeyAlias": f"[{parts.hostname}]:{parts.port}" if parts.port not in (None, PORT) else self._remote.host,
            "UserKnownHostsFile": self._file("known_hosts", self._remote.known_hosts.encode()),
            "GlobalKnownHostsFile": "none",
            "UpdateHostKeys": "no",
            "ConnectTimeout": str(CONNECT_TIMEOUT_S),
            "LogLevel": "DEBUG1",  # names the server's key, known or not
            "SetEnv": f"GIT_PROTOCOL=version={version}",
        }
        arguments = [argument for name, value in options.items() for argument in ("-o", f"{name}={value}")]
        user = ["-l", parts.username] if parts.username else []
        port = ["-p", str(parts.port)] if parts.port else []
        return ["ssh", "-F", "none", "-T", "-x", *arguments, *port, *user, "--", self._remote.host, command]

    def _file(self, name: str, content: bytes) -> str:
        file = libc.memfd_create(name)
        self._files.append(file)
        os.fchmod(file, 0o600)  # ssh refuses a key that others may read
        os.write(file, content)
        return f"/proc/{os.getpid()}/fd/{file}"


def address(remote: Remote) -> str:
    """Returns the address for ssh to connect to. It is resolved here, because ssh would accept any address.

    Blocks. Raises Forbidden, GitUnavailable.
    """
    return addresses_of(remote.hosts, remote.host, remote.parts.port or PORT)[0]


def upload_pack(remote: Remote) -> str:
    """Returns what the server is to run. A path after ``/~`` starts at the user's home."""
    path = remote.path
    return "git-upload-pack '{}'".format((path[1:] if path.startswith("/~") else path).replace("'", "'\\''"))


def missing() -> GitUnavailable:
    """Returns the error for a node that has no ssh."""
    return GitUnavailable("this node has no ssh", hint="ask its operator to install openssh-client")


def explained(remote: Remote, said: str) -> VeilError:
    """Returns why ssh gave no answer, by what it wrote to standard error."""
    host = remote.host
    offered = _OFFERED_KEY.search(said)
    new = f"{offered[2]} ({offered[1]})" if offered else "unknown"
    if "IDENTIFICATION HAS CHANGED" in said:
        line = _PINNED_LINE.search(said)
        old = _fingerprint(remote.known_hosts, int(line[1])) if line else "unknown"
        return HostKeyChanged(
            f"{host} has another ssh key than the pinned one: pinned {old}, now {new}",
            hint=f"ask the operator of {host} whether the key was changed; if so, put the new one {_into_known_hosts(remote)}",
        )
    if "Host key verification failed" in said:
        return HostKeyUnknown(
            f"no ssh key of {host} is pinned that matches its key: {new}",
            hint=f"compare it with what {host} publishes, and put it {_into_known_hosts(remote)}",
        )
    if "Permission denied" in said or "Too many authentication failures" in said:
        if remote.credentials.private_key is None:
            return AuthenticationFailed(f"{host} requires an ssh key", hint="give the source a private key")
        unreadable = "error in libcrypto" in said or "invalid format" in said or "passphrase" in said
        return AuthenticationFailed(
            f"{host} does not accept the ssh key" + (", and ssh cannot read it" if unreadable else ""),
            hint="give a private key without a passphrase" if unreadable else f"add its public key at {host}",
        )
    other_lines = [line.strip() for line in said.splitlines() if line.strip() and not _OWN_WORDS.match(line)]
    error_lines = (
        [line for line in other_lines if line.lower().startswith(("error", "fatal"))] or other_lines[-1:] or ["it says nothing"]
    )
    last = redacted(error_lines[0], remote.credentials)
    if _NO_REPOSITORY.search(" ".join(other_lines)):
        return RepositoryNotFound(
            f"{host} has no repository {remote.path}, or does not show it to this key: {last}",
            hint="check the URL and the key's rights",
        )
    if "Authenticated to" in said:
        return GitUnavailable(f"{host} broke off: {last}", hint="Veil tries again")
    return GitUnavailable(f"{host} cannot be reached by ssh: {last}", hint="check the URL and the network")


def _into_known_hosts(remote: Remote) -> str:
    """Returns where a key goes, and the command that prints it as it has to be written there."""
    port = f"-p {remote.parts.port} " if remote.parts.port not in (None, PORT) else ""
    return f"into spec.credentials.knownHosts: ssh-keyscan {port}{remote.host}"


def _fingerprint(known_hosts: str, line: int) -> str:
    """Returns the fingerprint of the key in a line, which is counted from 1."""
    try:
        *_, kind, key = re.sub(r"^(@\S+\s+)?\S+\s+", "", known_hosts.splitlines()[line - 1]).split()[:2]
        return f"SHA256:{base64.b64encode(hashlib.sha256(base64.b64decode(key)).digest()).decode().rstrip('=')} ({kind})"
    except IndexError, ValueError:
        return "unknown"
