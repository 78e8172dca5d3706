"""The node tells supervisors in one word whether it can do its work, and logs what it waits for."""

import logging
from collections.abc import Callable, Mapping

from veil.model.manifest.values.standstill import BLOCKS_COME, WORKLOADS_GO_ON
from veil.node.conditions.health import ConditionVerdict

log = logging.getLogger(__name__)

NEEDED = (
    "Registered",
    "Funded",
    "ChainSynced",
    BLOCKS_COME,
    "BlocksFinal",
    "MeshJoined",
    "KeysReady",
    "JournalWritable",
    "RuntimeReady",
)
"""The conditions without which nothing is placed on the node, or nothing that is placed runs."""

UNREAD = "ChainSynced"


class Readiness:
    """Sums the conditions up.

    ``verdicts`` returns what the node's checks found last, by condition; empty until all were made once.
    """

    def __init__(self, verdicts: Callable[[], Mapping[str, ConditionVerdict]]) -> None:
        self._verdicts = verdicts
        self._logged: dict[str, str] | None = None

    def lacks(self) -> list[str]:
        """Returns a line for each thing that is missing: condition and reason, which need no token to be read."""
        verdicts = self._verdicts()
        if not verdicts:
            return ["Starting"]
        return [f"{kind}: {verdicts[kind].reason}" for kind in _unmet(verdicts)]

    def log_changes(self) -> None:
        """Logs what has changed since the last call."""
        if not (verdicts := self._verdicts()):
            return
        waits = {kind: verdicts[kind].message for kind in _unmet(verdicts)}
        if UNREAD in waits:  # what the registry says is not known yet
            waits = {UNREAD: waits[UNREAD]}
        for kind, message in waits.items():
            if (self._logged or {}).get(kind) != message:
                log.warning("the node waits: %s (%s)", message or verdicts[kind].reason, kind)
        if not waits and self._logged != waits:
            log.info("the node is ready")
        self._logged = waits


def _unmet(verdicts: Mapping[str, ConditionVerdict]) -> list[str]:
    """Returns the conditions of NEEDED that are not met.

    A node stays ready while workloads go on in a standstill: a load balancer would drop all working nodes at once.
    """
    return [kind for kind in NEEDED if kind in verdicts and not verdicts[kind].is_ok and verdicts[kind].reason != WORKLOADS_GO_ON]
