"""Takes one dealer through the steps of a ceremony with several runs, from the first to the signed epoch.

This is cut-and-choose against covert adversaries (Aumann and Lindell 2007): the dealers make keys several times, a pick that none
of them can foresee keeps one run, and all others are opened and played again. A finished run costs no time after a restart.
"""

from contextlib import suppress
from dataclasses import dataclass

from veil.base import presence
from veil.errors import DeadlineExceeded, Unavailable
from veil.model.wire.codec import sha256
from veil.model.wire.peers.joint_ceremony import CeremonyStep, StepKind
from veil.secrecy.ceremony.approval import Draft, joint_draft
from veil.secrecy.ceremony.joint.bound import BoundDealer
from veil.secrecy.ceremony.joint.failures import GIVE_UP, DealersMissing
from veil.secrecy.ceremony.joint.mathematics import RunPlayer
from veil.secrecy.ceremony.joint.posts import AttemptPosts
from veil.secrecy.ceremony.joint.steps import CHECKED, COIN, DONE, HASH, HEAD, HEAD_BYTES, OPEN
from veil.secrecy.fhe.joint.run import MessageInvalid


@dataclass(frozen=True, slots=True)
class RunPick:
    """Says which run stays, and which block helped to pick it."""

    kept: int
    block: int
    block_hash: bytes


class JointDealer(BoundDealer):
    """Plays one dealer in each of several runs."""

    async def deal(self) -> None:
        runs = self._attempt.terms.runs
        progress = self.site.progress
        for run in range(runs):
            with progress.step(f"run {run + 1} of {runs} played"):
                await self._commit_to_run(run)
        with progress.step("one run picked by a new block and the dealers' coins"):
            pick = await self._pick()
        progress.note(f"run {pick.kept + 1} is kept (block {pick.block})")
        await self._check_all_but(pick.kept)
        if not presence.exists(self.files.epoch):
            with progress.step("the kept run played again, and its keys tried on the known question"):
                draft = await self._make_keys(pick)
            if draft is None:
                with progress.step("the known answer is wrong: the kept run opened and checked"):
                    raise await self._inquest(pick.kept)
            await self._sign(pick.kept, draft)
        await self._lockstep.announce(DONE)

    async def _commit_to_run(self, run: int) -> None:
        """Plays a run up to the digest of this dealer's part. Of a finished run only the seed and the headers stay."""
        step = CeremonyStep(kind="digest", run=run)
        says = self.transcript.own_statement(step)
        if says is None:
            player = await self._play("play", run)
            says = (sha256(await player.part()),)
        await self._lockstep.announce(step, *says)
        await AttemptPosts(self.site, self._attempt).drop_run(run)

    async def _play(self, kind: StepKind, run: int) -> RunPlayer:
        me = self.transcript.me
        mathematics = self.mathematics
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
        head = self.transcript.own_statement(HEAD) or ((await self.site.blocks.head()).to_bytes(HEAD_BYTES),)
        highest = max(await self._lockstep.announce(HEAD, *head), key=lambda header: header.says)
        block = int.from_bytes(highest.says[0]) + 1
        (block_hash,) = self.transcript.own_statement(HASH) or (await self._hash_of(block, named_by=highest.dealer),)
        if others := [header for header in await self._lockstep.announce(HASH, block_hash) if header.says != (block_hash,)]:
            raise self._ended(
                f"{self._listed(others)} reported another hash of block {block} than this dealer's chain",
                others,
                hint="no run was picked. Compare the block with the other operators, and begin a new ceremony",
            )
        if self.transcript.own_statement(CHECKED) is None:  # this coin reveals the pick, so any stop from here on is on record
            self.files.save_stops(self._attempt.name, set(self._attempt.peers) - {self.site.identity.peer_id})
        return RunPick(self._attempt.pick_run(await self._lockstep.announce(COIN, self.secrets.coin)), block, block_hash)

    async def _hash_of(self, block: int, *, named_by: int) -> bytes:
        hashes: list[bytes] = []

        async def ask() -> None:
            with suppress(Unavailable):
                if block_hash := await self.site.blocks.confirmed_hash(block):
                    hashes.append(block_hash)

        await self._lockstep.watch(HEAD, ask, lambda: bool(hashes))
        if hashes:
            return hashes[0]
        head = await self.site.blocks.head()
        peer = self._attempt.peers[named_by]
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
        if self.transcript.own_statement(CeremonyStep(kind="reopen", run=pick.kept)):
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
