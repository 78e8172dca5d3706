"""The kinds that the API serves: their groups, plurals, short names and paths.

One table for the server, the client and the command line, so that `veil get wl` needs no discovery request. ``Obj`` is an
object in its JSON form, as it travels.
"""

from dataclasses import dataclass, replace
from urllib.parse import quote

from veil.base.types import Obj as Obj
from veil.errors import ConfigInvalid, did_you_mean

GROUP = "veil.dev"
VERSION = "v1alpha1"


@dataclass(frozen=True, slots=True, kw_only=True)
class Resource:
    """One served kind. ``group`` is empty for Kubernetes' own ``v1``."""

    kind: str
    plural: str
    group: str = GROUP
    version: str = VERSION
    namespaced: bool = True
    short_names: tuple[str, ...] = ()

    @property
    def is_workload(self) -> bool:
        """True if each of its objects is a Workload of the same name."""
        return self.kind in ("Workload", "Deployment", "StatefulSet", "DaemonSet", "Job", "TaskPool")

    @property
    def api_version(self) -> str:
        return f"{self.group}/{self.version}" if self.group else self.version

    @property
    def prefix(self) -> str:
        """The path of the group and version, for example ``/apis/veil.dev/v1alpha1``."""
        return f"/apis/{self.api_version}" if self.group else f"/api/{self.version}"

    @property
    def qualified(self) -> str:
        """As kubectl prints it: ``workloads.veil.dev``."""
        return f"{self.plural}.{self.group}" if self.group else self.plural

    @property
    def singular(self) -> str:
        """As `veil apply` prints it: ``workload.veil.dev``."""
        return f"{self.kind.lower()}.{self.group}" if self.group else self.kind.lower()

    def path(self, namespace: str = "", name: str = "", subresource: str = "") -> str:
        """The URL path of a collection, an object or its subresource; names are quoted."""
        parts = ["namespaces", namespace] if self.namespaced and namespace else []
        parts += [part for part in (self.plural, name, subresource) if part]
        return "/".join([self.prefix, *(quote(part, safe="") for part in parts)])


WORKLOADS = Resource(kind="Workload", plural="workloads", short_names=("wl",))
INSTANCES = Resource(kind="Instance", plural="instances", short_names=("inst",))
GITSOURCES = Resource(kind="GitSource", plural="gitsources", short_names=("gs",))
NODES = Resource(kind="Node", plural="nodes", namespaced=False, short_names=("no",))
CORE_NODES = Resource(kind="Node", plural="nodes", group="", version="v1", namespaced=False, short_names=("no",))
NAMESPACES = Resource(kind="Namespace", plural="namespaces", namespaced=False, short_names=("ns",))
PLACEMENTS = Resource(kind="Placement", plural="placements", namespaced=False, short_names=("pl",))
KEYEPOCHS = Resource(kind="KeyEpoch", plural="keyepochs", namespaced=False, short_names=("ke",))
CLUSTERPOLICIES = Resource(kind="ClusterPolicy", plural="clusterpolicies", namespaced=False, short_names=("cpol",))
CORE_NAMESPACES = Resource(kind="Namespace", plural="namespaces", group="", version="v1", namespaced=False, short_names=("ns",))
PODS = Resource(kind="Pod", plural="pods", group="", version="v1", short_names=("po",))

CONFIGMAPS = Resource(kind="ConfigMap", plural="configmaps", short_names=("cm",))
CORE_CONFIGMAPS = Resource(kind="ConfigMap", plural="configmaps", group="", version="v1", short_names=("cm",))
SECRETS = Resource(kind="Secret", plural="secrets")
CORE_SECRETS = Resource(kind="Secret", plural="secrets", group="", version="v1")
SERVICES = Resource(kind="Service", plural="services", short_names=("svc",))
CORE_SERVICES = Resource(kind="Service", plural="services", group="", version="v1", short_names=("svc",))
INGRESSES = Resource(kind="Ingress", plural="ingresses", short_names=("ing",))
NETWORKING_INGRESSES = Resource(kind="Ingress", plural="ingresses", group="networking.k8s.io", version="v1", short_names=("ing",))
HTTPROUTES = Resource(kind="HTTPRoute", plural="httproutes", group="gateway.networking.k8s.io", version="v1")
NETWORKPOLICIES = Resource(kind="NetworkPolicy", plural="networkpolicies", short_names=("netpol",))
KUBERNETES_POLICIES = Resource(
    kind="NetworkPolicy", plural="networkpolicies", group="networking.k8s.io", version="v1", short_names=("netpol",)
)
AUTOSCALERS = Resource(kind="HorizontalPodAutoscaler", plural="horizontalpodautoscalers", short_names=("hpa",))
AUTOSCALERS_V2 = replace(AUTOSCALERS, group="autoscaling", version="v2")
AUTOSCALERS_V1 = replace(AUTOSCALERS, group="autoscaling", version="v1")
DEPLOYMENTS = Resource(kind="Deployment", plural="deployments", group="apps", version="v1", short_names=("deploy",))
"""Workloads seen through Kubernetes' schema."""

