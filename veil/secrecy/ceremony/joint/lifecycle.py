"""Begins, resumes and ends one dealer's attempt at a joint key ceremony (docs/internals/joint-ceremony.md).

A dealer draws secret *seeds*, and exchanges *hellos* with the other dealers. Once all have the same hellos, the dealer is *bound*
to the attempt and accepts no other terms. The dealers then make keys in several runs. A random *pick* keeps one run, and the
dealers open and check the others.

An attempt ends with an epoch, with evidence against a cheat, or because a dealer leaves. A bound dealer posts how it ended before
it deletes its seeds, so that the other dealers can read the reason.
"""

from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Literal

from veil.base import presence
from veil.base.types import Epoch, PeerId, Random
from veil.errors import ConfigInvalid, StorageUnavailable
from veil.model.wire.codec import digest
from veil.model.wire.nodes import KeyEpoch
from veil.model.wire.peers.joint_ceremony import AgreedHellos, CeremonyTerms, CheatEvidence, DealerSeeds
from veil.model.wire.signed import Signed, sign
from veil.secrecy.ceremony.committee import Committee
from veil.secrecy.ceremony.epoch_files import check_empty, load_epoch
from veil.secrecy.ceremony.joint.absence import advice, record_stop
from veil.secrecy.ceremony.joint.attempt import SEED_BYTES, CeremonyAttempt, hello_of
from veil.secrecy.ceremony.joint.court import CheatProven
from veil.secrecy.ceremony.joint.dealer import JointDealer
from veil.secrecy.ceremony.joint.failures import (
    GIVE_UP,
    CeremonyEnded,
    DealerCheated,
    DealerLeft,
    DealerRefused,
    DealersMissing,
    TermsDiffer,
)
from veil.secrecy.ceremony.joint.files import CeremonyFiles
from veil.secrecy.ceremony.joint.mathematics import RunMathematics
from veil.secrecy.ceremony.joint.meeting import HELLO, DealersMeeting, greet
from veil.secrecy.ceremony.joint.outcome import check_out, deliver
from veil.secrecy.ceremony.joint.ports import DealerSite
from veil.secrecy.ceremony.joint.posts import AttemptPosts, drop_payloads
from veil.secrecy.ceremony.joint.terms import DealerNames, differences, listed
from veil.secrecy.ceremony.joint.transcript import DealerTranscript
from veil.secrecy.ceremony.joint.twins import TwinDealer


@dataclass(frozen=True, slots=True, kw_only=True)
class DealerTask:
    """Holds the terms of one command's ceremony, its dealers and committee, and the folder for the new epoch."""

    terms: CeremonyTerms
    committee: Committee
    names: DealerNames
    mathematics: RunMathematics
    out: Path


@contextmanager
def own_files(site: DealerSite) -> Iterator[CeremonyFiles]:
    """Locks the dealer's files against other commands, and yields them. Raises Conflict, StorageUnavailable."""
    files = CeremonyFiles(site.directory)
    try:
        with files.locked():
            yield files
    except OSError as error:
        raise StorageUnavailable(
            f"{error.filename or site.directory}: {error.strerror or error}",
            hint="repair that, and run the same command again: it goes on where it stopped",
        ) from error


async def prepare(site: DealerSite, files: CeremonyFiles, names: DealerNames) -> None:
    """Cleans up after a command that was killed while it ended an attempt, and checks the record of each dealer in ``names``.

    Raises DealerCheated if there is evidence against one of them. Raises DealerRefused if one has stopped after the pick of an
    earlier attempt: a cheat can escape the checks that way, and a new attempt would give it a new chance.
    """
    transcript = _load_transcript(site, files)
    evidence_by_path = files.evidence()
    for evidence in evidence_by_path.values():
        if transcript and evidence.hellos == transcript.attempt.hellos:
            await _end_attempt(site, files, transcript, evidence.accusation)
    if files.seeds() is None:
        await drop_payloads(site.post)
    for path, evidence in evidence_by_path.items():
        if evidence.cheat in names:
            raise _cheat_error(evidence, path, names)
    unfinished = transcript.attempt.name if transcript else None
    stops = {dealer: paths for dealer in names if (paths := files.stops_of(dealer, besides=unfinished))}
    if stops:
        stopped = listed(names, stops)
        records = " ".join(str(path) for paths in stops.values() for path in paths)
        raise DealerRefused(
            f"an earlier ceremony with {stopped} ended after the pick, before the runs were checked: that is how a cheat escapes",
            stops,
            hint=f"hold the ceremony without {stopped}. If you accept that a cheat gets one more chance, delete {records}",
        )


async def run_attempt(site: DealerSite, files: CeremonyFiles, task: DealerTask, random: Random) -> KeyEpoch:
    """Begins or resumes the attempt, and returns the new epoch, whose files are then in ``task.out``.

    If this ceremony has already finished, its epoch is read from there. Raises the errors of
    :mod:`veil.secrecy.ceremony.joint.failures`.
    """
    check_out(files, task.out)
    if files.seeds() is None:
        if files.finished().startswith(digest(task.terms)) and presence.exists(task.out) and any(task.out.iterdir()):
            return load_epoch(task.out)[0]
        check_empty(task.out)
    secrets = _load_or_draw_seeds(files, task, random)
    transcript = _load_transcript(site, files) or await _meet(site, files, secrets, task.names)
    await greet(site, transcript.attempt)
    dealer_class = TwinDealer if task.terms.has_twins else JointDealer
    dealer = dealer_class(
        site=site,
        files=files,
        secrets=secrets,
        transcript=transcript,
        mathematics=task.mathematics,
        committee=task.committee,
        names=task.names,
    )
    try:
        await dealer.deal()
    except CheatProven as proven:
        raise await _convict(site, files, transcript, proven, task.names) from None
    except DealersMissing, DealerLeft:
        await record_stop(files, transcript, AttemptPosts(site, transcript.attempt))
        raise
    except CeremonyEnded:
        await _end_attempt(site, files, transcript, "left")
        raise
    with site.progress.step(f"everything written to {task.out}, and this dealer's seeds deleted"):
        epoch = deliver(files, task.out)
        files.save_finished(digest(task.terms) + digest(epoch))
        await _end_attempt(site, files, transcript, "working")
    return epoch


