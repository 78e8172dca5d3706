"""This port says what the API needs to know of the cluster to ask it a question."""

from typing import Protocol

from veil.secrecy.objects.split import ObjectParts


class TrialTerms(Protocol):
    """Says which public conditions apply to a trial in this cluster.

    Implemented by :class:`veil.node.trial_terms.ClusterTerms`.
    """

    def hears(self, namespace: str) -> bool:
        """True if this node receives the status of the namespace's replicas."""
        ...

    def eligible_count(self, trial: ObjectParts) -> int:
        """Returns how many nodes the trial's placement rules accept."""
        ...

    def replicas_per_hour(self, trial: ObjectParts) -> int:
        """Returns the hourly allowance that decisions about the trial take from; 0 if they are not counted."""
        ...

    def needed_permissions(self, trial: ObjectParts, reason: str) -> str:
        """Returns which operators have to permit what, if that can be why the trial ended as it did; else nothing."""
        ...
