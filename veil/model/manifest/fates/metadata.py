"""Warns of, or refuses, labels and annotations that have an effect in Kubernetes and none here. Pure.

:mod:`veil.model.manifest.own_names` judges the names below ``veil.dev/``, and :mod:`veil.model.manifest.network.access_limits`
those that limit who reaches a port.
"""

import re
from collections.abc import Iterator, Mapping
from typing import NamedTuple

from veil.base.types import Obj
from veil.model.manifest.fates.fields import APPARMOR, Fate, Treatment
from veil.model.manifest.fates.messages import FieldPath

FINALIZERS: Mapping[str, tuple[str, ...]] = {
    "PersistentVolumeClaim": ("kubernetes.io/pvc-protection",),
    "GitSource": ("veil.dev/applied-objects",),
    "Pod": ("batch.kubernetes.io/job-tracking",),
    "Service": (
        *("service.kubernetes.io/load-balancer-cleanup", "service.k8s.aws/resources"),
        *("gke.networking.io/l4-ilb-v2", "gke.networking.io/l4-netlb-v2"),
    ),
    "Ingress": ("ingress.k8s.aws/resources", "networking.gke.io/ingress-finalizer-V2"),
}
"""No client has to remove these finalizers. Veil removes the first two. The others come with exports, and guard nothing here."""


class NameFate(NamedTuple):
    """Holds the fate of the labels or annotations with a name. ``*`` in a name stands for any text."""

    of: str
    """Names the kind that the row applies to. ``Pod`` includes the templates of pods."""
    names: tuple[str, ...]
    fate: Fate


_REFUSED = Treatment.REFUSED
_IGNORED = Treatment.IGNORED
_NO_MESH = Fate(_IGNORED, "Veil adds no sidecar to a pod", ("false", "disabled"))

NAMES = (
    NameFate("Pod", ("container.apparmor.security.beta.kubernetes.io/*",), Fate(_REFUSED, APPARMOR, ("unconfined",))),
    NameFate(
        "Pod",
        ("io.kubernetes.cri.untrusted-workload", "io.kubernetes.cri-o.userns-mode"),
        Fate(_REFUSED, "remove it, and choose a sandbox with runtimeClassName", ("false", "host")),
    ),
    NameFate(
        "Namespace",
        ("pod-security.kubernetes.io/*-version",),
        Fate(_IGNORED, "Veil has one version of each Pod Security Standard", ("latest",)),
    ),
    NameFate(
        "Namespace",
        ("scheduler.alpha.kubernetes.io/node-selector", "openshift.io/node-selector"),
        Fate(_REFUSED, "a Namespace selects no nodes: remove it, and write a nodeSelector into each pod"),
    ),
    NameFate(
        "Namespace",
        ("pod-security.kubernetes.io/audit",),
        Fate(_IGNORED, "the access log has no entries for Pod Security: use the label warn", ("privileged",)),
    ),
    NameFate("Namespace", ("istio-injection", "linkerd.io/inject"), _NO_MESH),
    NameFate("Pod", ("sidecar.istio.io/inject", "linkerd.io/inject", "vault.hashicorp.com/agent-inject"), _NO_MESH),
    NameFate(
        "Pod",
        ("kubernetes.io/ingress-bandwidth", "kubernetes.io/egress-bandwidth"),
        Fate(_IGNORED, "a pod cannot limit its own bandwidth"),
    ),
    NameFate("Pod", ("k8s.v1.cni.cncf.io/networks",), Fate(_IGNORED, "a pod has one network")),
    NameFate("Pod", ("controller.kubernetes.io/pod-deletion-cost",), Fate(_IGNORED, "Veil chooses which replicas go", ("0",))),
)


def _is_among(name: str, names: tuple[str, ...]) -> bool:
    """True if one of ``names`` matches, where ``*`` stands for any text.

    It compiles a pattern only if its prefix fits, because each command would otherwise have to compile them all.
    """
    patterns = (
        re.escape(wildcard).replace(r"\*", ".*")
        for wildcard in names
        if "*" in wildcard and name.startswith(wildcard.partition("*")[0])
    )
    return name in names or any(re.fullmatch(pattern, name) for pattern in patterns)


def fates_in(metadata: Obj, kind: str) -> Iterator[tuple[FieldPath, Fate]]:
    """Yields where the metadata of an object of ``kind`` asks for something that Veil does not do."""
    for part in ("labels", "annotations"):
        entries = metadata.get(part)
        for name, value in entries.items() if isinstance(entries, dict) else ():
            for row in NAMES:
                if row.of == kind and _is_among(name, row.names) and not row.fate.is_usual(value, metadata):
                    yield (part, name), row.fate
