"""Masks the credentials in an object's spec for users, and puts the stored ones back where a write has the mask."""

from copy import deepcopy
from typing import Any

from veil.base.types import Obj
from veil.errors import InvalidInput
from veil.model.kube_rules.selectors import dig
from veil.model.manifest.validation.explain import MASK


def masked(obj: Obj) -> Obj:
    """Returns ``obj`` as users may see it: a GitSource with masked credentials, or ``obj`` itself where there are none."""
    credentials = _credentials_of(obj)
    if not credentials:
        return obj
    return {**obj, "spec": {**obj["spec"], "credentials": dict.fromkeys(credentials, MASK)}}


def masked_beside(before: Obj | None, after: Obj | None) -> tuple[Obj | None, Obj | None]:
    """Returns both objects as users may see them: the mask of a credential that differs says "before" or "after"."""
    old = _credentials_of(before or {})
    new = _credentials_of(after or {})
    return _marked(before, old, new, "before"), _marked(after, new, old, "after")


def _marked(obj: Obj | None, own: Obj, other: Obj, side: str) -> Obj | None:
    if obj is None or not own:
        return obj
    masks = {name: MASK if other.get(name, value) == value else f"{MASK} ({side})" for name, value in own.items()}
    return {**obj, "spec": {**obj["spec"], "credentials": masks}}


def unmasked(obj: Obj, live: Obj | None) -> Obj:
    """Returns ``obj`` with the credentials of ``live`` where it has the mask.

    Raises InvalidInput if ``live`` lacks a masked credential.
    """
    credentials = _credentials_of(obj)
    stored = _credentials_of(live or {})
    hidden = [name for name, value in credentials.items() if value == MASK]
    if missing := [name for name in hidden if name not in stored]:
        raise InvalidInput(
            f"spec.credentials.{missing[0]}: *** stands for a value that is kept, and there is none here",
            hint="write the value itself",
        )
    if not hidden:
        return obj
    whole: Obj = deepcopy(obj)
    whole["spec"]["credentials"] |= {name: stored[name] for name in hidden}
    return whole


def refuse_moved_login(written: Obj, new: Obj, live: Obj | None) -> None:
    """Raises InvalidInput if ``new`` would send a stored password or token to another server.

    The server could be the writer's own. ``written`` is what the client has sent, with its masks.
    """
    if not _credentials_of(live or {}) or _server_of(new) == _server_of(live or {}):
        return
    for name in ("password", "token"):
        if name in _credentials_of(new) and _credentials_of(written).get(name, MASK) == MASK:
            raise InvalidInput(
                f"spec.credentials.{name}: the stored value is not sent to another server",
                hint=f"write the {name} together with the new url, or remove it",
            )


def _server_of(source: Obj) -> list[str]:
    """Returns the scheme and the server of a GitSource's url, as they are written."""
    return str(dig(source, ["spec", "url"])).lower().split("/")[:3]


def _credentials_of(obj: Obj) -> dict[str, Any]:
    if obj.get("kind") != "GitSource" or not isinstance(obj.get("spec"), dict):
        return {}
    credentials = obj["spec"].get("credentials")
    return credentials if isinstance(credentials, dict) else {}
