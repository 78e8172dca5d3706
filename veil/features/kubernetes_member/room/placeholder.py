"""Describes a placeholder as a pod."""

from veil.base.settings.groups import KubernetesSettings
from veil.base.types import Figures, Obj
from veil.features.kubernetes_member.limits import with_limits
from veil.features.kubernetes_member.marks import ROLE, PodRole
from veil.features.kubernetes_member.room.amounts import resource_names

SLEEP = ("sleep", "2147483647")
NOBODY = 65534
DEAD_MACHINE_S = 5
"""How long a placeholder stays on a machine that Kubernetes has given up. Its default is five minutes."""

LIMITS_LEAST = {"cpu": "100m", "memory": "32Mi"}
DISK_LIMIT_LEAST = "16Mi"
"""The last placeholder holds what is left over, which may be too little to start a container."""


def placeholder_pod(name: str, figures: Figures, settings: KubernetesSettings) -> Obj:
    """Returns a pod that asks for ``figures``, does nothing, and gives way at once. PodSecurity `restricted` admits it."""
    names = resource_names(settings.gpu_resource)
    requests = {name: str(getattr(figures, field)) for field, name in names.items()} | {"cpu": f"{figures.cpu_milli}m"}
    least = LIMITS_LEAST | ({"ephemeral-storage": DISK_LIMIT_LEAST} if figures.disk_bytes else {})
    gpus = requests.pop(settings.gpu_resource)
    requests |= {settings.gpu_resource: gpus} if figures.gpu_count else {}
    labels = {ROLE: PodRole.PLACEHOLDER.value}
    # An Instance needs its room on one machine, and the scheduler would spread the placeholders.
    together = {"labelSelector": {"matchLabels": labels}, "topologyKey": "kubernetes.io/hostname"}
    container = {
        "name": "placeholder",
        "image": settings.image,
        "imagePullPolicy": "IfNotPresent",
        "command": list(SLEEP),
        "resources": with_limits(requests, least=least),
        "securityContext": {"allowPrivilegeEscalation": False, "readOnlyRootFilesystem": True, "capabilities": {"drop": ["ALL"]}},
    }
    return {
        "metadata": {"name": name, "labels": labels, "annotations": {"cluster-autoscaler.kubernetes.io/safe-to-evict": "true"}},
        "spec": {
            "containers": [container],
            "imagePullSecrets": [{"name": secret} for secret in settings.image_pull_secrets],
            "priorityClassName": settings.placeholder_priority,
            "restartPolicy": "Never",
            "terminationGracePeriodSeconds": 0,
            "automountServiceAccountToken": False,
            "enableServiceLinks": False,
            "securityContext": {"runAsNonRoot": True, "runAsUser": NOBODY, "seccompProfile": {"type": "RuntimeDefault"}},
            "affinity": {
                "podAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": [{"weight": 100, "podAffinityTerm": together}]}
            },
            "tolerations": [
                {"key": key, "operator": "Exists", "effect": "NoExecute", "tolerationSeconds": DEAD_MACHINE_S}
                for key in ("node.kubernetes.io/not-ready", "node.kubernetes.io/unreachable")
            ],
        },
    }
