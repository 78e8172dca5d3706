"""Following a repository over ssh."""

import base64
import hashlib
import subprocess
from pathlib import Path

import pytest

from tests.integration.gitops.git_servers import SshServer, Work, names
from veil.base.types import Secret
from veil.errors import AuthenticationFailed, CommitGone, FetchTimeout, HostKeyChanged, HostKeyUnknown, RepositoryNotFound
from veil.features.gitops.fetch.fetchd import AppliedCommit, BuildScope, FetchLimits
from veil.features.gitops.fetch.remote import Credentials, Ref, Remote, resolve

MAIN = Ref(branch="main")


def changed(remote: Remote, **fields: object) -> Remote:
    given = {"url": remote.url, "credentials": remote.credentials, "known_hosts": remote.known_hosts}
    return Remote(**(given | fields))


def fingerprint(public_key: Path) -> str:
    digest = hashlib.sha256(base64.b64decode(public_key.read_text().split()[1])).digest()
    return "SHA256:" + base64.b64encode(digest).decode().rstrip("=")


async def test_a_commit_is_resolved_and_fetched(work: Work, sshd: SshServer, fetched) -> None:
    """Also with a key as a browser's form hands it on: CRLF, and no newline at the end."""
    commit = work.push(a="1", deploy__b="2")
    pasted = Secret((sshd.folder / "user").read_bytes().strip().replace(b"\n", b"\r\n"))
    remote = changed(sshd.remote(), credentials=Credentials(private_key=pasted))
    resolved = await resolve(remote, MAIN)
    assert (resolved.commit, resolved.ref) == (commit, "refs/heads/main")
    answer = await fetched(remote, resolved, scope=BuildScope(path="deploy"))
    assert names(answer) == {"deploy/b.yaml": "2"}


@pytest.mark.parametrize("sshd", [False], indirect=True)
async def test_a_server_as_debian_installs_it(work: Work, sshd: SshServer, fetched) -> None:
    """Version 0 of the protocol, no filters, and only the newest commits."""
    work.served("config", "uploadpack.allowFilter", "false")
    first = work.push(a="1")
    old = await resolve(sshd.remote(), MAIN)
    work.push(a="2")
    new = await resolve(sshd.remote(), MAIN)
    answer = await fetched(sshd.remote(), new, applied=AppliedCommit(commit=first))
    assert names(answer) == {"a.yaml": "2"}
    assert not answer.history_rewritten
    with pytest.raises(CommitGone) as caught:
        await fetched(sshd.remote(), old)
    assert "allowReachableSHA1InWant" in caught.value.hint


async def test_a_server_that_logs_in_and_then_sleeps(work: Work, sshd: SshServer, fetched) -> None:
    work.push(a="1")
    resolved = await resolve(sshd.remote(), MAIN)
    sshd.hang.touch()
    with pytest.raises(FetchTimeout):
        await resolve(sshd.remote(), MAIN, deadline_s=1.5)
    with pytest.raises(FetchTimeout):
        await fetched(sshd.remote(), resolved, limits=FetchLimits(deadline_s=2.5))


async def test_a_new_host_key_is_never_accepted(work: Work, sshd: SshServer, fetched) -> None:
    work.push(a="1")
    resolved = await resolve(sshd.remote(), MAIN)
    pinned = sshd.remote(host_key="other")
    for attempt in (resolve(pinned, MAIN), fetched(pinned, resolved)):
        with pytest.raises(HostKeyChanged) as caught:
            await attempt
        assert f"pinned {fingerprint(sshd.folder / 'other.pub')}" in caught.value.message
        assert f"now {fingerprint(sshd.folder / 'host.pub')}" in caught.value.message
        assert f"into spec.credentials.knownHosts: ssh-keyscan -p {sshd.port} localhost" in caught.value.hint
    both = changed(pinned, known_hosts=pinned.known_hosts + sshd.known_hosts())
    assert await resolve(both, MAIN) == resolved


async def test_a_host_without_a_pinned_key(work: Work, sshd: SshServer) -> None:
    """The command of the message gives what is missing."""
    commit = work.push(a="1")
    with pytest.raises(HostKeyUnknown, match="SHA256:") as caught:
        await resolve(changed(sshd.remote(), known_hosts=""), MAIN)
    command = caught.value.hint.rpartition(": ")[2].split()
    scanned = subprocess.run(command, check=True, capture_output=True, text=True).stdout
    assert (await resolve(changed(sshd.remote(), known_hosts=scanned), MAIN)).commit == commit


async def test_keys_and_paths_that_the_server_does_not_take(work: Work, sshd: SshServer, fetched) -> None:
    work.push(a="1")
    resolved = await resolve(sshd.remote(), MAIN)
    for attempt in (resolve(sshd.remote(key="other"), MAIN), fetched(sshd.remote(key="other"), resolved)):
        with pytest.raises(AuthenticationFailed, match="does not accept the ssh key"):
            await attempt
    with pytest.raises(AuthenticationFailed, match="cannot read it"):
        await resolve(changed(sshd.remote(), credentials=Credentials(private_key=Secret(b"no key"))), MAIN)
    with pytest.raises(AuthenticationFailed, match="requires an ssh key"):
        await resolve(changed(sshd.remote(), credentials=Credentials()), MAIN)
    with pytest.raises(RepositoryNotFound):
        await resolve(changed(sshd.remote(), url=sshd.remote().url + "x"), MAIN)


async def test_a_commit_that_is_gone(work: Work, sshd: SshServer, fetched) -> None:
    work.push(a="1")
    resolved = await resolve(sshd.remote(), MAIN)
    gone = type(resolved)("1" * 40, resolved.ref)
    with pytest.raises(CommitGone):
        await fetched(sshd.remote(), gone)
