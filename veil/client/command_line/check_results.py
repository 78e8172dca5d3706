"""Defines what a check of `veil doctor` gives, and the advice that several checks share."""

from enum import StrEnum
from typing import NamedTuple


class Level(StrEnum):
    """Says how a check ended. ``warn`` means that it works but needs attention, and ``fail`` that something does not work."""

    OK = "ok"
    WARN = "warn"
    FAIL = "fail"


class CheckResult(NamedTuple):
    """Holds the result of one check. ``untrusted`` means that a part is not what it claims to be, rather than down."""

    check: str
    level: Level
    message: str
    todo: str = ""
    untrusted: bool = False
    reason: str = ""
    """The reason of the node's condition, if the check shows one that needs attention."""
    error_class: str = ""


ADD_RIGHT = "have an administrator add the right to the Role veil, or run `helm upgrade` with the chart of this version"
SEE_GUARD = "see `kubectl describe deployment veil-guard` and its pods' log; `helm upgrade` makes it again"
