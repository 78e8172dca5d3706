"""Finds which argument of a call made the contract refuse it, and names that argument as the ABI does.

Most errors are always about the same argument. Errors that can be about any argument (too much, zero) name it themselves.
"""

import functools
from typing import cast

from eth_typing import ABIFunction
from eth_utils.abi import function_abi_to_4byte_selector

from veil.cluster.chain import artifacts

_ARGUMENT_OF_ERROR = {
    "AlreadyAnchored": "assignmentHash",
    "BeingDeleted": "id",
    "BondTooLow": "value",
    "FailedCall": "to",
    "KindHasOwnFunctions": "kind",
    "ECDSAInvalidSignature": "signatures",
    "ECDSAInvalidSignatureLength": "signatures",
    "ECDSAInvalidSignatureS": "signatures",
    "NamespaceMissing": "id",
    "NodeExists": "peerID",
    "NotAnchored": "assignmentHash",
    "NotConfirmed": "peerID",
    "NotInLog": "leaf",
    "NotLapsed": "id",
    "NotNamespaceId": "id",
    "NotOperator": "peerID",
    "NotProven": "peerID",
    "PlainEther": "value",
    "PoolTooSmall": "amount",
    "SameOrganisation": "signatures",
    "SignersNotAscending": "signatures",
    "StaleEpoch": "epoch",
    "StaleGeneration": "expectedGeneration",
    "StaleIncarnation": "incarnation",
    "StaleSequence": "seq",
    "StakeTooLow": "peerID",
    "StillBonded": "peerID",
    "TooFewSigners": "signatures",
    "UnknownKind": "kind",
    "UnknownNode": "peerID",
    "UnknownObject": "id",
    "UnknownRights": "rights",
    "UnknownShard": "shard",
    "WrongDisputeStatus": "id",
    "WrongEpochStatus": "epoch",
    "WrongNodeStatus": "status",
    "WrongProofLength": "proof",
    "WrongThreshold": "parts",
}


def wrong_argument(error: str, call: bytes) -> str:
    """Returns the name of the argument of ``call`` (calldata) that ``error`` is about; empty when it is about none of them."""
    name = _ARGUMENT_OF_ERROR.get(error, "")
    return name if name in _functions().get(call[:4], ()) else ""


@functools.cache
def _functions() -> dict[bytes, tuple[str, ...]]:
    """Maps each selector to the names of its inputs; the ether that goes with a call is named ``value``."""
    inputs = {}
    for item in artifacts.load("VeilRegistry").abi:
        if item["type"] == "function":
            names = [part["name"] for part in item["inputs"]]
            if item["stateMutability"] == "payable":
                names.append("value")
            inputs[function_abi_to_4byte_selector(cast(ABIFunction, item))] = tuple(names)
    return inputs
