"""Turns the registry's events into the rows of the projection, a node's own copy of the registry's state.

What peers say about themselves in the registry is checked here, once, on the way in: the EVM cannot verify Ed25519, so every
reader must. A wrong proof or a wrong description is left out and logged, the rest of the block counts.

Reading and writing are separate tasks. Blocks that are available without waiting are written in one transaction of at most
BATCH_MAX changes; a single new block is written at once.
"""

import asyncio
import logging
from collections import deque
from collections.abc import AsyncIterator, Callable
from contextlib import suppress
from dataclasses import replace

from veil.base.identity import peer_id_text
from veil.base.types import Address, ClusterId, Digest, Epoch, PeerId, namespace_object_id, namespace_of
from veil.cluster.chain.events import notices
from veil.cluster.chain.ports import (
    AccessChanged,
    Block,
    BlockEvents,
    Chain,
    ChainEvent,
    CouncilChanged,
    DecisionLimitChanged,
    DisputeClosed,
    DisputeOpened,
    EpochActivated,
    EpochPublished,
    EpochRetired,
    EvidenceAdded,
    Finalized,
    HomePeersChanged,
    ImageCommitted,
    ImageRootChanged,
    NamespaceOwnerChanged,
    NodeInfoPublished,
    NodeLabelsChanged,
    NodeMarkedDown,
    NodeMarkedUp,
    NodeRegistered,
    NodeStatus,
    NodeStatusChanged,
    ObjectApplied,
    ObjectDeleted,
    OrganisationChanged,
    OrganisationRecorded,
    OtherEvent,
    PlacementsAppended,
    PolicyChanged,
    RegistryHead,
    RightsEnded,
    RoleChanged,
    Rollback,
)
from veil.errors import Untrusted
from veil.model.released.node_info import NodeInfoV3
from veil.model.store.projection import Projection
from veil.model.store.rows import BlockRow, EpochRow, ImagesRow, LogRow, NodeRow, ObjectRow
from veil.model.store.writer import Writer
from veil.model.wire.codec import decode
from veil.model.wire.nodes import NodeInfo, check_possession
from veil.model.wire.objects import KINDS, same_template
from veil.model.wire.signed import Signed, open_signed

BATCH_MAX = 1024
"""How many changes one transaction has at most. That bounds memory, and how long other tasks wait during a cold sync."""

Change = BlockEvents | Rollback | Finalized

logger = logging.getLogger(__name__)


async def follow(chain: Chain, projection: Projection, hear: Callable[[BlockEvents], None] = lambda block: None) -> None:
    """Keeps ``projection`` up to date from its cursor on. Ends only by being cancelled or with an error.

    ``hear`` gets each block's events once they are written; it must not raise.

    Raises HeadMismatch (events and the registry's head disagree), TooDeep (a reorg), StorageUnavailable (start again: nothing of
    the failed batch was kept).
    """
    cursor = projection.cursor()
    stream = chain.follow(
        from_block=cursor.block,
        from_head=RegistryHead(cursor.rv, cursor.accumulator),
        known=[Block(row.number, row.hash, row.timestamp_s, RegistryHead(row.rv, row.accumulator)) for row in cursor.known],
    )
    async for changes in _batches(stream):
        with projection.batch() as writer:
            for change in changes:
                apply(change, writer, chain.cluster)
        for change in changes:
            if isinstance(change, BlockEvents):
                hear(change)


async def _batches(stream: AsyncIterator[Change]) -> AsyncIterator[list[Change]]:
    """Yields the changes of ``stream`` in batches of those that are available without waiting. Raises what ``stream`` raises."""
    ready: deque[Change] = deque()
    filled = asyncio.Event()
    drained = asyncio.Event()

    async def read() -> None:
        try:
            async for change in stream:
                ready.append(change)
                filled.set()
                if len(ready) >= BATCH_MAX:
                    drained.clear()
                    await drained.wait()
        finally:
            filled.set()

    reader = asyncio.create_task(read())
    try:
        while True:
            await filled.wait()
            filled.clear()
            if ready:
                batch = list(ready)
                ready.clear()
                yield batch
            drained.set()
            if reader.done() and not ready:
                reader.result()
                return
    finally:
        reader.cancel()
        with suppress(asyncio.CancelledError):
            await asyncio.wait([reader])


def apply(change: Change, writer: Writer, cluster: ClusterId) -> None:
    """Writes one change of the chain into the projection."""
    match change:
        case BlockEvents(block=block, events=events, head=head):
            writer.begin_block(block.number, block.timestamp_s)
            notices.apply_due(writer, block.timestamp_s)
            for event in events:
                _apply_event(event, block, writer, cluster)
            row = BlockRow(
                number=block.number,
                hash=block.hash,
                timestamp_s=block.timestamp_s,
                rv=head.rv,
                accumulator=head.accumulator,
                term=writer.term,
            )
            writer.end_block(row)
        case Rollback(to_block=to_block):
            from veil.base.monitoring import metrics  # a program that reads a registry once needs no metrics, and starts faster

            metrics.REORGS.inc()
            writer.rollback(to_block)
        case Finalized(finality=finality, block=number):
            writer.finalize(finality.value, number)


