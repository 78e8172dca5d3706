"""Says what a feature may add to the API. Its capability makes an :class:`ApiExtension` from its own ports.

No hook gets a caller, a request or the API's store. The API checks the caller's rights before it calls a hook, validates what
a hook adds to a spec, and hides what the caller may not read. So no right depends on which features a node has.
"""

from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field

from prometheus_client.core import Metric

from veil.api.kinds import Kind
from veil.api.overview import DatasetSource, OverviewSource, UsageSource
from veil.api.ports import ObjectWriter
from veil.base.secret_data import SECRET_FIELDS
from veil.base.types import Obj
from veil.errors import InvalidInput

SECRET_KINDS = frozenset(SECRET_FIELDS)
"""Objects of these kinds hold secrets, so neither a feature's :class:`WriteHooks` nor its writer gets one."""

Query = Mapping[str, str]

OwnManagers = Mapping[str, Callable[[Obj, Obj], Obj]]
"""Each field manager's function gets the stored and the applied object, and returns the first without the dropped fields."""


@dataclass(frozen=True, slots=True, kw_only=True)
class ObjectRoute:
    """Answers people and tools at a path below an object that they can read. The access table has to list the path."""

    method: str
    kind: Kind
    subresource: str
    answer: Callable[[str, str, Query], Awaitable[Obj]]
    """It gets the object's namespace and name, and the request's query."""
    no_dry_run: Callable[[], InvalidInput]
    """Returns the error for a request that asks for a dry run."""

    @property
    def path(self) -> str:
        resource = self.kind.resource
        return f"{resource.prefix}/namespaces/{{namespace}}/{resource.plural}/{{name}}/{self.subresource}"


class WriteHooks:
    """Takes part in all writes but those of SECRET_KINDS. A subclass defines what it needs. ``live`` is None for a new object."""

    def spec_fields(self, kind: Kind, new: Obj, live: Obj | None) -> Obj:
        """Returns the fields to put into the spec of ``new``, which no schema has checked yet."""
        return {}

    def warn_of_change(self, kind: Kind, sent: Obj, new: Obj, live: Obj | None) -> None:
        """Remarks on a valid change of what the chain holds. ``sent`` is the object without :meth:`spec_fields`."""

    def warn_of_apply(self, kind: Kind, applied: Obj, live: Obj) -> None:
        """Remarks on a server-side apply to ``live`` that has succeeded, whether or not it has changed anything."""

    def before_write(self, new: Obj, live: Obj | None) -> None:
        """Raises a VeilError to keep an admitted object off the chain. A dry run does not get here."""

    async def after_write(self, new: Obj, live: Obj | None) -> tuple[str, ...]:
        """Writes what goes with an object that the chain has now, and returns warnings. It runs again if it is overtaken."""
        return ()


@dataclass(frozen=True, slots=True, kw_only=True)
class ApiExtension:
    """Holds what one feature adds to the API."""

    routes: Sequence[ObjectRoute] = ()
    subresources: Mapping[str, Callable[[str, str], Awaitable[Obj]]] = field(default_factory=dict)
    """Answers a GET of a subresource that a kind declares, from the object's namespace and name."""
    writes: WriteHooks = field(default_factory=WriteHooks)
    managers: OwnManagers = field(default_factory=dict)
    """These field managers list their fields in the object, because they apply through several nodes. They see Secrets."""
    metrics: Callable[[], Iterable[Metric]] = tuple
    wrap_writer: Callable[[ObjectWriter], ObjectWriter] = lambda writer: writer
    """Returns the writer that gets the admitted objects."""
    overview: OverviewSource | None = None
    datasets: DatasetSource | None = None
    usage: UsageSource | None = None
