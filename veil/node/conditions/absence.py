"""The node notices when it is absent although its process lives: it lacks its chain or its disk, or the machine was suspended.

Each of these can stop the members' chain, and the others then go on through the standby channel. They must not wait for this
node, and it must not act again before it has fetched what they wrote.
"""

import logging
from collections.abc import Callable

from veil.base.types import Clock

log = logging.getLogger(__name__)

ABSENT_AFTER_S = 10.0
"""How long a problem or a pause lasts before it is an absence.

A shorter one is a restart of the chain's service, or a busy moment.
"""


class NodeAbsence:
    """Watches a node while its cluster ``has_standby``.

    ``trouble`` says what hinders the node, and ``returned`` is called when an absence has ended.
    """

    def __init__(
        self, clock: Clock, *, has_standby: Callable[[], bool], trouble: Callable[[], str], returned: Callable[[], None]
    ) -> None:
        self._clock = clock
        self._has_standby = has_standby
        self._trouble = trouble
        self._returned = returned
        self._well_s = clock.monotonic_s()
        self._awake_s = clock.now_s()
        self.stands_aside = False

    @property
    def has_slept(self) -> bool:
        """True from the end of a suspension until the next :meth:`check`. The monotonic clock sleeps with the machine."""
        return self._clock.now_s() - self._awake_s > ABSENT_AFTER_S and self._has_standby()

    def check(self) -> None:
        """Notes the start or the end of an absence. Call it every few seconds."""
        now_s = self._clock.monotonic_s()
        trouble = self._trouble() if self._has_standby() else ""
        if not trouble:
            self._well_s = now_s
        stood_aside = self.stands_aside
        self.stands_aside = now_s - self._well_s >= ABSENT_AFTER_S
        if self.stands_aside and not stood_aside:
            log.warning("this node keeps its replicas, and leaves its other work to the members: %s", trouble)
        if self.has_slept or (stood_aside and not self.stands_aside):
            log.info("this node asks what was written in its absence")
            self._returned()
        self._awake_s = self._clock.now_s()
