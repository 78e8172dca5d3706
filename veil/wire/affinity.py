"""Describes which nodes a workload may run on, where single labels cannot say it."""

from collections.abc import Mapping
from typing import Literal

from veil.kube_rules.selectors import satisfies
from veil.wire.codec import Message


class LabelTest(Message, frozen=True):
    """Holds one demand on a node's label."""

    key: str
    operator: Literal["In", "NotIn", "Exists", "DoesNotExist"]
    values: tuple[str, ...] = ()

    def passes(self, labels: Mapping[str, str]) -> bool:
        """True if a node with these ``labels`` meets the demand. As in Kubernetes, one that lacks the label passes NotIn."""
        return satisfies(labels.get(self.key), self.operator, self.values)


NodeAffinity = tuple[tuple[LabelTest, ...], ...]
"""A node matches if it passes all tests of at least one term. Without terms every node matches."""


def matches(affinity: NodeAffinity, labels: Mapping[str, str]) -> bool:
    """True if ``affinity`` allows a node with these ``labels``."""
    return not affinity or any(all(test.passes(labels) for test in term) for term in affinity)
