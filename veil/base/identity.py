"""Holds the keys with which a node or a user signs, and opens what is sealed to it.

One Ed25519 key is the libp2p identity and the registry's ``bytes32 peerID``; the X25519 key for sealing is derived from it
(RFC 7748 birational map, libsodium ``crypto_sign_ed25519_pk_to_curve25519``). The operator's secp256k1 key pays for
transactions and is a separate thing (:mod:`veil.cluster.chain.transactions.signer`).
"""

import base64
import hashlib
import os
from functools import lru_cache
from pathlib import Path

import base58
from nacl.bindings import crypto_sign_ed25519_pk_to_curve25519
from nacl.exceptions import BadSignatureError, CryptoError
from nacl.public import PublicKey, SealedBox
from nacl.secret import SecretBox
from nacl.signing import SigningKey, VerifyKey

from veil.base.types import Address, ClusterId, PeerId, Secret
from veil.errors import ConfigInvalid, SignatureInvalid, Untrusted

_ED25519_MULTIHASH = bytes.fromhex("002408011220")
"""What libp2p puts before the raw key: identity multihash of a protobuf-encoded Ed25519 public key."""

_CID_BASES = ("b", "k", "f", "z")
"""The first letters of a CID's text form in base32, base36, base16 and base58. A plain peer ID begins with 1 or Q."""

_LIBP2P_KEY_CID = bytes.fromhex("0172")
"""The prefix of a CID of version 1 with the codec libp2p-key."""

_CID_DIGITS_MAX = 100


@lru_cache(maxsize=4096)
def peer_id_text(peer: PeerId) -> str:
    """Returns a peer ID in libp2p's text form, ``12D3KooW…``."""
    return base58.b58encode(_ED25519_MULTIHASH + peer).decode()


def parse_peer_id(text: str) -> PeerId:
    """Reads a peer ID from its text form: ``12D3KooW…``, or a CID such as ``bafz…`` and ``k51…``.

    Raises ConfigInvalid when it is not the ID of an Ed25519 key.
    """
    if text.startswith("Qm"):
        raise ConfigInvalid(
            f"peer ID {text!r} is the hash of an RSA key; nodes of Veil have Ed25519 keys",
            hint="expected the form 12D3KooW…: `veil doctor --dir DIR` prints it on the node's machine",
        )
    try:
        raw = _decode_cid(text) if text.startswith(_CID_BASES) else base58.b58decode(text)
    except ValueError as error:
        raise ConfigInvalid(f"peer ID {text!r} is not base58", hint="expected the form 12D3KooW…") from error
    if len(raw) != 38 or not raw.startswith(_ED25519_MULTIHASH):
        raise ConfigInvalid(f"peer ID {text!r} is not an Ed25519 peer ID", hint="expected the form 12D3KooW…")
    return PeerId(raw[6:])


