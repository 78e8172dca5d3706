"""Signed commits and tags, and the ways in which a signature proves less than it seems to. Made by git, ssh-keygen and gpg."""

import re
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest
from dulwich.repo import Repo

from bench.git_server import ENVIRONMENT
from tests.integration.gitops.git_servers import PASSWORD, USER, HttpsServer, Work
from veil.errors import ConfigInvalid, RewriteNeedsConfirmation, SignatureRefused
from veil.features.gitops.fetch.fetchd import AppliedCommit, FetchAnswer
from veil.features.gitops.fetch.refs import Ref, ResolvedRef
from veil.features.gitops.fetch.remote import resolve
from veil.features.gitops.fetch.repositories import Repositories
from veil.features.gitops.fetch.signatures import Policy, verify


class Ssh:
    """People with ssh keys."""

    def __init__(self, work: Work, folder: Path) -> None:
        self._work, self._folder = work, folder
        for name in ("ann", "bob"):
            subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-C", name, "-f", str(folder / name)], check=True)
        work.git("config", "gpg.format", "ssh")

    def public(self, name: str) -> str:
        return (self._folder / f"{name}.pub").read_text()

    def signs(self, name: str) -> None:
        self._work.git("config", "user.signingkey", str(self._folder / name))


@pytest.fixture
def ssh(work: Work, tmp_path: Path) -> Ssh:
    return Ssh(work, tmp_path)


def signers(work: Work, policy: Policy, ref: Ref | None = None, **changed: str) -> list[str]:
    """Of what ``ref`` is in the clone; the branch unless it is given."""
    names = dict(line.split()[::-1] for line in work.git("show-ref", "--dereference").splitlines())
    found = (ref or Ref(branch="main")).among(names)
    assert found
    with Repo(str(work.folder)) as repository:
        return verify(
            policy, repository, ResolvedRef(**({f: getattr(found, f) for f in found.__struct_fields__} | changed)), work.folder
        )


def refused(work: Work, policy: Policy, ref: Ref | None = None, **changed: str) -> str:
    with pytest.raises(SignatureRefused) as caught:
        signers(work, policy, ref, **changed)
    return caught.value.message


def test_commits_by_known_and_unknown_keys(work: Work, ssh: Ssh) -> None:
    both, ann = Policy(keys=(ssh.public("ann"), ssh.public("bob"))), Policy(keys=(ssh.public("ann"),))
    work.commit(a="1")
    assert "is not signed" in refused(work, both)
    ssh.signs("bob")
    work.commit("-S", a="2")
    assert signers(work, both) == ["bob"]
    assert "not signed by a key" in refused(work, ann)


def test_changed_after_it_was_signed(work: Work, ssh: Ssh) -> None:
    ssh.signs("ann")
    work.commit("-S", a="1")
    forged = work.git("cat-file", "commit", "HEAD").replace("\nchange", "\nother")
    (work.folder / "forged").write_text(forged + "\n")
    commit = work.git("hash-object", "-t", "commit", "-w", "forged")
    assert "not signed by a key" in refused(work, Policy(keys=(ssh.public("ann"),)), commit=commit)


def test_an_expired_key_with_a_back_dated_commit(work: Work, ssh: Ssh) -> None:
    """``git verify-commit`` goes by the date that the signer wrote."""
    ssh.signs("ann")
    work.write(a="1")
    work.git("add", "-A")
    work.git("commit", "-S", "-qm", "x", GIT_COMMITTER_DATE="2015-06-01T00:00:00Z")
    key = ssh.public("ann")
    assert refused(work, Policy(keys=(f'ann valid-before="20160101" {key}',)))
    assert signers(work, Policy(keys=(f'ann valid-before="20990101" {key}',))) == ["ann"]


def test_a_replaced_commit(work: Work, ssh: Ssh) -> None:
    """``refs/replace`` made ``git verify-commit`` look at another commit than the one that is applied."""
    ssh.signs("ann")
    good = work.commit("-S", a="1")
    bad = work.commit(a="2")
    work.git("replace", bad, good)
    assert "is not signed" in refused(work, Policy(keys=(ssh.public("ann"),)), commit=bad)


