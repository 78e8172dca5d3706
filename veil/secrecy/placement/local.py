"""Holds what placement's state machines share on one node: its identity, view of the cluster, clock and key epoch."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, field

from veil.base.bounded_dict import BoundedDict
from veil.base.identity import Identity
from veil.base.types import Clock, ClusterId, Digest, ObjectId, PeerId, Random, Secret, Shard, Term
from veil.model.wire.codec import Message
from veil.model.wire.placement.rounds import Open
from veil.model.wire.signed import Signed, sign
from veil.secrecy.placement.effects import ROUND, Send
from veil.secrecy.placement.ports import ClusterView, EpochParts, Liveness
from veil.secrecy.placement.rules.draws import has_due_form
from veil.secrecy.placement.rules.policies import Traits
from veil.secrecy.placement.rules.ranking import Ranking
from veil.secrecy.placement.rules.standby import SigningTimes
from veil.secrecy.placement.settings import CLOCKS_APART_MAX_S, ROUNDS_HELD_MAX, PlacementSettings
from veil.secrecy.placement.silence import SilentMembers

RETIRED_COMMITTEE_S = 3600.0
"""How long the endorsements of a replaced committee count: holders have that time to get those of the new one."""

Committee = tuple[tuple[bytes, ...], int]
"""The members of a key epoch, and its threshold."""


@dataclass(kw_only=True)
class Local:
    """Holds what all state machines of this node share. Only ``epoch`` and ``last_epoch`` change."""

    identity: Identity
    cluster: ClusterId
    view: ClusterView
    clock: Clock
    random: Random
    liveness: Liveness
    settings: PlacementSettings
    traits: Traits = field(default_factory=Traits)
    cut_off: Callable[[], bool] = lambda: False
    """True if a quorum of the committee may be deciding beyond a partition (:mod:`veil.secrecy.placement.cut_off`)."""
    is_left_alone: Callable[[], bool] = lambda: False
    """True if the cluster's only other node is silent, and can decide nothing without this one."""
    epoch: EpochParts | None = None
    """The key epoch in which new rounds are opened."""
    last_epoch: EpochParts | None = None
    """The epoch before, for as long as rounds that were begun in it may go on."""
    next_epoch: Callable[[], EpochParts | None] = lambda: None
    """Returns the next epoch if its material is here. Pads are made for it before it is activated."""
    demands: BoundedDict[Digest, bytes] = field(default_factory=lambda: BoundedDict(ROUNDS_HELD_MAX))
    """The encoded demands of recent rounds, which members evaluate and winners check."""
    probes_confirm: Callable[[PeerId], bool] = lambda peer: True
    """True unless a node that the mesh calls gone may still answer this one (:mod:`veil.secrecy.placement.probes`)."""
    silent: SilentMembers = field(default_factory=SilentMembers)
    has_read_chain: Callable[[], bool] = lambda: True
    """False until the view has caught up with the chain after the node's start."""
    has_ledgers: Callable[[], bool] = lambda: True
    """False while the view may lack what was written through the state channel in this node's absence."""
    chain_stands: Callable[[], bool] = lambda: False
    chain_is_live: Callable[[], bool] = lambda: False
    """True if the view has the newest block, however old that is, and the chain could make another."""
    adopted_key: Callable[[ObjectId, Digest], Secret | None] = lambda object_id, part: None
    """Returns the key to a part that was sealed before this node became a home node, if another one has given it."""
    may_have_run: Callable[[ObjectId, int], bool] = lambda object_id, generation: False
    """True if a reset may have cost this node its record of the template's runs (:mod:`veil.node.rollback.forgotten_runs`)."""
    standby: SigningTimes = field(init=False)
    ranking: Ranking = field(init=False)
    _term: tuple[Term, float] | None = field(init=False, default=None)
    _committees: dict[Committee, float] = field(init=False, default_factory=dict)
    _record_number: int = field(init=False, default=0)

    def __post_init__(self) -> None:
        self.standby = SigningTimes(self.view, self.clock, self.chain_stands, lease_s=self.settings.lease_s)
        self.ranking = Ranking(self.view, self.cluster, lambda: self.standby.stands)

    @property
    def peer(self) -> PeerId:
        return self.identity.peer_id

    def parts_of(self, epoch: int) -> EpochParts | None:
        """Returns the EpochParts of ``epoch`` if it is the present one, or the previous one whose rounds may still finish."""
        for parts in (self.epoch, self.last_epoch):
            if parts is not None and parts.key_epoch.epoch == epoch:
                return parts
        return None

    def parts_including_next(self, epoch: int) -> EpochParts | None:
        """Returns the EpochParts of ``epoch`` if it is the previous, present or next one. The next one decides no rounds yet."""
        upcoming = self.next_epoch()
        is_next = upcoming is not None and upcoming.key_epoch.epoch == epoch
        return self.parts_of(epoch) or (upcoming if is_next else None)

    def committee(self) -> set[PeerId]:
        """Returns the members of all epochs that this node works with or prepares."""
        epochs = (self.epoch, self.last_epoch, self.next_epoch())
        return {PeerId(peer) for parts in epochs if parts is not None for peer in parts.key_epoch.committee}

    def recent_committees(self) -> list[Committee]:
        """Returns the committees whose endorsements count. The last ones stay while this node has no key epoch."""
        if self.epoch is not None:
            now = self.now()
            epoch = self.epoch.key_epoch
            self._committees[epoch.committee, epoch.threshold] = now
            self._committees = {
                committee: at_s for committee, at_s in self._committees.items() if now - at_s < RETIRED_COMMITTEE_S
            }
        return list(self._committees)

    def next_record_number(self) -> int:
        """Returns the number of a new status record. It follows the clock: a counter would show how busy this node is."""
        self._record_number = max(self._record_number + 1, int(self.clock.now_s() * 1e6))
        return self._record_number

    def is_small(self, peer: PeerId) -> bool:
        """True if ``peer`` is a small member, whose line may be slow."""
        return (node := self.view.nodes().by_peer.get(peer)) is not None and node.is_small

    def is_gone(self, peer: PeerId) -> bool:
        """True if ``peer`` stands aside, or is another node that the mesh calls gone and that answers no probe.

        A node *stands aside* by saying that it only keeps its replicas (:mod:`veil.cluster.mesh.aside`).
        """
        return self.liveness.stands_aside(peer) or (
            peer != self.peer and self.liveness.is_gone(peer) and self.probes_confirm(peer)
        )

    def seems_gone(self, peer: PeerId) -> bool:
        """True if the mesh calls ``peer`` gone, or it stands aside. Use it only where a false report is harmless."""
        return self.liveness.is_gone(peer) or self.liveness.stands_aside(peer)

    def may_act(self, peer: PeerId, shard: Shard, term: Term) -> bool:
        """True if ``peer`` is one of the shard's coordinators in ``term``, and all ranks above it are gone."""
        ranks = self.ranking.coordinators(shard, term)
        return peer in ranks and all(map(self.is_gone, ranks[: ranks.index(peer)]))

    def acts_among(self, peers: Sequence[PeerId]) -> bool:
        """True if this node is the first of ``peers`` that is not gone. Those that stand aside come last."""
        if self.peer not in peers:
            return False
        order = sorted(peers, key=self.liveness.stands_aside)
        earlier = order[: order.index(self.peer)]
        return self.is_left_alone() or all(self.liveness.is_gone(peer) and self.probes_confirm(peer) for peer in earlier)

    def serves_term(self, term: Term) -> bool:
        """True if ``term`` is the present one, or has ended while a round could be open."""
        present = self.ranking.term()
        return term == present or (term < present and self.term_age_s() <= self.settings.round_s)

    def acting_for(self, shard: Shard) -> list[PeerId]:
        """Returns the shard's acting coordinator, which is its highest rank that is not gone, as a list of at most one node."""
        term = self.ranking.term()
        return [peer for peer in self.ranking.coordinators(shard, term) if not self.is_gone(peer)][:1]

    def cannot_check(self, round: bytes) -> Callable[[PeerId, int], bool]:
        """Returns a test of whether a member of an epoch cannot check ``round``: it is gone, is silent, or abstains."""

        def is_unable(peer: PeerId, epoch: int) -> bool:
            if self.silent.has(round, peer):
                return True
            if peer == self.peer:
                parts = self.parts_of(epoch)
                return parts is not None and parts.decryptor is None
            return self.is_gone(peer) or self.liveness.abstains(peer) == epoch

        return is_unable

    def term_age_s(self) -> float:
        """Returns how long ago this node first saw the present term. The core calls it at every tick, to notice a new one."""
        term = self.ranking.term()
        if self._term is None or self._term[0] != term:
            self._term = term, self.now()
        return self.now() - self._term[1]

    def now(self) -> float:
        """Returns the monotonic time in seconds."""
        return self.clock.monotonic_s()

    def wall_s(self) -> int:
        """Returns the Unix time in seconds, for times that other nodes will read."""
        return int(self.clock.now_s())

    def latest_end_s(self) -> int:
        """Returns unix seconds at which a round that begins now is over at the latest, whatever its coordinator says."""
        return self.wall_s() + int(self.settings.round_s) + CLOCKS_APART_MAX_S

    def accepts_opening(self, opened: Open) -> bool:
        """True if an opening has the required form, has not expired, and ends no later than a round may."""
        return self.wall_s() <= opened.expires_s <= self.latest_end_s() and has_due_form(self.view, opened)

    def sign(self, message: Message) -> Signed:
        return sign(self.identity, self.cluster, message)

    def send(self, peer: PeerId, message: Message) -> Send:
        """Returns the effect that sends ``message``, signed by this node."""
        return Send(peer, self.sign(message), ROUND)
