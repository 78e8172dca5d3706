"""Describes why a node's own rules refuse a replica, from the node's Decline to the message of the Instance that waits.

A coordinator passes it on, and may belong to any organisation. So a refusal names an image and a dataset only by their places in
:class:`veil.model.wire.needs.MachineNeeds`: a reader of the template knows what they stand for.
"""

import re
from collections.abc import Iterable
from enum import StrEnum
from typing import NamedTuple

from veil.model.wire.placement.rounds import REASON_MAX_CHARS


class SiteRule(StrEnum):
    """Names the rule that refuses. Each value is also the reason of the Instance that waits; they are shown in this order."""

    IMAGE_NOT_APPROVED = "ImageNotApproved"
    IMAGE_NOT_SIGNED = "ImageNotSigned"
    DATASET_MISUSED = "DatasetMisused"
    """The template asks for something that a dataset's rules forbid, such as the machine's network."""
    DATASET_UNAVAILABLE = "DatasetUnavailable"
    """The node cannot mount the dataset, or cannot enforce its rules."""
    RULES_PENDING = "RulesPending"
    """The node's check needs time, and goes on in the background."""
    OWNER_NOT_APPROVED = "OwnerNotApproved"


class SiteRefusal(NamedTuple):
    """Holds a node's answer where its rules refuse. It never depends on the node's room."""

    rule: SiteRule
    image: int | None = None
    """The index into ``MachineNeeds.images``, where an image is refused."""
    dataset: int | None = None
    """The index into ``MachineNeeds.datasets``, where the rule is a dataset's."""

    @property
    def reason(self) -> str:
        """Returns the reason of the node's Decline, such as ``ImageNotApproved image 1 dataset 1``."""
        return self.rule.value + _format_index(" image {}", self.image) + _format_index(" dataset {}", self.dataset)


UNNAMED = "a node"
"""Stands for the nodes that a workload may not ask alone: their names would say that they have room."""

_WORDS = {
    SiteRule.IMAGE_NOT_APPROVED: "has not approved the image",
    SiteRule.IMAGE_NOT_SIGNED: "finds no trusted signature",
    SiteRule.DATASET_MISUSED: "forbids what the template asks for",
    SiteRule.DATASET_UNAVAILABLE: "cannot provide the dataset",
    SiteRule.RULES_PENDING: "is still checking its rules",
    SiteRule.OWNER_NOT_APPROVED: "has not approved the owner",
}
_RULES = {words: rule for rule, words in _WORDS.items()}

_REASON = re.compile(rf"({'|'.join(SiteRule)})(?: image ([1-9][0-9]?))?(?: dataset ([1-9]))?")
_CLAUSE = re.compile(rf"({UNNAMED}|[^ ;]+) ({'|'.join(_RULES)})(?: \(image ([1-9][0-9]?)\))?(?: \(dataset ([1-9])\))?")
_MORE = "; and more"


def read_refusal(reason: str) -> SiteRefusal | None:
    """Returns the refusal in the reason of a Decline; None for any other reason."""
    match = _REASON.fullmatch(reason)
    return SiteRefusal(SiteRule(match[1]), _index(match[2]), _index(match[3])) if match else None


def message_of(refusals: Iterable[tuple[str, SiteRefusal]]) -> str:
    """Returns the message for the refusals of these nodes, by their names: as many whole ones as an Instance has room for."""
    clauses = []
    for node, refusal in refusals:
        image = _format_index(" (image {})", refusal.image)
        dataset = _format_index(" (dataset {})", refusal.dataset)
        clauses.append(f"{node} {_WORDS[refusal.rule]}{image}{dataset}")
    more = ""
    while len(message := "; ".join(clauses) + more) > REASON_MAX_CHARS:
        clauses = clauses[:-1]
        more = _MORE
    return message


def refusals_in(message: str) -> list[tuple[str, SiteRefusal]]:
    """Returns the nodes' names and refusals: the inverse of :func:`message_of`."""
    refusals = []
    for clause in _CLAUSE.finditer(message):
        node, words, image, dataset = clause.groups()
        refusals.append((node, SiteRefusal(_RULES[words], _index(image), _index(dataset))))
    return refusals


def _format_index(form: str, index: int | None) -> str:
    return "" if index is None else form.format(index + 1)


def _index(number: str | None) -> int | None:
    return None if number is None else int(number) - 1
