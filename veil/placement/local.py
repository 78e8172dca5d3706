"""Holds what all machines of one node share: who it is, what it sees, its clock, its key epoch."""

from collections.abc import Callable
from dataclasses import dataclass, field

from veil.identity import Identity
from veil.placement.demands import AskedDemands
from veil.placement.effects import ROUND, Send
from veil.placement.ports import ClusterView, EpochParts, Liveness
from veil.placement.rules.policies import Traits
from veil.placement.rules.ranking import Ranking
from veil.placement.settings import CLOCKS_APART_MAX_S, PlacementSettings
from veil.types import Clock, ClusterId, PeerId, Random
from veil.wire.codec import Message
from veil.wire.signed import Signed, sign


@dataclass(kw_only=True)
class Local:
    """Holds what every machine of this node is handed. Only ``epoch`` and ``last_epoch`` change."""

    identity: Identity
    cluster: ClusterId
    view: ClusterView
    clock: Clock
    random: Random
    liveness: Liveness
    settings: PlacementSettings
    traits: Traits = field(default_factory=Traits)
    cut_off: Callable[[], bool] = lambda: False
    """True if the committee may decide without anybody whom this node sees (:mod:`veil.placement.cut_off`)."""
    epoch: EpochParts | None = None
    """The key epoch that new rounds are of."""
    last_epoch: EpochParts | None = None
    """The epoch before, for as long as rounds that were begun in it may go on."""
    next_epoch: Callable[[], EpochParts | None] = lambda: None
    """The epoch that takes over once it is activated, as far as it is here: pads are made for it before."""
    demands: AskedDemands = field(default_factory=AskedDemands)
    ranking: Ranking = field(init=False)

    def __post_init__(self) -> None:
        self.ranking = Ranking(self.view, self.cluster)

    @property
    def peer(self) -> PeerId:
        return self.identity.peer_id

    def parts_of(self, epoch: int) -> EpochParts | None:
        """Returns the parts of ``epoch`` if this node works with it, be it only to end what was begun."""
        for parts in (self.epoch, self.last_epoch):
            if parts is not None and parts.key_epoch.epoch == epoch:
                return parts
        return None

    def prepared(self, epoch: int) -> EpochParts | None:
        """Returns what :meth:`parts_of` does, or the parts of the next epoch. No round is decided in that one yet."""
        following = self.next_epoch()
        is_next = following is not None and following.key_epoch.epoch == epoch
        return self.parts_of(epoch) or (following if is_next else None)

    def is_gone(self, peer: PeerId) -> bool:
        """True if ``peer`` is gone, as this node sees it; it never is so itself."""
        return peer != self.peer and self.liveness.gone(peer)

    def cannot_check(self, peer: PeerId, epoch: int) -> bool:
        """True if a committee member of ``epoch`` cannot check its decisions: it is gone, or says so itself."""
        if peer == self.peer:
            parts = self.parts_of(epoch)
            return parts is not None and parts.decryptor is None
        return self.liveness.gone(peer) or self.liveness.abstains(peer) == epoch

    def now(self) -> float:
        """Returns seconds that never go back."""
        return self.clock.monotonic_s()

    def wall_s(self) -> int:
        """Returns unix seconds, for what others will read."""
        return int(self.clock.now_s())

    def latest_end_s(self) -> int:
        """Returns unix seconds at which a round that begins now is over at the latest, whatever its coordinator says."""
        return self.wall_s() + int(self.settings.round_s) + CLOCKS_APART_MAX_S

    def sign(self, message: Message) -> Signed:
        return sign(self.identity, self.cluster, message)

    def send(self, peer: PeerId, message: Message, *, protocol: str = ROUND) -> Send:
        """Returns the effect that sends ``message``, signed by this node."""
        return Send(peer, self.sign(message), protocol)
