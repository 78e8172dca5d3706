"""Computes what Veil promises about a key epoch, each figure in one function: commands, console, members and pages ask here."""

from collections import Counter
from collections.abc import Callable, Iterable
from typing import NamedTuple

from veil.base.types import Address, PeerId
from veil.model.store.projection import Projection
from veil.model.wire.dealers import dealers_of, dealers_to_decrypt
from veil.model.wire.nodes import KeyEpoch
from veil.model.wire.policy import DECISIONS_PER_CANDIDATE, ClusterPolicy

OrganisationOf = Callable[[PeerId], Address | None]
"""Returns a node's organisation; None where that is unknown."""


def organisation_in(projection: Projection, peer: PeerId) -> Address | None:
    """Returns the organisation of ``peer`` if the registry admits or once admitted that node; None otherwise.

    Being registered is not enough, because any account can register a node.
    """
    row = projection.node(peer)
    if row is None or not row.proven:
        return None
    was_admitted = row.status not in ("Pending", "Gone") or any(operator == row.operator for operator, _ in row.former)
    return row.organisation if was_admitted else None


def organisations_to_decrypt(epoch: KeyEpoch, organisation_of: OrganisationOf) -> int:
    """Returns the fewest organisations that hold a threshold of the epoch's shares, or all seeds of its key.

    One dealer alone had all seeds. A node whose organisation is unknown may belong to any, so it counts for every coalition.
    """
    by_shares = _fewest_owners(map(PeerId, epoch.committee), epoch.threshold, organisation_of)
    by_seeds = _fewest_owners(dealers_of(epoch), dealers_to_decrypt(epoch), organisation_of)
    return max(1, min(by_shares, by_seeds))


def _fewest_owners(peers: Iterable[PeerId], needed: int, organisation_of: OrganisationOf) -> int:
    """Returns the fewest organisations that have ``needed`` of ``peers``."""
    nodes = Counter(map(organisation_of, peers))
    held = nodes.pop(None, 0)
    owners = 0
    for _, count in nodes.most_common():
        if held < needed:
            held = held + count
            owners = owners + 1
    return owners


def candidate_limit(policy: ClusterPolicy, *, padded: bool) -> int | None:
    """Returns in how many decisions of one epoch a node may be a candidate; None for any number.

    The limit defends against crafted ciphertexts, which pads rule out. So an epoch whose telemetry and demands are both
    ``padded`` has it only if the policy sets a figure of its own.
    """
    return None if padded and policy.decisions_per_candidate == DECISIONS_PER_CANDIDATE else policy.decisions_per_candidate


class DecisionLimit(NamedTuple):
    """Holds one limit on the decisions of an epoch, and how much of it a member has used."""

    allowed: int
    used: int
    what: str

    @property
    def left(self) -> int:
        return max(0, self.allowed - self.used)


def nearest_limit(epoch: KeyEpoch, policy: ClusterPolicy, *, padded: bool, used: int = 0, most_of_one: int = 0) -> DecisionLimit:
    """Returns the limit that leaves the fewest decisions.

    ``used`` counts all decisions so far, and ``most_of_one`` those of the candidate that was in the most.

    While all nodes fit into one circuit every round counts for each of them, so a candidate's limit is the whole cluster's.
    """
    limits = [DecisionLimit(epoch.max_decryptions, used, "decryptions")]
    if (per_candidate := candidate_limit(policy, padded=padded)) is not None:
        limits.append(DecisionLimit(per_candidate, most_of_one, "decisions with one candidate"))
    return min(limits, key=lambda limit: limit.left)
