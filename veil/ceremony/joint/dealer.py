"""Takes one dealer through the steps of a ceremony, from the first run to the signed epoch.

This is cut-and-choose against covert adversaries (Aumann and Lindell 2007): the dealers make keys several times, a pick that none
of them can foresee keeps one run, and all others are opened and played again. The steps are written once, as if nothing ever
stopped. After a restart they are taken again from the start: what the transcript has is not said anew, and costs no time.
"""

from contextlib import suppress
from dataclasses import dataclass
from functools import cached_property

from veil.ceremony.approval import Draft, approve, approved, joint_draft
from veil.ceremony.committee import Committee
from veil.ceremony.joint.attempt import CeremonyAttempt, SignedHeader
from veil.ceremony.joint.court import CeremonyCourt
from veil.ceremony.joint.failures import GIVE_UP, CeremonyEnded, DealersMissing
from veil.ceremony.joint.files import CeremonyFiles
from veil.ceremony.joint.lockstep import Lockstep
from veil.ceremony.joint.mathematics import RunMathematics, RunPlayer
from veil.ceremony.joint.outcome import stage
from veil.ceremony.joint.ports import DealerSite
from veil.ceremony.joint.posts import AttemptPosts
from veil.ceremony.joint.steps import CHECKED, COIN, DONE, HASH, HEAD, HEAD_BYTES, OPEN, SIGN
from veil.ceremony.joint.terms import DealerNames, listed
from veil.ceremony.joint.transcript import DealerTranscript
from veil.errors import DeadlineExceeded, Unavailable
from veil.fhe.joint.run import MessageInvalid
from veil.wire.codec import encode, sha256
from veil.wire.peers.joint_ceremony import CeremonyStep, DealerSeeds, StepKind


@dataclass(frozen=True, slots=True)
class RunPick:
    """Says which run stays, and which block helped to pick it."""

    kept: int
    block: int
    block_hash: bytes


