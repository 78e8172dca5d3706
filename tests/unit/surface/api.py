"""The API as clients find it: the routes of its application, and what discovery says of each kind."""

from unittest.mock import Mock

from tests.unit.surface.entries import Entries, Name, facts
from veil.api.app import Routes
from veil.api.discovery import documents
from veil.api.ports import Caller

PARTS = (
    "store",
    "verbs",
    "log_source",
    "auditor",
    "drainer",
    "previewer",
    "exec_source",
    "restarts",
    "clock",
    "closing",
    "lacks",
)


def api() -> Entries:
    """Routes are not asked anything, so nothing stands behind them."""
    door = Routes(Caller(name="users"), discovery=documents(), **{part: Mock() for part in PARTS})
    routes = [(route.method, route.resource.canonical) for route in door.application().router.routes() if route.resource]
    return {Name("api", "route", f"{method} {path}"): {} for method, path in routes if method != "HEAD"} | _resources()


def _resources() -> Entries:
    found: Entries = {}
    for path, document in documents().items():
        for one in document.get("resources", ()):
            found[Name("api", path, one["name"])] = facts(
                kind=one["kind"],
                namespaced=one["namespaced"],
                verbs=one["verbs"],
                also=[*([one["singularName"]] if one["singularName"] else []), *one.get("shortNames", ())],
                groups=one.get("categories"),
            )
    return found
