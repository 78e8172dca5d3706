"""Defines what an explanation consists of, and the advice that several subjects share."""

from enum import StrEnum
from typing import NamedTuple


class Cause(StrEnum):
    """Classifies a reason by the kind of thing that has to change."""

    NO_CANDIDATE = "no-candidate"
    LEAVE_NEEDED = "leave-needed"
    NONE_FITS = "none-fits"
    BUDGET_SPENT = "budget-spent"
    COMMITTEE_BUSY = "committee-busy"
    QUORUM_MISSING = "quorum-missing"
    EPOCH_ROTATING = "epoch-rotating"
    KEYS_MISSING = "keys-missing"
    DECRYPTION_UNCHECKED = "decryption-unchecked"
    DECRYPTION_DISPUTED = "decryption-disputed"
    CHAIN_NOT_FINAL = "chain-not-final"
    IN_PROGRESS = "in-progress"
    NODE_LOST = "node-lost"
    DECLINED = "declined"
    WITHHELD = "withheld"
    IMAGE = "image"
    CONTAINER = "container"
    RUNTIME = "runtime"
    SERVICE = "service"
    REPOSITORY = "repository"
    COMMIT = "commit"
    CONFIRMATION = "confirmation"
    ENDING = "ending"
    WELL = "well"
    SITE = "site"
    AUTOSCALER = "autoscaler"
    UNKNOWN = "unknown"


class Explanation(NamedTuple):
    """Explains a reason: ``meaning`` is a fact, ``todo`` what the reader can do next."""

    cause: Cause
    meaning: str
    todo: str


WAIT = "Nothing: wait."
SEE_LOGS = "See `veil logs POD` (with --previous if it has just restarted), correct the workload, and apply it again."
