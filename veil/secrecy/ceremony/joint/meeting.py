"""Has the dealers of a key ceremony agree on one attempt, or tells them how their options differ.

A dealer's *hello* has its terms, and commits to its seeds. Its *greeting* has that hello, and the digests of the hellos that it
has read. A dealer is *bound* to an attempt once all greetings list exactly the hellos that it has read itself. A greeting that
lists this dealer's hello was written after that hello, so no greeting of an earlier attempt can bind it. Until a dealer is bound,
any other may start afresh, and it follows.

- The greeting has one name in all ceremonies, and every member may read it. So dealers with different options find each other,
  and each prints what differs. The command fails once all others have read its hello; until then the other greeting may be left
  over from an earlier command.
- A node takes part in one ceremony at a time. A lock refuses a second command, and a bound dealer refuses other terms until its
  operator gives up.
"""

from functools import partial

from veil.base.types import PeerId
from veil.errors import LimitExceeded, Unavailable, Untrusted, WireInvalid
from veil.model.wire.codec import decode, digest, encode
from veil.model.wire.peers.joint_ceremony import DealerGreeting, DealerHello
from veil.model.wire.signed import Signed, open_signed, sign
from veil.secrecy.ceremony.joint.attempt import CeremonyAttempt
from veil.secrecy.ceremony.joint.failures import DealersMissing, TermsDiffer
from veil.secrecy.ceremony.joint.limits import GREETING_MAX_BYTES, QUIET_S
from veil.secrecy.ceremony.joint.pairs import is_pairing_key
from veil.secrecy.ceremony.joint.polling import polling
from veil.secrecy.ceremony.joint.ports import DealerSite
from veil.secrecy.ceremony.joint.terms import DealerNames, differences, listed

HELLO = "hello"
"""The greeting has the same name in every ceremony, and any member may read it: so dealers that differ find each other."""

UNREACHABLE = "its node does not answer"


async def greet(site: DealerSite, attempt: CeremonyAttempt, *, over: bool = False) -> None:
    """Posts the greeting of a dealer that is bound."""
    hello = attempt.hellos[attempt.peers.index(site.identity.peer_id)]
    await _post(site, DealerGreeting(hello=hello, seen=tuple(map(digest, attempt.hellos)), over=over))


async def greeting_of(site: DealerSite, peer: PeerId) -> DealerGreeting | None:
    """Returns a dealer's greeting, if it has one. Raises Unavailable, LimitExceeded, Untrusted."""
    data = await site.post.get(peer, HELLO, max_bytes=GREETING_MAX_BYTES)
    if data is None:
        return None
    greeting = open_signed(decode(data, Signed), site.cluster, DealerGreeting, by=peer)
    if len(greeting.hello.seeds) != greeting.hello.terms.runs:
        raise WireInvalid("a hello commits to one seed for each run")
    if greeting.hello.terms.has_twins and not is_pairing_key(greeting.hello.seeds[0]):
        raise WireInvalid("a twin's hello has a key that gives no secret")
    return greeting


async def _post(site: DealerSite, greeting: DealerGreeting) -> None:
    await site.post.put(HELLO, encode(sign(site.identity, site.cluster, greeting)), readers=None)


class DealersMeeting:
    """Waits for the others on behalf of a dealer that is not bound yet."""

    def __init__(self, site: DealerSite, hello: DealerHello, names: DealerNames) -> None:
        self._site = site
        self._hello = hello
        self._digest = digest(hello)
        self._names = names
        self._peers = tuple(map(PeerId, hello.terms.dealers))
        self._others = [peer for peer in self._peers if peer != site.identity.peer_id]
        self._greetings: dict[PeerId, DealerGreeting] = {}
        self._troubles = dict.fromkeys(self._others, UNREACHABLE)
        self._noted: set[str] = set()

    async def attempt(self) -> CeremonyAttempt:
        """Returns the attempt that all have agreed on. Raises TermsDiffer, DealersMissing."""
        posted = None
        async with polling(partial(self._ask, peer) for peer in self._others) as polls:
            while True:
                hellos = [self._hello_of(peer) for peer in self._peers]
                seen = tuple(digest(hello) if hello else b"" for hello in hellos)
                if seen != posted:
                    await _post(self._site, DealerGreeting(hello=self._hello, seen=(posted := seen)))
                    continue  # it decides only by hellos that its greeting lists
                differing = self._differing()
                late = polls.waited_s >= self._site.patience_s
                if differing and (late or self._all_have_read_mine()):
                    raise TermsDiffer(
                        "\n".join(differing.values()),
                        differing,
                        hint="agree on the options and the files with the other operators, and run the command again",
                    )
                absent = [peer for peer in self._others if peer not in self._greetings or self._greetings[peer].seen != seen]
                if not absent:
                    return CeremonyAttempt(self._site.cluster, tuple(hello for hello in hellos if hello))
                if late:
                    raise self._missing(absent)
                for text in differing.values():
                    self._note(text)
                if polls.waited_s >= QUIET_S:
                    self._note(f"waiting for {listed(self._names, self._to_blame(absent))} to run the same command")
                await polls.news()

    async def _ask(self, peer: PeerId) -> None:
        try:
            greeting = await greeting_of(self._site, peer)
        except Unavailable:
            self._troubles[peer] = UNREACHABLE
            return
        except LimitExceeded, Untrusted:
            greeting = None
            self._troubles[peer] = "its hello is too large, malformed, not signed by it, or of another version of Veil"
        else:
            self._troubles[peer] = "its operator has not started the command"
        if greeting is None or (greeting.over and self._digest not in greeting.seen):
            self._greetings.pop(peer, None)
        else:
            self._greetings[peer] = greeting

    def _hello_of(self, peer: PeerId) -> DealerHello | None:
        if peer == self._site.identity.peer_id:
            return self._hello
        return self._greetings[peer].hello if peer in self._greetings else None

    def _differing(self) -> dict[PeerId, str]:
        terms = {peer: self._greetings[peer].hello.terms for peer in self._others if peer in self._greetings}
        return {
            peer: f"{self._names[peer]} has {differences(theirs, self._hello.terms, self._names)}"
            for peer, theirs in terms.items()
            if theirs != self._hello.terms
        }

    def _all_have_read_mine(self) -> bool:
        """True if no greeting is left over from an earlier command, and every dealer can read the difference itself."""
        return all(peer in self._greetings and self._digest in self._greetings[peer].seen for peer in self._others)

    def _to_blame(self, absent: list[PeerId]) -> list[PeerId]:
        """Returns the absent dealers without a greeting, or else all absent ones. Those with one may only be waiting."""
        return [peer for peer in absent if peer not in self._greetings] or absent

    def _missing(self, absent: list[PeerId]) -> DealersMissing:
        def why(peer: PeerId) -> str:
            if peer not in self._greetings:
                return self._troubles[peer]
            pairs = zip(self._peers, self._greetings[peer].seen, strict=False)
            unread = [dealer for dealer, seen in pairs if (hello := self._hello_of(dealer)) and seen != digest(hello)]
            return f"it has not read the present hello of {listed(self._names, unread) or 'every dealer'}"

        blamed = self._to_blame(absent)
        return DealersMissing(
            "\n".join(f"{self._names[peer]} has not joined the ceremony: {why(peer)}" for peer in blamed),
            blamed,
            hint="run the same command again when all operators are ready; one that is in an earlier attempt gives that up first",
        )

    def _note(self, text: str) -> None:
        if text not in self._noted:
            self._noted.add(text)
            self._site.progress.note(text)
