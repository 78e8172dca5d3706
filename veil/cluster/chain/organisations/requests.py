"""Signs and checks the one request by which an invited machine asks to join. Nothing here needs a chain or ether.

The account and the ticket both sign the invitation's kind and name. So an inviter cannot pass off a new organisation's machine as
a further node of its own.
"""

from dataclasses import dataclass, replace
from enum import StrEnum
from ipaddress import ip_address
from typing import Any

from eth_abi.abi import decode as abi_decode
from eth_abi.abi import encode as abi_encode
from eth_abi.exceptions import DecodingError
from eth_hash.auto import keccak
from eth_utils.address import to_checksum_address

from veil.base.identity import Identity, cluster_id
from veil.base.types import Address, Digest, PeerId
from veil.cluster.chain.organisation_names import name_word
from veil.cluster.chain.signed_messages import registry_message
from veil.cluster.chain.transactions.signer import Signer
from veil.errors import InvalidInput, Untrusted
from veil.model.wire.names import is_host_name
from veil.model.wire.nodes import check_possession, prove_possession

REQUEST_MAX_BYTES = 4096
"""How long :meth:`JoinRequest.to_bytes` is at most."""

NO_HOST = "only-dials-out.invalid"
"""A machine without an address gives this as its host, because members refuse a request without one."""

_TAG = b"veil/join.1"
_LAYOUT = ("address", "(bytes32,address,bytes,bytes,bytes,bytes)")


class JoinKind(StrEnum):
    """Says what an invitation admits, in the order of the contract's enum."""

    ORGANISATION = "organisation"
    NODE = "node"
    """A further machine of the inviter's own organisation."""
    WITNESS = "witness"
    SMALL = "small organisation"
    """An organisation of one small member. It has no seat, and so no vote, validator or key share."""


JOIN_KINDS = tuple(JoinKind)


@dataclass(frozen=True, slots=True, kw_only=True)
class JoinTerms:
    """Says which cluster a joiner agrees to join, and as what."""

    chain_id: int
    registry: Address
    kind: JoinKind
    name: str


@dataclass(frozen=True, slots=True, kw_only=True)
class JoinRequest:
    """Holds a joiner's request. ``consent`` is the account's signature, and ``signature`` the ticket's."""

    ticket: Address
    peer: PeerId
    account: Address
    proof: bytes
    host: str
    """The joiner's host name or address; empty if it gave something else."""
    consent: bytes = b""
    signature: bytes = b""

    @property
    def values(self) -> tuple[Any, ...]:
        """Returns the contract's struct."""
        return (self.peer, self.account, self.proof, self.host.encode(), self.consent, self.signature)

    @classmethod
    def of(cls, ticket: str, values: tuple[Any, ...]) -> JoinRequest:
        """Converts the values of the contract's struct to a request."""
        peer, account, proof, host, consent, signature = values
        text = host.decode("ascii", "replace")
        return cls(
            ticket=Address(to_checksum_address(ticket)),
            peer=PeerId(peer),
            account=Address(to_checksum_address(account)),
            proof=proof,
            host=text if _is_host(text) else "",
            consent=consent,
            signature=signature,
        )

    def to_bytes(self) -> bytes:
        return _TAG + abi_encode(_LAYOUT, (self.ticket, self.values))

    @classmethod
    def from_bytes(cls, data: bytes) -> JoinRequest:
        """Parses a request; ``data`` must be exactly its encoding. Raises Untrusted. The council checks its signatures."""
        try:
            request = cls.of(*abi_decode(_LAYOUT, data[len(_TAG) : REQUEST_MAX_BYTES]))
        except DecodingError, ValueError, OverflowError:
            request = None
        if request is None or request.to_bytes() != data:
            raise Untrusted("these bytes are no request to join", hint="use the same release of Veil on both machines")
        return request

    def digest(self, terms: JoinTerms) -> Digest:
        """Returns what both keys sign, and what an approval names."""
        from veil.cluster.chain.accounts import encode_typed_data

        return Digest(bytes(keccak(b"\x19" + b"".join(encode_typed_data(full_message=_message(self, terms))))))

    def check(self, chain_id: int, registry: Address) -> None:
        """Checks what the contract cannot: the proof of possession, and the host's form. Raises Untrusted."""
        check_possession(self.proof, cluster_id(chain_id, registry), self.peer, self.account)
        if not self.host:
            raise Untrusted("the request names no host", hint="revoke the invitation, and invite again")


async def sign_request(terms: JoinTerms, *, ticket: Signer, identity: Identity, account: Signer, host: str) -> JoinRequest:
    """Returns the request of the machine with these keys; local keys always give the same one. Raises InvalidInput."""
    if not _is_host(host):
        raise InvalidInput(f"{host!r} is no host name or address", hint="give it without a port")
    proof = prove_possession(identity, cluster_id(terms.chain_id, terms.registry), account.address)
    request = JoinRequest(ticket=ticket.address, peer=identity.peer_id, account=account.address, proof=proof, host=host)
    message = _message(request, terms)
    return replace(request, consent=await account.sign_typed(message), signature=await ticket.sign_typed(message))


def _message(request: JoinRequest, terms: JoinTerms) -> dict[str, Any]:
    fields = {
        "ticket": ("address", request.ticket),
        "kind": ("uint8", JOIN_KINDS.index(terms.kind)),
        "name": ("bytes32", name_word(terms.name)),
        "peerID": ("bytes32", bytes(request.peer)),
        "account": ("address", request.account),
        "proof": ("bytes", request.proof),
        "host": ("string", request.host),
    }
    return registry_message(terms.chain_id, terms.registry, "Join", fields)


def _is_host(text: str) -> bool:
    try:
        ip_address(text)
    except ValueError:
        return is_host_name(text)
    return "%" not in text  # the zone of an IPv6 address can be any text
