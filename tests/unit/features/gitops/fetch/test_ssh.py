"""What ssh says, as versions 8 to 9 write it, and the reasons that are given for it."""

from pathlib import Path

import pytest
from dulwich.repo import Repo

from veil.base.types import Secret
from veil.errors import AuthenticationFailed, GitUnavailable, RepositoryNotFound, VeilError
from veil.features.gitops.fetch import ssh, transport
from veil.features.gitops.fetch.address import Credentials, Remote
from veil.features.gitops.fetch.refs import Ref
from veil.features.gitops.fetch.remote import resolve

REMOTE = Remote(url="ssh://git@git.example.org/team/it's.git", credentials=Credentials(private_key=Secret(b"key")))


@pytest.mark.parametrize(
    ("said", "kind", "words"),
    [
        ("debug1: x\nssh: connect to host git.example.org port 22: Connection refused\n", GitUnavailable, "Connection refused"),
        (
            "ssh: Could not resolve hostname git.example.org: Name or service not known",
            GitUnavailable,
            "Name or service not known",
        ),
        ("git@git.example.org: Permission denied (publickey).", AuthenticationFailed, "does not accept the ssh key"),
        (
            "Authenticated to git.example.org\nERROR: Repository not found.\nfatal: Could not read",
            RepositoryNotFound,
            "not found",
        ),
        (
            'Authenticated to git.example.org ([::1]:22) using "publickey".\ndebug1: bye',
            GitUnavailable,
            "broke off: it says nothing",
        ),
    ],
)
def test_reasons(said: str, kind: type[VeilError], words: str) -> None:
    error = ssh.explained(REMOTE, said)
    assert type(error) is kind
    assert words in error.message
    assert error.hint


def test_nothing_secret_on_the_command_line() -> None:
    with ssh.Ssh(REMOTE, "192.0.2.7") as files:
        command = files.command(ssh.upload_pack(REMOTE), version=2)
    assert command[-3:] == ["--", "git.example.org", "git-upload-pack '/team/it'\\''s.git'"]
    assert not [argument for argument in command if "=key" in argument]
    assert {"HostName=192.0.2.7", "HostKeyAlias=git.example.org"} <= set(command), "the address that was looked at, and no other"


async def test_a_node_without_ssh_says_so(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    monkeypatch.setenv("PATH", str(tmp_path))
    remote = Remote(url="ssh://git@localhost/shop.git")
    with pytest.raises(GitUnavailable, match="this node has no ssh"):
        await resolve(remote, Ref(branch="main"))
    with Repo.init_bare(tmp_path / "repository", mkdir=True) as repository, pytest.raises(GitUnavailable, match="has no ssh"):
        transport.fetch(remote, repository, "a" * 40, leave="tree:0")
