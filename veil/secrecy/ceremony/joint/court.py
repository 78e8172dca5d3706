"""Decides whether signed headers prove that a dealer cheated.

A verdict depends on the hellos and the accusation, and on nothing that the judge has seen or believes. So every honest dealer
comes to the same one, and a dealer accuses only after it has judged its own accusation. Each charge says why it cannot convict a
dealer that follows the protocol, even if all others made up the exhibits together.
"""

from collections import ChainMap
from collections.abc import AsyncGenerator, Iterable, Sequence
from contextlib import aclosing
from dataclasses import dataclass

from veil.errors import Untrusted
from veil.model.wire.codec import sha256
from veil.model.wire.dealers import decode_signed_epoch
from veil.model.wire.peers.joint_ceremony import CeremonyStep, Charge, DealerAccusation
from veil.model.wire.signed import Signed
from veil.secrecy.ceremony.approval import Draft, check_approval
from veil.secrecy.ceremony.joint.attempt import CeremonyAttempt, SignedHeader, digest_of_step, digests_of
from veil.secrecy.ceremony.joint.mathematics import RunMathematics, RunPlayer
from veil.secrecy.ceremony.joint.steps import COIN, OPEN, SIGN, describe_post, first_time_of, flaw_of
from veil.secrecy.fhe.joint.run import MessageInvalid


@dataclass(frozen=True, slots=True)
class Conviction:
    """Says that ``dealer`` has cheated. ``finding`` continues a sentence that begins with its name."""

    dealer: int
    finding: str


class CheatProven(Exception):
    """Ends a ceremony. ``accusation`` is this dealer's own or another's, and convinces every honest dealer.

    A false one convicts its signer.
    """

    def __init__(self, conviction: Conviction, accusation: DealerAccusation | Signed) -> None:
        super().__init__(conviction.finding)
        self.conviction = conviction
        self.accusation = accusation


