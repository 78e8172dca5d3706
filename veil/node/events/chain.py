"""Reports disputes, key epochs, policy changes and the operator's own transactions as Kubernetes' Events.

They are notes for people, as those of Instances are (:mod:`veil.node.instances.events`). A node that was away for a while notes
what happened meanwhile, as far back as such notes are kept.
"""

from collections.abc import Callable, Iterator
from typing import NamedTuple

from veil.base.types import Address, Clock, Obj, PeerId
from veil.cluster.chain.ports import (
    BlockEvents,
    ChainEvent,
    DisputeClosed,
    DisputeOpened,
    EpochActivated,
    EpochPublished,
    EpochRetired,
    ImageRootChanged,
    PolicyChanged,
)
from veil.cluster.chain.records import DisputeStatus
from veil.node.events.nodes import NAMESPACE
from veil.node.instances.events import TTL_S, InstanceEvents
from veil.secrecy.objects.agreed import POLICY_NAME
from veil.secrecy.objects.assemble import API_VERSION

MINED = "mined"
""":class:`.chain.client.RegistryChain` reports this for a successful transaction, and an error's name for any other."""


class ChainEventText(NamedTuple):
    """Holds the text of one Event, which is about the object of this ``kind`` and ``name``."""

    kind: str
    name: str
    reason: str
    message: str
    usual: bool = True


class ChainEvents:
    """Notes the chain's events. ``name`` returns what people call a member. ``host`` is this node's name."""

    def __init__(
        self, events: InstanceEvents, clock: Clock, *, operator: Address, host: str, name: Callable[[PeerId], str]
    ) -> None:
        self._events = events
        self._clock = clock
        self._operator = operator
        self._host = host
        self._name = name

    def note_block(self, block: BlockEvents) -> None:
        """Notes the events of a block that was applied."""
        if self._clock.now_s() - block.block.timestamp_s < TTL_S:
            for event in block.events:
                for text in describe_event(event, self._name):
                    self._note(text)

    def note_transaction(self, function: str, result: str) -> None:
        """Notes what became of a transaction of this node's."""
        is_mined = result == MINED
        reason = "TransactionMined" if is_mined else "TransactionFailed"
        self._note(ChainEventText("Operator", self._operator.lower(), reason, f"{function}: {result}", is_mined))

    def _note(self, text: ChainEventText) -> None:
        subject: Obj = {"apiVersion": API_VERSION, "kind": text.kind, "metadata": {"name": text.name, "namespace": NAMESPACE}}
        self._events.note(subject, text.reason, text.message, self._host, usual=text.usual)


def describe_event(event: ChainEvent, name: Callable[[PeerId], str]) -> Iterator[ChainEventText]:
    """Yields what is worth a note about ``event``. Pure."""
    match event:
        case DisputeOpened():
            message = f"{event.by} accuses it: dispute {event.dispute.hex()}"
            yield ChainEventText("Node", name(event.accused), "DisputeOpened", message, usual=False)
        case DisputeClosed():
            was_right = event.status is not DisputeStatus.UPHELD
            yield ChainEventText(
                "Node", name(event.accused), f"Dispute{event.status.value}", f"dispute {event.dispute.hex()}", usual=was_right
            )
        case EpochPublished():
            yield ChainEventText(
                "KeyEpoch",
                f"epoch-{event.epoch}",
                "EpochPublished",
                "its keys are published, and members are preparing to use them",
            )
        case EpochActivated():
            yield ChainEventText("KeyEpoch", f"epoch-{event.epoch}", "EpochActivated", "rounds use it from now on")
        case EpochRetired():
            yield ChainEventText("KeyEpoch", f"epoch-{event.epoch}", "EpochRetired", "rounds no longer use it")
        case PolicyChanged():
            yield ChainEventText("ClusterPolicy", POLICY_NAME, "PolicyChanged", "the cluster's settings have changed")
        case ImageRootChanged():
            yield ChainEventText("ClusterPolicy", POLICY_NAME, "ImagesChanged", "the list of allowed images has changed")
