"""What each node of a cluster causes does not cost its receiver more in a larger cluster."""

from tests.doubles.lines import lines_counted
from tests.unit.secrecy.placement.lying.held import announce, bound_to
from tests.unit.secrecy.placement.simulator.doubles import MemoryJournal, MemoryPads, MemorySingleRuns, Reports, node_row
from tests.unit.secrecy.placement.simulator.table import Asked, Table
from veil.model.store.rows import NodeRows
from veil.model.wire.codec import sha256
from veil.model.wire.placement.holdings import HoldingsAnswer, ShardEnd
from veil.secrecy.placement.committee.allowance import payer_of
from veil.secrecy.placement.committee.holders import KnownHolders
from veil.secrecy.placement.core import Core
from veil.secrecy.placement.ports import WantedReplica
from veil.secrecy.placement.probes import PeerProbes

FEW, MANY = 10, 200


def table_among(count):
    """Returns a table whose workload has so many replicas, and as many further nodes."""
    table, peers = Table(replicas=count), [sha256(b"%d" % number) for number in range(count)]
    rows = NodeRows([*table.view.node_rows, *(node_row(4 + number, peer) for number, peer in enumerate(peers))])
    table.view.nodes = lambda: rows
    return table, peers


def lines_of(call):
    with lines_counted() as meter:
        meter()
        call()
        return meter()


def test_telemetry_costs_a_member_the_same_beside_that_of_many_nodes():
    def lines(count):
        table, peers = table_among(count)
        member, telemetry = Asked(table).member, table.make_telemetry(3)
        signed = table.signed(3, telemetry)
        for peer in peers:
            member.on_telemetry(peer, telemetry, signed)
        return lines_of(lambda: member.on_telemetry(table.peers[3], telemetry, signed))

    assert lines(MANY) < 1.1 * lines(FEW)


def test_an_answer_to_the_roll_call_costs_the_same_among_many_nodes_and_replicas():
    def lines(count):
        table, peers = table_among(count)
        core = Core(table.local(table.coordinator), MemoryJournal(), table.capacity(), Reports(), MemoryPads())
        core.look_again(view_changed=True)
        core.coordinator.set_wanted([WantedReplica(table.workload.id, 1, number, "team", "web") for number in range(count)])
        assert table.shard in core.coordinator.shards.listening
        answer = HoldingsAnswer(shards=(ShardEnd(shard=table.shard, sequence=0),), renewals=())
        return lines_of(lambda: core.on_holdings(peers[0], answer))

    assert lines(MANY) == lines(FEW)


def test_a_coordinators_tick_costs_the_same_beside_many_replicas_that_run_or_have_gone():
    def lines(count):
        table, peers = table_among(count)
        core = Core(table.local(table.coordinator), MemoryJournal(), table.capacity(), Reports(), MemoryPads())
        core.look_again(view_changed=True)
        table.clock.time_s += 2 * core.local.settings.lease_s
        for generation in (2, 1):
            core.coordinator.set_wanted(
                [WantedReplica(table.workload.id, generation, one, "team", "web") for one in range(count)]
            )
        for number, peer in enumerate(peers):
            core.leases.begin(bound_to(table, peer, number))
        core.coordinator.tick()
        return lines_of(core.coordinator.tick)

    assert lines(MANY) == lines(FEW)


def test_a_member_judges_only_the_proofs_of_the_replicas_that_it_is_asked_about():
    def lines(count):
        table, peers = table_among(count)
        holders, opened = KnownHolders(table.local(0), MemorySingleRuns()), table.opened(replicas=(0,))
        for number, peer in enumerate(peers):
            announce(holders, peer, bound_to(table, peer, number))
        assert holders.held_before(opened) == (0,)
        return lines_of(lambda: holders.held_before(opened))

    assert lines(MANY) - lines(FEW) <= MANY, "each further holder costs one comparison"


def test_the_registry_is_searched_once_for_members_and_for_organisations():
    def lines(count):
        table, _ = table_among(count)
        probes = PeerProbes(table.local(3))

        def look():
            table.clock.time_s += 1
            probes.tick()
            payer_of(table.view, table.workload.id)

        look()
        return lines_of(look)

    assert lines(MANY) == lines(FEW)
