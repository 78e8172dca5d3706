"""Identifies one attempt at a joint ceremony, and verifies what its dealers sign (docs/internals/joint-ceremony.md).

Each dealer begins with a *hello*, in which it commits to a secret *seed* for each run of key generation, and to a secret *coin*.
The coins later pick the run that is kept. In each step a dealer signs one *header*, which names the headers of the step before.

The attempt's name is the digest of all hellos. Each hello has fresh commitments, so no two attempts of an honest dealer have the
same name, and nothing that was signed for one counts in the next.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property

from veil.base.types import ClusterId, Digest, PeerId
from veil.errors import Untrusted
from veil.model.wire.codec import canonical, digest, sha256
from veil.model.wire.peers.joint_ceremony import AgreedHellos, CeremonyStep, CeremonyTerms, DealerHello, DealerSeeds, StepHeader
from veil.model.wire.signed import Signed, open_signed
from veil.secrecy.ceremony.joint.limits import HEADER_MAX_BYTES
from veil.secrecy.ceremony.joint.pairs import common_secret, pairing_key, pairs_of, twins_of

SEED_BYTES = 32


@dataclass(frozen=True, slots=True)
class SignedHeader:
    """Holds a header whose signature is verified, by a dealer of the attempt."""

    dealer: int
    step: CeremonyStep
    follows: bytes
    """The digest of all dealers' headers of the step before."""
    says: tuple[bytes, ...]
    """What the step asks for: digests of payloads, a coin, or seeds."""
    signed: Signed

    def same_as(self, other: SignedHeader) -> bool:
        """True if both headers state the same. Signatures are not compared, because a signer can make many for one statement."""
        return self.signed.body == other.signed.body


@dataclass(frozen=True)
class CeremonyAttempt:
    """Holds the hellos on which all dealers have agreed, in the dealers' order."""

    cluster: ClusterId
    hellos: tuple[DealerHello, ...]

    @cached_property
    def name(self) -> Digest:
        return digest(AgreedHellos(hellos=self.hellos))

    @property
    def terms(self) -> CeremonyTerms:
        return self.hellos[0].terms

    @cached_property
    def peers(self) -> tuple[PeerId, ...]:
        return tuple(map(PeerId, self.terms.dealers))

    @property
    def dealers(self) -> range:
        return range(len(self.hellos))

    def players_of(self, dealer: int) -> tuple[int, ...]:
        """Returns the parts that a dealer plays in a run: its own, or for a twin those of its two pairs."""
        return pairs_of(dealer) if self.terms.has_twins else (dealer,)

    def players_seeds(self, dealer: int, seed: bytes) -> dict[int, bytes]:
        """Returns the seed of each part in :meth:`players_of`, given the dealer's own seed."""
        if not self.terms.has_twins:
            return {dealer: seed}
        twins_keys = {}
        for pair in pairs_of(dealer):
            for twin in twins_of(pair):
                if twin != dealer:
                    twins_keys[pair] = self.hellos[twin].seeds[0]  # a twin's commitment is its public key
        return {pair: _hash_for("pair", self.name, pair, common_secret(seed, key)) for pair, key in twins_keys.items()}

    def context(self, run: int) -> Digest:
        """Returns the name of a run. It covers all commitments, so no dealer can choose it after its seed."""
        return _hash_for("run", self.name, run)

    def read(self, signed: Signed) -> SignedHeader | None:
        """Returns the header, or None unless a dealer signed it for this attempt."""
        if signed.signer not in self.peers or len(signed.body) > HEADER_MAX_BYTES:
            return None
        try:
            header = open_signed(signed, self.cluster, StepHeader)
        except Untrusted:
            return None
        if header.ceremony != self.name:
            return None
        return SignedHeader(self.peers.index(PeerId(signed.signer)), header.step, header.follows, header.says, signed)

    def is_seed(self, dealer: int, run: int, seed: bytes) -> bool:
        """True if the dealer committed to ``seed`` for that run."""
        return (
            len(seed) == SEED_BYTES and _commitment(self.terms, self.peers[dealer], run, seed) == self.hellos[dealer].seeds[run]
        )

    def is_coin(self, dealer: int, coin: bytes) -> bool:
        """True if the dealer committed to ``coin``."""
        return len(coin) == SEED_BYTES and _hash_for("coin", self.peers[dealer], coin) == self.hellos[dealer].coin

    def pick_run(self, coins: Sequence[SignedHeader]) -> int:
        """Returns the run whose keys are kept, given all dealers' headers of the step ``coin``.

        These headers follow the transcript, which includes the hash of a block that was fixed before the first honest coin was
        opened. The hellos fix the coins. So by the time that a dealer can compute the result, it has nothing left to choose.
        """
        drawn = _hash_for("pick", coins[0].follows, [header.says[0] for header in coins])
        return int.from_bytes(drawn) % self.terms.runs


def hello_of(peer: PeerId, secrets: DealerSeeds) -> DealerHello:
    """Returns a dealer's hello. Commitments name their dealer, so that no other can copy and later open them."""
    return DealerHello(
        terms=secrets.terms,
        seeds=tuple(_commitment(secrets.terms, peer, run, seed) for run, seed in enumerate(secrets.seeds)),
        coin=_hash_for("coin", peer, secrets.coin),
    )


def digest_of_step(headers: Sequence[SignedHeader]) -> Digest:
    """Returns what each header of the next step follows, given all dealers' headers in order."""
    return _hash_for("step", [header.signed.body for header in headers])


def digests_of(messages: Mapping[int, bytes], dealers: range) -> tuple[bytes, ...]:
    """Returns what a header says of a dealer's messages: a digest for each receiver, of no bytes where there is none."""
    return tuple(sha256(messages.get(receiver, b"")) for receiver in dealers)


def _commitment(terms: CeremonyTerms, peer: PeerId, run: int, seed: bytes) -> bytes:
    """Returns a dealer's commitment to a seed: a hash, or for a twin the seed's public key.

    That key does not name its dealer. But a twin that copies another's key knows neither of its pairs' seeds, and fails in the
    first step.
    """
    return pairing_key(seed) if terms.has_twins else _hash_for("seed", peer, run, seed)


def _hash_for(purpose: str, *values: object) -> Digest:
    return sha256(canonical([f"veil/joint-ceremony.1/{purpose}", *values]))