def _decode_cid(text: str) -> bytes:
    """Returns the multihash in a CID of version 1 (libp2p's RFC 0001). Raises ValueError."""
    digits = text[1:]
    if text[0] == "b":
        data = base64.b32decode(digits.upper() + "=" * (-len(digits) % 8))
    elif text[0] == "k":
        number = int(digits, 36) if digits.isalnum() and len(digits) <= _CID_DIGITS_MAX else 0
        data = number.to_bytes((number.bit_length() + 7) // 8, "big")
    elif text[0] == "f":
        data = bytes.fromhex(digits)
    else:
        data = base58.b58decode(digits)
    if not data.startswith(_LIBP2P_KEY_CID):
        raise ValueError("not a CID of a libp2p key")
    return data[len(_LIBP2P_KEY_CID) :]


def cluster_id(chain_id: int, registry: Address) -> ClusterId:
    """Returns the hash of the chain's id and the registry's address, which is the domain of every signature."""
    return ClusterId(hashlib.sha256(b"veil/cluster.1" + chain_id.to_bytes(32, "big") + bytes.fromhex(registry[2:])).digest())


class DiskKey:
    """Seals what a node keeps of tenants' objects in its own files (XSalsa20-Poly1305). It is derived from ``peer.key``."""

    TAG = b"\0sealed.1"
    """Sealed data begins with this tag. No JSON and no message begins like this."""

    def __init__(self, seed: Secret) -> None:
        self._box = SecretBox(hashlib.blake2b(key=seed.reveal(), person=b"veil disk key", digest_size=32).digest())

    def seal(self, plaintext: bytes) -> bytes:
        return self.TAG + self._box.encrypt(plaintext) if plaintext else b""

    def open(self, stored: bytes) -> bytes:
        """Returns the plaintext, also of what 0.8.0 stored without a seal. Raises ConfigInvalid."""
        if not stored.startswith(self.TAG):
            return stored
        try:
            return self._box.decrypt(stored[len(self.TAG) :])
        except CryptoError as error:
            raise ConfigInvalid(
                "peer.key does not open what this node has stored",
                hint="put its own peer.key back, or give the new key a new directory",
            ) from error


class Identity:
    """Holds this node's Ed25519 key, signs with it, and opens what is sealed to it. Only :meth:`save` writes the seed out."""

    def __init__(self, seed: Secret) -> None:
        self._seed = seed
        self._signing = SigningKey(seed.reveal())
        self._opening = SealedBox(self._signing.to_curve25519_private_key())
        self.peer_id = PeerId(bytes(self._signing.verify_key))

    @classmethod
    def generate(cls) -> Identity:
        return cls(Secret(os.urandom(32)))

    @classmethod
    def load(cls, path: Path) -> Identity:
        """Reads the key in ``path`` (64 hexadecimal digits). Raises ConfigInvalid."""
        try:
            return cls(Secret(bytes.fromhex(path.read_text().strip())))
        except (OSError, ValueError) as error:
            raise ConfigInvalid(f"{path}: not a node key: {error}", hint="make one with `veil node key`") from error

    def save(self, path: Path) -> None:
        """Writes the seed to a file that only its owner can read. It never overwrites a file."""
        descriptor = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600)
        with os.fdopen(descriptor, "w") as file:
            file.write(self._seed.reveal().hex() + "\n")

    @property
    def seed(self) -> Secret:
        """The private key's seed, for the libp2p host, which needs the key itself."""
        return self._seed

    @property
    def disk_key(self) -> DiskKey:
        return DiskKey(self._seed)

    def sign(self, data: bytes) -> bytes:
        """Returns a signature of 64 bytes.

        Callers put the cluster and a message tag into ``data`` (:mod:`veil.model.wire.signed`).
        """
        return self._signing.sign(data).signature

    def open(self, sealed: bytes) -> bytes:
        """Returns the plaintext of what :func:`seal` made. Raises Untrusted when it was not sealed to this node."""
        try:
            return self._opening.decrypt(sealed)
        except CryptoError as error:
            raise Untrusted("a sealed message that this node's key does not open") from error


def peer_id_in(path: Path) -> PeerId:
    """Returns the peer ID of the key in ``path``, for code that is not to hold the key. Raises ConfigInvalid."""
    return Identity.load(path).peer_id


def verify(peer: PeerId, data: bytes, signature: bytes) -> None:
    """Raises SignatureInvalid unless ``signature`` is ``peer``'s over ``data``."""
    try:
        VerifyKey(peer).verify(data, signature)
    except (BadSignatureError, ValueError, TypeError) as error:
        raise SignatureInvalid(f"not a signature of {peer_id_text(peer)}") from error


def seal(peer: PeerId, plaintext: bytes) -> bytes:
    """Returns an anonymous sealed box (X25519, XSalsa20-Poly1305) that only ``peer`` opens. It adds 48 bytes to ``plaintext``."""
    try:
        return _box_of(peer).encrypt(plaintext)
    except (CryptoError, ValueError, RuntimeError) as error:
        raise Untrusted(f"{peer.hex()} is not a key that can be sealed to") from error


def sealing_key_of(peer: PeerId) -> bytes:
    """Returns the X25519 key that :func:`seal` uses for ``peer``. Raises RuntimeError for bytes that are no Ed25519 key."""
    return crypto_sign_ed25519_pk_to_curve25519(peer)


@lru_cache(maxsize=1024)
def _box_of(peer: PeerId) -> SealedBox[PublicKey]:
    """Returns the box that seals to ``peer``.

    It is cached because converting a key costs nearly as much as sealing. That is safe because a box holds only the public key:
    each message gets its own secret.
    """
    return SealedBox(PublicKey(sealing_key_of(peer)))
