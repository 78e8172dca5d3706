"""Lists the steps of a joint ceremony: how messages describe each, and the form of what a header says in it."""

from veil.base.types import DIGEST_BYTES
from veil.model.wire.peers.joint_ceremony import CeremonyStep, StepKind
from veil.secrecy.ceremony.joint.attempt import CeremonyAttempt, SignedHeader

HEAD = CeremonyStep(kind="head")
HASH = CeremonyStep(kind="hash")
COIN = CeremonyStep(kind="coin")
OPEN = CeremonyStep(kind="open")
CHECKED = CeremonyStep(kind="checked")
SIGN = CeremonyStep(kind="sign")
DONE = CeremonyStep(kind="done")

HEAD_BYTES = 7
"""A block's number has this size, so that the next one still fits an epoch's field."""

SIGNATURE_BYTES = 64

_FIRST_TIME: dict[StepKind, StepKind] = {"again": "play", "part": "digest"}

_OWED: dict[StepKind, str] = {
    "play": "messages of turn {turn} in run {run}",
    "digest": "digest of its part in run {run}",
    "head": "number of the newest block",
    "hash": "hash of the block that picks a run",
    "coin": "coin",
    "open": "seeds of the runs that are not kept",
    "checked": "report that it has checked the opened runs",
    "again": "messages of turn {turn} in the kept run",
    "part": "part of the keys",
    "answer": "partial decryption of the known answer",
    "reopen": "seed of the kept run",
    "sign": "signature of the epoch",
    "done": "report that it has the signed epoch",
}


def describe_post(step: CeremonyStep) -> str:
    """Returns what a dealer posts in the step, to stand after "its". People count runs and turns from 1."""
    return _OWED[step.kind].format(run=step.run + 1, turn=step.turn + 1)


def first_time_of(step: CeremonyStep) -> CeremonyStep | None:
    """Returns the step before the pick whose headers a step of the kept run has to repeat, or None for any other step."""
    return CeremonyStep(kind=_FIRST_TIME[step.kind], run=step.run, turn=step.turn) if step.kind in _FIRST_TIME else None


def flaw_of(attempt: CeremonyAttempt, header: SignedHeader) -> str:
    """Returns why no honest dealer signs this header, whatever it has received; or nothing."""
    says = header.says
    dealer = header.dealer
    runs = attempt.terms.runs
    sizes = [len(value) for value in says]
    players = len(attempt.players_of(dealer))
    match header.step.kind:
        case "play" | "again":
            well_formed = sizes == [DIGEST_BYTES for _ in attempt.dealers] * players
        case "digest" | "part" | "hash":
            well_formed = sizes == [DIGEST_BYTES] * players
        case "head":
            well_formed = sizes == [HEAD_BYTES]
        case "answer":
            well_formed = len(says) == 2 + players and sizes[:2] == [DIGEST_BYTES, DIGEST_BYTES]
        case "sign":
            well_formed = sizes == [SIGNATURE_BYTES]
        case "checked" | "done":
            well_formed = not says
        case "coin":
            well_formed = len(says) == 1
            if well_formed and not attempt.is_coin(dealer, says[0]):
                return "opened another coin than it had committed to"
        case "open":
            well_formed = len(says) == runs and sizes.count(0) == 1
            if well_formed and not all(attempt.is_seed(dealer, run, seed) for run, seed in enumerate(says) if seed):
                return "opened another seed than it had committed to"
        case "reopen":
            well_formed = len(says) == 1 and header.step.run < runs
            if well_formed and not attempt.is_seed(dealer, header.step.run, says[0]):
                return "opened another seed than it had committed to"
    return "" if well_formed else f"signed a malformed header for its {describe_post(header.step)}"
