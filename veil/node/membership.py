"""Decides which nodes may be in the mesh, and publishes what this node says of itself: in the registry, and to members."""

import asyncio
import logging
import math
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import cast

from msgspec import structs

from veil import __version__
from veil.base.identity import Identity, cluster_id, peer_id_text
from veil.base.types import Address, ClusterId, PeerId
from veil.cluster.chain.ports import Registry
from veil.cluster.mesh.addresses import ADDRESSES_MAX, leads_away
from veil.cluster.mesh.ports import Mesh
from veil.errors import ConfigInvalid, LimitExceeded
from veil.model.store.journal import Journal
from veil.model.store.projection import Projection
from veil.model.store.rows import MEMBER_STATUSES
from veil.model.wire import compatibility
from veil.model.wire.codec import Message, decode, encode
from veil.model.wire.forms import least_version_hint
from veil.model.wire.nodes import NodeInfo, node_info_form, without_architecture, without_datasets
from veil.model.wire.offers import NodeOffers
from veil.model.wire.policy import least_version_in, reads_extensible
from veil.model.wire.presence import Dialled, PresenceOfOneWhoAbstains, PresenceOfOneWhoAgrees, PresenceOfOneWhoStandsAside
from veil.model.wire.scalars import LABELS_MAX
from veil.model.wire.signed import sign
from veil.node.conditions.reachability import judge_reachability
from veil.node.epochs.share_ownership import ShareClaims

log = logging.getLogger(__name__)

SEQUENCE = "node-info"
DEV_CHAINS = (31337, 1337)
REPUBLISH_S = 30.0
"""How long what was published may take to be read back, before it is published again (a reorg may have dropped it)."""


def is_dev_chain(cluster: ClusterId, registry: Address) -> bool:
    """True if the chain is one that lives on a developer's machine (anvil, Hardhat, geth --dev), and the cluster with it."""
    return cluster in [cluster_id(chain, registry) for chain in DEV_CHAINS]


@dataclass(frozen=True, slots=True, kw_only=True)
class Introduction:
    """Holds what a node tells the other members of itself."""

    name: str
    labels: dict[str, str] = field(default_factory=dict)
    taints: dict[str, str] = field(default_factory=dict)
    offers: Callable[[], NodeOffers] = NodeOffers
    """Returns what the node offers, which changes while it runs."""
    agreed: Callable[[], bytes] = bytes
    """Returns the digest of the policy that the node applies."""
    abstains: Callable[[], int] = int
    """Returns the key epoch in which the node can check no decision, 0 for none."""
    stands_aside: Callable[[], bool] = bool


@dataclass(frozen=True, slots=True, kw_only=True)
class MeshAddresses:
    """Says where this node is dialled, and where it finds others."""

    addresses: Callable[[], Sequence[str]]
    bootstrap: Mapping[PeerId, tuple[str, ...]] = field(default_factory=dict)
    """Registered peers are dialled at these addresses too, besides those that they publish. An entry lets no peer in."""
    seats: Callable[[], Mapping[PeerId, Sequence[str]]] = dict
    """Returns the seats through which a small member reads the registry. The mesh admits them before it is read."""
    local: bool = False
    """True if the whole cluster is on this machine."""


