"""Announces, activates and retires key epochs on the chain, for an administrator of keys.

The *active* epoch, which rounds use, is the oldest that is not retired; a newer one is *prepared* by all nodes meanwhile. An
epoch is activated by retiring those before it, in one transaction that all nodes read from the chain.
"""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass

from veil.base.types import Digest, Epoch, ObjectId
from veil.cluster.chain.ports import Registry
from veil.errors import ConfigInvalid, NotFound
from veil.model.store.envelopes import demand_in, envelope_of
from veil.model.store.projection import Projection
from veil.model.store.rows import EpochRow
from veil.model.wire.objects import KINDS, demand_id
from veil.secrecy.access.access import Access


@dataclass(frozen=True, slots=True, kw_only=True)
class EpochState:
    """One epoch as the registry has it."""

    epoch: Epoch
    digest: Digest
    state: str
    """Active, Prepared (published, not retired, not yet active) or Retired."""
    demands: int
    """How many workloads have a demand that is encrypted for it, and so can be placed in it."""
    workloads: int
    """How many workloads ask for resources."""
    taken: int
    """How many members have taken their share: their entry in the registry names a journal for it."""


def states(projection: Projection) -> list[EpochState]:
    """Returns all epochs, oldest first."""
    active = projection.active_epoch()
    asking = dict(_workloads_to_place(projection))
    journal_epochs = [epoch for node in projection.nodes() if node.info for epoch, _ in node.info.journals]
    return [
        EpochState(
            epoch=row.epoch,
            digest=row.digest,
            state=_state(row, active),
            demands=len(_with_demand_in(projection, row.epoch, asking)),
            workloads=len(asking),
            taken=journal_epochs.count(row.epoch),
        )
        for row in projection.epochs()
    ]


def _workloads_to_place(projection: Projection) -> Iterator[tuple[ObjectId, bytes]]:
    """Yields each workload that needs the committee to be placed, and the digest of its sealed resources."""
    access = Access(projection)
    for row in projection.objects(KINDS["Workload"]):
        envelope = envelope_of(row) if not row.deleting else None
        if envelope is None or not envelope.resources or access.withholds_shares(envelope):
            continue
        if not envelope.steering.once or access.was_shared(envelope):  # otherwise a run may keep it at home
            yield row.object_id, envelope.resources


def _with_demand_in(projection: Projection, epoch: Epoch, asking: Mapping[ObjectId, bytes]) -> set[ObjectId]:
    """Returns the workloads of ``asking`` that have a demand in ``epoch`` for exactly their current resources."""
    with_demand = set()
    for workload_id, resources in asking.items():
        demand = demand_in(projection.object(KINDS["Demand"], demand_id(workload_id, epoch)))
        if demand is not None and demand.resources == resources:
            with_demand.add(workload_id)
    return with_demand


def left_behind(projection: Projection, epoch: Epoch) -> set[ObjectId]:
    """Returns the workloads that can be placed in the active epoch, and could not be in ``epoch``."""
    active = projection.active_epoch()
    asking = dict(_workloads_to_place(projection))
    return _with_demand_in(projection, active.epoch, asking) - _with_demand_in(projection, epoch, asking) if active else set()


def _state(row: EpochRow, active: EpochRow | None) -> str:
    if not row.active:
        return "Retired"
    return "Active" if row == active else "Prepared"


def state_of(projection: Projection, epoch: int) -> EpochState:
    """Raises NotFound."""
    for state in states(projection):
        if state.epoch == epoch:
            return state
    raise NotFound(f"the registry has no epoch {epoch}", hint="see `veil key list`")


async def activate(
    chain: Registry, projection: Projection, epoch: Epoch, *, threshold: int = 0, force: bool = False
) -> list[Epoch]:
    """Retires every epoch before ``epoch``, and returns their numbers. ``threshold`` is the epoch's, if it is known.

    Raises NotFound, and ConfigInvalid for a retired epoch. Without ``force`` it also raises ConfigInvalid if a workload has no
    demand in the epoch, or if fewer than ``threshold`` members have taken their shares.
    """
    target = state_of(projection, epoch)
    if target.state == "Retired":
        raise ConfigInvalid(f"epoch {epoch} is retired permanently", hint="hold a new ceremony")
    if target.demands < target.workloads and not force:
        raise ConfigInvalid(
            f"{target.workloads - target.demands} of {target.workloads} workloads have no demand for epoch {epoch} yet: their "
            "replicas would keep running, but new ones could not be placed (DemandNotInEpoch)",
            hint="wait until their home nodes have made it (see `veil key list`), or give --force",
        )
    if target.taken < threshold and not force:
        raise ConfigInvalid(
            f"{target.taken} members have their share of epoch {epoch}, and {threshold} are needed to decrypt: nothing could "
            "be placed",
            hint="see NextKeysReady of the members' nodes (`veil doctor`), which may wait for consent; or give --force",
        )
    before = [state.epoch for state in states(projection) if state.epoch < epoch and state.state != "Retired"]
    if before:
        await chain.activate_epoch(epoch)
    return before


async def retire(chain: Registry, projection: Projection, epoch: Epoch, *, force: bool = False) -> None:
    """Retires an epoch. Raises NotFound, and ConfigInvalid if it is retired already, or is the last one and not ``force``."""
    target = state_of(projection, epoch)
    if target.state == "Retired":
        raise ConfigInvalid(f"epoch {epoch} is retired already")
    if target.state == "Active" and projection.next_epoch() is None and not force:
        raise ConfigInvalid(
            f"epoch {epoch} is the only one: without it no decision is made", hint="publish another epoch first, or give --force"
        )
    await chain.retire_epoch(epoch)
