"""Handles GitSources that Git itself describes: which fields a person sets, and how credentials are compared."""

from veil.manifest.validation.explain import MASK
from veil.types import Obj

PERSONAL = ("request", "suspend")
"""Holds fields that `veil gitops` sets. They stay as they are unless the repository says otherwise."""


def described(given: Obj, shown: Obj) -> Obj:
    """Returns the spec that an API shows for the spec ``given`` in Git: without what only a default says of a person's fields,
    and with the credentials, which an API masks.
    """
    kept = {key: value for key, value in shown.items() if key not in PERSONAL or key in given}
    return kept | ({"credentials": given["credentials"]} if "credentials" in given else {})


def completed(given: Obj, live: Obj) -> Obj:
    """Returns the spec ``given`` in Git with what a person has said, and with the values that masks stand for."""
    spec = {key: live[key] for key in PERSONAL if key in live} | given
    known = live.get("credentials") or {}
    if credentials := spec.get("credentials"):
        spec["credentials"] = {key: known.get(key, value) if value == MASK else value for key, value in credentials.items()}
    return spec
