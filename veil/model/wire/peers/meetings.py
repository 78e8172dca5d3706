"""Defines the messages of a rendezvous: a node whose services cannot be dialled waits at a node that others can reach.

A *seeker* is a node that wants to reach such a *waiter*. It asks the waiter over the mesh to wait (ServiceWanted): at the asker's
own port, or at that of a third that both reach and that has agreed (ServiceMeetingAsked). The third sees ciphertext alone.
"""

from typing import Annotated

from msgspec import Meta

from veil.model.wire.codec import Message
from veil.model.wire.peers.services import Port
from veil.model.wire.scalars import Bytes32, UInt

PLACES_MAX = 8
TOKEN_MAX_BYTES = 512


class ServiceMeeting(Message, frozen=True, tag="veil/service-meeting.1"):
    """Grants a meeting, signed by the node that hosts it and sealed to that node: others pass it on and read nothing."""

    seeker: Bytes32
    waiter: Bytes32
    until_s: UInt


class MeetingPlace(Message, frozen=True, tag="veil/meeting-place.1"):
    """Names a port of the node ``at``, at its published addresses, for the two nodes that have the token."""

    at: Bytes32
    port: Port
    token: Annotated[bytes, Meta(min_length=1, max_length=TOKEN_MAX_BYTES)]


class ServiceMeetingAsked(Message, frozen=True, tag="veil/service-meeting-asked.1"):
    """A seeker asks a third node whether it may meet ``waiter`` there. The answer is a MeetingPlaces, empty for no."""

    waiter: Bytes32


class MeetingPlaces(Message, frozen=True, tag="veil/meeting-places.1"):
    """Lists meeting places in the order in which they are preferred."""

    places: Annotated[tuple[MeetingPlace, ...], Meta(max_length=PLACES_MAX)]


class ServiceWanted(Message, frozen=True, tag="veil/service-wanted.1"):
    """A seeker asks a node that it cannot dial to wait at one of these places.

    The answer is the MeetingPlaces that it accepted.
    """

    places: Annotated[tuple[MeetingPlace, ...], Meta(max_length=PLACES_MAX)]
