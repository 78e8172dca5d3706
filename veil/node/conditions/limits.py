"""The node shows which of the limits that it has set its machine does not enforce."""

import logging
from collections.abc import Mapping, Sequence

from veil.node.conditions.health import ConditionVerdict

log = logging.getLogger(__name__)

NAMED_MAX = 5
"""The message names so many cgroups: a controller that is switched off is missing in every container."""


class LimitReadings:
    """Keeps the verdict on the last reading, and logs what is missing when that changes."""

    def __init__(self) -> None:
        self.verdict = ConditionVerdict(True, "NotRead")

    def note(self, missing: Mapping[str, Sequence[str]]) -> None:
        """Records which limits the machine does not enforce.

        ``missing`` has their names, by what they should limit. It has no figures: those are the tenants' secrets.
        """
        lines = [f"{limited}: {', '.join(names)}" for limited, names in missing.items() if names]
        if len(lines) > NAMED_MAX:
            lines[NAMED_MAX:] = [f"and {len(lines) - NAMED_MAX} more"]
        message = "; ".join(lines)
        if message and message != self.verdict.message:
            log.warning("this machine does not enforce the limits of %s", message)
        self.verdict = ConditionVerdict(False, "LimitMissing", message) if message else ConditionVerdict(True, "ReadBack")
