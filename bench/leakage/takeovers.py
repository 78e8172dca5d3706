"""Estimates what a node's answer to a takeover reveals: a tenant has a place there, and chooses the size of its successor."""

from dataclasses import dataclass

import numpy as np

from bench.leakage.model import Cluster, figures_of
from bench.packing.load import Floats
from veil.secrecy.placement.log.takeovers import fits_place


@dataclass(frozen=True, kw_only=True)
class Successor:
    """Sees whether the node accepts, by the node's own rule. With ``grows`` the node would add its free room to the place."""

    place: tuple[float, float] = (500, 1 << 30)
    grows: bool = False
    own_demand: bool = True

    def channel(self, cluster: Cluster, asked: tuple[float, float]) -> Floats:
        """(outcomes, steps, steps): how likely each is, by what the target has free."""
        rooms = np.array(self.place)[:, None] + cluster.middles * self.grows
        accepts = np.array([fits_place(figures_of(*asked), figures_of(*room)) for room in rooms.T], float)
        found: Floats = np.stack([accepts, 1 - accepts]).reshape(2, cluster.steps, cluster.steps)
        return found
