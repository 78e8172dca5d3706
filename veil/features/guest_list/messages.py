"""Defines what an organisation's machines tell each other of their guests."""

from typing import Annotated

from msgspec import Meta

from veil.model.wire.codec import Message
from veil.model.wire.names import Label
from veil.model.wire.objects import Name
from veil.model.wire.peers.containers import CONTAINERS_MAX, ContainerReport
from veil.model.wire.placement.rounds import Index, InstanceStatus
from veil.model.wire.scalars import OptionalDigest, UInt

GUESTS = "guests/1"
"""This protocol answers a GuestsQuestion of the same organisation with a GuestList; with nothing if the asker has that list.
"""

TEXT_MAX_CHARS = 256

_Text = Annotated[str, Meta(max_length=TEXT_MAX_CHARS)]
_Images = Annotated[tuple[tuple[_Text, _Text], ...], Meta(max_length=CONTAINERS_MAX)]
"""Holds the name and the image of each container."""


class GuestsQuestion(Message, frozen=True, tag="veil/guests-question.1"):
    known: OptionalDigest = b""
    """The digest of the last answer."""


class HostedGuest(Message, frozen=True, tag="veil/hosted-guest.1"):
    """Describes another organisation's replica or task. Of its template it has only the containers' names and images."""

    namespace: Name
    workload: Name
    generation: UInt
    replica: Index
    status: InstanceStatus
    reports: Annotated[tuple[ContainerReport, ...], Meta(max_length=CONTAINERS_MAX)] = ()
    containers: _Images = ()
    init_containers: _Images = ()
    is_slot: bool = False
    alias: Label | None = None
    """What the chain calls the workload, if its name is hidden."""


class GuestList(Message, frozen=True, tag="veil/guest-list.1"):
    guests: tuple[HostedGuest, ...]
