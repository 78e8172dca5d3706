"""Locks a message in a box that only a threshold of the committee's members can open together."""

from collections.abc import Collection, Iterator
from contextlib import suppress
from itertools import combinations
from typing import NamedTuple, TypeVar

from nacl.exceptions import CryptoError
from nacl.secret import SecretBox

from veil.base.types import PeerId
from veil.errors import VeilError
from veil.model.wire.codec import Message, decode_one_of
from veil.model.wire.peers.services import NamesDeposit
from veil.model.wire.peers.updates import KeysDeposit
from veil.model.wire.sealed import new_content_key, pad, unpad
from veil.node.homes.committee import ShareHolders
from veil.secrecy.fhe.sharing import join_secret, split_secret

M = TypeVar("M", bound=Message)


class BoxShare(NamedTuple):
    box: bytes
    number: int
    share: bytes


def lock_box(content: bytes, committee: ShareHolders) -> Iterator[tuple[PeerId, BoxShare]]:
    """Yields each member with the box and its share of the key."""
    key = new_content_key().reveal()
    box = bytes(SecretBox(key).encrypt(pad(content)))
    shares = split_secret(key, len(committee.members), committee.threshold)
    for number, (member, share) in enumerate(zip(committee.members, shares, strict=True), start=1):
        yield member, BoxShare(box, number, share)


def open_box(deposits: Collection[NamesDeposit | KeysDeposit], threshold: int, *forms: type[M]) -> tuple[bytes, M] | None:
    """Opens a box with the key shares of ``threshold`` deposits, and returns it with its content; None if none opens."""
    for box in {deposit.box for deposit in deposits}:
        for chosen in combinations([deposit for deposit in deposits if deposit.box == box], threshold):
            with suppress(VeilError, CryptoError):  # a false share: other members may have true ones
                key = join_secret({deposit.number: deposit.share for deposit in chosen})
                return box, decode_one_of(unpad(SecretBox(key).decrypt(box)), *forms)
    return None
