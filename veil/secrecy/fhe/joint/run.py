"""Plays one dealer's side of a *run*, which makes one set of keys.

What a dealer sends depends on its seed and on what it received, and on nothing else. So any party that has all seeds can play the
run again, and gets the same messages. A run trusts the others to follow it; :mod:`veil.secrecy.ceremony.joint` checks that they
do.
"""

from collections.abc import Iterator, Mapping, Sequence

import numpy as np
from numpy.lib.stride_tricks import sliding_window_view

from veil.base.types import Secret
from veil.errors import CiphertextInvalid
from veil.secrecy.fhe.decryption.keyshare import KeyShare
from veil.secrecy.fhe.decryption.threshold import FIELD, weight
from veil.secrecy.fhe.encryption.publickey import PublicKey
from veil.secrecy.fhe.joint.bodies import SharedSecrets
from veil.secrecy.fhe.joint.draws import Draws, derived
from veil.secrecy.fhe.joint.parts import part_of
from veil.secrecy.fhe.joint.products import DealerLinks, Exchange, Terms, multiply
from veil.secrecy.fhe.joint.terms import POINT_STEPS, RunTerms
from veil.secrecy.fhe.joint.transfers import TransferChooser, TransferHolder, are_points

__all__ = ["DealerRun", "MessageInvalid", "RunTerms", "check_message", "play"]


class MessageInvalid(CiphertextInvalid):
    """``dealer`` has sent a message that no seed can produce."""

    def __init__(self, dealer: int, what: str) -> None:
        super().__init__(what)
        self.dealer = dealer


def check_message(terms: RunTerms, step: int, sender: int, receiver: int, message: bytes) -> None:
    """Raises MessageInvalid for a malformed message. The check needs no secret, so any party can make it."""
    expected = terms.message_bytes(step, sender, receiver)
    if len(message) != expected:
        raise MessageInvalid(sender, f"a message of {len(message)} bytes, not {expected}")
    if step in POINT_STEPS and not are_points(message):
        raise MessageInvalid(sender, "a point that is not in the group of Ed25519")


class DealerRun:
    """Takes the steps in order: :meth:`send`, then :meth:`receive`."""

    def __init__(self, terms: RunTerms, dealer: int, seed: bytes) -> None:
        self.terms = terms
        self.dealer = dealer
        self._key = derived(terms.context, b"dealer %d" % dealer, seed)
        self._exchange = _share_secrets(terms, dealer, Draws(derived(self._key, b"steps")))
        self._step = 0
        self._sent = next(self._exchange)
        self._shared: SharedSecrets | None = None

    def send(self, step: int) -> dict[int, bytes]:
        """Returns this dealer's messages by receiver."""
        assert step == self._step
        return self._sent

    def receive(self, step: int, messages: Mapping[int, bytes]) -> None:
        """Takes the messages for this dealer by sender, and computes the next ones. Raises MessageInvalid."""
        assert step == self._step
        for sender in range(self.terms.dealers):
            check_message(self.terms, step, sender, self.dealer, messages.get(sender, b""))
        self._step += 1
        try:
            self._sent = self._exchange.send({sender: message for sender, message in messages.items() if message})
        except StopIteration as end:
            self._sent = {}
            self._shared = end.value

    def part(self) -> bytes:
        """Returns what this dealer publishes after the last step."""
        assert self._shared is not None
        return part_of(self.terms, self._shared, Draws(derived(self._key, b"part")))

    def share(self, public_key: bytes) -> Secret:
        """Returns this dealer's term of the outputs' secret as a share in a committee of all dealers, to open the known answer.

        The seeds of pairs are public. They hide honest members' partials from each other, and only one dealer counts as honest.
        """
        assert self._shared is not None
        member = self.dealer + 1
        all_members = range(1, self.terms.dealers + 1)
        inverse = pow(weight(member, all_members), -1, FIELD)
        return KeyShare(
            key=PublicKey.from_bytes(public_key).name,
            member=member,
            members=len(all_members),
            threshold=len(all_members),
            values=tuple(term * inverse % FIELD for term in self._shared.field),
            pairwise={other: derived(self.terms.context, b"pair") for other in all_members if other != member},
        ).to_secret()


def play(runs: Sequence[DealerRun]) -> Iterator[list[dict[int, bytes]]]:
    """Plays all dealers of a run in this process, and yields for each step what each of them sends."""
    for step in range(runs[0].terms.steps):
        sent = [run.send(step) for run in runs]
        yield sent
        for run in runs:
            run.receive(step, {sender: messages.get(run.dealer, b"") for sender, messages in enumerate(sent)})


def _share_secrets(terms: RunTerms, dealer: int, draws: Draws) -> Exchange[SharedSecrets]:
    """Takes all steps of a run."""
    layout = terms.layout
    links = yield from _connect(terms, dealer, draws)

    one = int(dealer == 0)
    words, field = yield from multiply(links, [(product, np.full(1, one, product.dtype)) for product in terms.numbers])
    bits = [words[places, 0] for places in terms.places]

    for_square, *for_keys = terms.products
    secrets = [
        (product, bits[key.under].astype(product.dtype)) for product, key in zip(for_keys, layout.bootstrapping, strict=True)
    ]
    rotations = _rotations(bits[layout.inputs].astype(for_square.dtype))
    square, *products = yield from multiply(links, [(for_square, rotations), *secrets])
    return SharedSecrets(
        dealer=dealer, bits=bits, field=list(field.flat), square=square.sum(axis=0, dtype=np.uint64), products=products
    )


def _connect(terms: RunTerms, dealer: int, draws: Draws) -> Exchange[DealerLinks]:
    """Draws this dealer's bits, and sets up oblivious transfers with each other dealer, in both directions."""

    def name(chooser: int, holder: int) -> bytes:
        return derived(terms.context, b"transfers %d %d" % (chooser, holder))

    bits = draws.bits(terms.bits)
    others = [other for other in range(terms.dealers) if other != dealer]
    choosing = {other: TransferChooser(name(dealer, other), draws, bits) for other in others}
    points = yield {other: choosing[other].point for other in others}
    holding = {other: TransferHolder(name(other, dealer), draws, terms.bits, points[other]) for other in others}
    answers = yield {other: holding[other].answer for other in others}
    columns = yield {other: choosing[other].extend(answers[other]) for other in others}
    for other in others:
        holding[other].extend(columns[other])
    return DealerLinks(dealer=dealer, bits=bits, choosing=choosing, holding=holding)


def _rotations(polynomial: Terms) -> Terms:
    """Returns X^i * polynomial modulo X^N + 1 in row i. Bit i of a secret times row i, for all i, adds up to their product."""
    return sliding_window_view(np.concatenate([-polynomial, polynomial]), len(polynomial))[:0:-1]
