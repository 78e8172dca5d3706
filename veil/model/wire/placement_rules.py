"""Describes two placement rules of an envelope: the node affinity, and how replicas keep apart."""

from collections.abc import Mapping
from typing import Annotated, Literal

from msgspec import Meta

from veil.model.kube_rules.selectors import satisfies
from veil.model.wire.codec import Message


class LabelTest(Message, frozen=True):
    """Holds one requirement on a node's label."""

    key: str
    operator: Literal["In", "NotIn", "Exists", "DoesNotExist"]
    values: tuple[str, ...] = ()

    def passes(self, labels: Mapping[str, str]) -> bool:
        """True if a node with these ``labels`` meets the requirement. As in Kubernetes, one that lacks the label passes NotIn."""
        return satisfies(labels.get(self.key), self.operator, self.values)


NodeAffinity = tuple[tuple[LabelTest, ...], ...]
"""A node matches if it passes all tests of at least one term. Without terms every node matches."""


def matches(affinity: NodeAffinity, labels: Mapping[str, str]) -> bool:
    """True if ``affinity`` allows a node with these ``labels``."""
    return not affinity or any(all(test.passes(labels) for test in term) for term in affinity)


APART_RULES_MAX = 6
"""A workload can have a strict and a preferred rule for each of the three domains."""

SKEW_MAX = 1000

DomainKind = Literal["Organisation", "Region", "Node"]


class Apart(Message, frozen=True):
    """Holds one rule. A domain is one organisation, one region or one node."""

    by: DomainKind
    max_skew: Annotated[int, Meta(ge=0, le=SKEW_MAX)] = 0
    """How many more replicas a domain may have than the emptiest; 0 allows at most one replica in each domain."""
    preferred: bool = False
    """True if a replica goes elsewhere when no node that keeps the rule can take it."""
