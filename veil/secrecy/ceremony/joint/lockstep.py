"""Takes the dealers through one step at a time, so that all honest ones have the same transcript or a proof of who split them.

A dealer signs one header a step. It accepts another dealer's header only if that follows the same headers as its own. Each notice
echoes the headers of the last two steps, which has two effects: a dealer that signs two headers for one step is found out, and a
header that one honest dealer has reaches all. Payloads come from their sender alone, and count only with the signed digest.
"""

from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass, field
from functools import partial

from veil.errors import InternalError, LimitExceeded, Unavailable, Untrusted, VeilError
from veil.model.wire.codec import sha256
from veil.model.wire.peers.joint_ceremony import CeremonyStep, DealerAccusation
from veil.model.wire.signed import Signed
from veil.secrecy.ceremony.joint.absence import DealerStanding, absence
from veil.secrecy.ceremony.joint.attempt import SignedHeader, digests_of
from veil.secrecy.ceremony.joint.court import CeremonyCourt, CheatProven
from veil.secrecy.ceremony.joint.failures import GIVE_UP
from veil.secrecy.ceremony.joint.limits import QUIET_S
from veil.secrecy.ceremony.joint.meeting import UNREACHABLE, greeting_of
from veil.secrecy.ceremony.joint.polling import polling
from veil.secrecy.ceremony.joint.ports import DealerSite
from veil.secrecy.ceremony.joint.posts import AttemptPosts
from veil.secrecy.ceremony.joint.steps import CHECKED, COIN, OPEN, describe_post, first_time_of
from veil.secrecy.ceremony.joint.terms import DealerNames, listed
from veil.secrecy.ceremony.joint.transcript import DealerTranscript


@dataclass(frozen=True, slots=True)
class DuePayload:
    """Describes a payload whose sender has signed ``digest``."""

    size_bytes: int
    digest: bytes


@dataclass(slots=True)
class _AwaitedPosts:
    """Holds what a dealer waits for in a step: all headers, and a payload of so many bytes from some senders."""

    step: CeremonyStep
    sizes: Mapping[int, int] = field(default_factory=dict)
    receiver: int | None = None
    """This dealer, or None where all get the same payload."""
    digests: Mapping[int, bytes] = field(default_factory=dict)
    """The payloads' digests by sender. For a sender that is missing here, its header has the digest at the receiver's index."""
    payloads: dict[int, bytes] = field(default_factory=dict)


