"""How nodes whose services cannot be dialled are reached all the same: they wait for the others where these get to.

Who wants to get to one asks it over the mesh to wait (ServiceWanted): at the asker's own door, or at that of a third that both
reach and that has agreed (ServiceMeetingAsked). The third sees ciphertext alone.
"""

from typing import Annotated

from msgspec import Meta

from veil.wire.codec import Message
from veil.wire.peers.services import Port
from veil.wire.scalars import Bytes32, UInt

PLACES_MAX = 8
TOKEN_MAX_BYTES = 512


class ServiceMeeting(Message, frozen=True, tag="veil/service-meeting.1"):
    """The word of the node at whose door they meet, signed by it and sealed to it: others pass it on and read nothing."""

    seeker: Bytes32
    waiter: Bytes32
    until_s: UInt


class MeetingPlace(Message, frozen=True, tag="veil/meeting-place.1"):
    """The door of ``at``, at its published addresses, for those two who have the token."""

    at: Bytes32
    port: Port
    token: Annotated[bytes, Meta(min_length=1, max_length=TOKEN_MAX_BYTES)]


class ServiceMeetingAsked(Message, frozen=True, tag="veil/service-meeting-asked.1"):
    """A seeker → a third: may it meet ``waiter`` there? Answered by a MeetingPlaces, empty for no."""

    waiter: Bytes32


class MeetingPlaces(Message, frozen=True, tag="veil/meeting-places.1"):
    """In the order in which they are preferred."""

    places: Annotated[tuple[MeetingPlace, ...], Meta(max_length=PLACES_MAX)]


class ServiceWanted(Message, frozen=True, tag="veil/service-wanted.1"):
    """A seeker → the node that it cannot dial: wait for me at one of these. Answered by the MeetingPlaces that it took."""

    places: Annotated[tuple[MeetingPlace, ...], Meta(max_length=PLACES_MAX)]
