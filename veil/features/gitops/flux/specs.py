"""Defines the fields of Flux's kinds that Veil honours, and what becomes of the others. An unknown field is refused. Pure.

Source: the API references of Flux's source, kustomize and helm controllers.
"""

from typing import Any, Literal, TypeVar

import msgspec

from veil.base.types import Obj
from veil.errors import FieldError
from veil.features.gitops.build.origins import BuiltObject
from veil.features.gitops.build.problems import invalid
from veil.model.kube_rules.selectors import dig

_NOTHING_TO_DO = (
    "retryInterval",
    "maxHistory",
    "storageNamespace",
    "persistentClient",
    "accessFrom",
    "gitImplementation",
    "validation",
)

_WARNED = {
    "serviceAccountName": "a sync has the rights of its GitSource, within its namespace",
    "force": "Veil changes objects in place",
    "deletionPolicy": "`prune` and the GitSource's deletionPolicy decide what is removed",
    "healthCheckExprs": "Veil has its own test of health",
    "waitStrategy": "Veil has its own test of health",
    "driftDetection": "the GitSource's driftPolicy counts",
    "test": "a sync runs no tests",
    "rollback": "a sync rolls nothing back: push a revert",
    "passCredentials": "a login goes only to the repository's own server",
    "insecure": "Veil speaks https to registries, except on loopback",
}
_REFUSED = {
    "kubeConfig": "a sync writes only to its own cluster: remove it",
    "verify": "Veil checks only the signatures of the GitSource's own commits: pin a digest or commit, and remove it",
    "proxySecretRef": "set HTTPS_PROXY on the home nodes instead",
    "include": "name the other repository as a remote base",
    "recurseSubmodules": "submodules are not fetched: name the other repository as a remote base",
}


class _Fields(msgspec.Struct, kw_only=True, rename="camel", forbid_unknown_fields=True):
    pass


class FluxReference(_Fields):
    name: str
    kind: str = ""
    namespace: str = ""
    api_version: str = ""


class ValuesReference(_Fields):
    kind: Literal["ConfigMap", "Secret"]
    name: str
    optional: bool = False
    values_key: str = "values.yaml"
    target_path: str = ""


class FluxSourceSpec(_Fields):
    """Describes a GitRepository, a HelmRepository or an OCIRepository."""

    url: str
    ref: dict[Literal["branch", "tag", "semver", "semverFilter", "name", "commit", "digest"], str] = {}
    secret_ref: FluxReference | None = None
    cert_secret_ref: FluxReference | None = None
    layer_selector: dict[Literal["mediaType", "operation"], str] = {}
    type: Literal["default", "oci"] = "default"
    provider: Literal["generic"] = "generic"
    ignore: str = ""
    sparse_checkout: list[str] = []
    interval: str = ""
    timeout: str = ""
    suspend: bool = False


class _GeneratorSource(FluxReference, kw_only=True):
    alias: str


class ArtifactCopy(_Fields):
    origin: str = msgspec.field(name="from")
    to: str
    exclude: list[str] = []
    strategy: Literal["Overwrite", "Merge"] = "Overwrite"
    optional: bool = False


class _Artifact(_Fields):
    name: str
    copy: list[ArtifactCopy]
    revision: str = ""
    origin_revision: str = ""


class FluxGeneratorSpec(_Fields):
    """Describes an ArtifactGenerator."""

    sources: list[_GeneratorSource]
    artifacts: list[_Artifact]


class FluxUnitSpec(_Fields, kw_only=True):
    """Holds what a Kustomization and a HelmRelease share."""

    depends_on: list[FluxReference] = []
    target_namespace: str = ""
    common_metadata: dict[Literal["labels", "annotations"], dict[str, str]] = {}
    interval: str = ""
    timeout: str = ""
    suspend: bool = False


class _PostBuild(_Fields):
    substitute: dict[str, str] = {}
    substitute_from: list[ValuesReference] = []


class _Decryption(_Fields):
    provider: Literal["sops"]
    secret_ref: FluxReference | None = None


class FluxKustomizationSpec(FluxUnitSpec):
    source_ref: FluxReference
    path: str = ""
    prune: bool = False
    wait: bool = False
    health_checks: list[FluxReference] = []
    patches: list[Obj] = []
    images: list[Obj] = []
    components: list[str] = []
    name_prefix: str = ""
    name_suffix: str = ""
    post_build: _PostBuild = msgspec.field(default_factory=_PostBuild)
    decryption: _Decryption | None = None


class FluxChartSpec(_Fields):
    chart: str
    source_ref: FluxReference
    version: str = "*"
    values_files: list[str] = []
    ignore_missing_values_files: bool = False
    reconcile_strategy: str = ""
    interval: str = ""


class _ChartTemplate(_Fields):
    spec: FluxChartSpec
    metadata: Any = None


class FluxReleaseSpec(FluxUnitSpec):
    chart: _ChartTemplate | None = None
    chart_ref: FluxReference | None = None
    release_name: str = ""
    values: Obj = {}
    values_from: list[ValuesReference] = []
    post_renderers: list[dict[Literal["kustomize"], dict[Literal["patches", "images"], list[Obj]]]] = []
    install: Obj = {}
    upgrade: Obj = {}
    uninstall: Obj = {}


S = TypeVar("S", bound=_Fields)


def spec_of(obj: BuiltObject, form: type[S], warnings: list[FieldError]) -> S:
    """Returns the spec of one of Flux's objects, and adds its warnings. Raises ManifestInvalid."""
    spec = dig(obj.value, ["spec"])
    honoured = {}
    for name, value in spec.items() if isinstance(spec, dict) else ():
        if value and name in _REFUSED:
            raise invalid(obj, ("spec", name), f"is not supported: {_REFUSED[name]}")
        if value and name in _WARNED:
            warnings.append(obj.error(("spec", name), f"has no effect: {_WARNED[name]}"))
        if value is not None and name not in (*_NOTHING_TO_DO, *_WARNED, *_REFUSED):
            honoured[name] = value
    try:
        return msgspec.convert(honoured, form)
    except msgspec.ValidationError as error:
        raise invalid(
            obj, ("spec",), f"Veil cannot follow {obj.kind} {obj.name}: {error}: correct or remove that field"
        ) from None
