"""Calls the channel's contract, which records a root every ten minutes and slashes signers of conflicting updates."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Protocol

from eth_abi.abi import decode as abi_decode
from eth_hash.auto import keccak

from veil.base.types import Address, Digest, PeerId
from veil.cluster.chain.client import RegistryChain
from veil.cluster.chain.contract import Contract, calldata, code_creation
from veil.cluster.chain.events.logs import RawLog
from veil.cluster.chain.events.plain_logs import PlainLogs
from veil.cluster.chain.governance.released_code import CHANNEL_DOMAIN, is_made_by
from veil.cluster.channel.forks import UpdateReceipt
from veil.cluster.released.contracts import EARLIER_CHANNELS
from veil.errors import ChainUnavailable, ConfigInvalid, Refused, Untrusted
from veil.model.wire.codec import digest

ARTIFACT = "VeilChannel"


LOOKED_BACK_BLOCKS = 1_000
"""How far back anchors are looked for: over three hours of Ethereum, and 100 requests where an endpoint grants ten blocks."""

SPACING_S = 300
"""All members together can waste one anchor number in this time, which is half the period between two anchors."""

ANCHORED = keccak(b"Anchored(uint64,address,bytes32,uint32,bytes32)")


@dataclass(frozen=True, slots=True)
class Anchor:
    """Describes an anchor: ``root`` is over ``count`` leaves, and ``data`` is the digest of the AnchorData that has them."""

    number: int
    root: Digest
    count: int
    data: Digest


def channel_creation(registry: Address, release: str = "") -> bytes:
    """Returns the creation code of a channel's contract, by default this release's. It needs the role ARBITER to slash."""
    return code_creation(ARTIFACT, registry, SPACING_S, release=release)


async def check_channel(chain: RegistryChain, address: Address) -> None:
    """Checks that ``address`` is a channel of this registry and has this release's code, because it can slash stakes.

    Raises ConfigInvalid, Untrusted.
    """
    hint = "`veil registry channel` makes one"
    try:
        registry = await Contract(chain.endpoints, address, ARTIFACT).read("REGISTRY")
    except (Refused, ChainUnavailable) as error:
        raise ConfigInvalid(f"{address} is not the contract of a state channel", hint=hint) from error
    if registry != chain.registry:
        raise ConfigInvalid(f"{address} is the channel of another registry, {registry}", hint=hint)
    if not await is_released(chain, address):
        raise Untrusted(
            f"the code at {address} differs from this release's code",
            hint="ask the party that deployed it which version it is",
        )


async def is_released(chain: RegistryChain, address: Address, release: str = "") -> bool:
    """True if the channel at ``address`` has the code of ``release``, by default this one, byte for byte."""
    return await is_made_by(chain.endpoints, address, channel_creation(chain.registry, release), CHANNEL_DOMAIN)


class AnchorContract(Protocol):
    """Reads and sends anchors, and reports forks. Raises ChainUnavailable, Refused, Untrusted."""

    async def last(self) -> int:
        """Returns the newest anchor's number, or 0 if there is none."""
        ...

    async def between(self, first: int, last: int) -> list[Anchor]:
        """Returns the anchors with the numbers ``first`` to ``last`` that were made lately, newest first."""
        ...

    async def anchor(self, anchor: Anchor) -> None:
        """Sends ``anchor`` from the account of this node's operator."""
        ...

    async def fork(self, peer: PeerId, first: UpdateReceipt, second: UpdateReceipt) -> None:
        """Slashes the stake of ``peer``, whose operator gave both receipts."""
        ...


class ChannelContract:
    """Implements :class:`AnchorContract` over the registry's endpoints and sender."""

    def __init__(self, chain: RegistryChain, address: Address) -> None:
        self._chain = chain
        self._address = address
        self._contract = Contract(chain.endpoints, address, ARTIFACT)
        self._anchored = PlainLogs(chain.endpoints, address, ANCHORED)
        self._has_known_code = False

    async def last(self) -> int:
        return int((await self._contract.read("head"))[0])

    async def between(self, first: int, last: int) -> list[Anchor]:
        block = await self._anchored.newest_block()
        by_number = dict[int, Anchor]()
        async for log in self._anchored.backwards(max(0, block - LOOKED_BACK_BLOCKS), block):
            anchor = _anchor(log)
            if first <= anchor.number <= last:
                by_number.setdefault(anchor.number, anchor)
            if anchor.number <= first:
                break
        return list(by_number.values())

    async def anchor(self, anchor: Anchor) -> None:
        await self._send("anchor", anchor.number, anchor.root, anchor.count, anchor.data)

    async def fork(self, peer: PeerId, first: UpdateReceipt, second: UpdateReceipt) -> None:
        arguments = [part for receipt in (first, second) for part in (_receipt_arguments(receipt), receipt.signature)]
        await self._send("fork", peer, *arguments)

    async def _send(self, function: str, *args: object) -> None:
        """Sends a call, but only to code of a known release: the node pays for it, and a single account can name the address."""
        self._has_known_code = self._has_known_code or await self._is_of_a_release()
        if not self._has_known_code:
            raise Untrusted(
                f"the policy names {self._address} as the state channel, and no release has its code: this node sends it nothing",
                hint="`veil registry channel` makes a channel, and prints the next steps",
            )
        await self._chain.sender.send(self._address, calldata(function, *args, artifact=ARTIFACT))

    async def _is_of_a_release(self) -> bool:
        """True if the contract has some release's code.

        The oldest is tried first: newer code cannot be made for an old registry.
        """
        for release in (*EARLIER_CHANNELS, ""):
            if await is_released(self._chain, self._address, release):
                return True
        return False


def _anchor(log: RawLog) -> Anchor:
    root, count, data = abi_decode(["bytes32", "uint32", "bytes32"], log.data)
    return Anchor(int.from_bytes(log.topics[1], "big"), Digest(root), count, Digest(data))


def _receipt_arguments(receipt: UpdateReceipt) -> Sequence[object]:
    return receipt.update.namespace, receipt.update.number, digest(receipt.update)
