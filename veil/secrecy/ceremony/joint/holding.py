"""Holds a joint ceremony as one of its dealers: what ``veil key ceremony --dealer …`` calls."""

from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path

from veil import __version__
from veil.base.types import Epoch, PeerId, SystemRandom
from veil.errors import ConfigInvalid, LimitExceeded
from veil.model.wire.codec import digest, sha256
from veil.model.wire.dealers import TWIN_RUNS, allows_twins
from veil.model.wire.peers.joint_ceremony import CeremonyTerms
from veil.secrecy.ceremony.committee import PROBE_RESULTS, Committee, check_enough_agree
from veil.secrecy.ceremony.dealing import Dealt
from veil.secrecy.ceremony.epoch_files import load_epoch
from veil.secrecy.ceremony.joint.files import unfinished_epoch, unfinished_terms
from veil.secrecy.ceremony.joint.lifecycle import DealerTask, give_up, own_files, prepare, run_attempt
from veil.secrecy.ceremony.joint.limits import DEALERS_MAX, DEALERS_MIN, RUNS_DEFAULT, RUNS_MAX, RUNS_MIN
from veil.secrecy.ceremony.joint.mathematics import JointMathematics
from veil.secrecy.ceremony.joint.outcome import check_out
from veil.secrecy.ceremony.joint.ports import DealerSite
from veil.secrecy.ceremony.keyplan import KeyPlan
from veil.secrecy.ceremony.publication import blobs_of
from veil.secrecy.fhe.joint.epoch import decryptions_of
from veil.secrecy.fhe.keys.ceremony_plan import make_plan

__all__ = ["JointRequest", "give_up", "hold_jointly", "runs_of", "unfinished_epoch"]


@dataclass(frozen=True, slots=True, kw_only=True)
class JointRequest:
    """Holds what every dealer's operator asks for."""

    plan: KeyPlan
    committee: Committee
    epoch: Epoch
    dealers: Mapping[PeerId, str]
    """All dealers, this one included, with the names by which messages call them."""
    runs: int | None = None
    """None asks for twins where they are allowed, and else for RUNS_DEFAULT (:func:`runs_of`)."""
    all_read_twins: bool = True
    """False while a node of the cluster may be too old for an epoch of twins (:mod:`veil.model.wire.compatibility`)."""


def runs_of(request: JointRequest, directory: Path) -> int:
    """Returns how many runs the dealer in ``directory`` plays: TWIN_RUNS for twins.

    An unfinished ceremony stays what it is, whichever nodes have been updated or have joined since it began.
    """
    if request.runs is not None:
        return request.runs
    unfinished = unfinished_terms(directory)
    wants_twins = unfinished.has_twins if unfinished else request.all_read_twins
    return (
        TWIN_RUNS
        if wants_twins and allows_twins(request.dealers, request.committee.peers, request.plan.threshold)
        else RUNS_DEFAULT
    )


async def hold_jointly(request: JointRequest, site: DealerSite, *, out: Path) -> Dealt:
    """Makes an epoch together with the other dealers, and writes it to ``out``. The same call goes on where the last one stopped.

    Raises ConfigInvalid and LimitExceeded for what cannot be asked, Conflict while another call runs,
    the errors of :mod:`veil.secrecy.ceremony.joint.failures`, and Unavailable for a part of this machine.
    """
    _check(request, site)
    committee = request.committee
    dealers = len(request.dealers)
    plan = request.plan.for_committee(len(committee.peers))
    ceremony_plan = make_plan(request.epoch, len(committee.peers), plan.threshold, plan.circuits, plan.parameters)
    decryptions_of(ceremony_plan, dealers)
    check_enough_agree(committee, plan.threshold)
    sealing_keys = committee.sealing_keys(request.epoch)
    with own_files(site) as files:
        await prepare(site, files, request.dealers)
        check_out(files, out)
        mathematics = JointMathematics.of(ceremony_plan, plan.encoding, sealing_keys, dealers)
        terms = CeremonyTerms(
            version=__version__,
            epoch=request.epoch,
            dealers=tuple(sorted(request.dealers)),
            runs=runs_of(request, site.directory),
            mode=plan.mode,
            parameters=plan.parameters,
            threshold=plan.threshold,
            encoding=sha256(plan.encoding.to_json()),
            committee=committee.peers,
            sealing_keys=sealing_keys,
            determinism_class=PROBE_RESULTS[plan.parameters],
            circuits=tuple((circuit.name, sha256(mathematics.terms.layout.client)) for circuit in ceremony_plan.circuits),
        )
        task = DealerTask(terms=terms, committee=committee, names=request.dealers, mathematics=mathematics, out=out)
        epoch = await run_attempt(site, files, task, SystemRandom())
        _, store = load_epoch(out)
        size_bytes = sum(len(store.read(blob)) for blob in {*blobs_of(epoch), digest(epoch)})
    return Dealt(epoch, digest(epoch), committee.abstaining, size_bytes)


def _check(request: JointRequest, site: DealerSite) -> None:
    if not DEALERS_MIN <= len(request.dealers) <= DEALERS_MAX:
        raise LimitExceeded(
            f"a joint ceremony has DEALERS_MIN={DEALERS_MIN} to DEALERS_MAX={DEALERS_MAX} dealers, not {len(request.dealers)}",
            hint="give --dealer once for each, this node included",
        )
    if request.runs is not None and not RUNS_MIN <= request.runs <= RUNS_MAX:
        raise LimitExceeded(
            f"a joint ceremony has RUNS_MIN={RUNS_MIN} to RUNS_MAX={RUNS_MAX} runs, not {request.runs}",
            hint=f"leave out --runs: a cheat then goes unnoticed at most once in {RUNS_DEFAULT} times",
        )
    if site.identity.peer_id not in request.dealers:
        raise ConfigInvalid(
            f"this node is not one of the dealers {', '.join(request.dealers.values())}",
            hint="run the command on each dealer's machine, with that node's --dir",
        )
    if not request.plan.seals_marks:
        raise ConfigInvalid(
            "several dealers make only epochs that seal their marks",
            hint="leave out --open-marks, and `sealsMarks: false` in the plan",
        )
