"""Holds the released forms of the cluster's policy.

Each form adds fields. Nodes of a release before a form cannot read a policy in that form at all.
"""

from typing import Annotated, Literal

from msgspec import Meta
from msgspec.structs import asdict

from veil.model.wire.codec import Fields, ReleasedForm
from veil.model.wire.scalars import UInt


class PolicyV2(ReleasedForm, frozen=True, tag="veil/cluster-policy.2"):
    """The fields of all these forms are those of :class:`veil.model.wire.policy.ClusterPolicy`."""

    profile: Literal["default", "precise"]
    transcript_retention_s: UInt
    decisions_per_candidate: UInt

    def present_fields(self) -> Fields:
        return asdict(self)


class PolicyV3(PolicyV2, frozen=True, tag="veil/cluster-policy.3"):
    """Adds one finality for all nodes."""

    finality: Literal["latest", "safe", "finalized"]


class PolicyV4(PolicyV2, frozen=True, tag="veil/cluster-policy.4"):
    """Adds bounds for what placements may ask of strangers."""

    finality: Literal["", "latest", "safe", "finalized"]
    min_candidates: UInt
    replicas_per_hour: UInt


class PolicyV5(PolicyV4, frozen=True, tag="veil/cluster-policy.5"):
    """Adds a state channel."""

    channel: Annotated[bytes, Meta(max_length=20)]


class PolicyV6(PolicyV5, frozen=True, tag="veil/cluster-policy.6"):
    """Adds terms of an hour."""

    terms: Literal["hours"]


class PolicyV7(PolicyV5, frozen=True, tag="veil/cluster-policy.7"):
    """Adds the least version."""

    terms: Literal["", "hours"]
    least_version: tuple[UInt, UInt, UInt]


POLICY_FORMS = (PolicyV2, PolicyV3, PolicyV4, PolicyV5, PolicyV6, PolicyV7)
"""The forms stand in order from the oldest, which every node reads, to the newest."""
