"""Writes and reads an invitation, the one line that a joiner gets by mail. Its ticket signs one request, and can do no more.

`veil invite --expires` says how long it lasts, within the limit of contracts/src/Invitations.sol.
"""

import base64
import re
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Annotated, Literal

from msgspec import Meta, structs

from veil.base import presence
from veil.base.durable import replace_file
from veil.base.types import Address, Secret
from veil.cluster.chain.organisations.requests import JoinKind, JoinTerms
from veil.cluster.chain.transactions.signer import LocalSigner
from veil.cluster.dialling.address import MachineAddress
from veil.cluster.dialling.tunnel import MemberService
from veil.cluster.members_chain.checkpoint import Checkpoint
from veil.cluster.mesh.own_address import own_address
from veil.errors import InvalidInput, WireInvalid
from veil.model.wire.codec import Message, decode_one_of, encode, sha256
from veil.model.wire.names import LABEL
from veil.model.wire.peers.light_client import SOURCES_MAX
from veil.model.wire.scalars import Bytes32, UInt

PREFIX = "veil1"
CHECK_BYTES = 4
FOLDER = "invitations"
KEPT_S = 30 * 86400
"""How long an inviter still answers after an invitation's expiry. A joiner that was admitted in time may resume later."""

Name = Annotated[str, Meta(pattern=LABEL)]


class Charter(Message, frozen=True, tag="veil/charter.1"):
    """Holds the founder's choices that the registry does not record. Every member agrees to them."""

    cluster: Name
    plan: Literal["small", "standard"]
    """The key plan whose sizes the keys get."""
    founders: Annotated[int, Meta(ge=2, le=5)]
    """The nodes make the first keys when this many organisations have joined."""


class InvitationLine(Message, frozen=True, tag="veil/invitation.1"):
    """Names the cluster, the invited party, and where the inviter receives its request."""

    charter: Charter
    name: Name
    kind: JoinKind
    chain_id: UInt
    registry: Annotated[str, Meta(pattern=r"^0x[0-9a-fA-F]{40}\Z")]
    block: UInt
    """The block of the registry's first event."""
    genesis: bytes
    """The digest of the members' chain; empty on an outside chain."""
    host: Annotated[str, Meta(pattern=r"^([A-Za-z0-9.:-]+|\[[A-Za-z0-9.:-]+\]:[1-9][0-9]{0,4})\Z")]
    """The inviter's host, or [HOST]:PORT of its tunnel. The brackets make a release without tunnels refuse the line."""
    certificate: Bytes32
    """The digest of the inviter's certificate."""
    ticket_key: Bytes32
    expiry_s: Annotated[int, Meta(ge=0, le=2**36)]
    processor: bytes = b""
    """Only lines of releases before 0.9.0 have one, and it is not read."""

    @property
    def address(self) -> MachineAddress:
        host, _, port = self.host.removeprefix("[").partition("]:")
        return MachineAddress(host, int(port or 0))

    @property
    def services(self) -> list[MemberService]:
        """The inviter's services that the joiner uses."""
        has_node = self.kind is not JoinKind.WITNESS
        has_chain = bool(self.genesis) and not isinstance(self, SmallLine)
        return [
            MemberService.JOINING,
            *[MemberService.CHAIN] * has_chain,
            *[MemberService.MESH, MemberService.WORKLOADS] * has_node,
        ]

    @property
    def ticket(self) -> LocalSigner:
        return LocalSigner(Secret(self.ticket_key))

    @property
    def terms(self) -> JoinTerms:
        return JoinTerms(chain_id=self.chain_id, registry=Address(self.registry), kind=self.kind, name=self.name)

    @property
    def text(self) -> str:
        """Returns the line in small letters and digits only, which no shell or mail program takes for anything else."""
        data = encode(self)
        return PREFIX + base64.b32encode(data + sha256(data)[:CHECK_BYTES]).decode().rstrip("=").lower()


class CheckpointLine(InvitationLine, frozen=True, kw_only=True, tag="veil/invitation.2"):
    """Also names the block of the members' chain in which the invitation was opened."""

    checkpoint: Checkpoint


class SmallLine(InvitationLine, frozen=True, kw_only=True, tag="veil/invitation.3"):
    """Invites a small member, and names the seats through which it first reads the members' chain. An outside chain has none."""

    seats: Annotated[tuple[Bytes32, ...], Meta(max_length=SOURCES_MAX)]


AnyLine = InvitationLine | CheckpointLine | SmallLine


def line_host(address: MachineAddress) -> str:
    """Returns the inviter's ``address`` as a line has it."""
    return f"[{address.host}]:{address.tunnel_port}" if address.tunnel_port else address.host


def seats_in(line: InvitationLine) -> tuple[bytes, ...]:
    return line.seats if isinstance(line, SmallLine) else ()


def checkpoint_in(line: InvitationLine | None) -> Checkpoint | None:
    return line.checkpoint if isinstance(line, CheckpointLine) else None


def parse_line(text: str) -> InvitationLine:
    """Reads a line, also one that a mail program has broken or quoted. Raises InvalidInput."""
    digits = re.sub(r"[\W_]", "", text.lower()).partition(PREFIX)[2]
    data = b""
    with suppress(ValueError):
        data = base64.b32decode(digits.upper() + "=" * (-len(digits) % 8))
    body = data[:-CHECK_BYTES]
    check = data[-CHECK_BYTES:]
    if check != sha256(body)[:CHECK_BYTES]:
        hint = f"copy it from {PREFIX} to its end, and put it in quotes if it has several lines"
        raise InvalidInput("the invitation is incomplete or changed", hint=hint)
    try:
        return decode_one_of(body, InvitationLine, CheckpointLine, SmallLine)
    except WireInvalid as error:
        raise InvalidInput("this release cannot read the invitation", hint="install the inviter's release of Veil") from error


def keep_line(directory: Path, line: InvitationLine) -> None:
    """Stores a line with its inviter's node, which then accepts requests for it. Raises OSError."""
    replace_file(directory / FOLDER / line.ticket.address, line.text.encode())


def kept_lines(directory: Path, now_s: float) -> Iterator[InvitationLine]:
    """Yields the stored lines that still get an answer, with the present address, and deletes the others. Raises OSError."""
    for path in sorted(presence.glob(directory / FOLDER, "0x*")):
        with suppress(InvalidInput, FileNotFoundError):
            if (line := parse_line(path.read_text(errors="replace"))).expiry_s + KEPT_S > now_s:
                yield structs.replace(line, host=line_host(own_address(directory, line.address)))
            else:
                path.unlink()
