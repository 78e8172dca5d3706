"""A member opens the blob that holds its share of an epoch, or finds out why it cannot.

One dealer seals a share to the member's one-time key, or to its identity key if the committee file had none. The dealers of a
joint epoch seal one piece each, and only to the one-time key.
"""

from contextlib import suppress

from veil.base.identity import Identity, peer_id_text
from veil.base.types import Epoch, Secret
from veil.errors import CiphertextInvalid, StorageUnavailable, Untrusted, WireInvalid
from veil.model.wire.codec import decode
from veil.model.wire.dealers import ShareBoxes, dealers_of
from veil.model.wire.nodes import KeyEpoch
from veil.node.conditions.health import ConditionVerdict
from veil.secrecy.ceremony.sealing_keys import SealingKeys
from veil.secrecy.fhe.decryption.keyshare import from_pieces
from veil.secrecy.fhe.encryption.vectors import KeyName


def open_share(
    epoch: KeyEpoch, key: KeyName, sealed: bytes, *, identity: Identity, sealing_keys: SealingKeys
) -> Secret | ConditionVerdict:
    """Returns the share in ``sealed``, or why this member abstains. ``key`` is the name of the epoch's public key."""
    number = Epoch(epoch.epoch)
    try:
        if dealers_of(epoch):
            return _join_pieces(epoch, key, sealed, epoch.committee.index(identity.peer_id) + 1, sealing_keys)
        with suppress(Untrusted):
            return Secret(identity.open(sealed))
        return sealing_keys.open(number, sealed) or _without_key(number, sealing_keys)
    except StorageUnavailable as error:
        return ConditionVerdict(
            False,
            "SealingKeyMissing",
            f"this member abstains: {error.message}; repair it and restart the node, or rotate the keys",
        )
    except (WireInvalid, CiphertextInvalid) as error:
        return _invalid(error.message)


def _join_pieces(
    epoch: KeyEpoch, key: KeyName, sealed: bytes, member: int, sealing_keys: SealingKeys
) -> Secret | ConditionVerdict:
    number = Epoch(epoch.epoch)
    dealers = dealers_of(epoch)
    boxes = decode(sealed, ShareBoxes).boxes
    if len(boxes) != len(dealers):
        return _invalid(f"it has {len(boxes)} boxes for {len(dealers)} dealers")
    opened = [sealing_keys.open(number, box) for box in boxes]
    pieces = [piece for piece in opened if piece is not None]
    if not pieces:
        return _without_key(number, sealing_keys)
    if closed := [peer_id_text(dealer) for dealer, piece in zip(dealers, opened, strict=True) if piece is None]:
        return _invalid(f"the one-time key opens the boxes of the other dealers, but not that of {', '.join(closed)}")
    return from_pieces(key, member, len(epoch.committee), epoch.threshold, pieces).to_secret()


def _without_key(number: Epoch, sealing_keys: SealingKeys) -> ConditionVerdict:
    state = "is another key" if number in sealing_keys.epochs() else "is missing"
    return ConditionVerdict(
        False,
        "SealingKeyMissing",
        f"this member abstains: its share of epoch {number} is sealed to a one-time key, and {sealing_keys.path(number)} "
        f"{state}; if `veil key classes` ran in another directory, move the file from there and restart the node, or else "
        "rotate the keys",
    )


def _invalid(why: str) -> ConditionVerdict:
    return ConditionVerdict(False, "ShareInvalid", f"this member abstains until the next key epoch: its share is unusable: {why}")