def _apply_event(event: ChainEvent, block: Block, writer: Writer, cluster: ClusterId) -> None:
    match event:
        case ObjectApplied():
            _apply_object(event, block, writer)
        case ObjectDeleted(kind=kind, object_id=object_id):
            writer.delete_object(kind, object_id)
            if kind == KINDS["Namespace"]:
                writer.put_namespace(replace(writer.namespace(namespace_of(object_id)), homes=(), awaits_owner=False))
        case (
            NodeRegistered() | NodeInfoPublished() | NodeStatusChanged() | NodeMarkedDown() | NodeMarkedUp() | NodeLabelsChanged()
        ):
            row = _node_after(event, writer.node(event.peer), cluster, block.number, extensible=writer.is_extensible)
            if row is not None:
                writer.put_node(row)
        case PlacementsAppended():
            log_row = LogRow(
                shard=event.shard,
                sequence=event.sequence,
                root=event.root,
                count=event.count,
                data=event.data,
                sender=event.sender,
                block=block.number,
                term=writer.term,
            )
            writer.append_log(log_row)
        case PolicyChanged(policy=policy):
            notices.set_policy(writer, policy, block.timestamp_s)
        case NamespaceOwnerChanged() | HomePeersChanged() | AccessChanged() | RightsEnded():
            _apply_ownership(event, writer)
        case DecisionLimitChanged(namespace=namespace, per_epoch=limit):
            notices.set_decision_limit(writer, namespace, limit, block.timestamp_s)
        case OrganisationChanged() | OrganisationRecorded() | CouncilChanged():
            _apply_organisation(event, writer)
        case RoleChanged(role=role, account=account, held=held):
            notices.set_role(writer, role, account, block.timestamp_s, held=held)
        case ImageRootChanged(root=root, images=images):
            writer.put_images(ImagesRow(root=root, images=images))
        case ImageCommitted(name=name, manifest=manifest):
            writer.put_manifest(name, manifest)
        case EpochPublished(epoch=epoch, digest=digest):
            writer.put_epoch(EpochRow(epoch=Epoch(epoch), digest=digest, active=True))
        case EpochActivated() | EpochRetired():
            _retire(event, writer)
        case DisputeOpened() | EvidenceAdded() | DisputeClosed() | OtherEvent():
            pass


def _apply_organisation(event: OrganisationChanged | OrganisationRecorded | CouncilChanged, writer: Writer) -> None:
    match event:
        case OrganisationChanged(operator=operator, organisation=organisation):
            writer.put_organisation(operator, organisation)
        case OrganisationRecorded(record=record):
            writer.put_organisation_record(record)
        case CouncilChanged(council=council):
            writer.put_council(council)


def _apply_ownership(event: NamespaceOwnerChanged | HomePeersChanged | AccessChanged | RightsEnded, writer: Writer) -> None:
    """Applies a change of a namespace's owner, home nodes or rights.

    A new owner counts as having agreed once it has made a call itself: the hand-over, or a call that only owners may make.
    """
    namespace = namespace_of(event.object_id) if isinstance(event, NamespaceOwnerChanged) else event.namespace
    namespace_object = writer.object(KINDS["Namespace"], namespace_object_id(namespace))
    before = writer.namespace(namespace)
    row = before
    match event:
        case NamespaceOwnerChanged(owner=owner, role=role):
            if role:
                writer.put_owner_role(owner, role)
            if namespace_object is not None and namespace_object.owner != owner:
                writer.put_object(replace(namespace_object, owner=owner))
                row = replace(row, awaits_owner=True)
        case HomePeersChanged(peers=peers):
            row = replace(row, homes=peers, awaits_owner=row.awaits_owner and not peers)  # a hand-over empties the list
        case AccessChanged() if namespace_object is not None:
            writer.put_rights(namespace, namespace_object.owner, event.account, event.rights)
            row = replace(row, awaits_owner=False)
        case RightsEnded(by=by):
            writer.end_rights(namespace)
            if namespace_object is not None and writer.owns(namespace_object.owner, by):
                row = replace(row, awaits_owner=False)
    if row != before:
        writer.put_namespace(row)


def _retire(event: EpochActivated | EpochRetired, writer: Writer) -> None:
    """Retires the epoch of an EpochRetired, or all epochs before that of an EpochActivated."""
    for row in writer.epochs():
        ends = row.epoch < event.epoch if isinstance(event, EpochActivated) else row.epoch == event.epoch
        if ends and row.active:
            writer.put_epoch(replace(row, active=False))


