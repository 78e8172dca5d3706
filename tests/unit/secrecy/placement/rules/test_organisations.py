"""Only nodes of the organisations that a workload or its namespace names are asked, and only they get keys."""

from dataclasses import replace

import pytest

from tests.unit.secrecy.placement.committee.key_requests import key_share
from tests.unit.secrecy.placement.marks.marked_round import MarkedRound
from tests.unit.secrecy.placement.rules.listed import account, name
from tests.unit.secrecy.placement.simulator.table import Table
from veil.model.wire.placement.marks import MarkKeyRequest
from veil.secrecy.placement.ports import Asker
from veil.secrecy.placement.rules.company import has_company
from veil.secrecy.placement.rules.eligibility import eligible_nodes


def asked(table, envelope):
    return {table.peers.index(peer) for peer in eligible_nodes(table.view, envelope)}


@pytest.mark.parametrize(
    ("workload", "namespace", "nodes"),
    [((), (), {0, 1, 2, 3}), ((1, 2), (), {1, 2}), ((), (3,), {3}), ((0,), (3,), {0}), ((9,), (), set())],
)
def test_a_workloads_list_replaces_that_of_its_namespace(workload, namespace, nodes):
    table = Table()
    assert asked(table, name(table, workload=workload, namespace=namespace)) == nodes


def test_an_organisation_has_the_nodes_that_it_handed_on_and_none_that_only_names_it():
    table = Table()
    envelope, rows = name(table, workload=(0,)), table.view.node_rows
    rows[1], rows[2] = replace(rows[1], origin=account(0)), replace(rows[2], operator=account(0), info=None)
    assert asked(table, envelope) == {0, 1}


@pytest.mark.parametrize("where", ["workload", "namespace"])
@pytest.mark.parametrize(("numbers", "enough"), [((0,), True), ((0, 1), False), ((1, 2, 3), True)])
def test_a_list_needs_company_as_a_selector_does(where, numbers, enough):
    table = Table()
    table.view.fewest, table.view.of = 3, Asker(frozenset({account(0)}))
    assert has_company(table.view, table.workload.id, name(table, **{where: numbers})) is enough


@pytest.mark.parametrize("where", ["workload", "namespace"])
@pytest.mark.parametrize(("numbers", "shares"), [((3,), 1), ((0, 1, 2), 0)])
def test_a_key_holder_serves_no_winner_outside_the_list_whatever_the_round_has_decided(where, numbers, shares):
    run = MarkedRound(fitting=(3,)).run()
    name(run.table, **{where: numbers})
    assert len(key_share(run.table, run.sent_to(MarkKeyRequest)[2], number=2)) == shares
