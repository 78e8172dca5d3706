"""Keeps the signed headers of a ceremony, step by step. A header is on disk before anything is done with it."""

from veil.base.identity import Identity
from veil.model.wire.peers.joint_ceremony import CeremonyStep, StepHeader, StepRecord
from veil.model.wire.signed import Signed, sign
from veil.secrecy.ceremony.joint.attempt import CeremonyAttempt, SignedHeader, digest_of_step
from veil.secrecy.ceremony.joint.files import CeremonyFiles, damaged


class DealerTranscript:
    """Holds one dealer's view. It has its own header in every step, and all others in every step but the last."""

    def __init__(self, attempt: CeremonyAttempt, identity: Identity, files: CeremonyFiles) -> None:
        self.attempt = attempt
        self.me = attempt.peers.index(identity.peer_id)
        self._identity = identity
        self._files = files
        self._steps: dict[CeremonyStep, dict[int, SignedHeader]] = {}
        for record in files.steps():
            for header in map(attempt.read, record.headers):
                if header is None:
                    raise damaged(files.epoch.with_name(f"step-{len(self._steps)}"))
                self._steps.setdefault(header.step, {})[header.dealer] = header

    @property
    def last(self) -> CeremonyStep | None:
        return next(reversed(self._steps), None)

    def header(self, step: CeremonyStep, dealer: int) -> SignedHeader | None:
        return self._steps.get(step, {}).get(dealer)

    def own_statement(self, step: CeremonyStep) -> tuple[bytes, ...] | None:
        """Returns what this dealer has signed in a step, or None before it has."""
        own = self.header(step, self.me)
        return own.says if own else None

    def lacking(self, step: CeremonyStep) -> list[int]:
        """Returns the dealers whose header of a step is not here."""
        return [dealer for dealer in self.attempt.dealers if self.header(step, dealer) is None]

    def whole(self, step: CeremonyStep) -> list[SignedHeader]:
        """Returns all headers of a step that lacks none, in the dealers' order."""
        return [self._steps[step][dealer] for dealer in self.attempt.dealers]

    def of_run(self, run: int) -> list[SignedHeader]:
        """Returns all headers of a run as it was played before the pick."""
        steps = (step for step in self._steps if step.kind in ("play", "digest") and step.run == run)
        return [header for step in steps for header in self.whole(step)]

    def echo(self) -> tuple[Signed, ...]:
        """Returns the headers of the last two steps.

        No dealer is further behind, because each has signed the last step but one.
        """
        return tuple(header.signed for step_headers in list(self._steps.values())[-2:] for header in step_headers.values())

    def begin(self, step: CeremonyStep, says: tuple[bytes, ...]) -> None:
        """Signs this dealer's header of a new step."""
        assert step not in self._steps
        follows = digest_of_step(self.whole(self.last)) if self.last else self.attempt.name
        header = StepHeader(ceremony=self.attempt.name, step=step, follows=follows, says=says)
        own = SignedHeader(self.me, step, follows, says, sign(self._identity, self.attempt.cluster, header))
        self._files.save_step(len(self._steps), StepRecord(headers=(own.signed,)))
        self._steps[step] = {self.me: own}

    def add(self, header: SignedHeader) -> None:
        """Keeps another dealer's header of the last step."""
        step_headers = self._steps[header.step]
        assert header.step == self.last
        assert header.dealer not in step_headers
        assert header.follows == step_headers[self.me].follows
        self._files.save_step(
            len(self._steps) - 1, StepRecord(headers=tuple(stored.signed for stored in [*step_headers.values(), header]))
        )
        step_headers[header.dealer] = header
