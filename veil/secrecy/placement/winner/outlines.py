"""Reduces a holder's status record to what placement and rollouts act on. Pure.

Coordinators, stand-ins and the committee can belong to any organisation, and get only this outline. It is built anew from
numbers and a closed list of reasons, so no text of an agent, a runtime or a template can reach them.
"""

from msgspec.structs import replace

from veil.model.rollout.instance import PORT_TAKEN
from veil.model.wire.peers.status import StatusRecord
from veil.model.wire.placement.rounds import InstanceStatus
from veil.secrecy.placement import reasons

_NEEDED_REASONS = frozenset(
    {
        reasons.STARTING,
        reasons.STOPPED,
        reasons.WAITING_FOR_FINALITY,
        reasons.WAITING_FOR_HOLDER,
        reasons.WAITING_FOR_KEY,
        PORT_TAKEN,
    }
)


def outline_of(record: StatusRecord) -> StatusRecord:
    """Returns the record for a node that may not view the replica's namespace."""
    status = record.report.status
    outline = InstanceStatus(
        phase=status.phase,
        reason=status.reason if status.reason in _NEEDED_REASONS else "",
        ready=status.ready,
        restarts=status.restarts,  # scaling down removes the replica with the most restarts first
        observed_s=status.observed_s,  # minReadySeconds counts from here
    )
    return replace(record, report=replace(record.report, status=outline), details=None)
