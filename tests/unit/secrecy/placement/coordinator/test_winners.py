"""A coordinator asks for a winner's key only with the proof that chose that winner."""

from unittest.mock import Mock

import pytest

from tests.unit.secrecy.placement.lying.held import bound_to
from tests.unit.secrecy.placement.simulator.table import Table
from veil.model.wire.placement.rounds import Bound
from veil.secrecy.placement.coordinator.leases import LeaseTable
from veil.secrecy.placement.coordinator.winners import Winners
from veil.secrecy.placement.log.leaves import key_of


@pytest.mark.parametrize("later_winner", [3, 2], ids=["the same node", "another node"])
def test_a_proof_is_not_shown_for_the_leaf_of_a_later_round(later_winner: int) -> None:
    table = Table(confidential=True)
    leases = LeaseTable(table.local(0))
    winners = Winners(table.local(0), leases)
    accepted = Mock(proof=Mock(members=()))

    def keys_asked_again() -> list[Bound]:
        accepted.proof.key_request.reset_mock()
        table.clock.time_s += leases.local.settings.bound_retry_s
        assert winners.notify_again(lambda _: True), "a winner that was not heard yet is told again"
        return [call.args[2] for call in accepted.proof.key_request.call_args_list]

    own = bound_to(table, table.peers[3], 0)
    leases.begin(own)
    winners.notify(key_of(own.leaf), own, accepted)
    assert keys_asked_again() == [own]

    leases.begin(bound_to(table, table.peers[later_winner], 0, round=b"the second round"))
    assert keys_asked_again() == []
