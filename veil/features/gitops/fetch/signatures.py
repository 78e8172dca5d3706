"""Checks that a commit or a tag is signed by a key of its source. In any doubt it refuses.

The bytes are Git's own objects; ``ssh-keygen`` and ``gpgv`` judge them. Both know only the keys that are given to them here, and
use today's date, not the one that the signer wrote.
"""

import base64
import os
import re
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any, Literal

import msgspec
from dulwich.objects import SIGNATURE_SSH, Commit, Tag
from dulwich.repo import Repo

from veil.base.processes import subprocesses
from veil.errors import ConfigInvalid, SignatureRefused
from veil.features.gitops.fetch.refs import TAGS, ResolvedRef

_KEY_KINDS = ("ssh-", "ecdsa-", "sk-ssh-", "sk-ecdsa-")
_ARMORED = "BEGIN PGP PUBLIC KEY BLOCK"
_ARMOR = re.compile(r"-----BEGIN PGP PUBLIC KEY BLOCK-----\n(?:[^\n]+\n)*\n(.*?)\n(?:=\S{4}\n)?-----END PGP", re.DOTALL)
_GPG_BAD = {"BADSIG", "ERRSIG", "EXPSIG", "EXPKEYSIG", "REVKEYSIG", "KEYREVOKED", "SIGEXPIRED", "NO_PUBKEY", "NODATA"}


class Policy(msgspec.Struct, frozen=True, kw_only=True):
    """Says what has to be signed, and with which keys. Raises ConfigInvalid without a key, since no signature could pass."""

    mode: Literal["Commit", "Tag", "Both"] = "Commit"
    keys: tuple[str, ...]
    """Holds public keys for ssh or lines of an ``allowed_signers`` file, and keys as ``gpg --armor --export`` writes them."""

    def __post_init__(self) -> None:
        if not any(_signers(self.ssh)) and not _ARMOR.search(self.gpg):
            raise ConfigInvalid("verify names no key", hint="give public keys for ssh or gpg")

    @classmethod
    def of(cls, verify: dict[str, Any]) -> Policy:
        """Returns the policy that the spec of a GitSource states."""
        return cls(mode=verify.get("mode", "Commit"), keys=tuple(verify["keys"]))

    @property
    def ssh(self) -> str:
        return "\n".join(key for key in self.keys if _ARMORED not in key)

    @property
    def gpg(self) -> str:
        """Returns the gpg keys, with the line ends that the armour is read by here."""
        return "".join(f"{line.rstrip()}\n" for key in self.keys if _ARMORED in key for line in key.splitlines())


def verify(policy: Policy, repository: Repo, resolved: ResolvedRef, folder: Path) -> list[str]:
    """Checks the signatures, and returns the signers.

    Raises SignatureRefused. ``folder`` holds the public keys and signatures while the programs read them.
    """
    signers = []
    if policy.mode in ("Tag", "Both"):
        signers.append(_signer(policy, _tag(repository, resolved), f"the tag {resolved.ref.removeprefix(TAGS)}", folder))
    if policy.mode in ("Commit", "Both"):
        commit = repository[resolved.commit.encode()]
        assert isinstance(commit, Commit)
        signers.append(_signer(policy, commit, f"the commit {resolved.commit[:12]}", folder))
    return signers


def _tag(repository: Repo, resolved: ResolvedRef) -> Tag:
    """Returns the tag's object, if its own name and commit are those of the ref. A signed tag can be put under any name."""
    name = resolved.ref.removeprefix(TAGS)
    if not resolved.tag:
        what = f"{name} is a lightweight tag" if resolved.ref.startswith(TAGS) else "the source follows no tag"
        raise SignatureRefused(f"a signed tag is required, and {what}", hint="follow a tag that was made with git tag -s")
    tag = repository[resolved.tag.encode()]
    assert isinstance(tag, Tag)
    if tag.name.decode(errors="replace") != name:
        signed = tag.name.decode(errors="replace")
        raise SignatureRefused(
            f"the tag {name} was signed as {signed}", hint="the tag was renamed: ask the repository's maintainers why"
        )
    if tag.object != (Commit, resolved.commit.encode()):
        raise SignatureRefused(f"the tag {name} was signed for another commit", hint="sign the commit itself, not another tag")
    return tag


