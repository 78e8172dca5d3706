"""Finds the fields of an object in Kubernetes' form that Veil does not honour. Pure.

``message`` names the type of the object (:mod:`veil.model.manifest.fates.messages`). All functions accept malformed objects.
"""

from collections.abc import Callable, Iterator
from difflib import get_close_matches
from typing import Any, NamedTuple

from veil.base.types import Obj
from veil.model.manifest.fates.fields import FATES, OTHER_RESOURCE, Fate, Treatment
from veil.model.manifest.fates.messages import FieldPath, fields_of, short
from veil.model.manifest.fates.metadata import FINALIZERS, fates_in

_EXTENDED = {
    *("DeploymentSpec", "DaemonSetSpec", "StatefulSetSpec", "JobSpec", "PodSpec", "Volume", "SecretVolumeSource"),
    "NamespaceSpec",
}
"""Veil has fields of its own in these messages, so only its schemas know which names are wrong there."""

_METADATA = "meta/v1.ObjectMeta"
_OF_EVERY_KIND = ("apiVersion", "kind", "metadata", "status")
_LACKING = (Treatment.UNSUPPORTED, Treatment.REFUSED)

WITHOUT_REASON = Fate(Treatment.REFUSED, "remove it")
"""A field has this fate if the schemas lack it and the table gives no reason for it."""


class Unhonoured(NamedTuple):
    """Holds one field of a valid object that Veil does not honour."""

    path: FieldPath
    fate: Fate
    value: Any = None

    @property
    def is_refused(self) -> bool:
        """True if Veil refuses the field, unless the stored object has it already."""
        return self.fate.treatment is Treatment.REFUSED


def unhonoured(value: Any, message: str, path: FieldPath = ()) -> Iterator[Unhonoured]:
    """Yields the unhonoured fields of an object that Veil's schemas allow, and the misspelt fields that no schema has seen."""
    fields = fields_of(message)
    name_of_message = short(message)
    if not isinstance(value, dict) or not fields:
        return
    if "metadata" in fields:
        yield from in_metadata(value.get("metadata"), name_of_message.removesuffix("TemplateSpec"), (*path, "metadata"))
    for name, below in value.items():
        here = (*path, name)
        fate = FATES.get(f"{name_of_message}.{name}")
        if "metadata" in fields and name in _OF_EVERY_KIND:
            continue
        if name not in fields:
            if name_of_message not in _EXTENDED and below is not None:
                yield Unhonoured(here, _unknown(name, message))
        elif fate and fate.treatment is not Treatment.PARTLY and not fate.is_usual(below, value):
            yield Unhonoured(here, fate, below)
        elif isinstance(below, list):
            for index, item in enumerate(below):
                yield from unhonoured(item, fields[name].type, (*here, index))
        else:
            yield from unhonoured(below, fields[name].type, here)


def beside_spec(obj: Obj) -> Iterator[Unhonoured]:
    """Yields the unknown top-level fields of one of Veil's own kinds, such as a line of its spec that lost its indent."""
    for name, value in obj.items():
        if name not in (*_OF_EVERY_KIND, "spec") and value is not None:
            yield Unhonoured((name,), Fate(Treatment.IGNORED, "Veil has no such field here"))


def in_metadata(metadata: Any, kind: str, path: FieldPath = ("metadata",)) -> Iterator[Unhonoured]:
    """Yields what Veil does not honour in the metadata of an object of ``kind``."""
    if isinstance(metadata, dict):
        for (part, *name), fate in fates_in(metadata, kind):
            yield Unhonoured((*path, part, *name), fate, metadata[part][name[0]] if name else None)
        findings = unhonoured(metadata, _METADATA, path)
        yield from (finding for finding in findings if finding.path != ("metadata", "ownerReferences"))
        if path != ("metadata",) and metadata.get("finalizers") not in (None, [], [*FINALIZERS.get(kind, ())]):
            yield Unhonoured((*path, "finalizers"), Fate(Treatment.REFUSED, FATES["ObjectMeta.finalizers"].why))


def misspelt(metadata: Obj) -> list[str]:
    """Returns the names in ``metadata`` that Kubernetes does not know."""
    return [name for name in metadata if name not in fields_of(_METADATA)]


def _unknown(name: str, message: str) -> Fate:
    close_names = get_close_matches(name, fields_of(message), n=1)
    return Fate(
        Treatment.IGNORED, "Kubernetes has no such field here" + (f", did you mean {close_names[0]}?" if close_names else "")
    )


def without_usual(value: Any, message: str, is_kept: Callable[[str, Any], bool]) -> Any:
    """Returns ``value`` without the fields that Veil lacks and that ask for nothing, such as ``sysctls: []``.

    ``is_kept`` is true of a name and a value that the translation keeps, to show them again.
    """
    fields = fields_of(message)
    if isinstance(value, list) and fields:
        return [without_usual(item, message, is_kept) if isinstance(item, dict) else item for item in value]
    if not isinstance(value, dict) or not fields:
        return value
    rest: Obj = {}
    for name, below in value.items():
        fate = FATES.get(f"{short(message)}.{name}")
        if not (fate and fate.treatment in _LACKING and fate.is_usual(below, value)) or is_kept(name, below):
            rest[name] = without_usual(below, fields[name].type, is_kept) if name in fields else below
    return rest


def fate_at(path: FieldPath, message: str) -> Fate | None:
    """Returns the fate of a field that Veil's schemas lack; None if Kubernetes has no field at ``path`` either."""
    *above, name = (step for step in path if isinstance(step, str))
    for step in above:
        if short(message) == "ResourceRequirements" and step in ("requests", "limits"):
            return OTHER_RESOURCE if "/" in name or name.startswith("hugepages-") else None
        message = field.type if (field := fields_of(message).get(step)) else ""
    if above[-1:] == ["volumeClaimTemplates"]:  # errors name a field of a claim template without its spec
        message = fields_of(message)["spec"].type if message else ""
    return FATES.get(f"{short(message)}.{name}", WITHOUT_REASON) if name in fields_of(message) else None
