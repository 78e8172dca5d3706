"""How large storms are, and what its judge allows. Times follow from placement's figures, not from this machine's speed."""

from dataclasses import dataclass

from veil.secrecy.placement.settings import PRESETS, SILENT_LEASES
from veil.secrecy.placement.winner.fencing import FENCE_LEASES

GRACE_S = 3
"""Of every workload's replicas, between SIGTERM and SIGKILL."""

IN_VAIN_SHARE_MAX = 0.25
"""Of all evaluations, those of rounds that were given up before: a coordinator that dies leaves some."""

EVALUATIONS_EACH = 3
"""So many evaluations one after the other may a new workload's round take: it waits for others, and some are held again."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Figures:
    machines: str
    """A letter for each."""
    preset: str
    workloads: int
    replicas_max: int
    new_workloads: int
    """After each storm, all at once."""
    lasts_s: float
    """So long after the first storm began no other one does."""
    storm_s: float
    gap_s: float
    """Between two faults, in the mean."""
    silent_at_once: int
    """Machines that others may take for gone at the same time."""
    cut_s: float
    """The longest cut of a cable."""
    first: tuple[str, ...] = ()
    """Faults that come before the random ones, and are waited for."""

    @property
    def lease_s(self) -> float:
        return PRESETS[self.preset].lease_s

    @property
    def silence_s(self) -> float:
        """After its last word a node is given up: after a lease if more than half of all members can say that it is dead."""
        accusers, half = len(self.machines) - self.silent_at_once, len(self.machines) / 2
        return self.lease_s if accusers > half else SILENT_LEASES * self.lease_s

    @property
    def settle_s(self) -> float:
        """What a node that was cut off or killed needs to hear of everything again: a few renewals."""
        return 4 * PRESETS[self.preset].renew_s + 6.0

    @property
    def stale_s(self) -> float:
        """For how long after its end a replica may be said to run: until its node is given up, when that died with it."""
        return self.silence_s + self.settle_s

    @property
    def fence_s(self) -> float:
        """For how long a replica may run twice."""
        return FENCE_LEASES * self.lease_s + GRACE_S + self.settle_s

    @property
    def rest_s(self) -> float:
        """After the last fault: twice the longest pause between two attempts, and the leases of a few moves."""
        return 2 * PRESETS[self.preset].backoff_max_s + 9 * self.lease_s

    def take_s(self, evaluation_s: float) -> float:
        """Within which new workloads run in calm weather, on a machine that needs so long for an evaluation."""
        return self.lease_s + self.settle_s + EVALUATIONS_EACH * self.new_workloads * evaluation_s

    @property
    def deadline_s(self) -> float:
        """For everything together, set-up too: the last storm may begin late, and takes its time to come to rest."""
        return self.lasts_s + self.storm_s + 4 * self.rest_s + 900.0


SHORT = Figures(
    machines="abc",
    preset="dev",
    workloads=12,
    replicas_max=3,
    new_workloads=3,
    lasts_s=40.0,
    storm_s=40.0,
    gap_s=5.0,
    silent_at_once=1,
    cut_s=25.0,
    first=("returned alone",),
)

LONG = Figures(
    machines="abcd",
    preset="lan",
    workloads=20,
    replicas_max=5,
    new_workloads=30,
    lasts_s=3600.0,
    storm_s=180.0,
    gap_s=8.0,
    silent_at_once=2,
    cut_s=150.0,
)
