"""Describes a signer of images as the cluster's policy holds it."""

import hashlib
import re
from typing import Annotated

from msgspec import Meta

from veil.model.wire.codec import Message

SIGNERS_MAX = 16
"""How many signers a policy may have. A key of cosign takes some 220 of the policy's 4,096 bytes."""

IDENTITY_MAX_CHARS = 512
"""How long an issuer or a subject may be. The name of a workflow on GitHub has some 150."""

SIGNER_NAME = r"^[a-z0-9]([-a-z0-9.]{0,61}[a-z0-9])?\Z"

REPOSITORY = r"[A-Za-z0-9_.-]+/[A-Za-z0-9_.-]+"
_WORKFLOW = re.compile(r"https://[^/]+/([^/]+/[^/]+)/\.github/workflows/")
_CALLED_BY = " called by "


class TrustedSigner(Message, frozen=True, tag="veil/trusted-signer.1"):
    """Has either a ``key`` in PEM, or an ``issuer``, a ``subject`` and the SHA-256 of a ``trusted_root``.

    The root is too large for the registry, so the mesh keeps it.
    """

    name: Annotated[str, Meta(pattern=SIGNER_NAME)]
    key: str = ""
    issuer: Annotated[str, Meta(max_length=IDENTITY_MAX_CHARS)] = ""
    subject: Annotated[str, Meta(max_length=IDENTITY_MAX_CHARS)] = ""
    """Has the form that :func:`written_subject` returns."""
    trusted_root: Annotated[bytes, Meta(max_length=32)] = b""

    @property
    def subject_and_caller(self) -> tuple[str, str]:
        """Returns the arguments of :func:`written_subject`."""
        subject, _, caller = self.subject.partition(_CALLED_BY)
        return (subject, caller) if workflow_repository(subject) else (self.subject, "")

    @property
    def display_fields(self) -> dict[str, str]:
        """Returns the fields for users and programs."""
        if self.key:
            return {"name": self.name, "key": self.key, "fingerprint": key_fingerprint(self.key)}
        root = f"sha256:{self.trusted_root.hex()}"
        subject, caller = self.subject_and_caller
        fields = {"name": self.name, "issuer": self.issuer, "subject": subject, "trustedRoot": root}
        return fields | ({"repository": repository} if (repository := caller or workflow_repository(subject)) else {})


def workflow_repository(subject: str) -> str:
    """Returns ``owner/name`` of the repository that holds the GitHub workflow ``subject``; empty for any other subject."""
    return match[1] if (match := _WORKFLOW.match(subject)) else ""


def written_subject(subject: str, caller: str) -> str:
    """Returns a subject together with the other repository that calls this workflow, if there is one.

    No certificate has such a subject, because a URI has no blank. So a node that knows no callers accepts nothing for this
    signer, and still reads the policy's other signers, which a new field would prevent.
    """
    return f"{subject}{_CALLED_BY}{caller}" if caller else subject


def key_fingerprint(key: str) -> str:
    """Returns the beginning of the SHA-256 of a key's PEM, as `sha256sum cosign.pub` shows it."""
    return "sha256:" + hashlib.sha256(key.encode()).hexdigest()[:16]
