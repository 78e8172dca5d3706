"""Splits a valid object into what is public, what is sealed and what is only ever encrypted, and joins it again.

The envelope's fields and the body are public. The resources, as written and as reserved, are sealed, and with ``confidential`` so
is the template. The resources are taken out of the template first, so that no public part can contain a figure.
"""

from contextlib import suppress
from copy import deepcopy
from dataclasses import dataclass, field, replace

from veil.base.types import Obj, ObjectId
from veil.errors import InvalidInput
from veil.model.kube_rules.quantity import parse_bytes
from veil.model.manifest.machine_needs import needs_of
from veil.model.manifest.placement import PlacementRules, rules_of, with_rules
from veil.model.manifest.records import record_of
from veil.model.manifest.runtime_class import class_of, selecting
from veil.model.manifest.schemas import DEFAULT_STRATEGY, HOMES_KINDS, identity_of
from veil.model.manifest.sidecars import lasting
from veil.model.manifest.steering import claim_steering, steered_spec, workload_steering
from veil.model.manifest.validation.validate import default
from veil.model.manifest.values import gpus, organisations
from veil.model.manifest.values.container_resources import (
    ByContainer,
    amounts,
    as_requests,
    is_reserved_only,
    reservation_of,
    reserved_in,
    with_resources,
    written_in,
)
from veil.model.wire.needs import ContainerResources
from veil.model.wire.objects import Body, Envelope, ObjectKind, Resources, object_id
from veil.model.wire.steering import Steering
from veil.secrecy.objects.metadata.notes import ObjectNotes
from veil.secrecy.objects.names.containers import by_name

_FIELDS = {"cpu": "cpu_milli", "memory": "memory_bytes", "ephemeral-storage": "disk_bytes"}


@dataclass(frozen=True, slots=True, kw_only=True)
class ObjectParts:
    """Holds an object's parts. The writer (:mod:`veil.secrecy.objects.writer`) adds what only it has: the uid, keys, digests."""

    kind: ObjectKind
    namespace: str
    """The object's namespace; empty for a Namespace."""
    name: str
    object_id: ObjectId
    alias: str = ""
    """What the chain calls the object, if its name is hidden. The writer fills it in, with ``aliases`` and ``object_id``."""
    aliases: dict[str, str] = field(default_factory=dict)
    """The aliases of hidden names that the nodes which run a Workload need (:mod:`veil.model.wire.aliases`)."""
    labels: dict[str, str] = field(default_factory=dict)
    steering: Steering = field(default_factory=Steering)
    replicas: int = 0
    policy: str = ""
    node_selector: dict[str, str] = field(default_factory=dict)
    runtime_class: str = ""
    tolerations: dict[str, str] = field(default_factory=dict)
    region: str = ""
    anti_affinity: bool = False
    vouched_labels: bool = False
    rules: PlacementRules = field(default_factory=PlacementRules)
    body: Body | None = None
    """The public part of the spec; None if that is empty."""
    resources: Resources | None = None
    """The exact figures, to be sealed. None for kinds that run nothing."""
    images: dict[str, str] = field(default_factory=dict)
    """The digests of the sealed template's image tags (:mod:`veil.host.agent.plan.builds`). The writer fills them in."""
    template: Obj | None = field(default=None, repr=False)
    """A confidential workload's template without its figures, or the whole spec of one of HOMES_KINDS. It gets sealed."""
    record: Obj | None = None
    """What was applied from a GitSource, to be sealed as its spec is. None until something is applied."""
    notes: ObjectNotes | None = field(default=None, repr=False)
    """New annotations, finalizers and owner references. None keeps those that the object has."""

    @property
    def datasets(self) -> tuple[str, ...]:
        """Returns the names of the datasets that it mounts. The envelope gets only their digests."""
        return self.resources.needs.datasets if self.resources is not None else ()


