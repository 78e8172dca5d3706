"""Checks a change against the stored object: one table says, for each kind, what is immutable and what may only grow. Pure.

The table follows Kubernetes where a change would lose data. Other fields that are immutable there, such as a selector or a
Secret's type, can change here without harm.
"""

from collections.abc import Callable, Iterator, Mapping

from veil.errors import FieldError, Forbidden, ManifestInvalid
from veil.manifest.kubernetes.volume_claims import size_of
from veil.manifest.parse import Path, path_text
from veil.manifest.steering import has_data, keeps_claims
from veil.manifest.validation.rules import Broken
from veil.manifest.values.quantity import parse_bytes
from veil.manifest.withheld import withheld_from
from veil.types import Obj

ChangeRule = Callable[[Obj, Obj], Iterator[Broken]]
"""Yields what is wrong with giving the stored object (first) a valid spec (second)."""


def _frozen_on_request(live: Obj, spec: Obj) -> Iterator[Broken]:
    """Raises Forbidden, because the whole object is immutable and no single field is at fault."""
    if (live.get("spec") or {}).get("immutable") and spec != live["spec"]:
        raise Forbidden(
            f"{live['kind']} {live['metadata']['name']} is immutable",
            hint="delete it, or create one under another name and use that name in the workloads",
        )
    return iter(())


def _size_only_grows(live: Obj, spec: Obj) -> Iterator[Broken]:
    return _shrunk(("spec", "resources", "requests", "storage"), size_of(live["spec"]), size_of(spec))


def _claims_stay_and_only_grow(live: Obj, spec: Obj) -> Iterator[Broken]:
    """A replica finds its data by the name of its claim. A further claim is harmless."""
    volumes: Path = ("spec", "template", "volumes")
    if is_unchecked(live) and not has_data(spec):
        yield (*volumes, 0, "claim"), "its replicas would run without their data: keep their claims, or ask a home node"
    wanted = _claims(spec)
    for name, (index, size) in _claims(live["spec"]).items():
        if name in wanted:
            yield from _shrunk((*volumes, wanted[name][0], "claim", "size"), size, wanted[name][1])
        else:
            way_out = f"keep that name, or first run `veil delete workload/{live['metadata']['name']}`, which keeps the claims"
            yield (*volumes, index, "claim"), f"the claim {name} cannot be renamed or removed, because it holds data: {way_out}"


RULES: Mapping[str, tuple[ChangeRule, ...]] = {
    "Namespace": (),
    "ConfigMap": (_frozen_on_request,),
    "Secret": (_frozen_on_request,),
    "PersistentVolumeClaim": (_size_only_grows,),
    "Service": (),
    "Ingress": (),
    "NetworkPolicy": (),
    "HorizontalPodAutoscaler": (),
    "Workload": (_claims_stay_and_only_grow,),
    "CronJob": (),
    "GitSource": (),
}
"""Every kind that users write has a line here, so that adding a kind needs a decision."""


def check_change(live: Obj, spec: Obj, written_at: Callable[[Path], Path]) -> None:
    """Raises ManifestInvalid or Forbidden unless ``live`` may get ``spec``, which is valid and has its defaults."""
    broken = [one for rule in RULES[live["kind"]] for one in rule(live, spec)]
    if broken:
        raise ManifestInvalid([FieldError(path_text(written_at(path)), message) for path, message in broken])


def is_unchecked(live: Obj) -> bool:
    """True if the replicas of ``live`` have claims whose names and sizes this node cannot read."""
    return "template" in withheld_from(live) and keeps_claims(live)


def _claims(spec: Obj) -> dict[str, tuple[int, str | float]]:
    """Returns the place among the volumes, and the size, of each claim that a replica has for itself."""
    volumes = (spec.get("template") or {}).get("volumes") or ()
    return {one["name"]: (index, one["claim"]["size"]) for index, one in enumerate(volumes) if "claim" in one}


def _shrunk(path: Path, before: str | float, after: str | float) -> Iterator[Broken]:
    if parse_bytes(after) < parse_bytes(before):
        yield path, f"a claim can only grow, and this one has {before}: write {before} or more, not {after}"
