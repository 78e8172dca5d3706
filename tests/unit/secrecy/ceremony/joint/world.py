"""Dealers in one process, with posts in memory. A dealer that misbehaves runs the real code behind a post that lies for it."""

import asyncio
import random
from collections.abc import Callable, Collection, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from msgspec.structs import replace

from tests.unit.secrecy.ceremony.joint.toy import ToyMathematics
from veil.base.identity import Identity
from veil.base.types import ClusterId, PeerId, Secret, SystemRandom
from veil.errors import LimitExceeded, MeshUnavailable, VeilError
from veil.model.wire.codec import Message, decode, encode, sha256
from veil.model.wire.nodes import ClassReport, KeyEpoch
from veil.model.wire.peers.joint_ceremony import CeremonyStep, CeremonyTerms, DealerAccusation, DealerNotice, StepHeader
from veil.model.wire.signed import Signed, sign
from veil.secrecy.ceremony.committee import PROBE_RESULTS, Committee
from veil.secrecy.ceremony.joint.attempt import CeremonyAttempt
from veil.secrecy.ceremony.joint.court import CeremonyCourt
from veil.secrecy.ceremony.joint.failures import DealerCheated
from veil.secrecy.ceremony.joint.files import CeremonyFiles
from veil.secrecy.ceremony.joint.lifecycle import DealerTask, own_files, prepare, run_attempt
from veil.secrecy.ceremony.joint.ports import DealerSite

CLUSTER = ClusterId(bytes(32))
PATIENCE_S = 1.5
NAMES = ("anna", "bert", "cleo", "dora", "emil")
IDENTITIES = sorted((Identity(Secret(bytes([n]) * 32)) for n in range(5)), key=lambda identity: identity.peer_id)
COMMITTEE = Committee(
    tuple(
        ClassReport(peer=one.peer_id, parameters="plain", inputs=bytes(32), classes=(PROBE_RESULTS["plain"],))
        for one in IDENTITIES[:3]
    )
)

DRAWING_WRITES = 4
"""The first writes make three directories and the file of seeds, which is not in its place before the last of them."""

ACTING: ContextVar[SeatedDealer] = ContextVar("ACTING")
"""The dealer whose command the running task belongs to."""


class CommandKilled(Exception):
    """The command's process is gone."""


@dataclass
class ToyChain:
    """Has a new block whenever it is asked for one that is next."""

    newest: int = 100
    fork: bytes = b""
    stalled: bool = False

    async def head(self) -> int:
        return self.newest

    async def confirmed_hash(self, number: int) -> bytes | None:
        if number <= self.newest:
            return sha256(self.fork + b"%d" % number)
        self.newest += not self.stalled
        return None


