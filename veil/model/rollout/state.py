"""A rollout is planned from these values: what a Workload asks for, which Instances exist, and the step between them."""

from dataclasses import dataclass, field

from veil.model.rollout.strategy import Strategy

RUNNING = "Running"
TERMINATING = "Terminating"
SUCCEEDED = "Succeeded"
FAILED = "Failed"


@dataclass(frozen=True, slots=True, kw_only=True)
class Desired:
    """Says what the Workload asks for now. ``generation`` is that of its template."""

    generation: int
    replicas: int
    strategy: Strategy = field(default_factory=Strategy)
    knows_strategy: bool = True
    """False while this node cannot fetch the strategy, and ``strategy`` is only the default."""
    ends: bool = False
    """True if its instances are to end by themselves."""
    paused: bool = False
    parallelism: int | None = None
    """How many replicas of work that is to end run at a time; None for all."""
    ordered: bool = False
    """True if its Instances start and stop in the order of their numbers (:mod:`veil.model.rollout.ordered`)."""
    parallel: bool = False
    """True if ordered Instances begin and end at once. A new template still replaces one after the other."""
    partition: int = 0
    """Replicas with a lower number keep the template that they run."""
    is_over: bool = False
    """True if the chain says that this work has ended."""
    is_placed_by_number: bool = False
    """True for a group and a trial."""
    every_node: bool = False
    """True if ``replicas`` follows the number of nodes, each of which runs one."""

    @property
    def goes_by_number(self) -> bool:
        """True if its Instances are exactly the numbers below ``replicas``. Otherwise the numbers can have gaps."""
        return self.ordered or self.ends or self.parallelism is not None or self.is_placed_by_number


@dataclass(frozen=True, slots=True, kw_only=True)
class Observed:
    """Describes one Instance that is there. ``phase`` is the status' phase, empty before the first report."""

    name: str
    generation: int
    replica: int
    phase: str = ""
    ready: bool = False
    node: str = ""
    waits_for_port: bool = False
    """True if another Instance on its node has a port that it publishes."""
    restarts: int = 0
    is_heard: bool = False
    """False until its node or its coordinator has reported its status."""
    has_to_leave: bool = False
    """True if it runs with a number that cannot be placed, on a node that it has to leave."""

    @property
    def is_placed(self) -> bool:
        """True if a node holds it."""
        return bool(self.node) or self.ready

    @property
    def succeeded(self) -> bool:
        return self.phase == SUCCEEDED

    @property
    def failed(self) -> bool:
        return self.phase == FAILED

    @property
    def has_ended(self) -> bool:
        """True if the Instance has ended for good."""
        return self.succeeded or self.failed

    @property
    def available(self) -> bool:
        """True if the Instance does its work, or has done it (a finished run of a Workload that does not restart)."""
        return self.phase != TERMINATING and (self.ready or self.succeeded)


@dataclass(frozen=True, slots=True, kw_only=True)
class RolloutStep:
    """A step does ``remove`` first, then ``create`` (pairs of generation and replica)."""

    create: tuple[tuple[int, int], ...] = ()
    remove: tuple[str, ...] = ()

    def __bool__(self) -> bool:
        return bool(self.create or self.remove)