@dataclass(frozen=True, slots=True)
class CeremonyCourt:
    """Judges the accusations of one attempt."""

    attempt: CeremonyAttempt
    mathematics: RunMathematics

    async def examine(self, charge: Charge, exhibits: Iterable[SignedHeader], attachment: bytes = b"") -> None:
        """Tries a charge of this dealer's own. Raises CheatProven if it holds."""
        headers = list(exhibits)
        if conviction := await self._try(charge, headers, attachment):
            signed = tuple(header.signed for header in headers)
            raise CheatProven(
                conviction, DealerAccusation(ceremony=self.attempt.name, charge=charge, exhibits=signed, attachment=attachment)
            )

    async def judge(self, accuser: int, accusation: DealerAccusation) -> Conviction | None:
        """Convicts the cheat that the accusation proves, or else the accuser.

        It returns None only for an unproven charge ``partial``. That needs an evaluation in floating point, in which honest
        machines may differ.
        """
        headers = [header for signed in accusation.exhibits if (header := self.attempt.read(signed))]
        conviction = await self._try(accusation.charge, headers, accusation.attachment)
        if conviction or accusation.charge == "partial":
            return conviction
        return Conviction(accuser, "signed an accusation that proves nothing")

    async def _try(self, charge: Charge, headers: Sequence[SignedHeader], attachment: bytes) -> Conviction | None:
        for header in headers:  # the other charges rely on the form
            if flaw := flaw_of(self.attempt, header):
                return Conviction(header.dealer, flaw)
        match charge, headers:
            case "two-headers", [first_header, second_header]:
                return _two_headers(first_header, second_header)
            case "changed", [first, second]:
                return _changed(first, second)
            case "withheld", [*_, opening]:
                return self._withheld(opening, headers)
            case "refused", [header] if not self.attempt.terms.has_twins:  # a twin's digests are not by receiver
                return self._refused(header, attachment)
            case "approval", [answer, approval]:
                return self._approval(answer, approval, attachment)
            case "deviation" | "partial", [first, *_]:
                return await self._replayed(first.step.run, headers, to_the_answer=charge == "partial")
        return None

    def _withheld(self, opening: SignedHeader, headers: Sequence[SignedHeader]) -> Conviction | None:
        """Convicts a dealer that withheld the seed of another run than the kept one.

        An honest dealer computes the pick from the very coins that its opening follows.
        """
        coins = self._whole(COIN, headers)
        if opening.step != OPEN or coins is None or opening.follows != digest_of_step(coins):
            return None
        withheld = opening.says.index(b"")
        kept = self.attempt.pick_run(coins)
        if withheld == kept:
            return None
        return Conviction(opening.dealer, f"withheld its seed of run {withheld + 1}, though run {kept + 1} is the one to keep")

    def _refused(self, header: SignedHeader, message: bytes) -> Conviction | None:
        """Convicts the sender of an invalid message.

        An honest dealer's message is valid whatever it has received, and validity depends on no secret.
        """
        step = header.step
        message_digest = sha256(message)
        if step.kind != "play" or step.turn >= self.mathematics.turns or message_digest not in header.says:
            return None
        try:
            self.mathematics.check_message(step.turn, header.dealer, header.says.index(message_digest), message)
        except MessageInvalid as error:
            return Conviction(header.dealer, f"sent {error.message}, among its {describe_post(step)}")
        return None

    def _approval(self, answer: SignedHeader, approval: SignedHeader, draft: bytes) -> Conviction | None:
        """Convicts a dealer whose signature is not of the draft that its answer names. An honest dealer signs that draft."""
        if (answer.step.kind, approval.step, answer.dealer) != ("answer", SIGN, approval.dealer):
            return None
        if sha256(draft) != answer.says[0]:
            return None
        try:
            signer = self.attempt.peers[approval.dealer]
            check_approval(self.attempt.cluster, Draft(decode_signed_epoch(draft), {}), signer, approval.says[0])
        except Untrusted:
            return Conviction(approval.dealer, "posted a signature that is not of the epoch which it had named")
        return None

    async def _replayed(self, run: int, headers: Sequence[SignedHeader], *, to_the_answer: bool) -> Conviction | None:
        """Replays a run from its opened seeds, and convicts the signer of the first header that differs.

        That header follows headers which all agree with the replay. So its signer received what the replay did, has the same
        seed, and would have signed the same.
        """
        seeds = self._seeds(run, headers)
        if seeds is None:
            return None
        seeds_by_player = ChainMap(*(self.attempt.players_seeds(dealer, seed) for dealer, seed in enumerate(seeds)))
        players = [
            await self.mathematics.player(self.attempt.context(run), number, seeds_by_player[number])
            for number in sorted(seeds_by_player)
        ]
        parts = list[bytes]()
        before = None
        async with aclosing(self._statements(run, players, parts if to_the_answer else None)) as statements:
            async for step, due in statements:
                signed = self._whole(step, headers)
                if signed is None or (before and any(header.follows != before for header in signed)):
                    return None
                for header in signed:
                    if header.says != tuple(value for number in self.attempt.players_of(header.dealer) for value in due[number]):
                        return Conviction(header.dealer, f"did not follow its seed in its {describe_post(step)}")
                before = digest_of_step(signed)
        return await self._partial(run, players, parts, headers) if to_the_answer else None

    async def _statements(
        self, run: int, players: Sequence[RunPlayer], parts: list[bytes] | None
    ) -> AsyncGenerator[tuple[CeremonyStep, list[tuple[bytes, ...]]]]:
        """Yields each step of a run with what each player has to say in it. Adds their parts to ``parts``, if that is given."""
        for turn in range(self.mathematics.turns):
            due = [digests_of(player.send(turn), self.attempt.dealers) for player in players]
            yield CeremonyStep(kind="play", run=run, turn=turn), due
            await _deliver(players, turn)
        due = []
        for player in players:
            part = await player.part()
            due.append((sha256(part),))
            if parts is not None:
                parts.append(part)
        yield CeremonyStep(kind="digest", run=run), due

    async def _partial(
        self, run: int, players: Sequence[RunPlayer], parts: list[bytes], headers: Sequence[SignedHeader]
    ) -> Conviction | None:
        """Convicts a dealer whose partial decryption is wrong.

        After a run without deviation, a partial is a function of the dealer's seed and of the result that it names.
        """
        answers = self._whole(CeremonyStep(kind="answer", run=run), headers)
        if answers is None:
            return None
        keys = await self.mathematics.keys(self.attempt.context(run), parts)
        due = [await player.partial(keys) for player in players]
        for answer in answers:
            _, result, *partials = answer.says
            if result == sha256(keys.result) and partials != [due[number] for number in self.attempt.players_of(answer.dealer)]:
                return Conviction(answer.dealer, f"did not follow its seed in its {describe_post(answer.step)}")
        return None

    def _seeds(self, run: int, headers: Sequence[SignedHeader]) -> list[bytes] | None:
        """Returns all dealers' seeds of a run. The check of their form has compared them with the commitments."""
        if reopened := self._whole(CeremonyStep(kind="reopen", run=run), headers):
            return [header.says[0] for header in reopened]
        opened = self._whole(OPEN, headers)
        if opened is None or run >= self.attempt.terms.runs or not all(header.says[run] for header in opened):
            return None
        return [header.says[run] for header in opened]

    def _whole(self, step: CeremonyStep, headers: Sequence[SignedHeader]) -> list[SignedHeader] | None:
        """Returns the step's headers, if there is exactly one of each dealer and they are in order."""
        step_headers = [header for header in headers if header.step == step]
        return step_headers if [header.dealer for header in step_headers] == list(self.attempt.dealers) else None


def _two_headers(first: SignedHeader, second: SignedHeader) -> Conviction | None:
    """Convicts a dealer that signed two headers for one step.

    An honest dealer stores its header before it posts it, and posts no other for that step.
    """
    if (first.dealer, first.step) != (second.dealer, second.step) or first.same_as(second):
        return None
    return Conviction(first.dealer, f"signed two different headers for its {describe_post(first.step)}")


def _changed(first: SignedHeader, second: SignedHeader) -> Conviction | None:
    """Convicts a dealer that repeated a step differently after the pick.

    An honest dealer compares the two itself, and stops instead of signing a difference.
    """
    if first_time_of(second.step) != first.step or first.dealer != second.dealer or first.says == second.says:
        return None
    return Conviction(first.dealer, f"changed its {describe_post(second.step)} after the pick")


async def _deliver(players: Sequence[RunPlayer], turn: int) -> None:
    """Gives each player its messages of a turn, and lets go of them as soon as it has read them."""
    inboxes: list[dict[int, bytes]] = [{} for _ in players]
    for sender, player in enumerate(players):
        for receiver in player.send(turn):
            inboxes[receiver][sender] = player.send(turn)[receiver]
    for player in players:
        await player.receive(turn, inboxes.pop(0))
