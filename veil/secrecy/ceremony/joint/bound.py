"""Holds what both kinds of joint ceremony share: a dealer's state, and the two ways a kept run ends: signed or opened.

The steps are written once, as if nothing ever stopped. After a restart they are taken again from the start, and a header that the
transcript has is not signed again.
"""

from abc import ABC, abstractmethod
from dataclasses import dataclass
from functools import cached_property

from veil.model.wire.codec import encode
from veil.model.wire.peers.joint_ceremony import CeremonyStep, DealerSeeds
from veil.secrecy.ceremony.approval import Draft, approve, approved
from veil.secrecy.ceremony.committee import Committee
from veil.secrecy.ceremony.joint.attempt import CeremonyAttempt, SignedHeader
from veil.secrecy.ceremony.joint.court import CeremonyCourt
from veil.secrecy.ceremony.joint.failures import CeremonyEnded
from veil.secrecy.ceremony.joint.files import CeremonyFiles
from veil.secrecy.ceremony.joint.lockstep import Lockstep
from veil.secrecy.ceremony.joint.mathematics import RunMathematics
from veil.secrecy.ceremony.joint.outcome import stage
from veil.secrecy.ceremony.joint.ports import DealerSite
from veil.secrecy.ceremony.joint.steps import SIGN
from veil.secrecy.ceremony.joint.terms import DealerNames, listed
from veil.secrecy.ceremony.joint.transcript import DealerTranscript


@dataclass(frozen=True, kw_only=True, repr=False)
class BoundDealer(ABC):
    """Plays a dealer that is bound to an attempt."""

    site: DealerSite
    files: CeremonyFiles
    secrets: DealerSeeds
    transcript: DealerTranscript
    mathematics: RunMathematics
    committee: Committee
    names: DealerNames

    @abstractmethod
    async def deal(self) -> None:
        """Returns when every dealer has the signed epoch; this one's is in ``files.epoch``.

        Raises CheatProven, CeremonyEnded, DealersMissing, DealerLeft.
        """

    async def _inquest(self, kept: int) -> CeremonyEnded:
        """Opens the kept run, whose keys are thrown away. Raises CheatProven, or returns what is known without a proof."""
        assert self.transcript.own_statement(SIGN) is None, "the seed of keys that this dealer has signed is never opened"
        seeds = await self._lockstep.announce(CeremonyStep(kind="reopen", run=kept), self.secrets.seeds[kept])
        await self._court.examine("deviation", [*self.transcript.of_run(kept), *seeds])
        answers = self.transcript.whole(CeremonyStep(kind="answer", run=kept))  # twins stop earlier only for a deviation
        await self._court.examine("partial", [*self.transcript.of_run(kept), *seeds, *answers])
        if others := [answer for answer in answers if answer.says[:2] != answers[self.transcript.me].says[:2]]:
            return self._ended(
                f"{self._listed(others)} computed another epoch or another known answer from the same keys than this dealer",
                others,
                hint="the keys are thrown away. Compare what `veil key classes` prints there and here, and begin a new ceremony",
            )
        return self._ended(
            "all dealers followed their seeds, and still the keys gave a wrong answer",
            [],
            hint="the keys are thrown away. Begin a new ceremony; if it happens again, report a defect of Veil",
        )

    async def _sign(self, kept: int, draft: Draft) -> None:
        with self.site.progress.step("the epoch signed by all dealers"):
            approvals = await self._lockstep.announce(SIGN, approve(self.site.identity, self.site.cluster, draft))
            for pair in zip(self.transcript.whole(CeremonyStep(kind="answer", run=kept)), approvals, strict=True):
                await self._court.examine("approval", pair, encode(draft.epoch))
            stage(self.files, *approved(draft, [approval.says[0] for approval in approvals]))

    @property
    def _attempt(self) -> CeremonyAttempt:
        return self.transcript.attempt

    @cached_property
    def _court(self) -> CeremonyCourt:
        return CeremonyCourt(self._attempt, self.mathematics)

    @cached_property
    def _lockstep(self) -> Lockstep:
        return Lockstep(self.site, self.transcript, self._court, self.names)

    def _listed(self, headers: list[SignedHeader]) -> str:
        return listed(self.names, (self._attempt.peers[header.dealer] for header in headers))

    def _ended(self, message: str, headers: list[SignedHeader], *, hint: str) -> CeremonyEnded:
        return CeremonyEnded(message, (self._attempt.peers[header.dealer] for header in headers), hint=hint)
