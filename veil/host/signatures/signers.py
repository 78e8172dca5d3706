"""Says whose signatures count: a cosign key, or an identity of sigstore with the trusted root that vouches for it."""

import json
import re
from dataclasses import dataclass, field
from pathlib import Path

import yaml

from veil.errors import ConfigInvalid
from veil.model.wire.signers import IDENTITY_MAX_CHARS, REPOSITORY, key_fingerprint, workflow_repository, written_subject

FILE_MAX_BYTES = 256 << 10
"""How large a key, an identity or a trusted root may be. Sigstore's public root has some 7 KB."""

_ROOT_TYPE = "application/vnd.dev.sigstore.trustedroot"
_IDENTITY_FIELDS = ("issuer", "subject", "trustedRoot")
_SIGNER_HINT = "name a public key as `cosign generate-key-pair` writes it, or a YAML file with issuer, subject and trustedRoot"


@dataclass(frozen=True, slots=True, kw_only=True)
class ImageSigner:
    """Has either a ``key`` in PEM, or an ``issuer``, a ``subject`` and the bytes of a ``trusted_root``."""

    name: str
    key: str = field(default="", repr=False)
    issuer: str = ""
    subject: str = ""
    trusted_root: bytes = field(default=b"", repr=False)
    caller: str = ""
    """Names the repository that calls the GitHub workflow ``subject``; empty for the workflow's own."""

    @property
    def repository(self) -> str:
        """Returns the repository whose runs count; empty unless the subject is a GitHub workflow.

        Every repository that calls a reusable workflow gets certificates with that workflow as the subject.
        """
        return self.caller or workflow_repository(self.subject)

    @property
    def words(self) -> str:
        """Returns how a message names the signer."""
        if self.key:
            return f"{self.name} (key {key_fingerprint(self.key)})"
        return f"{self.name} ({written_subject(self.subject, self.caller)} at {self.issuer})"


@dataclass(frozen=True, slots=True)
class SignerRule:
    """An image meets the rule if one of ``signers`` has signed it. ``whose`` can begin a sentence: "the cluster"."""

    whose: str
    signers: tuple[ImageSigner, ...]


def read_signer(path: Path) -> ImageSigner:
    """Returns the signer in a file, named as the file without its suffix. Blocks. Raises ConfigInvalid.

    The file is a public key, or YAML with ``issuer``, ``subject`` and ``trustedRoot``, a path from the file's folder.
    It may have a ``repository`` too.
    """
    content = _read(path)
    if b"-----BEGIN" in content:
        return key_signer(path.stem, path)
    try:
        fields = yaml.safe_load(content)
    except yaml.YAMLError:
        fields = None
    if not isinstance(fields, dict) or fields.keys() - {"repository"} != set(_IDENTITY_FIELDS):
        raise ConfigInvalid(f"{path} names no signer", hint=_SIGNER_HINT)
    issuer, subject, root = (str(fields[name] or "") for name in _IDENTITY_FIELDS)
    return identity_signer(path.stem, issuer, subject, path.parent / root, str(fields.get("repository") or ""))


def key_signer(name: str, path: Path) -> ImageSigner:
    """Returns the signer whose public key is in ``path``. Blocks. Raises ConfigInvalid."""
    from cryptography.exceptions import UnsupportedAlgorithm  # imported late to save memory: most nodes have no signers
    from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat, load_pem_public_key

    content = _read(path)
    if b"PRIVATE KEY" in content:
        raise ConfigInvalid(f"{path} is a private key", hint="keep it secret, and name the public key: cosign.pub")
    try:
        key = load_pem_public_key(content)
    except (ValueError, UnsupportedAlgorithm) as error:
        raise ConfigInvalid(f"{path} is not a public key", hint=_SIGNER_HINT) from error
    return ImageSigner(name=name, key=key.public_bytes(Encoding.PEM, PublicFormat.SubjectPublicKeyInfo).decode())


def identity_signer(name: str, issuer: str, subject: str, trusted_root: Path, repository: str = "") -> ImageSigner:
    """Returns the signer whom the authorities in the file ``trusted_root`` know by these names. Blocks. Raises ConfigInvalid."""
    if repository and not (workflow_repository(subject) and re.fullmatch(REPOSITORY, repository)):
        raise ConfigInvalid(
            f"signer {name} cannot have the repository {repository!r}",
            hint="write it as OWNER/NAME, and only for a subject that is a GitHub workflow",
        )
    caller = "" if repository == workflow_repository(subject) else repository
    lines = issuer, written_subject(subject, caller)
    if not all(text.strip() and text.isprintable() and len(text) <= IDENTITY_MAX_CHARS for text in lines):
        raise ConfigInvalid(
            f"signer {name} needs an issuer and a subject, each one line of up to {IDENTITY_MAX_CHARS} characters",
            hint="write both exactly as the signing certificate has them",
        )
    content = _read(trusted_root)
    if not (parts := root_parts(content)) >= {"certificateAuthorities"} or parts.isdisjoint({"tlogs", "timestampAuthorities"}):
        raise ConfigInvalid(
            f"{trusted_root} is not a trusted root with a certificate authority, and a log or a time stamp authority",
            hint="`cosign trusted-root create` writes one",
        )
    return ImageSigner(name=name, issuer=issuer, subject=subject, trusted_root=content, caller=caller)


def root_parts(trusted_root: bytes) -> frozenset[str]:
    """Returns the kinds of authorities that a trusted root lists, by sigstore's names; none for what is no trusted root."""
    try:
        document = json.loads(trusted_root)
    except ValueError, RecursionError:
        return frozenset()
    if not isinstance(document, dict) or not str(document.get("mediaType")).startswith(_ROOT_TYPE):
        return frozenset()
    return frozenset(name for name, listed in document.items() if isinstance(listed, list) and listed)


def _read(path: Path) -> bytes:
    try:
        with path.open("rb") as file:
            content = file.read(FILE_MAX_BYTES + 1)
    except OSError as error:
        raise ConfigInvalid(f"{path} cannot be read: {error.strerror}", hint="check the path and its permissions") from error
    if len(content) > FILE_MAX_BYTES:
        raise ConfigInvalid(f"{path} has over {FILE_MAX_BYTES} bytes", hint=_SIGNER_HINT)
    return content
