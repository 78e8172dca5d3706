"""The API drafts changes of the cluster's policy for a browser's wallet or a multisig to sign. Nothing is sent from here."""

from typing import Any, Literal, Protocol

import msgspec
from msgspec.structs import asdict

from veil.base.types import Address, Obj
from veil.client.kinds import CLUSTERPOLICIES
from veil.errors import InvalidInput
from veil.secrecy.objects.agreed import POLICY_NAME

FORM = 'send {"images": {"allow": ["sha256:…"]}} or {"settings": {"minCandidates": 4}}'
PATH = CLUSTERPOLICIES.path(name=POLICY_NAME, subresource="draft")


class ImageChange(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """Says which images to allow in addition and which to refuse, or that every image is allowed again."""

    allow: tuple[str, ...] = ()
    refuse: tuple[str, ...] = ()
    every: bool = False


class SettingsChange(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """Says which fields of :class:`veil.model.wire.policy.ClusterPolicy` change.

    In JSON they have the names of the API's object.
    """

    profile: Literal["default", "precise"] | None = None
    finality: Literal["latest", "safe", "finalized"] | None = None
    transcript_retention_s: int | None = msgspec.field(default=None, name="transcriptRetentionSeconds")
    decisions_per_candidate: int | None = msgspec.field(default=None, name="decisionsPerCandidate")
    min_candidates: int | None = msgspec.field(default=None, name="minCandidates")
    replicas_per_hour: int | None = msgspec.field(default=None, name="replicasPerHour")

    @property
    def given_fields(self) -> dict[str, Any]:
        return {name: value for name, value in asdict(self).items() if value is not None}


class _DraftRequest(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """Holds a request for a draft. If the ``account`` that will sign it is known, the registry is asked whether it may."""

    images: ImageChange | None = None
    settings: SettingsChange | None = None
    account: str = ""


class DraftSource(Protocol):
    """Drafts changes of the policy. Implemented by :class:`veil.node.drafts.PolicyDrafts`."""

    async def draft(self, change: ImageChange | SettingsChange, account: Address | None) -> Obj:
        """Returns the call, and what the policy says after it.

        Raises InvalidInput, Forbidden (``account`` may not), Unavailable.
        """
        ...


async def respond(source: DraftSource, body: Any) -> Obj:
    """Returns the draft that ``body`` asks for. Raises InvalidInput, and what the source raises."""
    try:
        wanted = msgspec.convert(body, _DraftRequest)
    except msgspec.ValidationError as error:
        raise InvalidInput(f"invalid policy draft: {error}", hint=FORM) from error
    changes = [change for change in (wanted.images, wanted.settings) if change is not None]
    if len(changes) != 1:
        raise InvalidInput("invalid policy draft: one transaction changes either images or settings", hint=FORM)
    return await source.draft(changes[0], Address(wanted.account) if wanted.account else None)
