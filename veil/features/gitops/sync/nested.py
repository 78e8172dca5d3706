"""Compares the credentials of GitSources that Git itself describes."""

from veil.base.types import Obj
from veil.model.manifest.validation.explain import MASK


def with_credentials(shown: Obj, given: Obj, live: Obj) -> Obj:
    """Returns the spec that an API has ``shown`` for the one ``given`` in Git, with the values that its masks stand for."""
    if not shown.get("credentials"):
        return shown
    written = {name: value for name, value in (given.get("credentials") or {}).items() if value != MASK}
    known = (live.get("credentials") or {}) | written
    return {**shown, "credentials": {name: known.get(name, MASK) for name in shown["credentials"]}}
