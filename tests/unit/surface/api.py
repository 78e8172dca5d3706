"""The API as clients find it: the routes of its application, and what discovery says of each kind."""

from unittest.mock import Mock

from tests.doubles.api import features_api
from tests.unit.surface.entries import Entries, Name, facts
from veil.api.app import application
from veil.api.discovery import documents
from veil.api.ports import Caller


def api() -> Entries:
    """Routes are not asked anything, so nothing stands behind them."""
    extensions = features_api(Mock(), Mock(), Mock(), backups=Mock())
    sources = Mock(use=None, rounds=None, drafts=None, schedule=None, extensions=extensions)
    app = application(Mock(caller=Caller(name="users"), sources=sources))
    routes = [(route.method, route.resource.canonical) for route in app.router.routes() if route.resource]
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