DAEMONSETS = Resource(kind="DaemonSet", plural="daemonsets", group="apps", version="v1", short_names=("ds",))
"""Workloads with a replica on each node, seen through Kubernetes' schema."""

STATEFULSETS = Resource(kind="StatefulSet", plural="statefulsets", group="apps", version="v1", short_names=("sts",))
"""Workloads whose replicas are known by their number, seen through Kubernetes' schema."""

TASKPOOLS = Resource(kind="TaskPool", plural="taskpools")
CRONJOBS = Resource(kind="CronJob", plural="cronjobs", short_names=("cj",))
BATCH_CRONJOBS = Resource(kind="CronJob", plural="cronjobs", group="batch", version="v1", short_names=("cj",))
JOBS = Resource(kind="Job", plural="jobs", group="batch", version="v1")
"""Workloads that are to end, seen through Kubernetes' schema."""

REPLICASETS = Resource(kind="ReplicaSet", plural="replicasets", group="apps", version="v1", short_names=("rs",))
"""The templates that a Workload had, in the form in which kubectl looks for them."""

CONTROLLERREVISIONS = Resource(kind="ControllerRevision", plural="controllerrevisions", group="apps", version="v1")
"""The templates that a DaemonSet or a StatefulSet had, in the form in which kubectl looks for them."""

CLAIMS = Resource(kind="PersistentVolumeClaim", plural="persistentvolumeclaims", short_names=("pvc",))
CORE_CLAIMS = Resource(
    kind="PersistentVolumeClaim", plural="persistentvolumeclaims", group="", version="v1", short_names=("pvc",)
)

ENDPOINTS = Resource(kind="Endpoints", plural="endpoints", group="", version="v1", short_names=("ep",))
"""Who is behind a Service."""

ENDPOINTSLICES = Resource(kind="EndpointSlice", plural="endpointslices", group="discovery.k8s.io", version="v1")
"""The same in the form for which `kubectl describe service` looks."""

EVENTS = Resource(kind="Event", plural="events", group="", version="v1", short_names=("ev",))

POD_DISRUPTION_BUDGETS = Resource(
    kind="PodDisruptionBudget", plural="poddisruptionbudgets", group="policy", version="v1", short_names=("pdb",)
)
DISRUPTION_BUDGETS = replace(POD_DISRUPTION_BUDGETS, group=GROUP, version=VERSION)
RBAC_GROUP = "rbac.authorization.k8s.io"
ROLES = (
    Resource(kind="Role", plural="roles", group=RBAC_GROUP, version="v1"),
    Resource(kind="RoleBinding", plural="rolebindings", group=RBAC_GROUP, version="v1"),
    Resource(kind="ClusterRole", plural="clusterroles", group=RBAC_GROUP, version="v1", namespaced=False),
    Resource(kind="ClusterRoleBinding", plural="clusterrolebindings", group=RBAC_GROUP, version="v1", namespaced=False),
)
"""What says which users of an organisation may do what."""

NEEDLESS = (Resource(kind="ServiceAccount", plural="serviceaccounts", group="", version="v1", short_names=("sa",)),)
"""What charts for Kubernetes bring, and what changes nothing here."""

RESOURCES = (
    *(WORKLOADS, INSTANCES, NODES, NAMESPACES, PLACEMENTS, GITSOURCES, CRONJOBS, CONFIGMAPS, SECRETS, SERVICES),
    *(INGRESSES, HTTPROUTES, NETWORKPOLICIES, AUTOSCALERS, DISRUPTION_BUDGETS),
    *(DEPLOYMENTS, DAEMONSETS, STATEFULSETS, JOBS, TASKPOOLS, PODS, CLAIMS, EVENTS),
    *(KEYEPOCHS, CLUSTERPOLICIES),
)
"""What a word on the command line can mean."""


def find(word: str) -> Resource:
    """The resource that a plural, singular, kind or short name means, in any case. Raises ConfigInvalid."""
    wanted = word.lower().removesuffix(f".{GROUP}")
    for resource in RESOURCES:
        if wanted in (resource.plural, resource.kind.lower(), *resource.short_names):
            return resource
    known = ", ".join(f"{item.plural} ({', '.join(item.short_names)})" if item.short_names else item.plural for item in RESOURCES)
    meant = did_you_mean(wanted, (name for item in RESOURCES for name in (item.plural, item.kind.lower())))
    raise ConfigInvalid(
        f"there is no kind {word!r}", hint=f"{meant}`veil help get` names common kinds" if meant else f"one of: {known}"
    )


def of_object(obj: Obj) -> Resource:
    """The resource of an object, by its apiVersion and kind. Raises ConfigInvalid."""
    for resource in (*RESOURCES, CORE_NAMESPACES, *ROLES):
        if (resource.api_version, resource.kind) == (obj.get("apiVersion"), obj.get("kind")):
            return resource
    raise ConfigInvalid(
        f"there is no kind {obj.get('kind')!r} in {obj.get('apiVersion')!r}",
        hint=f"Veil's kinds are in {GROUP}/{VERSION}",
    )