def test_tags_prove_their_own_name_and_commit_only(work: Work, ssh: Ssh) -> None:
    ssh.signs("ann")
    policy = Policy(mode="Tag", keys=(ssh.public("ann"),))
    first = work.commit(a="1")
    work.git("tag", "-sm", "x", "v1.0.0")
    assert signers(work, policy, Ref(tag="v1.0.0")) == ["ann"]
    assert "is not signed" in refused(work, Policy(mode="Both", keys=policy.keys), Ref(tag="v1.0.0"))
    work.git("update-ref", "refs/tags/v9.0.0", work.git("rev-parse", "refs/tags/v1.0.0"))
    assert "was signed as v1.0.0" in refused(work, policy, Ref(tag="v9.0.0"))
    second = work.commit(a="2")
    assert first != second
    assert "for another commit" in refused(work, policy, Ref(tag="v1.0.0"), commit=second)
    work.git("tag", "light")
    assert "is a lightweight tag" in refused(work, policy, Ref(tag="light"))
    work.git("tag", "-am", "x", "unsigned")
    assert "is not signed" in refused(work, policy, Ref(tag="unsigned"))
    assert "follows no tag" in refused(work, policy)


class Gpg:
    """People with gpg keys, made at once: an old date and no entropy to wait for."""

    def __init__(self, work: Work, home: Path) -> None:
        self._work, self.home = work, home
        home.mkdir(mode=0o700)
        work.git("config", "gpg.format", "openpgp")
        program = home / "gpg-for-git"
        program.write_text(f'#!/bin/sh\nexec gpg --homedir {home} --batch --pinentry-mode loopback --passphrase "" "$@"\n')
        program.chmod(0o755)
        work.git("config", "gpg.program", str(program))
        self._program = str(program)

    def run(self, *arguments: str, data: str = "") -> str:
        done = subprocess.run(
            [self._program, *arguments], input=data, env=ENVIRONMENT, capture_output=True, text=True, check=False
        )
        assert done.returncode == 0, done.stderr
        return done.stdout

    def key(self, name: str, *, expires: str = "never", options: tuple[str, ...] = ()) -> str:
        self.run(*options, "--quick-generate-key", f"{name}@example.org", "ed25519", "sign", expires)
        return re.findall(r"fpr:+(\w+)", self.run("--with-colons", "--list-keys", f"{name}@example.org"))[0]

    def public(self, fingerprint: str) -> str:
        return self.run("--armor", "--export", fingerprint)


@pytest.fixture
def gpg(work: Work, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Gpg]:
    one = Gpg(work, tmp_path_factory.mktemp("gpg") / "home")
    yield one
    subprocess.run(["gpgconf", "--homedir", str(one.home), "--kill", "all"], env=ENVIRONMENT, check=False)


def test_gpg_keys_that_are_known_unknown_expired_and_revoked(work: Work, gpg: Gpg) -> None:
    ann, bob = gpg.key("ann"), gpg.key("bob")
    work.git("config", "user.signingkey", ann)
    work.commit("-S", a="1")
    several = Policy(keys=(gpg.public(bob), gpg.public(ann).replace("\n", "\r\n")))
    assert signers(work, several) == [ann]
    assert "not signed by a key" in refused(work, Policy(keys=(gpg.public(bob),)))

    revocation = (gpg.home / "openpgp-revocs.d" / f"{ann}.rev").read_text().replace(":-----BEGIN", "-----BEGIN")
    gpg.run("--import", data=revocation)
    assert "not signed by a key" in refused(work, Policy(keys=(gpg.public(ann),)))

    # The "!" stops gpg's clock. A running one can date the key a second later than the signature, which gpg then refuses.
    past = ("--faked-system-time", "20200101T000000!")
    eve = gpg.key("eve", expires="2020-06-01", options=past)
    work.git("config", "user.signingkey", eve)
    program = gpg.home / "gpg-for-git"
    program.write_text(program.read_text().replace("--batch", f"--batch {' '.join(past)}"))
    work.commit("-S", a="2")
    assert "not signed by a key" in refused(work, Policy(keys=(gpg.public(eve),)))


