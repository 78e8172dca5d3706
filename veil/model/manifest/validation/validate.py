"""Checks that an object is what its schema says, and words each error so that its author can repair it.

All errors are found at once and each names file, line and field. The schema's keywords do most of it; what a schema cannot
say (unique names, limits that are no less than requests, room in the public envelope) is in
:mod:`veil.model.manifest.validation.rules`.
"""

from collections.abc import Callable, Iterable, Iterator, Sequence
from copy import deepcopy
from dataclasses import replace
from typing import Any, NamedTuple

from veil.base.types import Obj
from veil.errors import FieldError, ManifestInvalid
from veil.model.kube_rules.selectors import dig
from veil.model.manifest.fates.fields import NEEDS_KUBERNETES
from veil.model.manifest.fates.marks import Effect
from veil.model.manifest.fates.verdicts import Verdict, verdicts_on
from veil.model.manifest.kubernetes.forms import FORMS, in_our_form
from veil.model.manifest.kubernetes.shared_names import written_as
from veil.model.manifest.parse import ANY_FILE, FileLimits, load
from veil.model.manifest.schemas import (
    ANCHORED_KINDS,
    API_VERSION,
    DEFAULT_NAMESPACE,
    KINDS,
    ROLE_KINDS,
    Schema,
    identity_of,
    is_namespaced,
    schema,
)
from veil.model.manifest.validation.explain import display_value, explain, near
from veil.model.manifest.validation.roles import NO_TOKENS, read_role
from veil.model.manifest.validation.rules import broken_rules
from veil.model.manifest.validation.schema_errors import schema_errors
from veil.model.manifest.values.located import Located
from veil.model.manifest.values.whole_figures import with_whole_figures

ERRORS_MAX = 50
"""How many errors of one file are reported."""

_PLAIN_FIELDS = {"apiVersion", "kind", "metadata", "spec"}
_PLAIN_METADATA = {"name", "namespace", "labels", "annotations"}

_INSTEAD = {
    "ReplicaSet": "write a Deployment",
    "ReplicationController": "write a Deployment",
    "Rollout": "write a Deployment",
    "PersistentVolume": "persistent data is in directories of nodes, which a PersistentVolumeClaim gets without it",
    "IngressClass": "leave it out: home nodes serve each Ingress without a controller",
    **dict.fromkeys(("IngressRoute", "Route", "VirtualService", "HTTPProxy"), "write an Ingress"),
    **dict.fromkeys(("Gateway", "GatewayClass"), "leave it out: home nodes serve each HTTPRoute to everybody, without a Gateway"),
    **dict.fromkeys(("GRPCRoute", "TCPRoute", "TLSRoute", "UDPRoute"), "write a Service of type LoadBalancer"),
    **dict.fromkeys(("Endpoints", "EndpointSlice"), "write a Service with a selector"),
    **dict.fromkeys(
        ("Certificate", "Issuer", "ClusterIssuer"),
        "leave it out, and annotate the Ingress with cert-manager.io/cluster-issuer, or put a certificate into a Secret",
    ),
    **dict.fromkeys(
        ("SealedSecret", "ExternalSecret"), "apply a Secret, which Veil seals, or commit one that SOPS has encrypted"
    ),
    **dict.fromkeys(
        ("ServiceMonitor", "PodMonitor", "PrometheusRule"), "leave it out, and write the same into Prometheus' configuration"
    ),
    **dict.fromkeys(
        ("CiliumNetworkPolicy", "CiliumClusterwideNetworkPolicy", "GlobalNetworkPolicy", "AdminNetworkPolicy"),
        "write a NetworkPolicy, or the traffic that it limits is allowed",
    ),
    **dict.fromkeys(
        ("AuthorizationPolicy", "SecurityPolicy"), "check clients in the program, or the requests that it limits are answered"
    ),
    **dict.fromkeys(("VolumeSnapshot", "ReplicationSource"), "annotate the claim with veil.dev/backup"),
    **dict.fromkeys(("Application", "ApplicationSet"), "write a GitSource for each folder, or a HelmRelease for a chart"),
    "PriorityClass": "leave it out: pods have no priorities here",
    "LimitRange": "leave it out, and write the resources into each container",
    "ResourceQuota": "leave it out: each node's operator decides how much the node offers",
    "RuntimeClass": "leave it out: a pod's runtimeClassName names a class that nodes offer",
    **dict.fromkeys(
        ("CustomResourceDefinition", "MutatingWebhookConfiguration", "ValidatingWebhookConfiguration"),
        f"Veil's API has no extensions: {NEEDS_KUBERNETES}",
    ),
    "Lease": f"each renewal would be a transaction: {NEEDS_KUBERNETES}",
}
"""Maps each kind of Kubernetes that Veil refuses to what the author can do instead."""

