"""A member records its ceremonies on disk, and bounds how many it begins without its operator.

One member's word is enough for a ceremony, since no other can see that a share is lost. So is a departure, which an administrator
can cause. A ceremony is therefore *unusual* unless it is the first for *worn* keys, at least REST_S after the last ceremony. Keys
are worn once half of their decisions are known to be used. The first ceremony after a founded cluster's organisations have
changed is not counted: a majority admits each, and each leaves once.
"""

from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from msgspec.structs import replace

from veil.base import presence
from veil.base.durable import replace_file
from veil.base.types import Clock
from veil.errors import StorageUnavailable, WireInvalid
from veil.model.wire.codec import decode, encode
from veil.model.wire.dealers import TWIN_RUNS
from veil.model.wire.peers.key_renewal import BegunRenewal, RenewalPlan, RenewalRecord, StandingConsent
from veil.model.wire.policy import DAY_S

FOLDER = "renewal"

UNUSUAL_MAX = 3
"""How many unusual ceremonies in a row a member begins."""

REST_S = DAY_S


class RenewalGrounds(NamedTuple):
    """Holds what decides whether a ceremony is unusual."""

    is_worn: bool
    organisations: tuple[int, ...]
    """The number with which each voting organisation joined; empty unless the committee follows the organisations."""


class RenewalLedger:
    """Keeps the record of the node in ``directory``. Methods raise OSError, and StorageUnavailable for a damaged record."""

    def __init__(self, directory: Path, clock: Clock) -> None:
        self.out = directory / FOLDER / "epoch"
        """Where a dealer leaves the new epoch, for `veil key publish`."""
        self._path = directory / FOLDER / "record"
        self._clock = clock
        self._record = RenewalRecord()

    @property
    def begun(self) -> BegunRenewal | None:
        return self._record.begun

    def follow(self, consent: StandingConsent) -> bool:
        """Reads the record. True if the consent is new: then the counts begin again, and a stopped ceremony is forgotten."""
        try:
            self._record = decode(self._path.read_bytes(), RenewalRecord) if presence.exists(self._path) else RenewalRecord()
        except WireInvalid as error:
            raise StorageUnavailable(f"{self._path} is damaged", hint="remove it") from error
        if self._record.nonce == consent.nonce:
            return False
        begun = replace(self.begun, starts=0) if self.begun and not self.begun.stopped else None
        self._save(RenewalRecord(nonce=consent.nonce, begun=begun, unfinished=self._record.unfinished if begun else ()))
        return True

    def allows(self, plan: RenewalPlan, grounds: RenewalGrounds) -> bool:
        """True if the member may begin the ceremony."""
        return self._unusual_with(plan, grounds) <= UNUSUAL_MAX

    def begin(self, begun: BegunRenewal, grounds: RenewalGrounds) -> None:
        unusual = self._unusual_with(begun.plan, grounds)
        now = int(self._clock.now_s())
        counted = replace(self._record, unusual=unusual, organisations=grounds.organisations)
        self._save(replace(counted, followed=begun.plan.follows, begun_at=now, begun=begun))

    def update(self, begun: BegunRenewal | None) -> None:
        self._save(replace(self._record, begun=begun, unfinished=() if begun and begun.made else self._record.unfinished))

    def forget_begun(self) -> None:
        """Forgets a ceremony that is under way, and keeps the counts and a ceremony that was stopped."""
        with suppress(FileNotFoundError, WireInvalid):
            record = decode(self._path.read_bytes(), RenewalRecord)
            if record.begun and not record.begun.stopped:
                self._save(replace(record, begun=None))

    def unfinished(self, plan: RenewalPlan) -> tuple[RenewalPlan, ...]:
        """Returns the ceremonies under the same active epoch in which a cheat may have had its chance."""
        return tuple(earlier for earlier in self._record.unfinished if earlier.follows == plan.follows)

    def note_report(self, plan: RenewalPlan) -> None:
        """Counts a ceremony of several dealers, unless they are twins, as unfinished from this member's report on.

        The dealers can begin then, and a cheat can hide from this member that they do.
        """
        earlier = self.unfinished(plan)
        if plan.runs != TWIN_RUNS and len(plan.dealers) > 1 and all(other.dealers != plan.dealers for other in earlier):
            self._save(replace(self._record, unfinished=(*earlier, plan)))

    def _unusual_with(self, plan: RenewalPlan, grounds: RenewalGrounds) -> int:
        last = self._record
        is_usual = grounds.is_worn and plan.follows != last.followed and self._clock.now_s() >= last.begun_at + REST_S
        return 0 if is_usual else last.unusual + (grounds.organisations == last.organisations)

    def _save(self, record: RenewalRecord) -> None:
        replace_file(self._path, encode(record))
        self._record = record
