"""What a node knows: the chain, the mesh, its keys, the objects, and itself."""

from collections.abc import Callable

from veil.access.log import AccessLog
from veil.chain.client import RegistryChain
from veil.chain.transactions.keystore import open_signer
from veil.config import NodeSettings
from veil.identity import Identity, peer_id_text
from veil.manifest.marks import place_of
from veil.mesh.addresses import check_peer_id, parse_announce, parse_bootstrap, parse_listen
from veil.mesh.blobs import BlobStore
from veil.mesh.client import LibP2PMesh
from veil.node.access.listeners import Endpoint
from veil.node.chain_follower import ChainFollower
from veil.node.conditions.disk import DiskCheck
from veil.node.conditions.faults import Faults
from veil.node.conditions.funds import Funds
from veil.node.epochs.budget import DecryptionBudget
from veil.node.epochs.keeper import EpochKeeper
from veil.node.epochs.loading import EpochLoader
from veil.node.epochs.retired import RetiredEpochs
from veil.node.epochs.share_ownership import ShareClaims
from veil.node.events.chain import ChainEvents
from veil.node.instances.reports import InstanceReports
from veil.node.loop import LevelLoop
from veil.node.membership import is_dev_chain
from veil.node.peers.viewing import Viewing
from veil.node.runtimes import make_classes, make_runtime
from veil.node.view import NodeView
from veil.objects.contents import Contents
from veil.objects.reader import ChainReader
from veil.placement.ports import EpochParts
from veil.placement.service import PlacementService
from veil.placement.settings import PRESETS
from veil.store.journal import Journal
from veil.store.objects import ObjectStore
from veil.store.projection import Projection
from veil.types import Address, Obj, ObjectId, PeerId, SystemClock, SystemRandom, rfc3339

MESH_PRESETS = {"dev": "local", "lan": "lan", "wan": "wan"}


class Knowing:
    """The first parts. Those that come later are named here, because these ask them."""

    placement: PlacementService
    viewing: Viewing
    _joining: LevelLoop

    def __init__(self, settings: NodeSettings, words: Callable[[], Obj] = dict) -> None:
        """``words``: what reasons mean, for the console."""
        self.settings = settings
        self._words = words
        self.identity = Identity.load(settings.directory / "peer.key")
        check_peer_id(settings.peer_id, self.identity.peer_id)
        self.place = place_of(self.identity.peer_id)
        """What the chain says of data that is on this node."""
        self._listen_at = parse_listen(settings.listen)
        self._announced = parse_announce(settings.announce, self.identity.peer_id)
        self._bootstrap = parse_bootstrap(settings.bootstrap)
        self._signer = open_signer(
            settings.operator_keystore or settings.directory / "operator.key", passphrase_file=settings.passphrase_file
        )
        self._clock, self._random = SystemClock(), SystemRandom()
        self.journal = Journal(settings.directory / "journal.db")
        self.classes = make_classes(settings)
        self.runtime = make_runtime(settings, self.classes)
        self.chain = RegistryChain(
            settings.rpc_urls,
            Address(settings.contract),
            self._signer,
            deploy_block=settings.contract_block,
            idle_s=settings.chain_idle_s,
            compare_s=settings.chain_compare_s,
            unproven=settings.directory / "unproven.jsonl",
        )
        self.endpoint = Endpoint(settings)
        self.faults = Faults()
        self.funds = Funds(self.chain.endpoints, self.chain.operator, self._clock)

    def _make_state(self) -> None:
        """What the node knows: chain, mesh, keys, objects."""
        settings, directory = self.settings, self.settings.directory
        self._is_local = is_dev_chain(self.chain.cluster, self.chain.registry)
        self.access_log = AccessLog(directory / "access.log", self._clock)
        self.projection = Projection(directory / "store.db", self.chain.cluster)
        self.store = ObjectStore(
            directory / "store.db", reserve_rv=lambda count: self.journal.counters.reserve("resource-version", count)
        )
        self.mesh = LibP2PMesh(
            self.identity,
            self.chain.cluster,
            blobs=directory / "blobs",
            listen=self._listen_at,
            ports=directory / "mesh-ports",
            preset=MESH_PRESETS[settings.preset],
            capture=settings.capture,
            mdns=settings.mdns == "yes",
            announce=self._announced,
            local=self._is_local,
            limits=settings.mesh,
        )
        self.disk = DiskCheck(self.journal, directory)
        self.follower = ChainFollower(self.chain, self.projection, self._clock, lambda block: self.chain_events.hear(block))
        self._make_keys()
        self.contents = Contents(self.mesh, self.identity)
        self.reader = ChainReader(self.store, self.projection, self.contents, self.mesh)
        placement = PRESETS[settings.preset]
        self.reports = InstanceReports(self.store, self.projection, self._clock, shows=self._shows, settings=placement)
        self.chain_events = ChainEvents(
            self.reports.events, self._clock, operator=self.chain.operator, host=settings.name, name=self._name_of
        )
        self.chain.on_sent = self.chain_events.sent

    def _make_keys(self) -> None:
        """Key epochs, and which journal's their shares are."""
        self.claims = ShareClaims(self.identity, self.projection, self.journal.id, lambda: self.follower.caught_up)
        loader = EpochLoader(
            identity=self.identity,
            mesh=self.mesh,
            journal=self.journal,
            claims=self.claims,
            public_key_file=self.settings.public_key_file,
            evaluator_threads=self.settings.evaluator_threads,
            on_claim=lambda: self._joining.poke(),
        )
        self.epochs = EpochKeeper(projection=self.projection, loader=loader, on_parts=self._epoch_changed)
        blobs = BlobStore(self.settings.directory / "blobs")
        self.retired = RetiredEpochs(blobs, self.journal.shares, self.projection, self._clock)
        self.view = NodeView(self.projection, lambda: self.epochs.parts.key_epoch if self.epochs.parts else None)
        self.budget = DecryptionBudget(self.journal.rounds, self.view.key_epoch, self.view.decisions_per_candidate)

    def _epoch_changed(self, parts: EpochParts | None) -> None:
        self.placement.set_epoch(parts, self.epochs.last_parts)

    def _shows(self, of: ObjectId) -> bool:
        """Whether replicas of a workload are shown here. A stand-in hears of them too: it would drop them, and tell them anew."""
        return self.placement.coordinates(of) or self._may_show(of)

    def _is_home(self, of: ObjectId) -> bool:
        return self.identity.peer_id in self.view.homes(of)

    def _may_show(self, of: ObjectId) -> bool:
        """Whether replicas of a workload that another node coordinates are shown here."""
        return self.view.may_be_home(of, self.identity.peer_id) or self.viewing.shows(of)

    def _name_of(self, peer: PeerId) -> str:
        """What people call a member."""
        row = self.projection.node(peer)
        return row.name if row is not None and row.name else peer_id_text(peer)

    def _own_status(self) -> str:
        row = self.projection.node(self.identity.peer_id)
        return row.status if row is not None else ""

    def _own_name(self) -> str:
        """As the registry has it: a name that somebody else registered first has a suffix here."""
        row = self.projection.node(self.identity.peer_id)
        return row.name if row is not None and row.proven else ""

    def _missing_level(self) -> str:
        """The finality that placements wait for, if the chain has no such blocks."""
        level = self.view.finality_agreed() or self.settings.finality
        return level if level in self.chain.missing_levels else ""

    def _now(self) -> str:
        return rfc3339(self._clock.now_s())
