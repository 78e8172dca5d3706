"""The API shows lists as their author wrote them, where they mean the same as those on the chain.

For kinds that it does not know, `kubectl apply` compares each list as a whole. The chain's form has quantities as text and no
defaults inside lists, so kubectl would call each apply a change. kubectl keeps what it applied last in an annotation, and the API
shows the lists from there. A request that lists many objects gets the chain's form.
"""

from functools import lru_cache
from typing import Any

import msgspec

from veil.api.kubernetes.defaults import with_defaults
from veil.base.types import Obj
from veil.errors import VeilError
from veil.model.kube_rules.selectors import dig
from veil.model.manifest.schemas import API_VERSION
from veil.model.manifest.validation.validate import validate_object
from veil.model.manifest.values.container_resources import as_reserved, is_reserved_only
from veil.secrecy.objects.canonical import Admitted

LAST_APPLIED = "kubectl.kubernetes.io/last-applied-configuration"


def as_written(obj: Obj) -> Obj:
    """Returns ``obj`` with its lists as they were last applied, and with the switches that were applied as off.

    It must be of one of Veil's kinds, or a NetworkPolicy, whose rules kubectl compares as a whole, too. It has all that this
    node may read of it.
    """
    text = (obj["metadata"].get("annotations") or {}).get(LAST_APPLIED)
    if not text or not obj.get("spec"):
        return obj
    written, anchored = _read(text, obj["kind"])
    if written and obj["kind"] == "Workload" and is_reserved_only(obj):
        anchored = {**anchored, "template": as_reserved(anchored["template"])}
    if written and obj["apiVersion"] != API_VERSION:
        anchored = with_defaults({**obj, "spec": anchored})["spec"]
    return {**obj, "spec": _as_written(obj["spec"], anchored, written)} if written else obj


def newly_applied(new: Obj, live: Obj | None) -> list[Obj]:
    """Returns the manifest of a `kubectl apply` that makes ``new`` of ``live``, if it is of the stored kind; else nothing."""
    text, before = (dig(obj, ["metadata", "annotations", LAST_APPLIED]) for obj in (new, live))
    try:
        manifest = msgspec.json.decode(str(text)) if text and text != before else None
    except msgspec.DecodeError:
        return []
    return [manifest] if isinstance(manifest, dict) and manifest.get("kind") == new["kind"] else []


@lru_cache(maxsize=64)
def _read(text: str, kind: str) -> tuple[Any, Any]:
    """Returns the spec in ``text`` and the chain's form of it, or None twice: users can write anything into the annotation."""
    try:
        written = msgspec.json.decode(text)
        if written["kind"] == kind:
            return written["spec"], Admitted.of(validate_object({**written, "apiVersion": API_VERSION}, kinds=(kind,))).spec
    except msgspec.DecodeError, VeilError, KeyError, TypeError, ValueError:  # the last for a list with organisations' names
        pass
    return None, None


def _as_written(shown: Any, anchored: Any, written: Any) -> Any:
    if isinstance(shown, dict) and isinstance(anchored, dict) and isinstance(written, dict):
        common = anchored.keys() & written.keys()
        defaults = {name: value for name, value in written.items() if name not in anchored and value is False}
        return defaults | {
            name: _as_written(value, anchored[name], written[name]) if name in common else value for name, value in shown.items()
        }
    return written if isinstance(shown, list) and shown == anchored else shown
