"""The API answers from sources that the node gives it. A new source is a field here, and a line where the node makes it."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field, replace

from veil.api.drafts import DraftSource
from veil.api.extension import ApiExtension
from veil.api.fits.ports import TrialTerms
from veil.api.kubernetes.use import UseSource
from veil.api.overview import DatasetSource, OverviewSource, UsageSource
from veil.api.ports import Auditor, Drainer, ExecSource, KnownOrganisations, LendingSource, LogSource, ObjectWriter, UplinkSource
from veil.api.rounds import RoundSource
from veil.api.signin.sign_ins import SignIns
from veil.api.timelock_queue import ScheduleSource
from veil.base.types import Clock, Obj, Random, SystemClock, SystemRandom
from veil.model.store.objects import ObjectStore
from veil.secrecy.access.authorizer import Authorizer
from veil.secrecy.access.role_book import RoleBook
from veil.secrecy.access.users import Authenticator


@dataclass(frozen=True, slots=True, kw_only=True)
class ApiSources:
    """Holds everything that the API reads or asks. A source that is None has no routes."""

    store: ObjectStore
    writer: ObjectWriter
    logs: LogSource
    auditor: Auditor
    drainer: Drainer
    execs: ExecSource
    uplinks: UplinkSource | None = None
    use: UseSource | None = None
    rounds: RoundSource | None = None
    drafts: DraftSource | None = None
    schedule: ScheduleSource | None = None
    trial_terms: TrialTerms | None = None
    lending: LendingSource | None = None
    overview: OverviewSource | None = None
    datasets: DatasetSource | None = None
    usage: UsageSource | None = None
    exposed_workloads: Callable[[], Sequence[Obj]] | None = None
    """Returns the operator's workloads that list only their owner, and that partners could still open."""
    sign_ins: SignIns | None = None
    extensions: Sequence[ApiExtension] = ()
    authenticators: Sequence[Authenticator] = ()
    """The TLS listener asks them in turn about each token that is not the node's own."""
    authorizer: Authorizer = field(default_factory=Authorizer)
    may_view: Callable[[str], bool] = lambda namespace: True
    """True if people and tools see the namespace's Instances and events here."""
    role_book: Callable[[], RoleBook | None] = lambda: None
    organisation: Callable[[], str] = str
    """Returns the name of the node's organisation."""
    known_organisations: Callable[[], KnownOrganisations] = KnownOrganisations
    lacks: Callable[[], Sequence[str]] = tuple
    """Returns what the node needs to do its work and does not have, one line each."""
    is_outdated: Callable[[], bool] = bool
    """True while the node does not follow its chain, so that the store may be old."""
    pids: Callable[[], Mapping[str, int]] = dict
    """Returns the node's other processes, by name."""
    clock: Clock = field(default_factory=SystemClock)
    random: Random = field(default_factory=SystemRandom)

    def extended_by(self, extension: ApiExtension) -> ApiSources:
        """Returns these sources with what a feature adds."""
        return replace(
            self,
            extensions=(*self.extensions, extension),
            writer=extension.wrap_writer(self.writer),
            overview=extension.overview or self.overview,
            datasets=extension.datasets or self.datasets,
            usage=extension.usage or self.usage,
        )
