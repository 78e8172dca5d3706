"""No question to one node: which selections need leave, who gives it, and how many replicas an hour are decided about."""

from dataclasses import replace

import pytest

from tests.doubles.disk_key import DISK_KEY
from tests.unit.secrecy.placement.simulator.doubles import node_row
from tests.unit.secrecy.placement.simulator.table import Asked, Table
from veil.base.types import Generation, ReplicaKey, RoundId
from veil.model.store.journal import Journal
from veil.model.wire.nodes import NodeInfo, labels_digest
from veil.model.wire.offers import LEAVE_LABEL
from veil.model.wire.placement.rounds import Release
from veil.secrecy.placement import reasons
from veil.secrecy.placement.committee.allowance import payer_of
from veil.secrecy.placement.ports import Asker
from veil.secrecy.placement.rules.company import has_company, keeps_company, strangers_of
from veil.secrecy.placement.rules.eligibility import beacon_order, find_workload

OWNER = "0xowner"


@pytest.fixture
def table():
    table = Table()
    table.view.fewest, table.view.of = 3, Asker(frozenset({OWNER}))
    return table


def label(table, *numbers, tainted=(), **labels):
    """Only these nodes have the labels that the workload selects by."""
    for number in range(4):
        changes = {"labels": labels if number in numbers else {}, "taints": {"dedicated": "db"} if number in tainted else {}}
        table.view.node_rows[number] = replace(table.view.node_rows[number], **changes)
    table.workload.selector = labels
    table.view.add(*table.workload.rows())


def suffices(table):
    return has_company(table.view, table.workload.id, find_workload(table.view, table.workload.id).envelope)


@pytest.mark.parametrize(("selected", "enough"), [((0,), False), ((0, 1), False), ((0, 1, 2), True), ((), True)])
def test_a_selection_has_to_have_as_many_strangers_as_the_cluster_says(table, selected, enough):
    label(table, *selected, zone="b")
    assert suffices(table) is enough


def test_in_a_smaller_cluster_it_has_to_have_all(table):
    table.view.fewest = 8
    label(table, 0, 1, 2, zone="b")
    assert not suffices(table)
    label(table, 0, 1, 2, 3, zone="b")
    assert suffices(table)


def test_a_node_that_a_taint_keeps_to_others_makes_the_cluster_smaller(table):
    table.view.fewest = 8
    label(table, 0, 1, 2, tainted=(3,), zone="b")
    assert suffices(table)
    table.workload.tolerations = {"dedicated": "db"}
    table.view.add(*table.workload.rows())
    assert not suffices(table), "it could ask that node too"


def test_vouched_labels_are_a_selection_too(table):
    table.workload.vouched = True
    table.view.add(*table.workload.rows())
    assert suffices(table), "nobody vouches, so nobody is asked"
    info = NodeInfo(peer=table.peers[0], sequence=1, name="a", addresses=())
    table.view.node_rows[0] = replace(table.view.node_rows[0], info=info, vouched=labels_digest({}), vouched_by="0xadmin")
    assert not suffices(table)


def test_own_nodes_need_no_leave_and_are_no_company(table):
    table.view.node_rows[0] = replace(table.view.node_rows[0], operator=OWNER)
    label(table, 0, zone="b")
    assert suffices(table)
    label(table, 0, 1, 2, zone="b")
    assert not suffices(table), "the owner knows what its own node would answer: two are asked, not three"


@pytest.mark.parametrize(("selected", "enough"), [((0, 1, 2), False), ((2, 3), True), ((0, 1, 2, 3), True), ((0,), False)])
def test_nodes_that_the_owner_handed_on_are_no_company_and_have_given_no_permission(table, selected, enough):
    table.view.of = Asker(frozenset({OWNER}), organisations=frozenset({OWNER}))
    for number in (0, 1):
        table.view.node_rows[number] = replace(table.view.node_rows[number], origin=OWNER)
    label(table, *selected, zone="b")
    assert suffices(table) is enough
    label(table, 0, 1, 2, 3, zone="b")
    found, asked = find_workload(table.view, table.workload.id), [table.peers[number] for number in selected]
    assert keeps_company(table.view, found, asked, (), most=4) is enough


