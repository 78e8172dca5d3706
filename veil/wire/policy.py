"""What the cluster has agreed on, as the registry's policy bytes hold it."""

import re
from collections.abc import Mapping
from contextlib import suppress
from typing import Annotated, Any, Literal

from eth_utils.address import to_checksum_address
from msgspec import Meta
from msgspec.structs import asdict

from veil.errors import WireInvalid
from veil.wire.codec import Message, decode
from veil.wire.nodes import Profile
from veil.wire.objects import UInt
from veil.wire.placement.rounds import CANDIDATES_MAX

DAY_S = 24 * 3600
ADDRESS_BYTES = 20

DECISIONS_PER_CANDIDATE = 512
"""A candidate that chooses its vector well learns about one bit of the key, which has 2,048, from each decision it is part of.
With a quarter of a binary key known, what is left is as hard as a key of three quarters the dimension: some 96 of 128 bits of
security, since that grows about linearly with the dimension at one modulus and noise."""

DECISIONS_PER_CANDIDATE_MAX = 1_000_000
"""As good as none: for clusters whose nodes all belong to people who trust each other."""


MIN_CANDIDATES = 8
"""Nodes of strangers that a workload selects at least. Among 4 a decision tells twice as much of each as among 16."""

REPLICAS_PER_HOUR_MAX = 1_000_000

REPLICAS_PER_HOUR = 8
"""Of a namespace, that strangers' nodes are asked about. A rollout needs more at once: what is not used adds up."""


class ClusterPolicy(Message, frozen=True, tag="veil/cluster-policy.2"):
    """No bytes at all are this with its defaults."""

    profile: Profile = "default"
    """Of all placement rounds."""
    transcript_retention_s: Annotated[int, Meta(ge=0, le=365 * DAY_S)] = DAY_S
    """How long coordinators and committee members keep what an auditor needs of a round."""
    decisions_per_candidate: Annotated[int, Meta(ge=1, le=DECISIONS_PER_CANDIDATE_MAX)] = DECISIONS_PER_CANDIDATE
    """Of one key epoch, that a committee member decrypts with any one node among the candidates."""


class FinalPolicy(ClusterPolicy, frozen=True, tag="veil/cluster-policy.3"):
    """With one finality for all nodes. Nodes of releases before it read no policy then, and place nothing."""

    finality: Literal["latest", "safe", "finalized"] = "finalized"
    """How deep a placement must be in the chain before its replica starts, in place of each node's own setting."""


class AskingPolicy(ClusterPolicy, frozen=True, tag="veil/cluster-policy.4"):
    """With bounds of its own for what placements may ask of strangers. Nodes of releases before it read no policy then."""

    finality: Literal["", "latest", "safe", "finalized"] = ""
    """As in :class:`FinalPolicy`; empty for each node's own setting."""
    min_candidates: Annotated[int, Meta(ge=1, le=CANDIDATES_MAX)] = MIN_CANDIDATES
    """Others' nodes that a workload has to select, if it selects any and has no leave; all of them in a smaller cluster."""
    replicas_per_hour: Annotated[int, Meta(ge=0, le=REPLICAS_PER_HOUR_MAX)] = REPLICAS_PER_HOUR
    """Replicas of one namespace that such nodes are asked about; 0 for any number."""


class ChannelPolicy(AskingPolicy, frozen=True, tag="veil/cluster-policy.5"):
    """With a state channel. Nodes of releases before it read no policy then."""

    channel: Annotated[bytes, Meta(max_length=ADDRESS_BYTES)] = b""
    """The address of its contract; empty for none."""


class HourlyPolicy(ChannelPolicy, frozen=True, tag="veil/cluster-policy.6"):
    """Terms are hours, not so many blocks (:mod:`veil.store.terms`). Nodes of releases before it read no policy then."""

    terms: Literal["hours"] = "hours"


Release = tuple[int, int, int]
"""A version of Veil that can be compared."""

STRICT_SINCE: Release = (0, 3, 0)
"""The first version with rules that bind only once a cluster's policy names it, or a later one, as its least version."""


