"""Describes what the cluster has agreed on, as the registry's policy bytes hold it."""

from collections.abc import Mapping
from contextlib import suppress
from functools import lru_cache
from typing import Annotated, Any, Literal

from eth_utils.address import to_checksum_address
from msgspec import Meta, ValidationError, convert, field
from msgspec.structs import replace

from veil.errors import InvalidInput, WireInvalid
from veil.model.released.policy import POLICY_FORMS
from veil.model.wire import compatibility
from veil.model.wire.codec import ExtensibleMessage, Fields, decode, encode, fields_of
from veil.model.wire.compatibility import ANY_VERSION, Release, version_text
from veil.model.wire.nodes import Profile
from veil.model.wire.placement.rounds import CANDIDATES_MAX
from veil.model.wire.scalars import UInt
from veil.model.wire.signers import SIGNERS_MAX, TrustedSigner

DAY_S = 24 * 3600
ADDRESS_BYTES = 20

DECISIONS_PER_CANDIDATE = 512
"""How many decisions of one key epoch a node may be a candidate in, by default.

A candidate that chooses its vector well learns about one bit of the key, which has 2,048, from each decision it is part of,
unless the epoch has pads (:func:`veil.secrecy.placement.promises.candidate_limit`).
With a quarter of a binary key known, what is left is as hard as a key of three quarters the dimension: some 96 of 128 bits of
security, since that grows about linearly with the dimension at one modulus and noise.
"""

DECISIONS_PER_CANDIDATE_MAX = 1_000_000
"""This limit is as good as none: it is for clusters whose nodes all belong to people who trust each other."""


MIN_CANDIDATES = 8
"""How many nodes of strangers a workload selects at least. Among 4 a decision tells twice as much of each as among 16."""

REPLICAS_PER_HOUR_MAX = 1_000_000

REPLICAS_PER_HOUR = 8
"""How many replicas of a namespace strangers' nodes are asked about in an hour.

A rollout needs more at once: what is not used adds up.
"""


NOTICE_S = 3 * DAY_S
NOTICE_MAX_S = 30 * DAY_S
"""How long nodes keep a limit after the registry has weakened it: by default a weekend and a day."""

SIGNERS_FIELD = "!signers"


class ClusterPolicy(ExtensibleMessage, frozen=True, tag="veil/cluster-policy.8"):
    """Holds the cluster's policy; empty bytes stand for its defaults. :func:`write_policy` chooses the form for the registry."""

    RELEASED = POLICY_FORMS

    profile: Profile = "default"
    """The profile of all placement rounds."""
    transcript_retention_s: Annotated[int, Meta(ge=0, le=365 * DAY_S)] = DAY_S
    """How long coordinators and committee members keep what an auditor needs of a round."""
    decisions_per_candidate: Annotated[int, Meta(ge=1, le=DECISIONS_PER_CANDIDATE_MAX)] = DECISIONS_PER_CANDIDATE
    """How many decisions of one key epoch a committee member decrypts with any one node among the candidates."""
    finality: Literal["", "latest", "safe", "finalized"] = ""
    """How deep a placement must be in the chain before its replica starts; empty for each node's own setting."""
    min_candidates: Annotated[int, Meta(ge=1, le=CANDIDATES_MAX)] = MIN_CANDIDATES
    """How many strangers' nodes a workload must select, if it selects any and has no permission; all, in a smaller cluster."""
    replicas_per_hour: Annotated[int, Meta(ge=0, le=REPLICAS_PER_HOUR_MAX)] = REPLICAS_PER_HOUR
    """How many replicas of one organisation strangers' nodes are asked about in an hour; 0 for any number."""
    channel: Annotated[bytes, Meta(max_length=ADDRESS_BYTES)] = b""
    """The address of the state channel's contract; empty for none."""
    terms: Literal["", "hours"] = ""
    """What a term is counted in (:mod:`veil.model.store.terms`); empty for blocks."""
    least_version: tuple[UInt, UInt, UInt] = ANY_VERSION
    """The least version whose nodes take part in placement. Older nodes read no policy."""
    signers: Annotated[tuple[TrustedSigner, ...], Meta(max_length=SIGNERS_MAX)] = field(default=(), name=SIGNERS_FIELD)
    """One of them must have signed each image that starts; empty for no such rule."""
    notice_s: Annotated[int, Meta(ge=0, le=NOTICE_MAX_S)] = NOTICE_S
    """How long a weaker limit waits, once the least version has notices (:mod:`veil.cluster.chain.events.notices`)."""
    own_nodes_first: bool = False
    """True if ``BinPack`` asks the nodes of a workload's own organisation before it asks all."""
    channel_standby: bool = False
    """True if nodes use the channel only while the chain stands."""
    sealed_by_default: bool = False
    """True if a new Workload is confidential unless its author says otherwise."""

    @property
    def has_channel(self) -> bool:
        """True if the policy names a state channel's contract, also one on standby."""
        return len(self.channel) == ADDRESS_BYTES

    @property
    def channel_address(self) -> str:
        """Returns the address of the state channel's contract; empty where the cluster has none."""
        return to_checksum_address(self.channel) if self.has_channel else ""


NEW_CLUSTER = ClusterPolicy(terms="hours", least_version=(0, 10, 0), own_nodes_first=True, sealed_by_default=True)
"""A new registry begins with this policy."""


def read_policy(content: bytes) -> ClusterPolicy:
    """Returns the policy in the registry's bytes. Raises WireInvalid for what this version does not understand."""
    return decode(content, ClusterPolicy) if content else ClusterPolicy()


