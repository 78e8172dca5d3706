"""A node's keeper of key epochs with a real journal, a mesh in memory, and no evaluator's process."""

from pathlib import Path

from tests.doubles.disk_key import DISK_KEY
from tests.unit.node.epochs.published import published
from tests.unit.node.world import World
from veil.base.types import Epoch, PeerId
from veil.model.store.journal import Journal
from veil.model.store.rows import EpochRow
from veil.model.wire.codec import encode, sha256
from veil.model.wire.nodes import KeyEpoch
from veil.model.wire.peers.consents import OperatorConsent
from veil.node.epochs.consent_files import ConsentFiles
from veil.node.epochs.gate import EpochGate
from veil.node.epochs.keeper import EpochKeeper
from veil.node.epochs.loading import EpochLoader
from veil.node.epochs.share_ownership import ShareClaims
from veil.secrecy.fhe.evaluation.evaluator import ReadAgain
from veil.secrecy.fhe.material import EpochMaterial
from veil.secrecy.placement.ports import EpochParts


class FakeChild:
    """Stands for the evaluator's process."""

    started: list[FakeChild] = []
    error: Exception | None = None

    def __init__(
        self, material: EpochMaterial, *, read_again: ReadAgain, keys_directory: Path, threads: int | None, engine: str
    ) -> None:
        self.engine = f"{engine} evaluates"
        self.running = False
        self.read_again = read_again
        self.unconfined: list[str] = []

    @property
    def child_pid(self) -> int | None:
        return 7 if self.running else None

    async def start(self) -> None:
        self.running = True
        self.started.append(self)
        if self.error is not None:
            raise self.error

    async def close(self) -> None:
        self.running = False


class Keeping:
    def __init__(self, world: World, directory: Path) -> None:
        self.world = world
        self.directory = directory
        self.heard: list[EpochParts | None] = []
        self.journal = Journal(directory / "journal.db", DISK_KEY)
        self.caught_up = True
        self.registry_answers = True
        self.keeper = self.made()

    def made(self, public_key_file: Path | None = None) -> EpochKeeper:
        self.claims = ShareClaims(self.world.identity, self.world.projection, self.journal.id, lambda: self.caught_up)
        loader = EpochLoader(
            identity=self.world.identity,
            cluster=self.world.projection.cluster,
            mesh=self.world.mesh,
            keys_directory=self.directory,
            journal=self.journal,
            claims=self.claims,
            public_key_file=public_key_file,
            evaluator_threads=0,
            evaluator_engine="kernel",
            on_claim=self.say,
        )
        self.gate = EpochGate(
            identity=self.world.identity,
            projection=self.world.projection,
            mesh=self.world.mesh,
            files=ConsentFiles(self.directory),
            caught_up=lambda: self.caught_up,
            accepts_any=False,
            on_accepted=lambda: None,
        )
        return EpochKeeper(projection=self.world.projection, gate=self.gate, loader=loader, on_parts=self.heard.append)

    def say(self) -> None:
        """What membership does: the registry is told, unless it is away."""
        if self.registry_answers:
            self.world.register(self.world.identity, name="node-1", journals=self.claims.journals_to_publish())

    def lose_journal(self) -> None:
        """The file is gone; the node starts anew."""
        self.journal.close()
        for path in self.directory.glob("journal.db*"):
            path.unlink()
        self.restart()

    def restart(self) -> None:
        self.journal = Journal(self.directory / "journal.db", DISK_KEY)
        self.keeper = self.made()

    async def publish(self, *committee: PeerId, change: dict[str, object] | None = None, number: int = 1) -> KeyEpoch:
        """An epoch whose blobs the other node has."""
        epoch, blobs = published(*committee, number=number)
        if change:
            epoch = KeyEpoch(**{name: getattr(epoch, name) for name in epoch.__struct_fields__} | change)  # type: ignore[arg-type]
        for content in [*blobs.values(), encode(epoch)]:
            await self.world.far.put(content)
        self.name(epoch, number=number)
        return epoch

    def name(self, epoch: KeyEpoch, *, active: bool = True, number: int = 1) -> None:
        """The chain names the epoch, and this node's operator accepts it."""
        row = EpochRow(epoch=Epoch(number), digest=sha256(encode(epoch)), active=active)
        ConsentFiles(self.directory).put_consent(row.epoch, OperatorConsent(digest=row.digest, alone=True))
        self.world.write(lambda writer: writer.put_epoch(row))
