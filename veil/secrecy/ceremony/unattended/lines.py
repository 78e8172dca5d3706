"""Defines what a node and its dealer say to each other: one JSON value a line, first the order and last the outcome."""

from typing import Literal

import msgspec

from veil.errors import Conflict, VeilError
from veil.model.wire.peers.key_renewal import RenewalPlan
from veil.secrecy.ceremony.joint.failures import DealersMissing
from veil.secrecy.ceremony.keyplan import KeyPlan
from veil.secrecy.fhe.encoding import parse_encoding

MESSAGE_MAX = 2000
"""An outcome's text is cut to this many characters, because a condition shows it."""


class DealerOrder(msgspec.Struct, frozen=True, kw_only=True):
    """Says what to make. ``reports`` are in the committee's order, and ``names`` in the dealers'."""

    directory: str
    out: str
    cluster: bytes
    plan: RenewalPlan
    reports: tuple[str, ...]
    names: tuple[str, ...]


class DealerProgress(msgspec.Struct, frozen=True, tag=True):
    """Says what the dealer has just done, or waits for."""

    text: str


class BlockQuestion(msgspec.Struct, frozen=True, tag=True):
    """Asks for the hash of a confirmed block, or with None for the newest block's number."""

    number: int | None


class BlockAnswer(msgspec.Struct, frozen=True, kw_only=True):
    """Answers a :class:`BlockQuestion`, or says why the chain did not."""

    head: int = 0
    hash: bytes | None = None
    problem: str = ""


class DealerOutcome(msgspec.Struct, frozen=True, tag=True):
    """Says how a dealer ended. After ``interrupted`` the same order resumes with the same seeds, which gives a cheat nothing."""

    kind: Literal["made", "interrupted", "failed"]
    message: str = ""
    digest: bytes = b""


def key_plan(wanted: RenewalPlan) -> KeyPlan:
    """Returns the plan as a ceremony reads it."""
    return KeyPlan(
        threshold=wanted.threshold,
        mode=wanted.mode,
        parameters=wanted.parameters,
        profiles=wanted.profiles,
        candidates=wanted.candidates,
        sizes=parse_encoding(wanted.sizes),
    )


def outcome_of(error: VeilError) -> DealerOutcome:
    """Returns the outcome of a dealer that has raised ``error``."""
    text = f"{error.message}; {error.hint}" if error.hint and not isinstance(error, DealersMissing) else error.message
    resumes = error.retryable or isinstance(error, Conflict)
    return DealerOutcome("interrupted" if resumes else "failed", text.replace("\n", "; ")[:MESSAGE_MAX])


def line_of(value: msgspec.Struct) -> bytes:
    return msgspec.json.encode(value) + b"\n"