def test_a_signature_of_the_other_kind(work: Work, ssh: Ssh, gpg: Gpg) -> None:
    work.git("config", "user.signingkey", gpg.key("ann"))
    work.commit("-S", a="1")
    assert "not signed by a key" in refused(work, Policy(keys=(ssh.public("ann"),)))
    for nothing in ((), ("# a comment",), ("",)):
        with pytest.raises(ConfigInvalid, match="names no key"):
            Policy(keys=nothing)


async def test_a_signed_branch_only_goes_forward(work: Work, https: HttpsServer, ssh: Ssh, session, fetched) -> None:
    """An old signed commit stays signed: going back to it, or around it, needs a person."""
    ssh.signs("ann")
    policy = Policy(keys=(ssh.public("ann"),))
    old = work.commit("-S", a="1")
    work.commit("-S", a="2")
    work.git("push", "-q", "origin", "main")
    new = await resolve(https.remote(), Ref(branch="main"), session=session)
    assert (await fetched(https.remote(), new, verify=policy, applied=AppliedCommit(commit=old))).signers == ["ann"]
    work.git("push", "-qf", "origin", f"{old}:main")
    back = await resolve(https.remote(), Ref(branch="main"), session=session)
    with pytest.raises(RewriteNeedsConfirmation):
        await fetched(https.remote(), back, verify=policy, applied=AppliedCommit(commit=new.commit))
    assert (
        await fetched(https.remote(), back, verify=policy, applied=AppliedCommit(commit=new.commit, confirmed=True))
    ).history_rewritten
    work.push(a="3")
    unsigned = await resolve(https.remote(), Ref(branch="main"), session=session)
    with pytest.raises(SignatureRefused):
        await fetched(https.remote(), unsigned, verify=policy, applied=AppliedCommit(commit=old))


async def test_signed_versions_only_go_forward(work: Work, https: HttpsServer, ssh: Ssh, tmp_path: Path) -> None:
    """A server can hide the newer tag, and put an old one under a name that is followed."""
    ssh.signs("ann")
    commits = {}
    for name in ("v1.0.0", "v1.1.0"):
        commits[name] = work.commit("-S", a=name[1])
        work.git("tag", name)
    work.git("tag", "stable")
    work.git("push", "-q", "--tags", "origin")
    repositories = Repositories(tmp_path / "fetched", hosts=["localhost"])

    async def read(ref: dict[str, str], applied: str, **more: object) -> FetchAnswer:
        spec = {"url": https.remote().url, "ref": ref, "verify": {"keys": [ssh.public("ann")]}, **more}
        spec["credentials"] = {"username": USER, "password": PASSWORD, "ca": https.ca}
        source = {
            "metadata": {"name": "shop", "namespace": "default"},
            "spec": spec,
            "status": {"lastAppliedRef": f"refs/tags/{applied}"},
        }
        return await repositories.read(source, await repositories.resolve(source), applied=commits["v1.1.0"])

    try:
        assert (await read({"semver": "1.x"}, "v1.1.0")).signers == ["ann"]
        work.served("tag", "-d", "v1.1.0")
        with pytest.raises(RewriteNeedsConfirmation, match=r"is v1\.0\.0, and v1\.1\.0 runs"):
            await read({"semver": "1.x"}, "v1.1.0")
        assert (await read({"semver": "1.x"}, "v1.1.0", request={"at": "x", "prune": commits["v1.0.0"]})).objects
        assert (await read({"semver": "<1.1"}, "v1.1.0")).objects, "the range was changed for it"
        work.served("tag", "-f", "stable", commits["v1.0.0"])
        with pytest.raises(RewriteNeedsConfirmation, match="stable was rewritten"):
            await read({"tag": "stable"}, "stable")
        assert (await read({"tag": "stable"}, "v1.1.0")).objects, "another tag is followed now"
    finally:
        await repositories.close()
