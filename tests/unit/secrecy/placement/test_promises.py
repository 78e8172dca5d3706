"""The figures that Veil promises equal a search over all cases."""

import random
from itertools import combinations
from unittest.mock import Mock

import pytest
from msgspec.structs import replace

from tests.unit.node.epochs.published import others, published
from tests.unit.secrecy.ceremony.joint_epochs import drafted, in_order
from veil.base.types import Address, PeerId
from veil.model.store.rows import NodeRow
from veil.model.wire.dealers import dealers_of
from veil.model.wire.nodes import KeyEpoch
from veil.model.wire.policy import ClusterPolicy
from veil.secrecy.placement.promises import nearest_limit, organisation_in, organisations_to_decrypt

JOINT = drafted(others(), in_order()).epoch
ALONE, _ = published(*others())
PEERS = [PeerId(bytes([number]) * 32) for number in range(9)]
SEED = 51


def searched(epoch: KeyEpoch, owners: dict[PeerId, Address]) -> int:
    """Returns the size of the smallest coalition that decrypts. Every coalition has the nodes without an owner."""
    everybody = sorted({*owners.values(), Address("another")})
    for size in range(1, len(everybody) + 1):
        for coalition in combinations(everybody, size):
            has = {peer for peer in PEERS if peer not in owners or owners[peer] in coalition}
            if len(has.intersection(epoch.committee)) >= epoch.threshold or has >= set(dealers_of(epoch)):
                return size
    raise AssertionError("all together decrypt")


def test_the_organisations_to_decrypt_are_the_smallest_coalition() -> None:
    draw, seen = random.Random(SEED), set()
    for _ in range(2000):
        owners = {peer: Address(f"org-{draw.randrange(12)}") for peer in PEERS if draw.random() < 0.9}
        committee = tuple(draw.sample(PEERS, draw.randint(1, 9)))
        dealers = tuple(draw.sample(PEERS, draw.randint(2, 5)))
        epoch = replace(JOINT, committee=committee, threshold=draw.randint(1, len(committee)), dealers=dealers)
        seen.add(found := organisations_to_decrypt(epoch, owners.get))
        assert found == searched(epoch, owners), f"seed {SEED}"
    assert seen == {1, 2, 3, 4, 5}


@pytest.mark.parametrize(
    ("status", "was_member_of", "counts"),
    [("Active", "", True), ("Pending", "", False), ("Gone", "", False), ("Gone", "0xa", True), ("Pending", "0xb", False)],
)
def test_a_node_counts_only_for_the_organisation_as_whose_it_was_admitted(status: str, was_member_of: str, counts: bool) -> None:
    former = ((Address(was_member_of), 7),) if was_member_of else ()
    row = NodeRow(peer=PEERS[0], operator=Address("0xa"), status=status, proven=True, former=former)
    assert organisation_in(Mock(node=lambda peer: row), row.peer) == ("0xa" if counts else None)


def test_one_dealer_is_one_organisation_whatever_the_committee() -> None:
    assert organisations_to_decrypt(ALONE, lambda peer: Address(peer.hex())) == 1


@pytest.mark.parametrize(
    ("padded", "per_candidate", "used", "left"),
    [(True, 512, 0, 488), (False, 512, 0, 0), (True, 600, 0, 88), (False, 600, 480, 8), (True, 512, 999, 0)],
)
def test_the_decisions_left_are_the_least_of_all_limits(padded: bool, per_candidate: int, used: int, left: int) -> None:
    """The epoch allows 1,000, and one candidate was in 512."""
    policy = ClusterPolicy(decisions_per_candidate=per_candidate)
    assert nearest_limit(ALONE, policy, padded=padded, used=512 + used, most_of_one=512).left == left