@dataclass
class SeatedDealer:
    """One dealer's machine: its post, its terminal and its directory."""

    table: DealersTable
    number: int
    identity: Identity
    directory: Path
    terms: CeremonyTerms
    mathematics: Any
    chain: ToyChain = field(default_factory=ToyChain)
    patience_s: float = PATIENCE_S
    posts: dict[str, tuple[bytes, Collection[PeerId] | None]] = field(default_factory=dict)
    lines: list[str] = field(default_factory=list)
    signed: dict[tuple[bytes, CeremonyStep], set[bytes]] = field(default_factory=dict)
    """Every header that the dealer ever posted, by ceremony and step."""
    down: bool = False
    serves: Callable[[int, str, bytes], bytes | None] = lambda reader, name, content: content
    """Returns what a reader gets in place of a post."""
    stops_at: Callable[[CeremonyStep], bool] = lambda step: False
    """Kills the command before it posts its header of such a step."""
    confesses: bool = True
    writes: int = 0
    killed_at_write: int | None = None
    commands: int = 0
    draws_anew: bool = True
    """False gives every command the same seeds, so that a test can compare epochs."""

    @property
    def name(self) -> str:
        return NAMES[self.number]

    @property
    def peer(self) -> PeerId:
        return self.identity.peer_id

    @property
    def out(self) -> Path:
        return self.directory / f"epoch-{self.terms.epoch}"

    @property
    def files(self) -> CeremonyFiles:
        return CeremonyFiles(self.directory / "ceremony")

    @property
    def site(self) -> DealerSite:
        return DealerSite(
            identity=self.identity,
            cluster=CLUSTER,
            directory=self.directory / "ceremony",
            post=self,
            blocks=self.chain,
            progress=self,
            patience_s=self.patience_s,
        )

    async def command(self) -> KeyEpoch | VeilError | CommandKilled:
        ACTING.set(self)
        self.commands += self.draws_anew or not self.commands
        names = {one.peer: one.name for one in self.table.dealers if one.peer in self.terms.dealers}
        task = DealerTask(terms=self.terms, committee=COMMITTEE, names=names, mathematics=self.mathematics, out=self.out)
        entropy = random.Random(f"{self.table.seed} {self.number} {self.commands}")
        try:
            with own_files(self.site) as files:
                await prepare(self.site, files, names)
                return await run_attempt(self.site, files, task, SystemRandom(entropy.randbytes))
        except (VeilError, CommandKilled) as error:
            return error

    def write(self) -> None:
        """Counts a write to the disk or the post. After a kill none happens."""
        self.writes += 1
        if self.killed_at_write is not None and self.writes >= self.killed_at_write:
            raise CommandKilled

    def behave(self) -> None:
        self.serves, self.stops_at = lambda reader, name, content: content, lambda step: False
        self.killed_at_write, self.down = None, False

    def sign(self, message: Message) -> Signed:
        return sign(self.identity, CLUSTER, message)

    def rewrite(self, change: Callable[[StepHeader], StepHeader | None], *, readers: Collection[int] = range(5)) -> None:
        """Shows ``readers`` other headers of its own, or none, in notices that it signs anew."""

        def serves(reader: int, name: str, content: bytes) -> bytes:
            if reader not in readers or not name.startswith("notice"):
                return content
            notice, headers = notice_in(content), []
            for signed in notice.headers:
                if signed.signer != self.peer:
                    headers.append(signed)
                elif header := change(decode(signed.body, StepHeader)):
                    headers.append(self.sign(header))
            return encode(self.sign(replace(notice, headers=tuple(headers), state="working")))

        self.serves, self.confesses = serves, False

    def post_named(self, prefix: str) -> str:
        """Returns the name of the newest such post."""
        return next(name for name in reversed(self.posts) if name.startswith(prefix))

    async def put(self, name: str, content: bytes, *, readers: Collection[PeerId] | None) -> None:
        self.write()
        if name.startswith("accusation") and not self.confesses:
            raise CommandKilled
        if name.startswith("notice"):
            own = [signed for signed in notice_in(content).headers if signed.signer == self.peer]
            for signed in own:
                header = decode(signed.body, StepHeader)
                if self.stops_at(header.step):
                    raise CommandKilled
                self.signed.setdefault((header.ceremony, header.step), set()).add(signed.body)
        self.posts[name] = (content, readers)

    async def get(self, dealer: PeerId, name: str, *, max_bytes: int) -> bytes | None:
        other = next(one for one in self.table.dealers if one.peer == dealer)
        if other.down:
            raise MeshUnavailable("no route")
        content, readers = other.posts.get(name, (None, None))
        if content is None or (readers is not None and self.peer not in readers):
            return None
        served = other.serves(self.number, name, content)
        if served is not None and len(served) > max_bytes:
            raise LimitExceeded("too large")
        return served

    async def names(self) -> Collection[str]:
        return list(self.posts)

    async def drop(self, name: str) -> None:
        self.write()
        self.posts.pop(name, None)

    @contextmanager
    def step(self, text: str) -> Iterator[None]:
        yield
        self.lines.append(text)

    def note(self, text: str) -> None:
        self.lines.append(text)


