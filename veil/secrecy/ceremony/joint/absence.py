"""Builds the error for a dealer that does not do its part: what is known of it, and what the operator does next.

Silence proves nothing: the other dealer may be down, or be waiting for a third. So these are reports, and the seeds stay.

But a cheat that sees the *pick* (the choice of the run that is kept) go against it can only stop, and a new attempt would give it
a new chance. So from opening its own coin until the end of its checks, a dealer has all others on record as stopped.
:func:`record_stop` narrows that down to the dealers whose posts it lacks.

A stop between the checks and ``reopen`` leaves no record, because the opened runs were right.

A dealer that gives up is named at once. Other dealers are named when the step's time is over: those that post nothing, too much,
an old post, another ceremony's post, a payload that does not match its digest, or a block far in the future. That time is 30
minutes by default. In ``checked`` it starts again with each run that another dealer reports.

Two reports end the attempt and delete the seeds: another hash of the block, where no coin is open yet, and another draft or
result, if the reopened run convicts no dealer.
"""

from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass

from veil.base.types import PeerId
from veil.errors import LimitExceeded, Unavailable, Untrusted
from veil.model.wire.peers.joint_ceremony import CeremonyStep
from veil.secrecy.ceremony.joint.attempt import CeremonyAttempt
from veil.secrecy.ceremony.joint.failures import GIVE_UP, DealerLeft, DealersMissing
from veil.secrecy.ceremony.joint.files import CeremonyFiles
from veil.secrecy.ceremony.joint.posts import AttemptPosts
from veil.secrecy.ceremony.joint.steps import describe_post
from veil.secrecy.ceremony.joint.terms import DealerNames, listed
from veil.secrecy.ceremony.joint.transcript import DealerTranscript

_KNOWN = {
    "coin": "at the point where it can know which run is kept",
    "open": "after it has learnt which run is kept",
    "reopen": "after the known answer came out wrong",
}
"""In these steps a cheat knows that it is about to be caught, and stopping is its only way out."""

_SIGNED = ("sign", "done")
"""In these steps the others have this dealer's signature, and need nothing more of it."""


@dataclass(slots=True)
class DealerStanding:
    """Holds what another dealer's node last showed."""

    trouble: str = ""
    """What was wrong with the last answer."""
    waits_for: tuple[int, ...] = ()
    checked: int = 0
    left: bool = False
    heard: bool = False
    """True once its accusation is judged. It gets no second one, which would cost another replay."""


def absence(
    attempt: CeremonyAttempt, names: DealerNames, step: CeremonyStep, missing: Mapping[int, DealerStanding], *, me: int
) -> DealersMissing | DealerLeft:
    """Returns the error of the dealer ``me`` for those that have not done their part of ``step``."""
    peers = [attempt.peers[dealer] for dealer in missing]
    lines = [_line(attempt, names, step, dealer, standing) for dealer, standing in missing.items()]
    has_any_left = any(standing.left for standing in missing.values())
    next_steps = advice(attempt, step, listed(names, peers))
    awaited = {other for standing in missing.values() for other in standing.waits_for} - {me, *missing}
    if _is_escape(attempt, step) and (suspects := [attempt.peers[other] for other in attempt.dealers if other in awaited]):
        next_steps += (
            f". Leave out {listed(names, suspects)} too: a cheat can also keep an honest dealer waiting here until it gives up, "
            "and nothing proves who has stopped whom"
        )
    if has_any_left:
        return DealerLeft("\n".join(lines), peers, hint=f"give up here too, with {GIVE_UP}. {next_steps}")
    return DealersMissing(
        "\n".join(lines),
        peers,
        hint=f"nothing is lost: when all dealers run the same command again, it goes on from here. If one does not come back, "
        f"give up with {GIVE_UP}. {next_steps}",
    )


async def record_stop(files: CeremonyFiles, transcript: DealerTranscript, posts: AttemptPosts) -> list[PeerId]:
    """Records and returns the dealers that may be escaping a check by this stop; none at a step where no cheat can.

    They are the dealers whose header is missing, and those that these wait for. If none is missing, this dealer has stopped its
    own checks, and all others stay on record.
    """
    attempt = transcript.attempt
    step = transcript.last
    if step is None or not _is_escape(attempt, step):
        return []
    missing = transcript.lacking(step)
    suspects = set(missing or attempt.dealers)
    for dealer in missing:
        with suppress(Unavailable, LimitExceeded, Untrusted):
            notice = await posts.notice(dealer)
            suspects.update(notice.waits_for if notice else ())
    peers = [attempt.peers[dealer] for dealer in attempt.dealers if dealer in suspects and dealer != transcript.me]
    files.save_stops(attempt.name, peers)
    return peers


def advice(attempt: CeremonyAttempt, step: CeremonyStep, missing: str) -> str:
    """Returns how to go on after an attempt that is given up while ``missing`` owe their part of ``step``."""
    if step.kind in _SIGNED:
        return (
            "This dealer has signed the epoch, which the others may publish, and has its seed of these keys until it gives up. "
            "Begin a new ceremony only if no dealer has the epoch"
        )
    if not _is_escape(attempt, step):
        return "Then begin a new ceremony"
    return (
        f"Then go on without {missing}, which this node refuses from then on: a cheat stops at exactly this point, and each new "
        f"attempt would give it another chance of 1 in {attempt.terms.runs}"
    )


def _is_escape(attempt: CeremonyAttempt, step: CeremonyStep) -> bool:
    """True if stopping in ``step`` can win a cheat another chance. Among twins it has none in any attempt."""
    return step.kind in _KNOWN and not attempt.terms.has_twins


def _line(attempt: CeremonyAttempt, names: DealerNames, step: CeremonyStep, dealer: int, standing: DealerStanding) -> str:
    line = names[attempt.peers[dealer]]
    if _is_escape(attempt, step):
        line += f" has {'left the ceremony' if standing.left else 'stopped'} {_KNOWN[step.kind]}, without posting"
    else:
        line += " has left the ceremony without posting" if standing.left else " has not posted"
    line += f" its {describe_post(step)}"
    if standing.trouble:
        line += f": {standing.trouble}"
    if awaited := [attempt.peers[other] for other in attempt.dealers if other in standing.waits_for]:
        line += f" (it last said that it waits for {listed(names, awaited)})"
    return line