@dataclass(frozen=True, kw_only=True, repr=False)
class JointDealer:
    """Plays a dealer that is bound to an attempt."""

    site: DealerSite
    files: CeremonyFiles
    secrets: DealerSeeds
    transcript: DealerTranscript
    mathematics: RunMathematics
    committee: Committee
    names: DealerNames

    async def deal(self) -> None:
        """Returns when every dealer has the signed epoch; this one's is in ``files.epoch``.

        Raises CheatProven, CeremonyEnded, DealersMissing, DealerLeft.
        """
        runs, progress = self._attempt.terms.runs, self.site.progress
        for run in range(runs):
            with progress.step(f"run {run + 1} of {runs} played"):
                await self._commit_to_run(run)
        with progress.step("one run picked by a new block and the dealers' coins"):
            pick = await self._pick()
        progress.note(f"run {pick.kept + 1} is kept (block {pick.block})")
        await self._check_all_but(pick.kept)
        if not self.files.epoch.exists():
            with progress.step("the kept run played again, and its keys tried on the known question"):
                draft = await self._make_keys(pick)
            if draft is None:
                with progress.step("the known answer is wrong: the kept run opened and checked"):
                    raise await self._inquest(pick.kept)
            with progress.step("the epoch signed by all dealers"):
                await self._sign(pick.kept, draft)
        await self._lockstep.announce(DONE)

    async def _commit_to_run(self, run: int) -> None:
        """Plays a run up to the digest of this dealer's part. Of a finished run only the seed and the headers stay."""
        step = CeremonyStep(kind="digest", run=run)
        says = self.transcript.said(step)
        if says is None:
            player = await self._play("play", run)
            says = (sha256(await player.part()),)
        await self._lockstep.announce(step, *says)
        await AttemptPosts(self.site, self._attempt).drop_run(run)

    async def _play(self, kind: StepKind, run: int) -> RunPlayer:
        me, mathematics = self.transcript.me, self.mathematics
        player = await mathematics.player(self._attempt.context(run), me, self.secrets.seeds[run])
        for turn in range(mathematics.turns):
            step = CeremonyStep(kind=kind, run=run, turn=turn)
            sizes = {sender: size for sender in self._attempt.dealers if (size := mathematics.message_bytes(turn, sender, me))}
            inbox = await self._lockstep.trade(step, player.send(turn), sizes)
            try:
                await player.receive(turn, inbox)
            except MessageInvalid as error:
                await self._court.examine("refused", [self.transcript.whole(step)[error.dealer]], inbox[error.dealer])
                raise
            del inbox
        return player

    async def _pick(self) -> RunPick:
        """Names a block that does not exist yet, agrees on its hash, and only then opens the coins.

        The chain is read once for each of the two. After that the pick is a function of the transcript, whatever the chain does.
        """
        head = self.transcript.said(HEAD) or ((await self.site.blocks.head()).to_bytes(HEAD_BYTES),)
        highest = max(await self._lockstep.announce(HEAD, *head), key=lambda header: header.says)
        block = int.from_bytes(highest.says[0]) + 1
        (block_hash,) = self.transcript.said(HASH) or (await self._hash_of(block, named_by=highest.dealer),)
        if others := [header for header in await self._lockstep.announce(HASH, block_hash) if header.says != (block_hash,)]:
            raise self._ended(
                f"{self._listed(others)} reported another hash of block {block} than this dealer's chain",
                others,
                hint="no run was picked. Compare the block with the other operators, and begin a new ceremony",
            )
        if self.transcript.said(CHECKED) is None:  # this coin tells the pick; however the attempt ends, that is on record
            self.files.save_stops(self._attempt.name, set(self._attempt.peers) - {self.site.identity.peer_id})
        return RunPick(self._attempt.kept(await self._lockstep.announce(COIN, self.secrets.coin)), block, block_hash)

    async def _hash_of(self, block: int, *, named_by: int) -> bytes:
        found: list[bytes] = []

        async def ask() -> None:
            with suppress(Unavailable):
                if block_hash := await self.site.blocks.confirmed_hash(block):
                    found.append(block_hash)

        await self._lockstep.watch(HEAD, ask, lambda: bool(found))
        if found:
            return found[0]
        head, peer = await self.site.blocks.head(), self._attempt.peers[named_by]
        hint = "nothing is lost: the same command goes on when the chain has confirmed the block"
        if head >= block - 1:
            raise DeadlineExceeded(f"the chain has not confirmed block {block}; its newest is {head}", hint=hint)
        raise DealersMissing(
            f"{self.names[peer]} reported block {block - 1} as the newest, and this dealer's chain has only come to {head}",
            [peer],
            hint=f"{hint}. If it never will, give up with {GIVE_UP}",
        )

    async def _check_all_but(self, kept: int) -> None:
        """Opens the other runs, and plays each again. The checks wait for no other dealer, so a cheat cannot stop them."""
        seeds = (b"" if run == kept else seed for run, seed in enumerate(self.secrets.seeds))
        with self.site.progress.step("the seeds of all other runs opened"):
            openings = await self._lockstep.announce(OPEN, *seeds)
        runs = [run for run in range(self._attempt.terms.runs) if run != kept]
        for checked in range(self.files.checked(), len(runs)):
            await self._lockstep.show(checked=checked)
            with self.site.progress.step(f"run {runs[checked] + 1} checked ({checked + 1} of {len(runs)})"):
                await self._court.examine("deviation", [*self.transcript.of_run(runs[checked]), *openings])
            self.files.save_checked(checked + 1)
        self.files.save_stops(self._attempt.name, ())
        with self.site.progress.step("all dealers have checked the opened runs"):
            await self._lockstep.announce(CHECKED)

    async def _make_keys(self, pick: RunPick) -> Draft | None:
        """Returns the draft of the epoch, or None unless all dealers have the same and its keys give the known answer."""
        if self.transcript.said(CeremonyStep(kind="reopen", run=pick.kept)):
            return None  # the seed is public, so these keys are never signed
        player = await self._play("again", pick.kept)
        parts = await self._lockstep.spread(CeremonyStep(kind="part", run=pick.kept), await player.part())
        keys = await self.mathematics.keys(self._attempt.context(pick.kept), parts)
        terms = self._attempt.terms
        draft = joint_draft(
            keys.material,
            self.committee,
            keys.boxes,
            mode=terms.mode,
            dealers=self._attempt.peers,
            runs=terms.runs,
            kept=pick.kept,
            block=pick.block,
            block_hash=pick.block_hash,
        )
        question = (draft.digest, sha256(keys.result))
        answers = await self._lockstep.announce(CeremonyStep(kind="answer", run=pick.kept), *question, await player.partial(keys))
        agreed = all(answer.says[:2] == question for answer in answers)
        return draft if agreed and self.mathematics.is_right(keys, [answer.says[2] for answer in answers]) else None

    async def _inquest(self, kept: int) -> CeremonyEnded:
        """Opens the kept run, whose keys are thrown away. Raises CheatProven, or returns what is known without a proof."""
        assert self.transcript.said(SIGN) is None, "the seed of keys that this dealer has signed is never opened"
        seeds = await self._lockstep.announce(CeremonyStep(kind="reopen", run=kept), self.secrets.seeds[kept])
        answers = self.transcript.whole(CeremonyStep(kind="answer", run=kept))
        await self._court.examine("deviation", [*self.transcript.of_run(kept), *seeds])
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
