"""The chain names a dataset only by digests, within the bytes of a node's info; a refusal survives its way to the owner."""

import pytest

from veil.errors import LimitExceeded
from veil.model.wire.codec import decode, encode
from veil.model.wire.datasets import (
    APPROVED_OWNERS_MAX,
    CONTACT_MAX_BYTES,
    DATASETS_PER_NODE_MAX,
    dataset_digest,
    dataset_offer,
    dataset_offers,
)
from veil.model.wire.nodes import NodeInfo, node_info_form
from veil.model.wire.offers import NodeOffers
from veil.model.wire.placement.rounds import REASON_MAX_CHARS
from veil.model.wire.site_rules import UNNAMED, SiteRefusal, SiteRule, message_of, read_refusal, refusals_in

CLUSTER = bytes(32)


def test_a_digest_depends_on_the_cluster_and_the_name() -> None:
    assert len({dataset_digest(CLUSTER, "heart"), dataset_digest(b"o" * 32, "heart"), dataset_digest(CLUSTER, "lung")}) == 3


def test_an_offer_approves_its_owners_in_either_case_and_for_its_dataset_alone() -> None:
    heart, lung = (dataset_offer(CLUSTER, name, ["0xAB"]) for name in ("heart", "lung"))
    assert (heart.approves(["0xcd", "0xab"]), heart.approves(["0xcd"]), heart.approves([])) == (True, False, False)
    assert heart.owners != lung.owners


def test_the_most_that_a_node_may_offer_fits_its_info_and_only_contacts_give_way() -> None:
    owners = [f"0x{number}" for number in range(APPROVED_OWNERS_MAX)]
    offers = [
        dataset_offer(CLUSTER, f"heart-{n}", owners[n::DATASETS_PER_NODE_MAX], contact="c" * CONTACT_MAX_BYTES, revision=2**40)
        for n in range(DATASETS_PER_NODE_MAX)
    ]
    addresses = tuple(f"/ip6/2001:db8:1234:5678:9abc:def0:1234:{number}/tcp/4001" for number in range(4))
    offered = NodeOffers(datasets=dataset_offers(offers), architecture="amd64")
    data = encode(
        node_info_form(NodeInfo(peer=bytes(32), sequence=1, name="a", addresses=addresses, offers=offered), extensible=True)
    )
    said = decode(data, NodeInfo).offers.datasets
    assert [(one.digest, one.owners) for one in said] == [(one.digest, one.owners) for one in offered.datasets]
    assert 0 < sum(bool(one.contact) for one in said) < DATASETS_PER_NODE_MAX
    assert b"heart" not in data


def test_each_limit_is_named() -> None:
    with pytest.raises(LimitExceeded, match="DATASETS_PER_NODE_MAX"):
        dataset_offers([dataset_offer(CLUSTER, f"d{number}", []) for number in range(DATASETS_PER_NODE_MAX + 1)])
    with pytest.raises(LimitExceeded, match="APPROVED_OWNERS_MAX"):
        dataset_offers([dataset_offer(CLUSTER, "d", map(str, range(APPROVED_OWNERS_MAX + 1)))])
    with pytest.raises(LimitExceeded, match="CONTACT_MAX_BYTES"):
        dataset_offer(CLUSTER, "d", [], contact="ä" * CONTACT_MAX_BYTES)


@pytest.mark.parametrize("rule", SiteRule)
@pytest.mark.parametrize(("image", "dataset"), [(None, None), (0, None), (None, 3), (31, 0)])
def test_a_refusal_is_read_as_it_was_written(rule: SiteRule, image: int | None, dataset: int | None) -> None:
    refusal = SiteRefusal(rule, image, dataset)
    assert read_refusal(refusal.reason) == refusal
    said = [("site-a", refusal), (UNNAMED, refusal)]
    assert refusals_in(message_of(said)) == said


@pytest.mark.parametrize("reason", ["CapacityShort", "", "ImageNotApproved image 0", "ImageNotApproved; run this"])
def test_any_other_reason_is_no_refusal(reason: str) -> None:
    assert read_refusal(reason) is None


def test_a_long_list_loses_whole_sites_and_says_so() -> None:
    said = [(f"site-{number}", SiteRefusal(SiteRule.IMAGE_NOT_APPROVED, 1, 0)) for number in range(9)]
    message = message_of(said)
    assert (len(message) <= REASON_MAX_CHARS, message.endswith("and more")) == (True, True)
    assert refusals_in(message) == said[:3]
