"""Defines the messages between a node and meshd, its child process for the mesh.

Each message is a head and a payload, either of which may be empty but not absent. Calls carry a number that their answer
repeats. Blobs do not pass here: both sides share the directory they are kept in.
"""

import struct
from typing import Annotated, Any, Literal, get_args

import cbor2
import msgspec
from msgspec import Meta

from veil.cluster.mesh.messages import SEALED_MAX_BYTES, ProtocolName
from veil.cluster.mesh.ports import METADATA_MAX_BYTES
from veil.errors import WireInvalid
from veil.model.wire.codec import Message, encode
from veil.model.wire.scalars import Bytes32, UInt

HEAD_MAX_BYTES = 4 * 1024 * 1024
"""The largest head. It has room for the list of all registered peers and their addresses."""

PAYLOAD_MAX_BYTES = SEALED_MAX_BYTES

_LENGTHS = struct.Struct(">II")

Metadata = Annotated[bytes, Meta(max_length=METADATA_MAX_BYTES)]


class Setup(Message, frozen=True, tag="setup"):
    """The first message. Its payload is the node's key seed, which is thus never in an argument or the environment."""

    cluster: Bytes32
    listen: tuple[str, ...]
    preset: str
    blobs: str
    limits: dict[str, int]
    """The fields of :class:`veil.base.settings.groups.MeshLimits`."""
    capture: str = ""
    mdns: bool = False
    announce: tuple[str, ...] = ()
    """Where others reach this node, as its operator has set it; empty for the addresses that it listens on."""
    local: bool = True
    """True if the whole cluster is on this machine, so that loopback addresses may be published."""


class AllowedPeer(Message, frozen=True, tag="allowed-peer"):
    peer: Bytes32
    addresses: tuple[str, ...]


class Allow(Message, frozen=True, tag="allow"):
    """Says that exactly these peers may connect."""

    peers: tuple[AllowedPeer, ...]
    organisations: tuple[tuple[Bytes32, str], ...] = ()
    """The organisation of each of these peers, and of this node."""
    small: tuple[Bytes32, ...] = ()
    """The small members among them."""


class Announce(Message, frozen=True, tag="announce"):
    """Sets the metadata of this node's next alive claim."""

    metadata: Metadata


class Ask(Message, frozen=True, tag="ask"):
    """Sends a request to a peer; the payload is sealed. meshd answers by Done, with the sealed reply."""

    call: UInt
    peer: Bytes32
    protocol: ProtocolName
    deadline_ms: UInt


class Push(Message, frozen=True, tag="push"):
    call: UInt
    digest: Bytes32
    peer: Bytes32
    deadline_ms: UInt


class FetchBlob(Message, frozen=True, tag="fetch"):
    call: UInt
    digest: Bytes32
    sources: tuple[Bytes32, ...]
    deadline_ms: UInt


class Locate(Message, frozen=True, tag="locate"):
    """Asks where a peer is. meshd answers by Done, with IP addresses and blanks between them."""

    call: UInt
    peer: Bytes32
    deadline_ms: UInt


class GiveUp(Message, frozen=True, tag="give-up"):
    """Says that the node has stopped waiting for the Done of ``call``."""

    call: UInt


class Served(Message, frozen=True, tag="served"):
    """The node's answer to a Serve, with the sealed reply."""

    call: UInt
    status: Literal["ok", "unserved", "failed"]


class Leave(Message, frozen=True, tag="leave"):
    """Tells meshd to announce to its peers that it leaves, and then to end."""


class Ready(Message, frozen=True, tag="ready"):
    """meshd listens."""

    addresses: tuple[str, ...]


class Tried(Message, frozen=True, tag="tried"):
    """A member dialled this node at each of ``tried``, and this node answered at ``reached``."""

    peer: Bytes32
    tried: tuple[str, ...]
    reached: tuple[str, ...]


class Published(Message, frozen=True, tag="published"):
    """Reports this node's addresses to publish, and what members found there. It comes before Ready, and at each change."""

    addresses: tuple[str, ...]
    trials: tuple[Tried, ...] = ()


class StartFailed(Message, frozen=True, tag="failed"):
    """Says why meshd cannot start. meshd ends after it."""

    message: str
    hint: str = ""


class Done(Message, frozen=True, tag="done"):
    """The answer to Ask, Push or Fetch. ``status`` is ``ok`` or the name of an error class."""

    call: UInt
    status: str
    message: str = ""


class Serve(Message, frozen=True, tag="serve"):
    """Passes on a peer's request, whose payload is sealed to this node. The node answers by Served."""

    call: UInt
    peer: Bytes32
    protocol: ProtocolName
    deadline_ms: UInt


class MemberSeen(Message, frozen=True, tag="seen"):
    """Reports that a member's state has changed."""

    peer: Bytes32
    state: str
    incarnation: UInt
    metadata: Metadata


class Linked(Message, frozen=True, tag="linked"):
    """Reports with how many members there is a connection now."""

    members: UInt


ToMeshd = Setup | Allow | Announce | Ask | Push | FetchBlob | Locate | GiveUp | Served | Leave
FromMeshd = Ready | Published | StartFailed | Done | Serve | MemberSeen | Linked

_KINDS: dict[str, type[Message]] = {str(kind.__struct_config__.tag): kind for kind in (*get_args(ToMeshd), *get_args(FromMeshd))}


def pack(head: Message, payload: bytes = b"") -> bytes:
    """Returns the bytes of one message: both lengths, the head, and the payload."""
    data = encode(head)
    return _LENGTHS.pack(len(data), len(payload)) + data + payload


class Unpacker:
    """Turns the bytes of one direction into messages, however the socket has cut them."""

    def __init__(self) -> None:
        self._buffer = bytearray()

    def feed(self, data: bytes) -> None:
        self._buffer += data

    def next(self) -> tuple[Message, bytes] | None:
        """Returns the next head and payload, or None until they are whole. Raises WireInvalid."""
        if len(self._buffer) < _LENGTHS.size:
            return None
        head_bytes, payload_bytes = _LENGTHS.unpack_from(self._buffer)
        if head_bytes > HEAD_MAX_BYTES or payload_bytes > PAYLOAD_MAX_BYTES:
            raise WireInvalid(f"a control message of {head_bytes} and {payload_bytes} bytes")
        middle = _LENGTHS.size + head_bytes
        end = middle + payload_bytes
        if len(self._buffer) < end:
            return None
        head = bytes(self._buffer[_LENGTHS.size : middle])
        payload = bytes(self._buffer[middle:end])
        del self._buffer[:end]
        return _decode(head), payload


def _decode(data: bytes) -> Message:
    """Checks types and bounds, but not that the bytes are canonical: no control message is signed, hashed or passed on."""
    try:
        fields: Any = cbor2.loads(data)
        return msgspec.convert(fields, _KINDS[fields[0]], builtin_types=(bytes,), strict=True)
    except (msgspec.ValidationError, cbor2.CBORError, ValueError, TypeError, KeyError, IndexError) as error:
        raise WireInvalid(f"not a control message: {error}") from error
