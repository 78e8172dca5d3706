"""Computes one dealer's summands of the bodies of the keys' ciphertexts.

A body is ``mask * secret + noise + message``. Masks are public, so that is linear in what the dealers share: each computes it of
its own terms, and the sum is an ordinary key.
"""

from collections.abc import Iterator
from dataclasses import dataclass

import numpy as np

from veil.secrecy.fhe.encryption import repeatable, ring
from veil.secrecy.fhe.encryption.publickey import SQUARE_SHIFTS, PublicKey
from veil.secrecy.fhe.evaluation.masks import masks_of
from veil.secrecy.fhe.joint.draws import Draws
from veil.secrecy.fhe.joint.layout import EvaluationKeyLayout
from veil.secrecy.fhe.joint.noise import joint_errors
from veil.secrecy.fhe.joint.products import Terms
from veil.secrecy.fhe.joint.terms import RunTerms


@dataclass(frozen=True, slots=True, kw_only=True, repr=False)
class SharedSecrets:
    """Holds one dealer's terms of all that the dealers share when a run's steps are over."""

    dealer: int
    bits: list[ring.Polynomial]
    """Holds the joint bits modulo 2^64, divided as ``RunTerms.places`` says."""
    field: list[int]
    """Holds the outputs' secret in the committee's field."""
    square: ring.Polynomial
    """Holds the square of the inputs' secret. Only its lower 32 bits are correct."""
    products: list[Terms]
    """Holds, for each bootstrapping key, each bit of one secret times the other secret."""


def bodies(terms: RunTerms, shared: SharedSecrets, draws: Draws) -> Iterator[ring.Polynomial]:
    """Yields the dealer's terms of all bodies, piece by piece, in the order of ``RunTerms.body_words``."""
    layout = terms.layout
    public_noise, *switch_noises = shared.bits[len(layout.dimensions) :]
    yield _public_key(terms, shared, joint_errors(public_noise, layout.deviation, shared.dealer, draws), draws)
    for number, (key, products) in enumerate(zip(layout.bootstrapping, shared.products, strict=True), 1):
        yield from _bootstrapping(key, terms.mask_seed(number), shared, products, draws)
    for number, (key, bits) in enumerate(zip(layout.switching, switch_noises, strict=True), 1 + len(layout.bootstrapping)):
        yield _switching(key, terms.mask_seed(number), shared) + joint_errors(bits, key.deviation, shared.dealer, draws)


def _public_key(terms: RunTerms, shared: SharedSecrets, errors: ring.Polynomial, draws: Draws) -> ring.Polynomial:
    """Returns b, then the encryptions of (2 s - u)^2 = 4 s^2 - 4 u s + u^2, u being the polynomial of ones."""
    secret = shared.bits[terms.layout.inputs]
    deviation = terms.layout.deviation
    blank = PublicKey(terms.epoch, deviation, terms.mask_seed(0), np.zeros_like(secret))
    key_bodies = ring.word_products(ring.word_spectra(secret[None]), np.stack([blank.a, *blank.square_masks])[:, None])
    square = np.uint64(4) * (shared.square - ring.times_ones(secret))
    if shared.dealer == 0:
        square += ring.times_ones(np.ones_like(secret))
    key_bodies[0] += errors
    key_bodies[1:] += repeatable.errors(draws.take, key_bodies[1:].shape, deviation) + (square << _words(SQUARE_SHIFTS)[:, None])
    return key_bodies


def _bootstrapping(
    key: EvaluationKeyLayout, seed: bytes, shared: SharedSecrets, products: Terms, draws: Draws
) -> Iterator[ring.Polynomial]:
    """Yields the bodies of a bootstrapping key, piece by piece.

    Each bit and level has a row with -bit * polynomial for each polynomial of the secret, and a last row with the bit.
    """
    bits = shared.bits[key.of]
    secret = shared.bits[key.under].reshape(key.polynomials, -1)
    factors = ring.word_spectra(secret)
    rows = key.levels * (key.polynomials + 1)
    for span, masks in masks_of(seed, len(bits) * rows, mask_words=secret.size, together=rows):
        bit_span = slice(span.start // rows, span.stop // rows)
        messages = np.zeros((len(masks) // rows, key.polynomials + 1, secret.shape[1]), np.uint64)
        messages[:, :-1] -= products[bit_span].reshape(-1, *secret.shape)
        messages[:, -1, 0] = bits[bit_span]
        lifted = messages[:, None] << _words(key.shifts)[:, None, None]
        masked = ring.word_products(factors, masks.reshape(-1, *secret.shape)).reshape(lifted.shape)
        yield masked + repeatable.errors(draws.take, lifted.shape, key.deviation) + lifted


def _switching(key: EvaluationKeyLayout, seed: bytes, shared: SharedSecrets) -> ring.Polynomial:
    """Returns the bodies of a key switching key without their noise: one for each bit and level."""
    secret = shared.bits[key.under]
    key_bodies: ring.Polynomial = (shared.bits[key.of][:, None] << _words(key.shifts)).ravel()
    for span, masks in masks_of(seed, len(key_bodies), mask_words=len(secret), together=1):
        key_bodies[span] += masks @ secret
    return key_bodies


def _words(shifts: tuple[int, ...]) -> ring.Polynomial:
    return np.array(shifts, dtype=np.uint64)