def split(obj: Obj) -> ObjectParts:
    """Returns the parts of a valid object of the chain (defaults are filled in first).

    A spec without a template is public as a whole.
    """
    obj = default(obj)
    _, namespace, name = identity_of(obj)
    kind: ObjectKind = obj["kind"]
    labels = obj["metadata"].get("labels", {})
    spec = obj["spec"]
    if kind in HOMES_KINDS:
        parts = ObjectParts(
            kind=kind, namespace=namespace, name=name, object_id=object_id(namespace, name), labels=labels, template=spec
        )
        if kind == "PersistentVolumeClaim":
            return replace(parts, steering=claim_steering(obj))
        return replace(parts, record=record_of(obj) or None)
    if "template" not in spec:
        row_id = object_id(name, "") if kind == "Namespace" else object_id(namespace, name)
        rest = {key: value for key, value in spec.items() if key != organisations.FIELD}
        rules = PlacementRules(organisations=organisations.as_bytes(spec.get(organisations.FIELD, ())))
        body = Body(spec=rest) if rest else None
        return ObjectParts(kind=kind, namespace=namespace, name=name, object_id=row_id, labels=labels, body=body, rules=rules)
    template, resources = without_figures(spec["template"], was_reserved_only=is_reserved_only(obj))
    public = {} if spec["confidential"] else {"template": template}
    if spec["strategy"] != DEFAULT_STRATEGY:
        public["strategy"] = spec["strategy"]
    return ObjectParts(
        kind=kind,
        namespace=namespace,
        name=name,
        object_id=object_id(namespace, name),
        labels=labels,
        steering=workload_steering(obj),
        replicas=spec["replicas"],
        policy=spec["placement"]["policy"],
        node_selector=spec["placement"].get("nodeSelector", {}),
        runtime_class=class_of(template),
        tolerations=spec["placement"].get("tolerations", {}),
        region=spec["placement"].get("region", ""),
        anti_affinity=spec["placement"]["antiAffinity"] or spec.get("everyNode", False),
        vouched_labels=spec["placement"].get("vouchedLabels", False),
        rules=rules_of(spec),
        body=Body(spec=public) if public else None,
        resources=resources,
        template=template if spec["confidential"] else None,
    )


def without_figures(template: Obj, *, was_reserved_only: bool = False) -> tuple[Obj, Resources]:
    """Returns a copy of the template without resources, and the resources.

    With ``was_reserved_only``, requests that equal the reserved figures were filled in by a node, and do not count as written.
    """
    written = written_in(template)
    figures = {container["name"]: _figures(written[container["name"]]) for container in lasting(template)}
    if was_reserved_only and written == reserved_in(template):
        written = {}
    data_bytes = sum(parse_bytes(volume["claim"]["size"]) for volume in template.get("volumes", ()) if "claim" in volume)
    needs = needs_of(template)
    wish = gpus.wish_of(template)
    resources = Resources(containers=figures, written=written, needs=needs, gpu=wish, data_bytes=data_bytes)
    return deepcopy(with_resources(gpus.without_wish(template), {})), resources


def _figures(resources: Obj) -> ContainerResources:
    figures = reservation_of(amounts(resources))
    gpu_count = sum(count for name, count in figures.items() if gpus.is_gpu(name))
    return ContainerResources(gpu_count=gpu_count, **{field: figures.get(name, 0) for name, field in _FIELDS.items()})


def join(envelope: Envelope, body: Body | None, resources: Resources | None, template: Obj | None = None) -> Obj:
    """Returns the spec as far as its parts are known: the inverse of :func:`split`.

    ``template`` is the opened sealed template of a confidential object, or a GitSource's spec. What this node does not know is
    left out: the template if ``body`` and ``template`` are None, and the containers' resources if ``resources`` is None.
    """
    if envelope.kind in HOMES_KINDS:
        return deepcopy(template) if template else {}
    public = deepcopy(body.spec) if body else {}
    if envelope.kind != "Workload":
        public.pop(organisations.FIELD, None)  # only the envelope's list is valid
        return public | ({organisations.FIELD: organisations.as_texts(envelope.organisations)} if envelope.organisations else {})
    placement: Obj = {"policy": envelope.policy, "antiAffinity": envelope.anti_affinity and not envelope.steering.every_node}
    if envelope.region:
        placement["region"] = envelope.region
    known_template = public.get("template") if template is None else deepcopy(template)
    selector = {name: value for name, value in envelope.selected_labels.items() if name not in selecting(known_template or {})}
    if selector:
        placement["nodeSelector"] = selector
    if envelope.vouched_labels:
        placement["vouchedLabels"] = True
    if envelope.tolerations:
        placement["tolerations"] = dict(envelope.tolerations)
    spec: Obj = {
        "replicas": envelope.replicas,
        **steered_spec(envelope.steering),
        "confidential": bool(envelope.template),
        "placement": placement,
        "strategy": public.get("strategy", dict(DEFAULT_STRATEGY)),
    }
    if known_template is not None:
        spec["template"] = known_template
        if resources is not None:
            container_resources = _resources_to_show(by_name(resources, known_template))
            spec["template"] = with_resources(gpus.with_wish(known_template, resources.gpu), container_resources)
    return with_rules(spec, envelope)


def _resources_to_show(resources: Resources) -> ByContainer:
    """Returns the resources as their author wrote them if they match the reserved figures, and else those figures.

    The check is needed because a writer can seal any text beside the figures.
    """
    with suppress(InvalidInput, KeyError):
        written_figures = {name: _figures(written) for name, written in resources.written.items()}
        if all(written_figures[name] == figures for name, figures in resources.containers.items()):
            return deepcopy(resources.written)
    fields = _FIELDS | {resources.gpu.vendor + gpus.SUFFIX: "gpu_count"}
    return {
        container: as_requests({name: getattr(figures, attribute) for name, attribute in fields.items()})
        for container, figures in resources.containers.items()
    }