NEEDLESS = {
    **dict.fromkeys(("ServiceAccount", *ROLE_KINDS), NO_TOKENS),
    "StorageClass": "persistent data is in directories of nodes",
}
"""Maps each kind of Kubernetes that Veil does not need to the reason."""

_INSTEAD |= {kind: f"leave it out: {why}" for kind, why in NEEDLESS.items()}
_INSTEAD |= dict.fromkeys(ROLE_KINDS, "leave it out here, and apply roles for people with `veil apply` or kubectl")

REFUSED_KINDS = frozenset(_INSTEAD)
"""Veil knows these kinds of Kubernetes, and refuses them."""


def why_needless(document: Any) -> str:
    """Returns why a file's document is left out with a warning; empty for one that is not."""
    kind = dig(document, ["kind"])
    version = dig(document, ["apiVersion"])
    if (kind, version) == ("PodDisruptionBudget", "policy/v1beta1"):
        return "write it as policy/v1, or drains ignore it"
    return NEEDLESS.get(kind, "") if isinstance(kind, str) else ""


def refusal_of(kind: str) -> str:
    """Returns the refusal of one of REFUSED_KINDS, with what to do instead."""
    return f"{kind} is not supported: {_INSTEAD[kind]}"


class GivenObject(NamedTuple):
    """Holds one valid object in our form, without defaults, and where it begins."""

    obj: Obj
    file: str
    line: int
    written_as: str = ""
    """Names the kind that its author wrote, if that shares its names with others (see ``shared_names``)."""
    verdicts: tuple[Verdict, ...] = ()
    """Ask :func:`veil.model.manifest.fates.verdicts.rulings` about these before you apply the object."""
    unit: str = ""
    """Names the Kustomization or release that it comes from: see :mod:`veil.features.gitops.build.units`."""
    random: tuple[tuple[tuple[str, ...], Any], ...] = ()
    """Holds the fields that a chart makes random each time, with a second draw: see :mod:`.gitops.build.random_values`.
    """


def read(
    text: str | bytes, file: str = "", *, kinds: Sequence[str] = KINDS, left_out: Callable[[str], None] | None = None
) -> list[Obj]:
    """Returns what :func:`read_given` does, but only the objects."""
    return [given.obj for given in read_given(text, file, kinds=kinds, left_out=left_out)]


def read_given(
    text: str | bytes,
    file: str = "",
    *,
    kinds: Sequence[str] = KINDS,
    left_out: Callable[[str], None] | None = None,
    rules: bool = True,
    limits: FileLimits = ANY_FILE,
) -> list[GivenObject]:
    """Returns the valid objects of a manifest. Raises ManifestInvalid with the errors of all its documents.

    ``left_out`` gets a message for each object of a kind that is not needed here; without it they are errors. Without ``rules``
    only the schemas judge: a file can then name an object that an earlier release stored, and that this one would refuse.
    """
    objects: list[GivenObject] = []
    errors: list[FieldError] = []
    faulty_kinds: list[object] = []
    first_lines: dict[tuple[str, str, str], int] = {}
    for located in (item for document in load(text, file, limits=limits) for item in document.listed()):
        kind = _kind_of(located)
        if left_out is not None and (why := why_needless(located.value)) and not (kind in ROLE_KINDS and kind in kinds):
            left_out(str(located.error(("kind",), f"{kind} is left out: {why}")))
            continue
        try:
            obj, verdicts = validate_and_judge(located, kinds=kinds, rules=rules)
        except ManifestInvalid as invalid:
            errors += invalid.errors
            faulty_kinds.append(kind)
            continue
        key = identity_of(obj)
        if key in first_lines and not (kind in ROLE_KINDS and any(obj == given.obj for given in objects)):
            errors.append(
                located.error(("metadata", "name"), f"{key[0]} {key[2]} is already defined, in line {first_lines[key]}")
            )
            faulty_kinds.append(kind)
        first_lines.setdefault(key, located.line_of(("metadata", "name")))
        objects.append(GivenObject(obj, file, located.line_of(()), written_as(kind, obj), verdicts))
    if errors:
        raise ManifestInvalid(errors[:ERRORS_MAX], hint=_hint(faulty_kinds))
    return objects


