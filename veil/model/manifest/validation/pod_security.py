"""Judges templates by Kubernetes' Pod Security Standards, as far as Veil's schema lets a template break them. Pure.

No container is privileged here, and none gets a capability beyond ``baseline``. So that level only forbids using the machine: its
namespaces, ports and directories. It also forbids nfs volumes, which are the operator's mounts.
https://kubernetes.io/docs/concepts/security/pod-security-standards/
"""

import re
from collections.abc import Iterator

from veil.base.types import Obj
from veil.model.kube_rules.selectors import dig
from veil.model.manifest.machine_needs import needs_of
from veil.model.manifest.values.located import Path

PREFIX = "pod-security.kubernetes.io/"
MODES = (f"{PREFIX}enforce", f"{PREFIX}warn", f"{PREFIX}audit")
ENFORCE, WARN, AUDIT = MODES
LEVELS = ("privileged", "baseline", "restricted")
PRIVILEGED, BASELINE, RESTRICTED = LEVELS

WITH_TEMPLATES = ("Workload", "CronJob")

MALFORMED = (AttributeError, KeyError, TypeError, ValueError)
"""Reading a template can raise these: the chain accepts any spec."""

_VERSION = re.compile(r"latest|v1\.(0|[1-9][0-9]*)")


def level_of(namespace: Obj | None, mode: str = ENFORCE) -> str:
    """Returns the level in a Namespace's label; empty without one. An unknown one counts as the strictest, as in Kubernetes."""
    level = dig(namespace, ["metadata", "labels", mode]) or ""
    return level if level in ("", *LEVELS) else RESTRICTED


def opening_command(namespace: str) -> str:
    """Returns the command that lets a namespace's editors use the machines."""
    return f"`veil label namespace/{namespace} {ENFORCE}={PRIVILEGED} --overwrite`"


def template_in(obj: Obj) -> Obj:
    """Returns the template of a Workload or CronJob; empty for other kinds, and if this node cannot read it."""
    above = ["spec", "workload"] if obj["kind"] == "CronJob" else []
    return dig(obj, [*above, "spec", "template"]) or {}


def violations(obj: Obj, level: str = BASELINE) -> list[str]:
    """Returns what the object's template has that ``level`` forbids."""
    template = template_in(obj)
    if not template or level in ("", PRIVILEGED):
        return []
    try:
        return list(
            dict.fromkeys([*_baseline_violations(template), *(_restricted_violations(template) if level == RESTRICTED else ())])
        )
    except MALFORMED:
        return ["a malformed template"]


def _baseline_violations(template: Obj) -> Iterator[str]:
    needs = needs_of(template)
    yield from needs.shared
    for field, values in (("hostPort", needs.ports), ("hostPath", needs.directories), ("nfs", needs.nfs)):
        if values:
            yield field


def _restricted_violations(template: Obj) -> Iterator[str]:
    pod_context = template.get("securityContext", {})
    for container in (*template["containers"], *template.get("initContainers", ())):
        context = pod_context | container.get("securityContext", {})
        capabilities = context.get("capabilities", {})
        if context.get("allowPrivilegeEscalation") is not False:
            yield "allowPrivilegeEscalation != false"
        if "ALL" not in capabilities.get("drop", ()):
            yield "capabilities.drop without ALL"
        if set(capabilities.get("add", ())) - {"NET_BIND_SERVICE"}:
            yield "capabilities.add beyond NET_BIND_SERVICE"
        if not context.get("runAsNonRoot") or pod_context.get("runAsNonRoot") is False:
            yield "runAsNonRoot != true"
        if 0 in (context.get("runAsUser"), pod_context.get("runAsUser")):
            yield "runAsUser = 0"
        if dig(context, ["seccompProfile", "type"]) != "RuntimeDefault":
            yield "seccompProfile.type != RuntimeDefault"


def wrong_labels(namespace: Obj) -> Iterator[tuple[Path, str, str]]:
    """Yields the place, the fault and the value of each Pod Security label that means nothing."""
    for part in ("labels", "annotations"):
        for name, value in (namespace["metadata"].get(part) or {}).items():
            if not name.startswith(PREFIX):
                continue
            path = ("metadata", part, name)
            if part == "annotations":
                yield path, "has no effect as an annotation: write it as a label", value
            elif name.removesuffix("-version") not in MODES:
                yield path, "is no label of Pod Security: write enforce, warn or audit, with or without -version", value
            elif name in MODES and value not in LEVELS:
                yield path, f"is no Pod Security Standard: write one of {', '.join(LEVELS)}", value
            elif name not in MODES and not _VERSION.fullmatch(value):
                yield path, "is no version: write latest", value