async def give_up(site: DealerSite) -> Epoch | None:
    """Ends the unfinished attempt, and returns its epoch's number, or None. Raises Conflict while a command runs."""
    with own_files(site) as files:
        secrets = files.seeds()
        transcript = _load_transcript(site, files)
        if transcript is None:
            if secrets is not None:
                await site.post.drop(HELLO)
            files.discard()
            await drop_payloads(site.post)
        else:
            attempt = transcript.attempt
            step = transcript.last
            stopped = await record_stop(files, transcript, AttemptPosts(site, attempt))
            if step and (missing := stopped or [attempt.peers[dealer] for dealer in transcript.lacking(step)]):
                site.progress.note(f"Tell the other operators. {advice(attempt, step, listed({}, missing))}")
            await _end_attempt(site, files, transcript, "left")
        return Epoch(secrets.terms.epoch) if secrets else None


def _load_or_draw_seeds(files: CeremonyFiles, task: DealerTask, random: Random) -> DealerSeeds:
    """Returns the seeds of the unfinished attempt, or new ones. Raises ConfigInvalid if the dealer is bound to other terms."""
    secrets = files.seeds()
    if secrets is not None and secrets.terms == task.terms:
        return secrets
    if secrets is not None and files.hellos():
        raise ConfigInvalid(
            f"this node is in the middle of a ceremony that has {differences(secrets.terms, task.terms, task.names)}",
            hint=f"finish it with the command that began it, or give it up with {GIVE_UP}",
        )
    files.discard()
    seeds = tuple(random.bytes(SEED_BYTES) for _ in range(task.terms.runs))
    files.save_seeds(secrets := DealerSeeds(terms=task.terms, seeds=seeds, coin=random.bytes(SEED_BYTES)))
    return secrets


def _load_transcript(site: DealerSite, files: CeremonyFiles) -> DealerTranscript | None:
    """Returns the transcript of the unfinished attempt; None if the dealer is not bound to one."""
    agreed = files.hellos()
    return DealerTranscript(CeremonyAttempt(site.cluster, agreed.hellos), site.identity, files) if agreed else None


async def _meet(site: DealerSite, files: CeremonyFiles, secrets: DealerSeeds, names: DealerNames) -> DealerTranscript:
    """Exchanges hellos until all dealers agree, and binds this dealer to the attempt. Raises TermsDiffer."""
    try:
        with site.progress.step(f"{len(names)} dealers agree on the terms"):
            attempt = await DealersMeeting(site, hello_of(site.identity.peer_id, secrets), names).attempt()
    except TermsDiffer:
        files.discard()  # the greeting stays for the others to read; the next command has a new hello, which none has answered
        raise
    files.save_hellos(AgreedHellos(hellos=attempt.hellos))
    return DealerTranscript(attempt, site.identity, files)


async def _convict(
    site: DealerSite, files: CeremonyFiles, transcript: DealerTranscript, proven: CheatProven, names: DealerNames
) -> DealerCheated:
    """Saves the evidence against a cheat, ends the attempt with the accusation, and returns the error to raise."""
    attempt = transcript.attempt
    accusation = proven.accusation
    signed = accusation if isinstance(accusation, Signed) else sign(site.identity, site.cluster, accusation)
    cheat = attempt.peers[proven.conviction.dealer]
    finding = proven.conviction.finding
    evidence = CheatEvidence(hellos=attempt.hellos, accusation=signed, cheat=cheat, finding=finding)
    path = files.save_evidence(f"epoch-{attempt.terms.epoch}-{attempt.name.hex()[:16]}", evidence)
    await _end_attempt(site, files, transcript, signed)
    return _cheat_error(evidence, path, names)


def _cheat_error(evidence: CheatEvidence, path: Path, names: DealerNames) -> DealerCheated:
    name = listed(names, [evidence.cheat])
    return DealerCheated(
        f"{name} cheated in the ceremony for epoch {evidence.hellos[0].terms.epoch}: it {evidence.finding}",
        [PeerId(evidence.cheat)],
        hint=f"hold the ceremony without {name}, and publish no epoch that comes of this one. "
        f"The evidence is in {path}; while it is there, this node refuses that dealer",
    )


async def _end_attempt(
    site: DealerSite, files: CeremonyFiles, transcript: DealerTranscript, outcome: Signed | Literal["working", "left"]
) -> None:
    """Posts the dealer's last notice, and deletes its seeds and payloads.

    ``outcome`` is a signed accusation, "left" if the attempt ends without an epoch, or "working" after a success.
    """
    posts = AttemptPosts(site, transcript.attempt)
    if isinstance(outcome, Signed):
        files.save_stops(transcript.attempt.name, ())  # the evidence names the cheat
        await posts.put_accusation(outcome)
    waits_for = transcript.lacking(transcript.last) if transcript.last else []
    await posts.put_notice(transcript, waits_for=waits_for, state="accusing" if isinstance(outcome, Signed) else outcome)
    await greet(site, transcript.attempt, over=True)
    files.discard()
    await drop_payloads(site.post)
