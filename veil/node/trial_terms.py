"""Tells the API which nodes a trial would ask, and whether the committee's hourly limit of replicas applies to it."""

from veil.base.types import PeerId
from veil.model.wire.datasets import dataset_digests
from veil.model.wire.objects import Envelope, namespace_id
from veil.node.instances.permissions import LIKE_FULL, needed_permissions
from veil.node.view import NodeView
from veil.secrecy.access.table import Content, reads
from veil.secrecy.objects.canonical import make_envelope
from veil.secrecy.objects.split import ObjectParts
from veil.secrecy.placement.rules.company import strangers_of
from veil.secrecy.placement.rules.eligibility import selected_nodes


class ClusterTerms:
    """Implements :class:`veil.api.fits.ports.TrialTerms` for the node ``peer``."""

    def __init__(self, view: NodeView, peer: PeerId) -> None:
        self._view = view
        self._peer = peer

    def hears(self, namespace: str) -> bool:
        return reads(self._view.access.parties(self._peer, namespace_id(namespace)), Content.PLACES)

    def eligible_count(self, trial: ObjectParts) -> int:
        return len(self._eligible(trial))

    def replicas_per_hour(self, trial: ObjectParts) -> int:
        if trial.datasets:  # it asks only sites that have given permission
            return 0
        asks_strangers = strangers_of(self._view, trial.object_id) & self._eligible(trial)
        return self._view.policy().replicas_per_hour if asks_strangers else 0

    def needed_permissions(self, trial: ObjectParts, reason: str) -> str:
        if trial.resources is None or reason not in LIKE_FULL:
            return ""
        return needed_permissions(self._view, self._envelope(trial), trial.resources.needs)

    def _eligible(self, trial: ObjectParts) -> set[PeerId]:
        return selected_nodes(self._view, self._envelope(trial))

    def _envelope(self, trial: ObjectParts) -> Envelope:
        return make_envelope(trial, uid=bytes(16), datasets=dataset_digests(self._view.cluster, trial.datasets))
