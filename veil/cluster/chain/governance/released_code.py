"""Checks that the code on a chain is this release's, byte for byte.

The chain runs a constructor without keeping the code that it returns, and that code is compared with the deployed code.
That does not show what the deployer's constructor stored: see :mod:`veil.cluster.chain.organisations.founding_check`.
"""

from contextlib import suppress

from eth_abi.abi import encode as abi_encode
from eth_hash.auto import keccak

from veil.base.types import Address
from veil.cluster.chain.contract import Contract, code_creation, web3_of
from veil.cluster.chain.endpoints.failover import Endpoints
from veil.cluster.chain.governance.deploy import governor_creation, proxy_creation, timelock_creation, votes_creation
from veil.cluster.chain.queries import code_at, try_call
from veil.errors import NotFound, Refused, Untrusted, VeilError

CHANNEL_DOMAIN = "Veil channel"
"""The state channel's contract accepts signatures under this name."""

ANYBODY = Address("0x" + "11" * 20)
"""Runs the constructors. Those that need an account, but do not write it into the code, get this one too."""

_RETURNS_ITS_ADDRESS = bytes.fromhex("3060005260206000f3")
"""A constructor whose result is its own address as one word: ADDRESS, MSTORE at 0, RETURN of 32 bytes."""


async def fingerprint(endpoints: Endpoints, code: Address, extension: Address) -> str:
    """Returns the hash of an implementation and its extensions, without the addresses that are written into the code."""
    own_code = await code_at(endpoints, code)
    for address, mark in ((code, b"\xaa"), (extension, b"\xbb")):
        own_code = own_code.replace(bytes.fromhex(address[2:]), mark * 20)
    extension_code = await code_at(endpoints, extension)
    with suppress(Refused):  # the code of earlier releases has fewer contracts
        stakes = Address(await Contract(endpoints, extension).read("stakesExtension"))
        extension_code = extension_code.replace(bytes.fromhex(stakes[2:]), b"\xcc" * 20) + await code_at(endpoints, stakes)
        organisations = Address(await Contract(endpoints, stakes).read("organisationsExtension"))
        extension_code = extension_code.replace(bytes.fromhex(organisations[2:]), b"\xdd" * 20) + await code_at(
            endpoints, organisations
        )
    return bytes(keccak(keccak(own_code) + keccak(extension_code))).hex()


async def check_code(endpoints: Endpoints, code: Address) -> None:
    """Checks that the implementation at ``code`` and its extensions are this release's. Raises Untrusted, NotFound."""
    if not await code_at(endpoints, code):
        raise NotFound(f"there is no code at {code}", hint="`veil registry upgrade --only-code` puts it on the chain")
    try:
        extension = Address(await Contract(endpoints, code).read("extension"))
    except VeilError as error:
        raise Untrusted(f"the code at {code} is no registry's code", hint="sign nothing that names it") from error
    if not await _is_released(endpoints, code, extension):
        raise Untrusted(
            f"the code at {code} differs from this release's code",
            hint="sign nothing: ask the party that deployed it which version it is",
        )


async def released_parts(
    endpoints: Endpoints,
    *,
    registry: Address,
    implementation: Address,
    extension: Address,
    timelock: Address | None,
    governor: Address | None,
    council: Address | None = None,
) -> list[str]:
    """Returns which parts are this release's: ``registry`` (the proxy), ``implementation`` (with extensions), ``timelock``,
    ``governor`` (with its votes), ``council``.
    """
    matches = {
        "registry": await is_made_by(endpoints, registry, proxy_creation(implementation, ANYBODY)),
        "implementation": await _is_released(endpoints, implementation, extension),
        "timelock": timelock is not None and await is_made_by(endpoints, timelock, timelock_creation(0, [])),
        "governor": timelock is not None and governor is not None and await is_released_governor(endpoints, governor, timelock),
        "council": council is not None and await is_made_by(endpoints, council, code_creation("VeilCouncil", registry)),
    }
    return [name for name, is_ours in matches.items() if is_ours]


async def _is_released(endpoints: Endpoints, code: Address, extension: Address) -> bool:
    try:
        stakes = Address(await Contract(endpoints, extension).read("stakesExtension"))
        organisations = Address(await Contract(endpoints, stakes).read("organisationsExtension"))
    except Refused:  # the code of earlier releases has fewer contracts
        return False
    return (
        await is_made_by(endpoints, organisations, code_creation("VeilRegistryOrganisations"))
        and await is_made_by(endpoints, stakes, code_creation("VeilRegistryStakes", organisations))
        and await is_made_by(endpoints, extension, code_creation("VeilRegistryExtension", stakes))
        and await is_made_by(endpoints, code, code_creation("VeilRegistry", extension))
    )


async def is_released_governor(endpoints: Endpoints, governor: Address, timelock: Address) -> bool:
    """True if the Governor of ``timelock`` and its votes have this release's code."""
    votes = Address(await Contract(endpoints, governor, "VeilGovernor").read("token"))
    return await is_made_by(endpoints, votes, votes_creation(timelock, []), "VeilVotes") and await is_made_by(
        endpoints, governor, governor_creation(votes, timelock), "VeilGovernor"
    )


async def is_made_by(endpoints: Endpoints, address: Address, creation: bytes, domain: str = "") -> bool:
    """True if the code at ``address`` is what ``creation`` makes.

    ``domain`` is the name under which the contract accepts signatures (EIP-712), if that is part of its code.
    """
    expected = await try_call(endpoints, None, creation, sender=ANYBODY)
    deployed = await code_at(endpoints, address)
    own = bytes.fromhex(address[2:])
    # Code may contain its own address, and the trial run had another. The deployed code is not asked where: it may be forged.
    trial_address = (await try_call(endpoints, None, _RETURNS_ITS_ADDRESS, sender=ANYBODY))[-len(own) :]
    if domain:
        web3 = await web3_of(endpoints)
        chain_id = await web3.eth.chain_id
        expected = expected.replace(_separator(domain, chain_id, trial_address), _separator(domain, chain_id, own))
    return deployed == expected.replace(trial_address, own)


def _separator(domain: str, chain_id: int, contract: bytes) -> bytes:
    """Returns the EIP-712 domain separator of ``contract``, as its constructor computes it."""
    kind = b"EIP712Domain(string name,string version,uint256 chainId,address verifyingContract)"
    hashes = [bytes(keccak(text)) for text in (kind, domain.encode(), b"1")]
    return bytes(keccak(abi_encode(["bytes32", "bytes32", "bytes32", "uint256", "address"], [*hashes, chain_id, contract])))
