"""Lists the marks of Helm, Argo CD and Flux, which are their annotations and labels, with what Veil does about each.

The table counts where Veil stands in for these tools: in a sync and in `veil apply`. The API stores any mark, because `helm`
runs its hooks itself. :mod:`veil.model.manifest.fates.verdicts` reads the table, and `make docs` copies it into the manual.

Sources: Helm's "Chart Hooks"; Argo CD's "Annotations and Labels", "Sync Options" and "Sync Phases and Waves"; Flux's
"Kustomization" and "HelmRelease".
"""

from enum import Enum
from fnmatch import fnmatchcase
from typing import NamedTuple

from veil.base.types import Obj

DOMAINS = (
    "helm.sh",
    "argocd.argoproj.io",
    "argocd-image-updater.argoproj.io",
    "notifications.argoproj.io",
    "fluxcd.io",
    "flux.weave.works",
)
"""A mark under one of these domains, or under a subdomain, is refused unless the table has it."""

PARTS = ("annotations", "labels")


class Effect(Enum):
    """Says what a mark does to its object. The values are the manual's words."""

    NONE = "accepted"
    KEPT = "never pruned"
    CONFIRMED = "pruned once you agree"
    CREATED_ONLY = "only created"
    PAUSED = "not synced"
    RESUMED = "synced"
    HONOURED = "honoured"
    LEFT_OUT = "left out, with a warning"
    WARNED = "warning"
    WAVE = "warning; refused if a Job or Pod and another workload are in different waves"
    REFUSED = "refused"


class MarkFate(NamedTuple):
    """Holds one row of the table. ``*`` stands for any text. A row without values counts for every value."""

    names: tuple[str, ...]
    values: tuple[str, ...]
    effect: Effect
    why: str
    only_with_pods: bool = False
    only_in_sync: bool = False


def _under(domain: str, *names: str) -> tuple[str, ...]:
    return tuple(f"{domain}/{name}" for name in names)


_ARGO = "argocd.argoproj.io"
_FLUX = "kustomize.toolkit.fluxcd.io"
SYNC_WAVE = f"{_ARGO}/sync-wave"
HELM_HOOK = "helm.sh/hook"
ARGO_HOOK = f"{_ARGO}/hook"
HOOK_WEIGHT = "helm.sh/hook-weight"
DELETE_POLICIES = ("helm.sh/hook-delete-policy", f"{_ARGO}/hook-delete-policy")
_HELM_HOOK = (HELM_HOOK,)
_ARGO_HOOK = (ARGO_HOOK,)
_OPTIONS = _under(_ARGO, "sync-options")
_RELEASE_STEPS = ("pre-install", "pre-upgrade", "post-install", "post-upgrade")

_AT_ONCE = "`veil apply` would apply this hook at once, without its event: remove the object"
_UNORDERED = (
    "`veil apply` would start this hook beside the other objects, and go on if it fails: "
    "follow the files with a GitSource, move its work into an init container, or apply it in a step of its own without the mark"
)
_OR_HELM = "; `helm install` runs a chart's hooks"
_ORDINARY = "Veil applies this hook as an ordinary object, whenever it changes"
_USUAL = "it asks for what Veil does anyway"
_STAYS = "the object outlasts its manifest"
_NOT_APPLIED = "the mark says not to apply the object"
_IN_PLACE = "Veil changes the object in place: delete it to have it created again"
_REVERTS = "a sync reverts changes to what Git says, unless the GitSource has `driftPolicy: Report`"
_NOTE = "it only informs the tool"

_IN_PHASE = "a Job or Pod runs once for its event, and another object is applied in that phase"
_AT_REMOVAL = "a Job or Pod runs once when a sync removes its release, its Kustomization or all objects of its GitSource"

_IN_SYNC = (
    MarkFate(_HELM_HOOK, _RELEASE_STEPS, Effect.HONOURED, _IN_PHASE),
    MarkFate(_ARGO_HOOK, ("PreSync", "Sync", "PostSync"), Effect.HONOURED, _IN_PHASE),
    MarkFate(_HELM_HOOK, ("pre-delete", "post-delete"), Effect.HONOURED, _AT_REMOVAL),
    MarkFate(_ARGO_HOOK, ("PreDelete", "PostDelete"), Effect.HONOURED, _AT_REMOVAL),
    MarkFate(_ARGO_HOOK, ("SyncFail",), Effect.HONOURED, "a Job or Pod runs once when a step has failed or is overdue"),
    MarkFate((SYNC_WAVE, HOOK_WEIGHT), (), Effect.HONOURED, "a higher number waits until the lower ones are healthy"),
    MarkFate(
        DELETE_POLICIES,
        ("before-hook-creation", "hook-succeeded", "hook-failed", "BeforeHookCreation", "HookSucceeded", "HookFailed"),
        Effect.HONOURED,
        "the sync deletes a Job or Pod then, and always before its next run",
        only_with_pods=True,
    ),
)

