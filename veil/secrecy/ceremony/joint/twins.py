"""Takes one of three twin dealers through their ceremony: a single run, in which two machines compute every byte.

A dealer plays two of the run's three dealers (:mod:`veil.secrecy.ceremony.joint.pairs`), and uses a message of the third only if
both other machines have signed its digest. One of them is honest, so a single cheat can end the attempt, and never change it.
"""

from collections.abc import Mapping, Sequence

from veil.base import presence
from veil.model.wire.codec import sha256
from veil.model.wire.peers.joint_ceremony import CeremonyStep
from veil.secrecy.ceremony.approval import Draft, twin_draft
from veil.secrecy.ceremony.joint.attempt import digests_of
from veil.secrecy.ceremony.joint.bound import BoundDealer
from veil.secrecy.ceremony.joint.lockstep import DuePayload
from veil.secrecy.ceremony.joint.mathematics import RunPlayer
from veil.secrecy.ceremony.joint.pairs import PAIRS, Says, disputed, half_for_pair, pairs_of, twins_of
from veil.secrecy.ceremony.joint.steps import DONE, describe_post
from veil.secrecy.ceremony.joint.terms import listed
from veil.secrecy.fhe.joint.run import MessageInvalid

_RUN = 0
_PARTS = CeremonyStep(kind="digest")
_ANSWER = CeremonyStep(kind="answer")
_REOPEN = CeremonyStep(kind="reopen")


class _TwinsDiffer(Exception):
    """The two dealers of a pair have signed different things."""


class TwinDealer(BoundDealer):
    """Plays a dealer's two pairs. The pair that it lacks has this dealer's number."""

    async def deal(self) -> None:
        if not presence.exists(self.files.epoch):
            draft = await self._make_keys()
            if draft is None:
                with self.site.progress.step("a check has failed: all seeds opened, and the run played again"):
                    raise await self._inquest(_RUN)
            await self._sign(_RUN, draft)
        await self._lockstep.announce(DONE)

    async def _make_keys(self) -> Draft | None:
        """Returns the draft of the epoch, or None as soon as a check fails."""
        if self.transcript.own_statement(_REOPEN):
            return None  # the seed is public, so these keys are never signed
        seeds = self._attempt.players_seeds(self.transcript.me, self.secrets.seeds[_RUN])
        context = self._attempt.context(_RUN)
        try:
            with self.site.progress.step("the run played, each message by two dealers"):
                players = {pair: await self.mathematics.player(context, pair, seed) for pair, seed in seeds.items()}
                for turn in range(self.mathematics.turns):
                    await self._play(turn, players)
                parts = await self._parts(players)
            with self.site.progress.step("its keys tried on the known question"):
                return await self._try_keys(players, parts)
        except _TwinsDiffer, MessageInvalid:  # the latter takes two cheats
            return None

    async def _play(self, turn: int, players: Mapping[int, RunPlayer]) -> None:
        """Plays one turn. Only dealer X cannot compute the message from pair X to pair Y, so it gets that from dealer Y."""
        me = self.transcript.me
        step = CeremonyStep(kind="play", turn=turn)
        sent = {pair: player.send(turn) for pair, player in players.items()}
        says = tuple(digest for messages in sent.values() for digest in digests_of(messages, PAIRS))
        headers = await self._lockstep.offer(
            step, says, {pair: messages_by_pair[me] for pair, messages_by_pair in sent.items() if me in messages_by_pair}
        )
        digests = self._agreed(step, [header.says for header in headers])[me]
        due = {
            pair: DuePayload(size, digests[pair]) for pair in players if (size := self.mathematics.message_bytes(turn, me, pair))
        }
        sent[me] = await self._lockstep.collect(step, due)
        for pair, player in players.items():
            await player.receive(turn, {sender: sent[sender][pair] for sender in PAIRS if pair in sent[sender]})

    async def _parts(self, players: Mapping[int, RunPlayer]) -> list[bytes]:
        """Returns all pairs' parts, which include the members' boxes. Each dealer gets the one that it lacks from the next."""
        me = self.transcript.me
        before = (me - 1) % len(PAIRS)
        after = (me + 1) % len(PAIRS)
        parts = {pair: await player.part() for pair, player in players.items()}
        headers = await self._lockstep.offer(_PARTS, tuple(map(sha256, parts.values())), {before: parts[before]})
        (digest,) = self._agreed(_PARTS, [header.says for header in headers])[me]
        parts[me] = (await self._lockstep.collect(_PARTS, {after: DuePayload(self.mathematics.part_bytes, digest)}))[after]
        return [parts[pair] for pair in PAIRS]

    async def _try_keys(self, players: Mapping[int, RunPlayer], parts: list[bytes]) -> Draft | None:
        """Returns the draft, or None unless all dealers have the same and its keys give the known answer."""
        keys = await self.mathematics.keys(self._attempt.context(_RUN), parts)
        draft = twin_draft(keys.material, self.committee, keys.boxes)
        question = (draft.digest, sha256(keys.result))
        own = [await players[pair].partial(keys) for pair in pairs_of(self.transcript.me)]
        answers = await self._lockstep.announce(_ANSWER, *question, *own)
        if any(answer.says[:2] != question for answer in answers):
            return None
        partials = [partial for (partial,) in self._agreed(_ANSWER, [answer.says[2:] for answer in answers])]
        return draft if self.mathematics.is_right(keys, partials) else None

    def _agreed(self, step: CeremonyStep, statements: Sequence[Says]) -> list[Says]:
        """Returns what each pair says, given each dealer's statement. Raises _TwinsDiffer."""
        if pairs := disputed(statements):
            for pair in pairs:
                twins = listed(self.names, (self._attempt.peers[twin] for twin in twins_of(pair)))
                self.site.progress.note(f"the pair {twins} disagrees on its {describe_post(step)}")
            raise _TwinsDiffer
        return [half_for_pair(pair, twin := twins_of(pair)[0], statements[twin]) for pair in PAIRS]