def write_policy(policy: ClusterPolicy) -> bytes:
    """Returns the registry's bytes for ``policy``, in today's form if its least version reads that, else in the oldest that fits.

    Raises InvalidInput for a setting that is out of its bounds, or that nodes of the least version cannot read.
    """
    if not compatibility.SEALED_BY_DEFAULT.is_in(policy.least_version):
        policy = replace(policy, sealed_by_default=False)  # such nodes would publish templates anyway
    try:
        policy = decode(data := encode(policy), ClusterPolicy)
    except WireInvalid as error:
        raise InvalidInput("a setting is out of its bounds", hint="`veil policy set --help` shows the bounds") from error
    if policy.signers and not compatibility.SIGNED_IMAGES.is_in(policy.least_version):
        least = compatibility.SIGNED_IMAGES.version
        raise InvalidInput(
            f"nodes before {least} do not verify signatures, and the policy would let them take part",
            hint=f"signers need `veil policy set --least-version {least}` or later: update all nodes first",
        )
    if policy.channel_standby and not compatibility.STANDBY_CHANNEL.is_in(policy.least_version):
        least = compatibility.STANDBY_CHANNEL.version
        raise InvalidInput(
            f"nodes before {least} would use a standby channel all the time, and the policy would let them take part",
            hint=f"update all nodes and add `--least-version {least}`, or do without it: `--channel none`",
        )
    if compatibility.EXTENSIBLE_FORMS.is_in(policy.least_version):
        return data
    policy = replace(policy, own_nodes_first=False)  # only a preference, which such nodes do without
    for form in POLICY_FORMS:
        data = encode(form(**{name: getattr(policy, name) for name in form.__struct_fields__}))
        with suppress(WireInvalid):
            if decode(data, ClusterPolicy) == policy:
                return data
    least = compatibility.EXTENSIBLE_FORMS.version
    raise InvalidInput(
        f"the policy has a setting that nodes before {least} cannot read", hint=f"keep --least-version at {least} or later"
    )


def changed(policy: ClusterPolicy, changes: Mapping[str, Any]) -> ClusterPolicy:
    """Returns ``policy`` with other values; the fields of later versions stay."""
    return replace(policy, **changes)


def has_hourly_terms(content: bytes) -> bool:
    """True if the registry's policy bytes count terms in hours. A node that is too old for the rest of them can read this."""
    return bool(_fields(content).get("terms") == "hours")


@lru_cache(maxsize=2)
def seals_by_default(content: bytes) -> bool:
    """True if the registry's policy bytes set ``sealed_by_default``.

    A node that is too old for the rest of them can read this.
    """
    return _fields(content).get("sealed_by_default") is True


def least_version_in(content: bytes) -> Release:
    """Returns the least version in the registry's policy bytes, also for a node that is too old for the rest of them."""
    match _fields(content).get("least_version"):
        case [int(major), int(minor), int(patch)]:
            return major, minor, patch
    return ANY_VERSION


def reads_extensible(content: bytes) -> bool:
    """True if the registry's policy bytes allow no node that cannot read the extensible forms."""
    return compatibility.EXTENSIBLE_FORMS.is_in(least_version_in(content))


def signers_in(content: bytes) -> tuple[TrustedSigner, ...]:
    """Returns the signers in the registry's policy bytes, also for a node that is too old for the rest of them.

    Raises WireInvalid if there are signers that this version cannot read.
    """
    try:
        return convert(_fields(content).get(SIGNERS_FIELD, ()), tuple[TrustedSigner, ...], builtin_types=(bytes,))
    except ValidationError as error:
        raise WireInvalid(f"the policy's signers cannot be read: {error}", hint="update Veil on this node") from error


def _fields(content: bytes) -> Fields:
    with suppress(WireInvalid):
        return fields_of(content, ClusterPolicy)
    return {}


def names_channel(content: bytes) -> bool:
    """True if these policy bytes name a state channel."""
    try:
        return read_policy(content).has_channel
    except WireInvalid:
        return False


@lru_cache(maxsize=2)
def has_standby_channel(content: bytes) -> bool:
    """True if these policy bytes name a state channel, and keep it on standby."""
    return names_channel(content) and read_policy(content).channel_standby


def policy_fields(policy: ClusterPolicy) -> dict[str, Any]:
    """Returns the policy's fields for users and programs, with the value that counts where it says nothing."""
    fields: dict[str, Any] = {
        "profile": policy.profile,
        "transcriptRetentionSeconds": policy.transcript_retention_s,
        "decisionsPerCandidate": policy.decisions_per_candidate,
        "minCandidates": policy.min_candidates,
        "replicasPerHour": policy.replicas_per_hour,
        "terms": policy.terms or "blocks",
    }
    if policy.finality:
        fields["finality"] = policy.finality
    if policy.has_channel:
        fields["channel"] = policy.channel_address
    if policy.channel_standby:
        fields["channelStandby"] = True
    if any(policy.least_version):
        fields["leastVersion"] = version_text(policy.least_version)
    if policy.notice_s != NOTICE_S:
        fields["noticeSeconds"] = policy.notice_s
    if policy.own_nodes_first:
        fields["ownNodesFirst"] = True
    if policy.sealed_by_default:
        fields["sealedByDefault"] = True
    if policy.signers:
        fields["signers"] = [signer.display_fields for signer in policy.signers]
    return fields
