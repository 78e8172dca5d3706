"""Names one attempt at a ceremony, and reads what its dealers sign.

An attempt is the dealers' hellos. Each hello has fresh commitments, so no attempt of an honest dealer has the name of another,
and nothing that was signed for one counts in the next. Everything here is a function of public values.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property

from veil.ceremony.joint.limits import HEADER_MAX_BYTES
from veil.ceremony.joint.pairs import common_secret, pairing_key, pairs_of, twins_of
from veil.errors import Untrusted
from veil.types import ClusterId, Digest, PeerId
from veil.wire.codec import canonical, digest, sha256
from veil.wire.peers.joint_ceremony import AgreedHellos, CeremonyStep, CeremonyTerms, DealerHello, DealerSeeds, StepHeader
from veil.wire.signed import Signed, open_signed

SEED_BYTES = 32


@dataclass(frozen=True, slots=True)
class SignedHeader:
    """Holds a header whose signature is verified, by a dealer of the attempt."""

    dealer: int
    step: CeremonyStep
    follows: bytes
    says: tuple[bytes, ...]
    signed: Signed

    def same_as(self, other: "SignedHeader") -> bool:
        """True for the same statement. A signer can make many signatures of one statement, so these never count."""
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
        """Returns the players of a run for which a dealer's headers speak: itself, or its two pairs."""
        return pairs_of(dealer) if self.terms.has_twins else (dealer,)

    def players_seeds(self, dealer: int, seed: bytes) -> dict[int, bytes]:
        """Returns the seed of each of these players, given the dealer's own."""
        if not self.terms.has_twins:
            return {dealer: seed}
        keys = {pair: self.hellos[twin].seeds[0] for pair in pairs_of(dealer) for twin in twins_of(pair) if twin != dealer}
        return {pair: _hashed("pair", self.name, pair, common_secret(seed, key)) for pair, key in keys.items()}

    def context(self, run: int) -> Digest:
        """Returns the name of a run. It covers all commitments, so no dealer can choose it after its seed."""
        return _hashed("run", self.name, run)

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
        return len(coin) == SEED_BYTES and _hashed("coin", self.peers[dealer], coin) == self.hellos[dealer].coin

    def kept(self, coins: Sequence[SignedHeader]) -> int:
        """Returns the run that stays, given all headers of the step ``coin``.

        They follow the transcript with the block's hash, which was fixed before the first honest coin was opened. The coins are
        fixed by the hellos. So by the time that a dealer can compute this, it has nothing left to choose.
        """
        drawn = _hashed("pick", coins[0].follows, [header.says[0] for header in coins])
        return int.from_bytes(drawn) % self.terms.runs


def hello_of(peer: PeerId, secrets: DealerSeeds) -> DealerHello:
    """Returns a dealer's hello. Commitments name their dealer, so that no other can copy and later open them."""
    return DealerHello(
        terms=secrets.terms,
        seeds=tuple(_commitment(secrets.terms, peer, run, seed) for run, seed in enumerate(secrets.seeds)),
        coin=_hashed("coin", peer, secrets.coin),
    )


def digest_of_step(headers: Sequence[SignedHeader]) -> Digest:
    """Returns what each header of the next step follows, given all dealers' headers in order."""
    return _hashed("step", [header.signed.body for header in headers])


def digests_of(messages: Mapping[int, bytes], dealers: range) -> tuple[bytes, ...]:
    """Returns what a header says of a dealer's messages: a digest for each receiver, of no bytes where there is none."""
    return tuple(sha256(messages.get(receiver, b"")) for receiver in dealers)


def _commitment(terms: CeremonyTerms, peer: PeerId, run: int, seed: bytes) -> bytes:
    """A twin that copies another's key knows neither of its pairs' seeds, and fails in the first step."""
    return pairing_key(seed) if terms.has_twins else _hashed("seed", peer, run, seed)


def _hashed(purpose: str, *values: object) -> Digest:
    return sha256(canonical([f"veil/joint-ceremony.1/{purpose}", *values]))
