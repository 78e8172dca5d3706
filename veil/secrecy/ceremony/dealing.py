"""Runs a whole key ceremony, from its plan to the files that are to be published."""

from contextlib import AbstractContextManager
from dataclasses import dataclass
from pathlib import Path
from typing import Protocol

from veil.base.types import Digest, Epoch, PeerId
from veil.errors import ConfigInvalid
from veil.model.store.projection import Projection
from veil.model.wire.codec import digest
from veil.model.wire.nodes import KeyEpoch
from veil.secrecy.ceremony.committee import Committee, check_enough_agree
from veil.secrecy.ceremony.epoch_files import check_empty, save_epoch
from veil.secrecy.ceremony.keyplan import KeyPlan
from veil.secrecy.ceremony.publication import publication
from veil.secrecy.fhe.keys.ceremony import hold_ceremony


class Progress(Protocol):
    """Shows the operator which step is under way (:class:`veil.cli.dev_cluster.steps.Steps`)."""

    def step(self, text: str) -> AbstractContextManager[None]: ...


@dataclass(frozen=True, slots=True)
class Dealt:
    """Describes the epoch that a ceremony has made."""

    epoch: KeyEpoch
    digest: Digest
    abstaining: tuple[PeerId, ...]
    """Members that can decrypt nothing until they are updated (:attr:`Committee.abstaining`)."""
    size_bytes: int
    without_key: tuple[PeerId, ...] = ()
    """Members whose share is sealed to their identity key, because their entry has no one-time key for the epoch."""


def next_number(projection: Projection, wanted: int | None) -> Epoch:
    """Returns ``wanted``, or else the registry's last epoch plus one. Raises ConfigInvalid unless it is above the last."""
    last = max((row.epoch for row in projection.epochs()), default=0)
    if wanted is not None and wanted <= last:
        raise ConfigInvalid(
            f"epoch {wanted} is not higher than the registry's last, {last}", hint="leave out --epoch for the next one"
        )
    return Epoch(wanted if wanted is not None else last + 1)


async def hold(plan: KeyPlan, committee: Committee, number: Epoch, *, directory: Path, progress: Progress) -> Dealt:
    """Checks the committee, deals and seals the shares, and writes the epoch. Nothing is written unless all of that worked.

    Raises ConfigInvalid for an impossible plan or committee, FheUnavailable, DeadlineExceeded.
    """
    plan = plan.for_committee(len(committee.peers))
    check_empty(directory)
    check_enough_agree(committee, plan.threshold)
    with progress.step(f"epoch {number}: keys generated, shares dealt, the secret destroyed"):
        result = await hold_ceremony(
            number,
            committee.peers,
            threshold=plan.threshold,
            circuits=plan.circuits,
            parameters=plan.parameters,
            encoding=plan.encoding,
            one_time_keys=committee.one_time_keys(number),
        )
    with progress.step(f"shares sealed to {len(committee.peers)} members, everything written to {directory}"):
        epoch, blobs = publication(result, committee.peers, mode=plan.mode)
        save_epoch(directory, epoch, blobs)
    return Dealt(epoch, digest(epoch), committee.abstaining, sum(map(len, blobs.values())), committee.without_key(number))