def read_unchecked(text: bytes, file: str, *, limits: FileLimits) -> GivenObject | None:
    """Returns a manifest's only object without a look at its schema, which a node has to do then.

    Returns None if :func:`read_given` has anything else to say of the manifest.
    """
    try:
        (located,) = (item for document in load(text, file, limits=limits) for item in document.listed())
        obj = _in_our_form(located).value
        if not _is_all_checked_by_node(obj) or why_needless(located.value):
            return None
        if verdicts_on(located, has_pods=True) or any(broken_rules(obj, in_file=True)):
            return None
        return GivenObject(obj, file, located.line_of(()), written_as(_kind_of(located), obj))
    except Exception:  # noqa: BLE001 - the rules rely on the schema, so they fail in any way on an object that breaks it
        return None


def _is_all_checked_by_node(obj: Obj) -> bool:
    """True if the object has only fields that a node checks. A node ignores the others, but a file with them has to fail."""
    metadata = obj["metadata"]
    if obj.keys() != _PLAIN_FIELDS or not metadata.keys() <= _PLAIN_METADATA:
        return False
    return obj["apiVersion"] == API_VERSION and obj["kind"] in ANCHORED_KINDS and bool(metadata["name"])


def _hint(faulty: Iterable[object]) -> str:
    """Names `veil explain` for each known kind among the kinds of the objects that have errors."""
    known = (*KINDS, *(form.kind for form in FORMS))
    commands = dict.fromkeys(f"`veil explain {str(kind).lower()}`" for kind in faulty if kind in known)
    return f"{' or '.join(commands) or '`veil explain KIND`'} shows every field"


def _kind_of(located: Located) -> object:
    return located.value.get("kind") if isinstance(located.value, dict) else None


def validate(located: Located, *, kinds: Sequence[str] = KINDS, rules: bool = True) -> Obj:
    """Returns the object, a copy without defaults. Raises ManifestInvalid with every error, in the order of the file."""
    kind = _kind_of(located)  # as the user wrote it
    if kind in ROLE_KINDS and kind in kinds:
        return read_role(located)
    located = _in_our_form(located)
    errors = list(_errors(located, kinds, rules=rules))
    if errors:
        errors = sorted(dict.fromkeys(errors), key=lambda error: error.line)
        raise ManifestInvalid(errors[:ERRORS_MAX], hint=_hint([kind]))
    obj: Obj = located.value
    return obj


def validate_and_judge(
    located: Located, *, kinds: Sequence[str], rules: bool = True, in_sync: bool = False
) -> tuple[Obj, tuple[Verdict, ...]]:
    """Returns what :func:`validate` does, and the verdicts on the document.

    An invalid document fails with its refusals if it has any: they explain a field `sops`, or a hook without a name.
    """
    kind = _kind_of(located)
    stored = next((form.stored for form in FORMS if form.kind == kind), kind)
    verdicts = verdicts_on(located, has_pods=stored in ("Workload", "CronJob"), in_sync=in_sync)
    try:
        return validate(located, kinds=kinds, rules=rules), verdicts
    except ManifestInvalid:
        if refusals := [verdict.remark for verdict in verdicts if verdict.effect is Effect.REFUSED]:
            raise ManifestInvalid(refusals) from None
        raise


def _in_our_form(located: Located) -> Located:
    return in_our_form(replace(located, value=with_whole_figures(_without_nulls(located.value))))