class DealersTable:
    """Seats dealers that all ask for the same."""

    def __init__(self, directory: Path, dealers: int = 3, *, runs: int = 2, seed: int = 0) -> None:
        self.seed = seed
        terms = CeremonyTerms(
            version="0.7.0",
            epoch=1,
            dealers=tuple(one.peer_id for one in IDENTITIES[:dealers]),
            runs=runs,
            mode="threshold",
            parameters="plain",
            threshold=2,
            encoding=bytes(32),
            committee=COMMITTEE.peers,
            sealing_keys=tuple(sha256(peer) for peer in COMMITTEE.peers),
            determinism_class=bytes(32),
            circuits=(("default-top-1-of-4", bytes(32)),),
        )
        self.dealers = [
            SeatedDealer(self, number, identity, directory / NAMES[number], terms, ToyMathematics(number, dealers))
            for number, identity in enumerate(IDENTITIES[:dealers])
        ]

    async def run(self, *dealers: SeatedDealer) -> list[Any]:
        """Runs the command of these dealers, or of all, and returns how each ended."""
        return list(await asyncio.gather(*(dealer.command() for dealer in dealers or self.dealers)))

    async def finish(self) -> KeyEpoch:
        """Runs all commands, and asserts that they end as a ceremony should."""
        epoch, *others = await self.run()
        self.assert_finished(epoch, *others)
        assert isinstance(epoch, KeyEpoch)
        return epoch

    def assert_finished(self, epoch: Any, *others: Any) -> None:
        assert isinstance(epoch, KeyEpoch), epoch
        assert all(other == epoch for other in others), others
        written = [{path.relative_to(one.out): path.read_bytes() for path in _files(one.out)} for one in self.dealers]
        assert all(files == written[0] for files in written)
        for dealer in self.dealers:
            assert_forgotten(dealer)
            assert all(len(headers) == 1 for headers in dealer.signed.values()), "two headers for one step"


async def restarted(dealer: SeatedDealer, write: int) -> object:
    """Kills the command at its ``write`` and runs it again. Returns None if it ends with fewer writes."""
    dealer.killed_at_write = write
    (outcome,) = await dealer.table.run(dealer)
    dealer.behave()
    return (await dealer.table.run(dealer))[0] if isinstance(outcome, CommandKilled) else None


def notice_in(content: bytes) -> DealerNotice:
    return decode(decode(content, Signed).body, DealerNotice)


def assert_forgotten(dealer: SeatedDealer) -> None:
    assert not (dealer.site.directory / "attempt").exists()
    assert not [name for name in dealer.posts if name.startswith("payload")]


def assert_names(outcome: Any, kind: type[VeilError], *dealers: SeatedDealer, saying: str = "") -> None:
    """Asserts that a command failed with ``kind``, and named exactly these dealers."""
    assert type(outcome) is kind, outcome
    assert outcome.dealers == tuple(dealer.peer for dealer in dealers), outcome.message  # type: ignore[attr-defined]
    assert all(dealer.name in outcome.message for dealer in dealers)
    assert saying in f"{outcome.message}\n{outcome.hint}"


async def assert_convicted(outcome: Any, judge: SeatedDealer, cheat: SeatedDealer, saying: str = "") -> None:
    """Asserts the verdict, that the seeds are gone, and that the file of evidence proves it to a stranger."""
    assert_names(outcome, DealerCheated, cheat, saying=saying)
    assert_forgotten(judge)
    assert not judge.out.exists()
    ((path, evidence),) = judge.files.evidence().items()
    assert str(path) in outcome.hint
    attempt = CeremonyAttempt(judge.site.cluster, evidence.hellos)
    accuser, accusation = attempt.peers.index(evidence.accusation.signer), decode(evidence.accusation.body, DealerAccusation)
    conviction = await CeremonyCourt(attempt, judge.mathematics).judge(accuser, accusation)
    assert (conviction.dealer, conviction.finding) == (cheat.number, evidence.finding)


def _files(directory: Path) -> list[Path]:
    return [path for path in directory.rglob("[!.]*") if path.is_file()]
