"""`veil why` names the site that refuses, what it refuses, whom to ask, and the command."""

from tests.unit.secrecy.placement.simulator.doubles import CLUSTER, identity_of, node_row
from veil.cli.diagnosis.site_notes import dataset_notes, site_notes
from veil.model.wire.datasets import dataset_offer
from veil.model.wire.nodes import NodeInfo
from veil.model.wire.offers import NodeOffers
from veil.model.wire.site_rules import UNNAMED, SiteRefusal, SiteRule, message_of
from veil.secrecy.objects.nodes import node_object

TEMPLATE = {
    "containers": [{"name": "a", "image": "count:1"}, {"name": "b", "image": "send@sha256:aa"}],
    "volumes": [{"name": "l", "dataset": {"name": "lung"}}, {"name": "h", "dataset": {"name": "heart"}}],
}
STUDY = {"spec": {"template": TEMPLATE}}


def site(**contacts):
    peer, offers = identity_of(1).peer_id, tuple(dataset_offer(CLUSTER, name, [], contact=one) for name, one in contacts.items())
    info = NodeInfo(peer=peer, sequence=1, name="node-1", addresses=(), offers=NodeOffers(datasets=offers))
    return node_object(node_row(1, peer, info=info), None, None, own=False, cluster=CLUSTER)


def notes(refusal, workload=STUDY, name="node-1"):
    nodes = [site(heart="heart@example.org", lung="lung@example.org\x1b")]
    return list(site_notes(message_of([(name, refusal)]), workload, "0xOwner", nodes))


def test_a_refused_image_is_named_with_its_datasets_contact_and_the_command():
    assert notes(SiteRefusal(SiteRule.IMAGE_NOT_APPROVED, image=1, dataset=1)) == [
        "node-1 has not approved the image send@sha256:aa for lung",
        "ask the operator of node-1, operator-1: lung@example.org",
        "the operator would run, on node-1: veil dataset approve lung send@sha256:aa",
    ]


def test_an_owner_is_approved_for_each_dataset():
    commands = [note.partition(": ")[2] for note in notes(SiteRefusal(SiteRule.OWNER_NOT_APPROVED))[2:]]
    assert commands == ["veil dataset approve heart --owner 0xOwner", "veil dataset approve lung --owner 0xOwner"]


def test_a_node_that_cannot_read_the_template_shows_placeholders():
    said = notes(SiteRefusal(SiteRule.IMAGE_NOT_APPROVED, image=1, dataset=0), {"spec": {}})
    assert said[-1].endswith("veil dataset approve DATASET IMAGE@DIGEST (`veil dataset list` shows the digest)")


def test_nobody_is_to_be_asked_for_a_node_without_a_name():
    assert len(notes(SiteRefusal(SiteRule.IMAGE_NOT_SIGNED, image=0), name=UNNAMED)) == 1


def test_a_dataset_that_no_node_has_is_named():
    assert list(dataset_notes(STUDY, [site(heart="")])) == [
        "the dataset heart is on node-1",
        "no Active node has the dataset lung",
    ]