class LeastVersionPolicy(ChannelPolicy, frozen=True, tag="veil/cluster-policy.7"):
    """With the least version whose nodes take part in placement. What runs on others goes on, but they read no policy then."""

    terms: Literal["", "hours"] = ""
    """As in :class:`HourlyPolicy`; empty for so many blocks."""
    least_version: tuple[UInt, UInt, UInt] = STRICT_SINCE


FORMS = (ClusterPolicy, FinalPolicy, AskingPolicy, ChannelPolicy, HourlyPolicy, LeastVersionPolicy)
"""From the oldest, which every node reads, to the newest."""


def read_policy(content: bytes) -> ClusterPolicy:
    """The registry's policy bytes. Raises WireInvalid for what this version does not understand."""
    if not content:
        return ClusterPolicy()
    for form in FORMS[:-1]:
        with suppress(WireInvalid):
            return decode(content, form)
    return decode(content, FORMS[-1])


def changed(policy: ClusterPolicy, changes: Mapping[str, Any]) -> ClusterPolicy:
    """``policy`` with other values, in the oldest form that has them all."""
    wanted = {name: value for name, value in (asdict(policy) | dict(changes)).items() if value not in ("", b"", ())}
    form = next(form for form in FORMS if wanted.keys() <= set(form.__struct_fields__))
    return form(**wanted)


def finality_of(policy: ClusterPolicy) -> str:
    """What all nodes wait for; empty where each has its own setting."""
    return policy.finality if isinstance(policy, FinalPolicy | AskingPolicy) else ""


def has_hourly_terms(content: bytes) -> bool:
    """Whether the registry's policy bytes say so; those that cannot be read do not."""
    with suppress(WireInvalid):
        return terms_of(read_policy(content)) == "hours"
    return False


def terms_of(policy: ClusterPolicy) -> Literal["blocks", "hours"]:
    """What a term is counted in."""
    return "hours" if isinstance(policy, HourlyPolicy | LeastVersionPolicy) and policy.terms else "blocks"


def release_of(version: str) -> Release:
    """``version`` without what follows its three numbers; zeros for one that has none."""
    found = re.match(r"(\d+)\.(\d+)\.(\d+)", version)
    return (int(found[1]), int(found[2]), int(found[3])) if found else (0, 0, 0)


def version_text(release: Release) -> str:
    """As people write it."""
    return ".".join(map(str, release))


def least_version_of(policy: ClusterPolicy) -> Release:
    """The least version whose nodes take part in placement; zeros for any."""
    return policy.least_version if isinstance(policy, LeastVersionPolicy) else (0, 0, 0)


def asking_of(policy: ClusterPolicy) -> AskingPolicy:
    """``policy`` with the bounds that count where it has none of its own."""
    return policy if isinstance(policy, AskingPolicy) else AskingPolicy()


def channel_of(policy: ClusterPolicy) -> str:
    """The address of the state channel's contract; empty where the cluster has none."""
    named = policy.channel if isinstance(policy, ChannelPolicy) else b""
    return to_checksum_address(named) if len(named) == ADDRESS_BYTES else ""


def shown(policy: ClusterPolicy) -> dict[str, Any]:
    """For people and programs, with what counts where it says nothing."""
    asking = asking_of(policy)
    fields: dict[str, Any] = {
        "profile": policy.profile,
        "transcriptRetentionSeconds": policy.transcript_retention_s,
        "decisionsPerCandidate": policy.decisions_per_candidate,
        "minCandidates": asking.min_candidates,
        "replicasPerHour": asking.replicas_per_hour,
        "terms": terms_of(policy),
    }
    if finality := finality_of(policy):
        fields["finality"] = finality
    if channel := channel_of(policy):
        fields["channel"] = channel
    if any(least := least_version_of(policy)):
        fields["leastVersion"] = version_text(least)
    return fields


def names_channel(content: bytes) -> bool:
    """Whether these policy bytes name a state channel."""
    try:
        return bool(channel_of(read_policy(content)))
    except WireInvalid:
        return False
