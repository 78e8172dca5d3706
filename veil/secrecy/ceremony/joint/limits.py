"""Names the limits of a joint ceremony."""

from veil.model.wire.dealers import DEALERS_MAX, DEALERS_MIN
from veil.model.wire.peers.joint_ceremony import RUNS_MAX, RUNS_MIN

__all__ = ["DEALERS_MAX", "DEALERS_MIN", "RUNS_DEFAULT", "RUNS_MAX", "RUNS_MIN"]

RUNS_DEFAULT = 16
"""A cheat is caught 15 times of 16, and three dealers need minutes."""

GREETING_MAX_BYTES = 64 * 1024
"""The largest terms, with 64 members, 120 circuits and 64 runs, take half of this."""

HEADER_MAX_BYTES = 16 * 1024
"""The largest honest headers hold a partial decryption or 63 seeds: 2 kB."""

NOTICE_MAX_BYTES = (2 * DEALERS_MAX + 1) * HEADER_MAX_BYTES
"""A notice has the headers of two steps."""

ACCUSATION_MAX_BYTES = 1024 * 1024
"""The largest honest accusation has the headers of one run and of two more steps, or an attachment."""

POLL_MIN_S = 0.05
POLL_MAX_S = 1.0
POLL_FRACTION = 0.1
"""A dealer asks again after this part of the time that it has waited: so polling adds at most that part to a wait."""

QUIET_S = 10.0
"""After this long in one step, the dealer reports to the operator which dealers it waits for."""
