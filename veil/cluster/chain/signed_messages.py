"""Builds the EIP-712 messages that operators sign for the registry, and finds their signers."""

from collections.abc import Mapping, Sequence
from typing import Any

from eth_keys.exceptions import BadSignature
from eth_utils.address import to_checksum_address
from eth_utils.exceptions import ValidationError

from veil.base.types import Address, PeerId
from veil.errors import Forbidden

SIGNATURE_BYTES = 65
"""A signature consists of r, s and v."""

ADDRESS_BYTES = 20


def mark_down_message(chain_id: int, registry: Address, peer: PeerId, incarnation: int) -> dict[str, Any]:
    """Returns what an operator signs to accuse a node: an EIP-712 message, ``MarkDown(bytes32 peerID,uint64 incarnation)``."""
    fields = {"peerID": ("bytes32", bytes(peer)), "incarnation": ("uint64", incarnation)}
    return registry_message(chain_id, registry, "MarkDown", fields)


def registry_message(chain_id: int, registry: Address, kind: str, fields: Mapping[str, tuple[str, Any]]) -> dict[str, Any]:
    """Returns an EIP-712 message in the registry's domain. ``fields`` maps each name to its type and value."""
    return {
        "types": {
            "EIP712Domain": _fields(name="string", version="string", chainId="uint256", verifyingContract="address"),
            kind: _fields(**{name: abi_type for name, (abi_type, _) in fields.items()}),
        },
        "primaryType": kind,
        "domain": {"name": "Veil", "version": "1", "chainId": chain_id, "verifyingContract": registry},
        "message": {name: value for name, (_, value) in fields.items()},
    }


def _fields(**types: str) -> list[dict[str, str]]:
    return [{"name": name, "type": kind} for name, kind in types.items()]


def by_signer(message: dict[str, Any], signatures: Sequence[bytes]) -> list[bytes]:
    """Returns ``signatures`` of ``message`` in the order that the contract wants, one per signer.

    Raises Forbidden if one of them is malformed.
    """
    by_account: dict[str, bytes] = {}
    for signature in signatures:
        signer = signer_of(message, signature) or contract_of(signature)
        if signer is None:
            raise Forbidden("one of the signatures is malformed", hint="each operator must sign again")
        by_account[signer.lower()] = signature
    return [by_account[address] for address in sorted(by_account)]


def contract_of(signature: bytes) -> Address | None:
    """Returns the contract that claims to have signed, or None.

    Such a signature is the contract's address, then what the contract accepts (ERC-1271). Only the chain can verify it.
    """
    if len(signature) == SIGNATURE_BYTES or len(signature) < ADDRESS_BYTES:
        return None
    return Address(to_checksum_address(signature[:ADDRESS_BYTES]))


def signer_of(message: dict[str, Any], signature: bytes) -> Address | None:
    """Returns the account that signed ``message``, or None if the bytes are no signature."""
    from veil.cluster.chain.accounts import Account, encode_typed_data

    if len(signature) != SIGNATURE_BYTES:
        return None
    try:
        return Address(Account.recover_message(encode_typed_data(full_message=message), signature=signature))
    except ValueError, BadSignature, ValidationError:
        return None
