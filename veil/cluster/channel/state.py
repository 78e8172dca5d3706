"""Bundles what a node knows of its channel, for the part that proposes updates and the part that signs for them."""

from dataclasses import dataclass

from veil.cluster.channel.forks import Forks
from veil.cluster.channel.ledgers import Ledgers
from veil.cluster.channel.members import Members
from veil.cluster.channel.signatures import ChannelSignatures
from veil.model.store.projection import Projection


@dataclass(frozen=True, slots=True, kw_only=True)
class ChannelState:
    """Holds what a node needs to judge an update: the registry, its members, the ledgers, their signatures, and known forks."""

    projection: Projection
    members: Members
    ledgers: Ledgers
    signatures: ChannelSignatures
    forks: Forks