def _apply_object(event: ObjectApplied, block: Block, writer: Writer) -> None:
    """Writes the row of an object.

    An object that waits to be deleted keeps its envelope, and one that is only scaled keeps its template generation.
    """
    before = writer.object(event.kind, event.object_id)
    envelope = before.envelope if event.deleting and before and not event.envelope else event.envelope
    kept = before if before is not None and same_template(before.envelope, envelope) else None
    row = ObjectRow(
        kind=event.kind,
        object_id=event.object_id,
        generation=event.generation,
        owner=event.owner,
        envelope=envelope,
        deleting=event.deleting,
        block=block.number,
        block_hash=block.hash,
        template_generation=kept.template_generation if kept else event.generation,
        template_block=kept.template_block if kept else block.number,
        template_block_hash=kept.template_block_hash if kept else block.hash,
    )
    writer.put_object(row)


NodeEvent = NodeRegistered | NodeInfoPublished | NodeStatusChanged | NodeMarkedDown | NodeMarkedUp | NodeLabelsChanged


def _node_after(event: NodeEvent, before: NodeRow | None, cluster: ClusterId, block: int, *, extensible: bool) -> NodeRow | None:
    """Returns the node's row after ``event``, or None if nothing is to be written."""
    if isinstance(event, NodeRegistered):
        return _registered(event, before, cluster, block)
    if before is None:
        logger.warning("%s for %s, which never registered: ignored", type(event).__name__, peer_id_text(event.peer))
        return None
    match event:
        case NodeInfoPublished(info=data):
            info = _checked_info(data, event.peer, before, cluster, extensible=extensible)
            return replace(before, info=info) if info else None
        case NodeStatusChanged(status=status):
            if status is NodeStatus.GONE:
                before = replace(before, former=_former_operators(before, block))
                return replace(before, status=status.value, down_incarnation=None, vouched=Digest(b""), vouched_by=Address(""))
            return replace(before, status=status.value)
        case NodeLabelsChanged(labels=labels, by=by):
            if by == before.operator != before.vouched_by and before.vouched:
                return before  # an operator's labels do not replace an administrator's
            return replace(before, vouched=labels if any(labels) else Digest(b""), vouched_by=by)
        case NodeMarkedDown(incarnation=incarnation):
            return replace(before, down_incarnation=incarnation)
        case NodeMarkedUp():
            return replace(before, down_incarnation=None)


def _registered(event: NodeRegistered, before: NodeRow | None, cluster: ClusterId, block: int) -> NodeRow:
    """Returns the row for a new registration, or adds the proof to an existing one. Only a proof for its own operator counts."""
    proven = _has_valid_proof(event, cluster)
    if before is None or before.status == NodeStatus.GONE or before.operator != event.operator:
        return NodeRow(
            peer=event.peer,
            operator=event.operator,
            status=NodeStatus.PENDING.value,
            proven=proven,
            registered_rv=event.rv,
            former=_former_operators(before, block) if before else (),
        )
    return replace(before, proven=before.proven or proven)


def _former_operators(row: NodeRow, block: int) -> tuple[tuple[Address, int], ...]:
    """Returns the node's former operators, followed by the present one with ``block`` as its last block.

    The present one is left out if it never was a member, and so has appended nothing.
    """
    if row.status in (NodeStatus.PENDING, NodeStatus.GONE):
        return row.former
    return (*row.former, (row.operator, block))


def _has_valid_proof(event: NodeRegistered, cluster: ClusterId) -> bool:
    if not event.proof:
        return False
    try:
        check_possession(event.proof, cluster, event.peer, event.operator)
    except Untrusted as error:
        logger.warning("the proof of possession of %s is ignored: %s", peer_id_text(event.peer), error)
        return False
    return True


def _checked_info(data: bytes, peer: PeerId, before: NodeRow, cluster: ClusterId, *, extensible: bool) -> NodeInfo | None:
    """Returns the info if it is valid.

    A format that some members cannot read is invalid for all, because all must find the same candidates.
    """
    try:
        info = open_signed(signed := decode(data, Signed), cluster, NodeInfo, by=peer)
        if not extensible:
            decode(signed.body, NodeInfoV3)
    except Untrusted as error:
        logger.warning("the node info of %s is ignored: %s", peer_id_text(peer), error)
        return None
    if info.peer != peer:
        logger.warning("the node info of %s is ignored: it describes another peer", peer_id_text(peer))
        return None
    if before.info is not None and info.sequence <= before.info.sequence:
        logger.warning("the node info of %s is ignored: the node already has a newer one", peer_id_text(peer))
        return None
    return info