FATES = (
    *(row._replace(only_in_sync=True) for row in _IN_SYNC),
    # Helm
    MarkFate(_HELM_HOOK, _RELEASE_STEPS, Effect.REFUSED, _UNORDERED + _OR_HELM, only_with_pods=True),
    MarkFate(_HELM_HOOK, (*_RELEASE_STEPS, "crd-install"), Effect.WARNED, _ORDINARY),
    MarkFate(_HELM_HOOK, ("pre-delete", "post-delete"), Effect.REFUSED, _AT_ONCE + _OR_HELM),
    MarkFate(_HELM_HOOK, ("pre-rollback", "post-rollback"), Effect.LEFT_OUT, "only `helm rollback` runs this hook"),
    MarkFate(_HELM_HOOK, ("test", "test-success", "test-failure"), Effect.LEFT_OUT, "only `helm test` runs this hook"),
    MarkFate(("helm.sh/hook-weight",), (), Effect.WARNED, "only a GitSource keeps this order"),
    MarkFate(
        (*_under("helm.sh", "hook-delete-policy", "hook-delete-timeout"), f"{_ARGO}/hook-delete-policy"),
        (),
        Effect.WARNED,
        "the object stays as long as its manifest",
    ),
    MarkFate(("helm.sh/hook-output-log-policy",), (), Effect.WARNED, "only `veil logs` shows the output"),
    MarkFate(("helm.sh/resource-policy",), ("keep",), Effect.KEPT, _STAYS),
    MarkFate(("helm.sh/resource-policy",), (), Effect.WARNED, "only the value `keep` protects the object"),
    MarkFate(("helm.sh/chart", *_under("meta.helm.sh", "release-name", "release-namespace")), (), Effect.NONE, _NOTE),
    # Argo CD
    MarkFate(_ARGO_HOOK, ("PreSync", "PostSync"), Effect.REFUSED, _UNORDERED, only_with_pods=True),
    MarkFate(_ARGO_HOOK, ("PreSync", "Sync", "PostSync"), Effect.WARNED, _ORDINARY),
    MarkFate(_ARGO_HOOK, ("PreDelete", "PostDelete", "SyncFail"), Effect.REFUSED, _AT_ONCE),
    MarkFate(_ARGO_HOOK, ("Skip",), Effect.LEFT_OUT, _NOT_APPLIED),
    MarkFate((SYNC_WAVE,), ("0",), Effect.NONE, _USUAL),
    MarkFate((SYNC_WAVE,), (), Effect.WAVE, "only a GitSource keeps this order"),
    MarkFate(_OPTIONS, ("Prune=false", "Delete=false"), Effect.KEPT, _STAYS),
    MarkFate(_OPTIONS, ("Prune=confirm", "Delete=confirm"), Effect.CONFIRMED, "`veil gitops reconcile --prune` agrees"),
    MarkFate(_OPTIONS, ("Replace=true", "Force=true"), Effect.WARNED, _IN_PLACE),
    MarkFate(_OPTIONS, ("PruneLast=true",), Effect.WARNED, "Veil prunes after it has applied, without waiting for health"),
    MarkFate(_OPTIONS, ("Validate=false", "SkipDryRunOnMissingResource=true"), Effect.WARNED, "Veil checks every object"),
    MarkFate(
        _OPTIONS,
        (
            *("Prune=true", "Delete=true", "Replace=false", "Force=false", "PruneLast=false", "Validate=true"),
            *("SkipDryRunOnMissingResource=false", "ServerSideApply=true", "ServerSideApply=false"),
        ),
        Effect.NONE,
        _USUAL,
    ),
    MarkFate(
        _OPTIONS,
        (
            *("ApplyOutOfSyncOnly=*", "ClientSideApplyMigration=*", "CreateNamespace=*", "FailOnSharedResource=*"),
            *("PrunePropagationPolicy=*", "RespectIgnoreDifferences=*"),
        ),
        Effect.WARNED,
        "this option of an Application has no effect here",
    ),
    MarkFate(_under(_ARGO, "compare-options", "ignore-resource-updates"), (), Effect.WARNED, _REVERTS),
    MarkFate(
        (*_under(_ARGO, "instance", "tracking-id", "installation-id", "ignore-default-links"), f"link.{_ARGO}/*"),
        (),
        Effect.NONE,
        _NOTE,
    ),
    MarkFate(
        (
            *_under(_ARGO, "application-set-refresh", "client-side-apply-migration-manager", "deletion-approved"),
            *_under(_ARGO, "ignore-healthcheck", "managed-by", "managed-by-url", "manifest-generate-paths"),
            *_under(_ARGO, "refresh", "secret-type", "skip-reconcile"),
            *_under(f"pref.{_ARGO}", "default-pod-sort", "default-view"),
            "notifications.argoproj.io/subscri*",
        ),
        (),
        Effect.WARNED,
        "it has no effect without Argo CD",
    ),
    # Flux
    MarkFate(_under(_FLUX, "prune"), ("disabled",), Effect.KEPT, _STAYS),
    MarkFate(_under(_FLUX, "reconcile"), ("disabled",), Effect.PAUSED, "a sync neither writes nor prunes the object"),
    MarkFate(_under(_FLUX, "reconcile"), ("enabled",), Effect.RESUMED, "in Git, it overrules `disabled` on the stored object"),
    MarkFate(_under(_FLUX, "ssa"), ("IfNotPresent",), Effect.CREATED_ONLY, "an object that exists stays as it is"),
    MarkFate(_under(_FLUX, "ssa"), ("Ignore",), Effect.LEFT_OUT, _NOT_APPLIED),
    MarkFate(_under(_FLUX, "ssa"), ("Merge",), Effect.NONE, _USUAL),
    MarkFate(_under(_FLUX, "ssa"), ("Override",), Effect.WARNED, "fields that Git does not say stay, also those of kubectl"),
    MarkFate(_under(_FLUX, "force"), ("enabled",), Effect.WARNED, _IN_PLACE),
    MarkFate(_under(_FLUX, "substitute"), ("enabled",), Effect.NONE, _USUAL),
    MarkFate(_under(_FLUX, "substitute"), ("disabled",), Effect.HONOURED, "`${NAME}` stays as it is"),
    MarkFate(_under(_FLUX, "force"), ("disabled",), Effect.NONE, _USUAL),
    MarkFate(("helm.toolkit.fluxcd.io/driftDetection",), ("disabled",), Effect.WARNED, _REVERTS),
    MarkFate((f"{_FLUX}/prune", "helm.toolkit.fluxcd.io/driftDetection"), ("enabled",), Effect.NONE, _USUAL),
    MarkFate(
        (
            *_under(_FLUX, "name", "namespace", "checksum"),
            *_under("helm.toolkit.fluxcd.io", "name", "namespace"),
            "toolkit.fluxcd.io/tenant",
        ),
        (),
        Effect.NONE,
        _NOTE,
    ),
    MarkFate(
        (
            *_under("reconcile.fluxcd.io", "requestedAt", "forceAt", "resetAt", "watch"),
            *("event.toolkit.fluxcd.io/*", "sharding.fluxcd.io/key"),
        ),
        (),
        Effect.WARNED,
        "it has no effect without Flux",
    ),
    MarkFate(
        (
            *_under("fluxcd.io", "automated", "locked*", "tag.*"),
            *_under("flux.weave.works", "automated", "locked*", "tag.*"),
            *("filter.fluxcd.io/*", "argocd-image-updater.argoproj.io/*"),
        ),
        (),
        Effect.WARNED,
        "Veil updates no images: commit the new tag",
    ),
)
"""The first row that fits a name and a value counts."""


