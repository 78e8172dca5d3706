"""Handles GitSources that Git itself describes: which fields a person sets, and how credentials are compared."""

from veil.base.types import Obj
from veil.model.manifest.validation.explain import MASK

PERSONAL = ("request", "suspend")
"""A person sets these fields with `veil gitops`. They stay as they are unless the repository says otherwise."""


def with_credentials(shown: Obj, given: Obj, live: Obj) -> Obj:
    """Returns the spec that an API has ``shown`` for the one ``given`` in Git, with the values that its masks stand for."""
    if not shown.get("credentials"):
        return shown
    written = {name: value for name, value in (given.get("credentials") or {}).items() if value != MASK}
    known = (live.get("credentials") or {}) | written
    return {**shown, "credentials": {name: known.get(name, MASK) for name in shown["credentials"]}}