class Lockstep:
    """Runs the steps. Each returns when all dealers have done their part. It raises CheatProven, DealersMissing or DealerLeft.

    A step that the transcript already has is taken again with the same header.
    """

    def __init__(self, site: DealerSite, transcript: DealerTranscript, court: CeremonyCourt, names: DealerNames) -> None:
        self._site = site
        self._transcript = transcript
        self._court = court
        self._names = names
        self._attempt = transcript.attempt
        self._posts = AttemptPosts(site, transcript.attempt)
        self._others = {dealer: DealerStanding() for dealer in self._attempt.dealers if dealer != transcript.me}
        self._accusations: dict[int, tuple[int, DealerAccusation, Signed]] = {}
        self._noted: set[str] = set()

    async def announce(self, step: CeremonyStep, *says: bytes) -> list[SignedHeader]:
        """Takes a step without payloads, and returns all headers."""
        self._sign(step, says)
        await self._gather(_AwaitedPosts(step))
        return self._transcript.whole(step)

    async def trade(self, step: CeremonyStep, messages: Mapping[int, bytes], sizes: Mapping[int, int]) -> dict[int, bytes]:
        """Posts messages by receiver, and returns those for this dealer by sender, which have ``sizes``."""
        self._sign(step, digests_of(messages, self._attempt.dealers))
        for receiver, message in messages.items():
            await self._posts.put_payload(step, receiver, message)
        return await self._gather(_AwaitedPosts(step, sizes, self._transcript.me))

    async def spread(self, step: CeremonyStep, payload: bytes) -> list[bytes]:
        """Posts one payload for all, and returns every dealer's, which have one size."""
        self._sign(step, (sha256(payload),))
        await self._posts.put_payload(step, None, payload)
        payloads = await self._gather(_AwaitedPosts(step, dict.fromkeys(self._others, len(payload))))
        return [payloads.get(dealer, payload) for dealer in self._attempt.dealers]

    async def offer(self, step: CeremonyStep, says: tuple[bytes, ...], messages: Mapping[int, bytes]) -> list[SignedHeader]:
        """Posts messages by receiver, and returns all headers. The caller compares them before it calls :meth:`collect`."""
        self._sign(step, says)
        for receiver, message in messages.items():
            await self._posts.put_payload(step, receiver, message)
        return await self.announce(step, *says)

    async def collect(self, step: CeremonyStep, due: Mapping[int, DuePayload]) -> dict[int, bytes]:
        """Returns the messages that the senders in ``due`` offer this dealer."""
        sizes = {sender: payload.size_bytes for sender, payload in due.items()}
        return await self._gather(
            _AwaitedPosts(step, sizes, self._transcript.me, {sender: payload.digest for sender, payload in due.items()})
        )

    async def watch(self, step: CeremonyStep, ask: Callable[[], Awaitable[None]], found: Callable[[], bool]) -> None:
        """Repeats ``ask`` after ``step`` until it has ``found`` something or the time is over, and listens to the others."""
        async with polling([ask, *(partial(self._ask, dealer, _AwaitedPosts(step)) for dealer in self._others)]) as polls:
            while not found() and polls.waited_s < self._site.patience_s:
                await polls.news()
                await self._judge_accusations()

    async def show(self, *, checked: int) -> None:
        """Shows the others that this dealer makes progress with its checks, so that they keep waiting."""
        await self._posts.put_notice(self._transcript, checked=checked)

    def _sign(self, step: CeremonyStep, says: tuple[bytes, ...]) -> None:
        """Signs the header once. Two answers from one seed could reveal it, and would convict this dealer."""
        signed_before = self._transcript.own_statement(step)
        before = signed_before if signed_before is not None else self._transcript.own_statement(first_time_of(step) or step)
        if before not in (None, says):
            raise InternalError(
                f"this dealer now computes other bytes for its {describe_post(step)} than it has signed, and does not send them",
                hint=f"undo what has changed on this machine since the ceremony began, or give up with {GIVE_UP}",
            )
        if signed_before is None:
            self._transcript.begin(step, says)

    async def _gather(self, wanted: _AwaitedPosts) -> dict[int, bytes]:
        """Returns the payloads, once they and all headers are here. The notice follows every change meanwhile."""
        if not self._missing(wanted):
            return {}
        posted_state = None
        checked = 0
        since_s = 0.0
        async with polling(partial(self._ask, dealer, wanted) for dealer in self._others) as polls:
            while True:
                await self._judge_accusations()
                polls.check()
                missing = self._missing(wanted)
                if (state := (self._transcript.echo(), list(missing))) != posted_state:
                    await self._posts.put_notice(self._transcript, waits_for=list(missing))
                    posted_state = state
                    continue
                if not missing:
                    break
                if wanted.step == CHECKED and (progress := sum(other.checked for other in self._others.values())) > checked:
                    checked = progress
                    since_s = polls.waited_s
                if left := {dealer: standing for dealer, standing in missing.items() if standing.left}:
                    raise absence(self._attempt, self._names, wanted.step, left, me=self._transcript.me)
                if polls.waited_s - since_s >= self._site.patience_s:
                    raise absence(self._attempt, self._names, wanted.step, missing, me=self._transcript.me)
                if polls.waited_s >= QUIET_S:
                    missing_names = listed(self._names, (self._attempt.peers[dealer] for dealer in missing))
                    self._note(f"waiting for {missing_names}: {describe_post(wanted.step)}")
                await polls.news()
        return {sender: wanted.payloads.pop(sender) for sender in wanted.sizes}

    def _missing(self, wanted: _AwaitedPosts) -> dict[int, DealerStanding]:
        lacking = {*self._transcript.lacking(wanted.step), *(wanted.sizes.keys() - wanted.payloads.keys())}
        return {dealer: self._others[dealer] for dealer in sorted(lacking)}

    async def _ask(self, dealer: int, wanted: _AwaitedPosts) -> None:
        """Asks one dealer once. A bad post proves nothing to a third party, so it counts as no post."""
        standing = self._others[dealer]
        name = self._names[self._attempt.peers[dealer]]
        notice_error = await _failure(self._read_notice(dealer, standing))
        error = await _failure(self._fetch_payload(dealer, wanted)) or notice_error
        standing.trouble = _trouble(error) if error else ""
        if error and not isinstance(error, Unavailable):
            self._note(f"{name}: {standing.trouble}")
        if standing.left:
            self._note(f"{name} has left the ceremony")

    async def _read_notice(self, dealer: int, standing: DealerStanding) -> None:
        notice = await self._posts.notice(dealer)
        if notice is None:
            greeting = await greeting_of(self._site, self._attempt.peers[dealer])
            standing.left = greeting is not None and greeting.hello != self._attempt.hellos[dealer]
            return
        headers = [header for signed in notice.headers if (header := self._attempt.read(signed))]
        astray = [header for header in headers if not await self._admit(header)]
        standing.waits_for = notice.waits_for
        standing.left = notice.state == "left"
        standing.checked = max(standing.checked, notice.checked)
        if notice.state == "accusing" and not standing.heard:
            self._accusations[dealer] = await self._posts.accusation(dealer)
            standing.heard = True
        if astray or len(headers) < len(notice.headers):
            raise _UnusablePost("a header that does not belong to this ceremony's transcript")

    async def _admit(self, header: SignedHeader) -> bool:
        """Keeps a header that is due, after the checks that need no seed. False if it follows another transcript.

        These checks never suspend, so no other poll comes between them and the keeping.
        """
        transcript = self._transcript
        step = header.step
        if stored := transcript.header(step, header.dealer):
            await self._court.examine("two-headers", [stored, header])
            return True
        await self._court.examine("malformed", [header])
        own = transcript.header(step, transcript.me)
        if own is None:  # its signer is a step ahead
            return True
        if header.follows != own.follows:
            return False
        if first_time := first_time_of(step):
            await self._court.examine("changed", [transcript.whole(first_time)[header.dealer], header])
        if step == OPEN:
            await self._court.examine("withheld", [*transcript.whole(COIN), header])
        transcript.add(header)
        return True

    async def _fetch_payload(self, dealer: int, wanted: _AwaitedPosts) -> None:
        header = self._transcript.header(wanted.step, dealer)
        if header is None or dealer not in wanted.sizes or dealer in wanted.payloads:
            return
        payload = await self._posts.payload(dealer, wanted.step, wanted.receiver, wanted.sizes[dealer])
        if payload is None:
            return
        digest = wanted.digests.get(dealer) or header.says[wanted.receiver or 0]
        if len(payload) != wanted.sizes[dealer] or sha256(payload) != digest:
            raise _UnusablePost("a message of another size than is due, or with another digest than it has signed")
        wanted.payloads[dealer] = payload

    async def _judge_accusations(self) -> None:
        while self._accusations:
            _, (accuser, accusation, signed) = self._accusations.popitem()
            if conviction := await self._court.judge(accuser, accusation):
                raise CheatProven(conviction, signed)

    def _note(self, text: str) -> None:
        if text not in self._noted:
            self._noted.add(text)
            self._site.progress.note(text)


class _UnusablePost(Untrusted):
    """A post is signed and readable, and cannot be used. The message is this module's own."""


async def _failure(reading: Awaitable[None]) -> VeilError | None:
    """Returns what was wrong with another dealer's post, if anything."""
    try:
        await reading
    except (Unavailable, LimitExceeded, _UnusablePost, Untrusted) as error:
        return error
    return None


def _trouble(error: VeilError) -> str:
    if isinstance(error, Unavailable):
        return UNREACHABLE
    if isinstance(error, LimitExceeded):
        return "it posts more bytes than the step allows"
    if isinstance(error, _UnusablePost):
        return f"it posts {error.message}"
    return "it posts what it has not signed for this ceremony"
