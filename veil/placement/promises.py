"""Computes what Veil promises about a key epoch, each figure in one function: commands, console, members and pages all ask here."""

from veil.wire.policy import DECISIONS_PER_CANDIDATE, ClusterPolicy


def candidate_limit(policy: ClusterPolicy, *, padded: bool) -> int | None:
    """Returns in how many decisions of one epoch a node may be a candidate; None for any number.

    The limit defends against crafted ciphertexts, which pads rule out. So an epoch whose telemetry and demands are both
    ``padded`` has it only if the policy sets a figure of its own.
    """
    return None if padded and policy.decisions_per_candidate == DECISIONS_PER_CANDIDATE else policy.decisions_per_candidate
