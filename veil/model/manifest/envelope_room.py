"""Checks whether an object's public part fits on the chain, whatever its digests and its status turn out to be. Pure."""

from msgspec.structs import replace

from veil.base.types import Obj, metadata_of
from veil.errors import FieldError, LimitExceeded, ManifestInvalid
from veil.model.manifest.datasets import datasets_of
from veil.model.manifest.ending import WorkOutcome
from veil.model.manifest.kubernetes import cronjobs
from veil.model.manifest.kubernetes.once import is_once
from veil.model.manifest.kubernetes.task_pools import is_pool
from veil.model.manifest.kubernetes.wishes import without_wishes
from veil.model.manifest.placement import rules_in, rules_of
from veil.model.manifest.runtime_class import class_of
from veil.model.manifest.schemas import DEFAULT_STRATEGY, HOMES_KINDS
from veil.model.manifest.steering import steering_of
from veil.model.wire.datasets import DATASETS_PER_TEMPLATE_MAX, TAG_BYTES
from veil.model.wire.forms import write_envelope
from veil.model.wire.names import ALIAS_CHARS
from veil.model.wire.objects import NAME_MAX_CHARS, Annex, Envelope
from veil.model.wire.placement.next_run import LABEL_NEXT_RUN
from veil.model.wire.steering import DELETION_GRACE_MAX_S, PLACE_CHARS, Steering

WIDEST_RECORD = WorkOutcome(2**32, 1000, "BackoffLimitExceeded", 2**33)
"""Room is kept for this record: the end of a Job has to be written without its owner's help."""

WIDEST_RUN_NAME = "x" * NAME_MAX_CHARS
"""No name of a CronJob's run is longer."""

_WIDEST_PLACE = "f" * PLACE_CHARS


def require_room(obj: Obj, *, extensible: bool) -> None:
    """Raises LimitExceeded unless every later envelope of ``obj`` fits. ``extensible``: see :mod:`veil.model.wire.forms`.

    Preferred placement rules (:mod:`veil.model.manifest.kubernetes.wishes`) need no room: they are left out if they do not fit.
    """
    write_envelope(_widest(without_wishes(obj)[0]), Annex(object_id=bytes(32)), extensible=extensible)


def rules_gained(obj: Obj, live: Obj | None) -> list[str]:
    """Returns the names of the rules (:mod:`.manifest.placement`) that ``obj``, or its runs, have and ``live`` has not."""
    after = _workload_in(obj)
    before = _workload_in(live) if live and live.get("spec") else None
    live_rules = rules_in(before["spec"]) if before else []
    return [name for name in rules_in(after["spec"]) if name not in live_rules] if after else []


def require_room_for_rules(obj: Obj) -> None:
    """Raises ManifestInvalid unless ``obj``, or the runs of a CronJob, fit with all their rules, also those from wishes."""
    workload = _workload_in(obj)
    try:
        if workload and rules_in(workload["spec"]):
            write_envelope(_widest(workload), Annex(object_id=bytes(32)), extensible=True)
    except LimitExceeded as error:
        raise ManifestInvalid([FieldError("", error.message)], hint=error.hint) from error


def require_room_for_alias(obj: Obj) -> None:
    """Raises ManifestInvalid unless a Workload, or the runs of a CronJob, fit with an alias and the digest of the sealed name."""
    if (workload := _workload_in(obj)) is None:
        return
    widest = _widest(workload)
    has_body = not widest.template or workload["spec"].get("strategy", DEFAULT_STRATEGY) != DEFAULT_STRATEGY
    has_labels = obj["kind"] == "CronJob" or is_pool(obj)
    hidden = replace(
        widest,
        name="x" * ALIAS_CHARS,
        body=widest.body if has_body else b"",
        labels={LABEL_NEXT_RUN: WIDEST_RUN_NAME} if has_labels else {},
        steering=replace(widest.steering, sealed_name=bytes(32)),
    )
    try:
        write_envelope(hidden, Annex(object_id=bytes(32)), extensible=True)
    except LimitExceeded as error:
        raise ManifestInvalid([FieldError("", error.message)], hint=error.hint) from error


def _workload_in(obj: Obj) -> Obj | None:
    if obj["kind"] == "CronJob":
        return cronjobs.workload_for(obj, WIDEST_RUN_NAME)
    return obj if obj["kind"] == "Workload" else None


def require_released_room(obj: Obj) -> None:
    """Raises ManifestInvalid unless ``obj``, and the runs of a CronJob, fit in a cluster that still writes the released form."""
    try:
        require_room(obj, extensible=False)
        if obj["kind"] == "CronJob":
            require_room(cronjobs.workload_for(obj, WIDEST_RUN_NAME), extensible=False)
    except LimitExceeded as error:
        raise ManifestInvalid([FieldError("", error.message)], hint=error.hint) from error


def _widest(obj: Obj) -> Envelope:
    metadata = metadata_of(obj)
    spec = obj.get("spec", {})
    placement = spec.get("placement", {})
    steering = Steering()
    if obj["kind"] == "Workload":
        record = WIDEST_RECORD if "parallelism" in spec else None
        steering = steering_of(spec, record, (_WIDEST_PLACE,) * spec.get("replicas", 1))
        if is_once(obj):  # the marks of its deletion take the place of the record, and more room
            steering = replace(steering, ended=None, once=True, notes=bytes(32), deleted_at=2**33, grace=DELETION_GRACE_MAX_S)
    elif obj["kind"] == "PersistentVolumeClaim":
        steering = Steering(places=(_WIDEST_PLACE,))
    return Envelope(
        kind=obj["kind"],
        namespace=metadata.get("namespace", "default"),
        name=metadata["name"],
        uid=bytes(16),
        labels=metadata.get("labels", {}),
        replicas=spec.get("replicas", 0),
        policy=placement.get("policy", "BinPack"),
        node_selector=placement.get("nodeSelector", {}),
        tolerations=placement.get("tolerations", {}),
        region=placement.get("region", ""),
        anti_affinity=placement.get("antiAffinity", False) or steering.every_node,
        vouched_labels=placement.get("vouchedLabels", False),
        body=bytes(32),
        resources=bytes(32),
        template=bytes(32) if obj["kind"] in HOMES_KINDS or spec.get("confidential") else b"",
        runtime_class=class_of(spec.get("template", {})),
        steering=steering,
        datasets=(bytes(TAG_BYTES),) * len(datasets_of(spec.get("template", {}))[:DATASETS_PER_TEMPLATE_MAX]),
        **rules_of(spec if obj["kind"] == "Workload" else {}),
    )
