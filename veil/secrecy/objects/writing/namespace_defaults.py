"""Fills in what the owner of a Namespace has left out."""

from dataclasses import replace

from veil.base.identity import peer_id_text
from veil.base.types import Obj
from veil.model.manifest.network.services import OPEN, UNLISTED
from veil.model.wire.objects import Body
from veil.secrecy.homes import automatic
from veil.secrecy.objects.canonical import Admitted
from veil.secrecy.objects.names.hiding import HIDDEN, NAMES, Hiding
from veil.secrecy.objects.writing.readers import ObjectReaders


def with_namespace_defaults(wanted: Admitted, live: Obj | None, readers: ObjectReaders, hiding: Hiding) -> Admitted:
    """Fills in a Namespace's defaults.

    Without home nodes it gets this node. Automatic home nodes stay until the owner names others. Unlisted ports are open in a
    new Namespace, and an existing one keeps its setting. The same holds for hidden names.
    """
    defaults: Obj = {"homePeers": [peer_id_text(readers.own_peer)]}
    previous_spec = {UNLISTED: OPEN} if live is None else live.get("spec") or {}
    defaults |= {name: value for name, value in previous_spec.items() if name == UNLISTED}
    if hiding.hides(wanted.parts.name, wanted.spec):
        defaults[NAMES] = HIDDEN
    body = wanted.parts.body
    labels = wanted.parts.labels
    if live is not None and automatic.LABEL in (live["metadata"].get("labels") or {}):
        defaults["homePeers"] = [*map(peer_id_text, readers.homes(wanted.parts.name))]
        if wanted.spec.get("homePeers", defaults["homePeers"]) != defaults["homePeers"]:
            labels = {key: value for key, value in labels.items() if key != automatic.LABEL}
    parts = replace(wanted.parts, labels=labels, body=Body(spec=defaults | (body.spec if body else {})))
    return Admitted(parts, defaults | wanted.spec)