def _without_nulls(value: Any) -> Any:
    """Removes the fields that are null. A chart's template writes null where it has no value."""
    if isinstance(value, dict):
        return {name: _without_nulls(below) for name, below in value.items() if below is not None}
    return [_without_nulls(item) for item in value] if isinstance(value, list) else value


def validate_object(obj: Any, *, kinds: Sequence[str] = KINDS) -> Obj:
    """Validates an object that came without a file, such as an API body, as :func:`validate` does."""
    return validate(Located(obj), kinds=kinds)


def default(obj: Obj) -> Obj:
    """Returns a copy of a valid object with every default of its schema filled in, and its namespace.

    Doing it twice changes nothing.
    """
    filled: Obj = deepcopy(obj)
    if is_namespaced(filled["kind"]):
        filled["metadata"].setdefault("namespace", DEFAULT_NAMESPACE)
    _fill(filled, schema(filled["kind"]))
    return filled


def _fill(value: Any, part: Schema) -> None:
    if isinstance(value, list):
        for item in value:
            _fill(item, part.get("items", {}))
    if not isinstance(value, dict):
        return
    for name, below in part.get("properties", {}).items():
        if name not in value and "default" in below:
            value[name] = deepcopy(below["default"])
        if name in value:
            _fill(value[name], below)


def _errors(located: Located, kinds: Sequence[str], *, rules: bool) -> Iterator[FieldError]:
    value = located.value
    if not isinstance(value, dict):
        yield located.error((), f"must be an object with apiVersion, kind and metadata, not {display_value(value)}")
        return
    type_errors = list(_wrong_type(located, value, kinds))
    yield from type_errors
    is_other_form = type_errors and any(form.kind == value.get("kind") for form in FORMS)
    if value.get("kind") not in kinds or is_other_form:
        return
    errors = schema_errors(value, value["kind"])
    for error in errors:
        path = tuple(error.absolute_path)
        if path not in (("apiVersion",), ("kind",)):
            yield from explain(located, path, error)
    if rules and not errors:
        for path, message in broken_rules(value, in_file=bool(located.file)):
            yield located.error(path, message)


def _wrong_type(located: Located, value: Obj, kinds: Sequence[str]) -> Iterator[FieldError]:
    version = value.get("apiVersion")
    kind = value.get("kind")
    if version is None and kind is None and isinstance(value.get("services"), dict):
        yield located.error((), "is a compose file: `veil convert -f` converts it to manifests")
        return
    if isinstance(kind, str) and kind in _INSTEAD:
        yield located.error(("kind",), refusal_of(kind))
        return
    if ".toolkit.fluxcd.io/" in str(version):
        way_out = "follow its folder with a GitSource, or use `veil apply -k`; in a kustomization it needs the program kustomize"
        yield located.error(("kind",), f"{display_value(kind)} of Flux is an instruction, and is not stored: {way_out}")
        return
    known = [*kinds, *(form.kind for form in FORMS if form.stored in kinds and form.kind not in kinds)]
    if isinstance(kind, str) and kind not in known and isinstance(version, str) and not version.startswith("veil.dev"):
        suggestion = near(kind, [form.kind for form in FORMS if form.api_version == version and form.kind in known])
        way_out = suggestion or f": leave it out, or write one of {', '.join(known)}"
        yield located.error(("kind",), f"Veil has no kind {display_value(kind)} in {display_value(version)}{way_out}")
        return
    if "apiVersion" in value and version != API_VERSION:
        versions = [form.api_version for form in FORMS if form.kind == kind and form.stored in kinds]
        versions += [API_VERSION] if kind in kinds or not versions else []
        yield located.error(("apiVersion",), f"must be {' or '.join(map(display_value, versions))}, not {display_value(version)}")
        if API_VERSION not in versions:
            return
    if "kind" not in value:
        yield located.error((), f"kind is missing: one of {', '.join(kinds)}")
    elif kind not in kinds:
        yield located.error(
            ("kind",), f"unknown kind {display_value(kind)}{near(str(kind), known) or ': known are ' + ', '.join(known)}"
        )
    if "apiVersion" not in value and kind not in kinds:
        yield located.error((), f'apiVersion is missing: "{API_VERSION}"')
