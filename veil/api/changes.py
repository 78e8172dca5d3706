"""Checks a change against the stored object, by a table of what is immutable, may only grow, or replaces Instances. Pure.

The table follows Kubernetes where a change would lose data. Other fields that are immutable there, such as a selector or a
Secret's type, can change here without harm.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import NamedTuple
from uuid import UUID

from veil.base.types import Obj
from veil.errors import FieldError, Forbidden, ManifestInvalid
from veil.model.kube_rules.quantity import parse_bytes
from veil.model.manifest.claims import address_of
from veil.model.manifest.kubernetes.once import is_once
from veil.model.manifest.kubernetes.volume_claims import is_for_one_pod, size_of
from veil.model.manifest.steering import has_data, keeps_claims
from veil.model.manifest.validation.rules import Broken
from veil.model.manifest.values.located import Path, path_text
from veil.model.manifest.withheld import withheld_from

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
    return _refuse_shrinking(("spec", "resources", "requests", "storage"), size_of(live["spec"]), size_of(spec))


_VOLUMES: Path = ("spec", "template", "volumes")


def _claims_stay(live: Obj, spec: Obj) -> Iterator[Broken]:
    """Refuses to rename or remove a claim, because a replica finds its data by that name. A further claim is harmless."""
    if is_unchecked(live) and not has_data(spec):
        yield (*_VOLUMES, 0, "claim"), "its replicas would run without their data: keep their claims, or ask a home node"
    for name, (index, _) in _claims(live["spec"]).items():
        if name not in _claims(spec):
            yield (*_VOLUMES, index, "claim"), _stays(name, live)


def _stays(volume: str, live: Obj) -> str:
    """Returns the message that refuses to rename or remove the claim ``volume``."""
    way_out = f"keep that name, or first run `veil delete workload/{live['metadata']['name']}`, which keeps the claims"
    return f"the claim {volume} cannot be renamed or removed, because it holds data: {way_out}"


def _claims_only_grow(live: Obj, spec: Obj) -> Iterator[Broken]:
    before = _claims(live["spec"])
    for name, (index, size) in _claims(spec).items():
        if name in before:
            yield from _refuse_shrinking((*_VOLUMES, index, "claim", "size"), before[name][1], size)


def _sole_use_stays(live: Obj, spec: Obj) -> Iterator[Broken]:
    """Refuses to add or remove ReadWriteOncePod, because running programs were started under the claim's present mode."""
    if is_for_one_pod(live["spec"]) != is_for_one_pod(spec):
        yield ("spec", "accessModes"), "ReadWriteOncePod cannot be added or removed: copy the data into a claim with that mode"


def _once_pod_stays(live: Obj, spec: Obj) -> Iterator[Broken]:
    """Refuses any change to a Pod with ``once``, because another template or a pause would place the Pod again."""
    if (is_once(live) or is_once({"spec": spec})) and spec != live["spec"]:
        yield ("spec",), "a Pod with once is immutable: delete it, and create it again"


class KindChanges(NamedTuple):
    """Says what may change in objects of one kind, and what follows."""

    immutable: tuple[ChangeRule, ...] = ()
    growing: tuple[ChangeRule, ...] = ()
    replacing: tuple[str, ...] = ()
    """A change of these fields of the spec replaces Instances. The envelope decides that; a test checks that both agree."""


RULES: Mapping[str, KindChanges] = {
    "Namespace": KindChanges(),
    "ConfigMap": KindChanges(immutable=(_frozen_on_request,)),
    "Secret": KindChanges(immutable=(_frozen_on_request,)),
    "PersistentVolumeClaim": KindChanges(immutable=(_sole_use_stays,), growing=(_size_only_grows,)),
    "Service": KindChanges(),
    "Ingress": KindChanges(),
    "NetworkPolicy": KindChanges(),
    "PodDisruptionBudget": KindChanges(),
    "HorizontalPodAutoscaler": KindChanges(),
    "Workload": KindChanges(
        immutable=(_claims_stay, _once_pod_stays),
        growing=(_claims_only_grow,),
        replacing=("template", "placement", "strategy", "confidential", "together", "trial", "everyNode"),
    ),
    "CronJob": KindChanges(),
    "GitSource": KindChanges(),
}
"""Every kind that users write has a line here, so that adding a kind needs a decision."""


def check_change(live: Obj, spec: Obj, written_at: Callable[[Path], Path]) -> None:
    """Raises ManifestInvalid or Forbidden unless ``live`` may get ``spec``, which is valid and has its defaults."""
    rules = RULES[live["kind"]]
    broken = [problem for rule in (*rules.immutable, *rules.growing) for problem in rule(live, spec)]
    if broken:
        raise ManifestInvalid([FieldError(path_text(written_at(path)), message) for path, message in broken])


def check_unread_claims(live: Obj, spec: Obj, claims: Iterable[Obj], written_at: Callable[[Path], Path]) -> None:
    """Raises ManifestInvalid if ``spec`` lacks a volume for which ``live`` has made one of ``claims``.

    This check works on every node, because every node can read the claims.
    """
    uid = UUID(live["metadata"]["uid"]).bytes
    if lost := sorted({address.volume for claim in claims if (address := address_of(claim)).uid == uid} - _claims(spec).keys()):
        raise ManifestInvalid(
            [FieldError(path_text(written_at((*_VOLUMES, 0, "claim"))), _stays(volume, live)) for volume in lost]
        )


def is_unchecked(live: Obj) -> bool:
    """True if the replicas of ``live`` have claims whose names and sizes this node cannot read."""
    return "template" in withheld_from(live) and keeps_claims(live)


def _claims(spec: Obj) -> dict[str, tuple[int, str | float]]:
    """Returns the index among the volumes, and the size, of each claim that a replica has for itself."""
    volumes = (spec.get("template") or {}).get("volumes") or ()
    return {volume["name"]: (index, volume["claim"]["size"]) for index, volume in enumerate(volumes) if "claim" in volume}


def _refuse_shrinking(path: Path, before: str | float, after: str | float) -> Iterator[Broken]:
    if parse_bytes(after) < parse_bytes(before):
        yield path, f"a claim can only grow, and this one has {before}: write {before} or more, not {after}"