def _signer(policy: Policy, signed: Commit | Tag, what: str, folder: Path) -> str:
    payload, signature, kind = signed.extract_signature()
    if not signature:
        raise SignatureRefused(f"{what} is not signed", hint="sign it with a key of the source: git commit -S, git tag -s")
    (folder / "signature").write_bytes(signature)
    try:
        signer = _by_ssh(policy.ssh, payload, folder) if kind == SIGNATURE_SSH else _by_gpg(policy.gpg, payload, folder)
    except FileNotFoundError as error:
        missing = f"{what} cannot be checked: {error.filename} is missing"
        raise SignatureRefused(missing, hint="install openssh-client and gpgv") from None
    if signer is None:
        raise SignatureRefused(
            f"{what} is not signed by a key that the source names and that is valid today",
            hint="add the signer's public key, or have it signed again",
        )
    return signer


def _by_ssh(keys: str, payload: bytes, folder: Path) -> str | None:
    """Returns the signer only if both commands end with status 0: "Good signature" is also said of unknown keys."""
    (folder / "signers").write_text("".join(f"{line}\n" for line in _signers(keys)))
    file_options = ["-f", str(folder / "signers"), "-s", str(folder / "signature")]
    lookup = _run(["ssh-keygen", "-Y", "find-principals", *file_options], b"", folder)
    names = lookup.stdout.decode(errors="replace").splitlines()
    if lookup.returncode != 0 or not names:
        return None
    proof = _run(["ssh-keygen", "-Y", "verify", "-I", names[0], "-n", "git", *file_options], payload, folder)
    return names[0] if proof.returncode == 0 else None


def _by_gpg(keys: str, payload: bytes, folder: Path) -> str | None:
    """Returns the whole fingerprint if there is one good signature and nothing against it.

    The exit status is not enough: gpgv also ends with 0 for an expired key.
    """
    (folder / "keyring").write_bytes(b"".join(base64.b64decode(block) for block in _ARMOR.findall(keys)))
    (folder / "payload").write_bytes(payload)
    names = [str(folder / name) for name in ("keyring", "signature", "payload")]
    proof = _run(["gpgv", "--homedir", str(folder), "--status-fd", "1", "--keyring", *names], b"", folder)
    lines = [line.split() for line in proof.stdout.decode(errors="replace").splitlines() if line.startswith("[GNUPG:] ")]
    statuses = [words[1] for words in lines if len(words) > 1]
    if proof.returncode != 0 or _GPG_BAD & set(statuses) or statuses.count("GOODSIG") != 1 or statuses.count("VALIDSIG") != 1:
        return None
    return next(words[-1] for words in lines if words[1] == "VALIDSIG")


def _run(command: list[str], data: bytes, folder: Path) -> subprocess.CompletedProcess[bytes]:
    environment = {"PATH": os.environ.get("PATH", os.defpath), "HOME": str(folder), "LC_ALL": "C"}
    return subprocesses.run(command, input=data, capture_output=True, env=environment, check=False)


def _signers(keys: str) -> Iterator[str]:
    """Returns lines for ``allowed_signers``. A bare public key is named by its comment, and signs for Git only."""
    for number, line in enumerate(keys.splitlines(), 1):
        words = line.split()
        if not words or words[0].startswith("#"):
            continue
        if words[0].startswith(_KEY_KINDS) and len(words) > 1:
            name = re.sub(r"[^\w.@+-]", "-", "-".join(words[2:])) or f"key-{number}"
            yield f'{name} namespaces="git" {words[0]} {words[1]}'
        else:
            yield line.strip()