@pytest.mark.parametrize(
    ("said", "given"),
    [
        ({"veil.dev/ask-freely": "yes"}, True),
        ({f"veil.dev/ask-freely.{OWNER}": "yes"}, True),
        ({"veil.dev/ask-freely": "no"}, False),
        ({"veil.dev/ask-freely.0xsomebodyelse": "yes"}, False),
    ],
)
def test_a_node_s_operator_gives_leave_by_a_label(table, said, given):
    label(table, 0, zone="b")
    info = NodeInfo(peer=table.peers[0], sequence=1, name="a", addresses=(), labels=said)
    table.view.node_rows[0] = replace(table.view.node_rows[0], info=info)
    assert suffices(table) is given
    assert (table.peers[0] not in strangers_of(table.view, table.workload.id)) is given


def asked_by(table, number=0, journal=None, **request):
    asked = Asked(table, number, journal=journal)
    built = table.request(**request)
    asked.give_telemetry()
    reply = asked.ask(built)
    return asked, reply or asked.wait(10)


def test_a_member_does_not_decrypt_a_question_to_one_stranger(table):
    label(table, 0, zone="b")
    alone = {"candidates": (table.peers[0],), "committed": (0,)}
    asked, reply = asked_by(table, **alone)
    assert (reply.reason, asked.journal.rounds.spent) == (reasons.FEW_CANDIDATES, {})
    table.view.of = Asker(frozenset({OWNER}), free=True)
    assert isinstance(asked_by(table, **alone)[1], Release)


def in_round(table, name, **changes):
    row = table.view.object(2, table.workload.id)
    table.telemetry.clear()
    table.round = RoundId(name)
    return {"round": table.round, "candidates": beacon_order(row.template_block_hash, table.round, table.peers), **changes}


def test_members_count_the_replicas_that_strangers_are_asked_about(table, tmp_path):
    """One an hour begins as 24; each template counts as one more. What is asked again has its own allowance."""
    journal = Journal(tmp_path / "journal.db", DISK_KEY)
    table.view.hourly = 1
    assert isinstance(asked_by(table, journal=journal, **in_round(table, b"0" * 16))[1], Release)
    others = [ReplicaKey(table.workload.id, Generation(7), index) for index in range(21)]
    journal.question_counts.take(payer_of(table.view, table.workload.id), others, 1, int(table.clock.now_s()))
    again = asked_by(table, journal=journal, **in_round(table, b"1" * 16))[1]
    assert isinstance(again, Release), "the same replica again"
    new = asked_by(table, journal=journal, **in_round(table, b"2" * 16, replicas=(1,)))[1]
    assert new.reason == reasons.HOURLY_LIMIT
    table.clock.time_s += 3600
    assert isinstance(asked_by(table, journal=journal, **in_round(table, b"3" * 16, replicas=(1,)))[1], Release)
    table.view.of = Asker(free=True)
    assert isinstance(asked_by(table, journal=journal, **in_round(table, b"4" * 16, replicas=(2,)))[1], Release)


def test_namespaces_and_accounts_add_no_allowance(table):
    def payer(*accounts, organisations=None, namespace=b"n"):
        table.view.of = Asker(frozenset(accounts), organisations=frozenset(accounts if organisations is None else organisations))
        return payer_of(table.view, namespace * 32)

    pool, first = payer("fresh-1"), payer("operator-1")
    assert payer("fresh-2") == payer("operator-1", "operator-2") == pool != first
    assert payer("operator-1", namespace=b"m") == payer("staff", organisations=["operator-1"]) == first
    assert payer("operator-1", organisations=()) == first, "also where rounds do not count organisations yet"
    assert len({pool, first, payer("operator-2"), payer("staff", organisations=["named-by-the-registry"])}) == 4


def test_a_question_that_is_repeated_for_a_larger_quorum_counts_once(table):
    table.view.hourly = 8
    table.dead.add(table.peers[2])
    asked, reply = asked_by(table, members=(1, 2))
    assert isinstance(reply, Release)
    larger = table.request(members=(1, 2, 3), evaluation=asked.partial(reply).evaluation)
    assert isinstance(asked.ask(larger), Release)
    assert len(asked.journal.question_counts.taken) == 1


def test_a_node_without_leave_is_a_stranger_whatever_its_labels(table):
    table.view.node_rows.append(node_row(9, b"9" * 32))
    assert strangers_of(table.view, table.workload.id) == {*table.peers, b"9" * 32}


def test_leave_is_nothing_to_vouch_for():
    """An operator that gives leave, or takes it back, does not lose the labels that an administrator vouched for."""
    labels = {"zone": "b"}
    assert labels_digest(labels) == labels_digest(labels | {LEAVE_LABEL: "yes", f"{LEAVE_LABEL}.{OWNER}": "yes"})
    assert labels_digest(labels) != labels_digest(labels | {"veil.dev/ask-freely-not": "yes"})