class Membership:
    """Makes the mesh admit the registry's members, and publishes this node's NodeInfo and presence. It is level-triggered.

    The *presence* is what the node says of itself in the mesh, such as its version and the policy that it applies.
    """

    def __init__(
        self,
        *,
        identity: Identity,
        chain: Registry,
        mesh: Mesh,
        projection: Projection,
        journal: Journal,
        claims: ShareClaims,
        introduction: Introduction,
        where: MeshAddresses,
    ) -> None:
        """Raises ConfigInvalid for more labels than other nodes read."""
        if len(labels := introduction.labels) > LABELS_MAX:
            raise ConfigInvalid(
                f"this node has {len(labels)} labels, LABELS_MAX is {LABELS_MAX}: {', '.join(labels)}",
                hint="remove some from VEIL_NODE_LABELS",
            )
        self._identity = identity
        self._name = introduction.name
        self._chain = chain
        self._mesh = mesh
        self._projection = projection
        self._journal = journal
        self._addresses = where.addresses
        self._labels = introduction.labels
        self._offers = introduction.offers
        self._taints = introduction.taints
        self._claims = claims
        self._bootstrap = where.bootstrap
        self._seats = where.seats
        self._local = where.local
        self._agreed = introduction.agreed
        self._abstains = introduction.abstains
        self._stands_aside = introduction.stands_aside
        self._allowed: tuple[dict[PeerId, tuple[str, ...]], Mapping[PeerId, str], set[PeerId]] | None = None
        self._presence = b""
        self._up_to_date: tuple[NodeInfo | None, NodeInfo, bytes] | None = None
        """What the registry said, what it should say, and the policy, when the first two were last found to agree."""
        self._published: tuple[NodeInfo | None, float] = (None, -math.inf)

    async def sync(self) -> None:
        """Lets exactly the registered members into the mesh, and publishes a changed NodeInfo."""
        self.admit()
        await self._publish()

    def admit(self) -> None:
        """Lets exactly the registered members into the mesh. It never waits for the chain."""
        members = self._projection.members()
        allowed = {peer: self._dialled_at(peer, row.info.addresses if row.info else ()) for peer, row in members.items()}
        for seat, addresses in self._seats().items():
            allowed[seat] = tuple(dict.fromkeys((*allowed.get(seat, ()), *self._dialled_at(seat, addresses))))
        organisations = {peer: row.organisation for peer, row in members.items()}
        small = {peer for peer, row in members.items() if row.is_small}
        if (allowed, organisations, small) != self._allowed:
            self._mesh.allow(dict(allowed), organisations, small)
            self._allowed = allowed, organisations, small
        self.announce()

    def announce(self) -> None:
        """Sends the node's presence to the members if it has changed. Unlike :meth:`sync`, it never waits for the chain."""
        dialled = cast(Dialled, judge_reachability(self._mesh.reach(), peer_id_text).reason)
        agrees = PresenceOfOneWhoAgrees(version=__version__, dialled=dialled, agreed=self._agreed())
        epoch = self._abstains()
        stands_aside = self._stands_aside()
        form = PresenceOfOneWhoStandsAside if stands_aside else PresenceOfOneWhoAbstains
        presence = encode(form(**structs.asdict(agrees), abstains=epoch) if epoch or stands_aside else agrees)
        if presence != self._presence:
            self._mesh.set_metadata(presence)
            self._presence = presence

    def _dialled_at(self, peer: PeerId, published: Sequence[str]) -> tuple[str, ...]:
        usable = [text for text in published if self._local or leads_away(text)]
        return tuple(dict.fromkeys((*usable, *self._bootstrap.get(peer, ()))))

    async def _publish(self) -> None:
        """Publishes a changed NodeInfo, once the node has read the registry's newest.

        That entry names the journal that owns each key share, which must not be lost.
        """
        row = self._projection.node(self._identity.peer_id)
        if row is None or row.status not in MEMBER_STATUSES or not self._claims.readable or self._chain.standstill:
            return
        wanted = self._wanted_info(row.info.sequence if row.info else 0)
        if (compared := (row.info, wanted, self._projection.policy())) == self._up_to_date:
            return
        info = decode(encode(self._to_cluster_format(wanted)), NodeInfo)
        if row.info is not None and _content(row.info) == _content(info):
            self._up_to_date = compared
            return
        last, at_s = self._published
        now_s = asyncio.get_running_loop().time()
        if last is not None and _content(last) == _content(info) and now_s - at_s < REPUBLISH_S:
            return
        self._journal.counters.raise_to(SEQUENCE, info.sequence - 1)
        info = structs.replace(info, sequence=self._journal.counters.next(SEQUENCE))
        signed = sign(self._identity, self._chain.cluster, self._to_cluster_format(info))
        await self._chain.publish_node_info(self._identity.peer_id, encode(signed))
        self._published = (info, now_s)
        log.info("published addresses and journals, sequence %d", info.sequence)

    def _to_cluster_format(self, info: NodeInfo) -> Message:
        """Returns ``info`` in the form that the cluster reads. Raises ConfigInvalid, with the remedy in its message."""
        policy = self._projection.policy()
        extensible = reads_extensible(policy)
        if not compatibility.PLACEMENT_RULES.is_in(least_version_in(policy)):
            info = without_datasets(without_architecture(info))
        try:
            return node_info_form(info, extensible=extensible)
        except LimitExceeded as error:
            less = "remove some from VEIL_NODE_LABELS, VEIL_HOST_PORTS or VEIL_RUNTIMES"
            less += ", or datasets or their owners" if info.offers.datasets else ""
            remedy = less if extensible else f"{less}, or {least_version_hint()}"
            raise ConfigInvalid(f"this node cannot publish its addresses: {error.message}: {remedy}") from error

    def _wanted_info(self, last_sequence: int) -> NodeInfo:
        """Returns what the registry should say now."""
        return NodeInfo(
            peer=self._identity.peer_id,
            sequence=last_sequence + 1,
            name=self._name,
            addresses=tuple(self._addresses())[:ADDRESSES_MAX],
            labels=self._labels,
            taints=self._taints,
            journals=self._claims.journals_to_publish(),
            hostname=self._name,
            offers=self._offers(),
        )


def _content(info: NodeInfo) -> NodeInfo:
    """Returns ``info`` without the fields that change with each publication."""
    return structs.replace(info, sequence=0, gateway="")