def is_mark(name: str) -> bool:
    """True if an annotation or label of this name belongs to one of the tools."""
    prefix, slash, _ = name.lower().partition("/")
    return bool(slash) and any(f".{prefix}".endswith(f".{domain}") for domain in DOMAINS)


def rows_of(name: str) -> list[MarkFate]:
    """Returns the rows for a name; none for an unknown one."""
    return [row for row in FATES if any(fnmatchcase(name, pattern) for pattern in row.names)]


def values_in(text: object) -> list[str]:
    """Returns the values of a mark, which commas separate. A chart's template may write a mark without any."""
    return [] if text is None else [value.strip() for value in str(text).split(",") if value.strip()]


def fate_of(name: str, value: str, *, has_pods: bool = False, in_sync: bool = False) -> MarkFate | None:
    """Returns the row for one value of a mark, whatever its case; None if Veil does not know it."""
    for row in rows_of(name):
        has_value = not row.values or any(fnmatchcase(value.lower(), known.lower()) for known in row.values)
        if has_value and (has_pods or not row.only_with_pods) and (in_sync or not row.only_in_sync):
            return row
    return None


def mark_with(obj: Obj, *effects: Effect) -> str:
    """Returns a mark of a valid object that has one of ``effects``, as ``name: value``; empty if there is none."""
    for part in PARTS:
        for name, text in (obj["metadata"].get(part) or {}).items():
            for value in values_in(text) if is_mark(name) else ():
                if (fate := fate_of(name, value)) and fate.effect in effects:
                    return f"{name}: {value}"
    return ""
