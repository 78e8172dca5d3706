"""Tells the API what a trial meets in this cluster: which nodes it would ask, and whether the committee counts that."""

from veil.access.table import Content, reads
from veil.node.view import NodeView
from veil.objects.canonical import make_envelope
from veil.objects.split import ObjectParts
from veil.placement.rules.company import strangers_of
from veil.placement.rules.eligibility import selected
from veil.types import PeerId
from veil.wire.datasets import dataset_digests
from veil.wire.objects import namespace_id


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

    def _eligible(self, trial: ObjectParts) -> set[PeerId]:
        datasets = dataset_digests(self._view.cluster, trial.datasets)
        return selected(self._view, make_envelope(trial, uid=bytes(16), datasets=datasets))
