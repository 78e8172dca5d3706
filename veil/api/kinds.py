"""This table says what the API serves of each kind: its columns, and who may write it.

Kinds held by the chain are written to the chain (:mod:`veil.secrecy.objects.writer`); Instances are written by this node's
controllers only; Nodes and Placements are projections, of which the controllers may write status, annotations and finalizers.
Pods are a view.
"""

from dataclasses import dataclass, replace

from veil.client import kinds as names
from veil.client.kinds import Resource
from veil.model.manifest.validation.validate import NEEDLESS, refusal_of


@dataclass(frozen=True, slots=True)
class Column:
    """Describes a printer column.

    ``path`` is dotted; ``condition:X`` means the status of condition X, ``reason:X`` its reason, ``ratio:a,b`` prints ``a/b``
    (``?/b`` where a status lacks a), ``took:a,b`` the time from a to b or to now, ``count:path`` a length, ``short:path`` the
    first and last characters of an identifier, ``commit:path`` the first ones of a commit's, ``values:path`` what a map has
    without its keys, ``ports:path`` and ``addresses:path`` those of a Service, ``subsets:path`` and ``endpoints:path`` what is
    behind it, ``hosts:path`` those of an Ingress, ``reference:path`` and ``targets:path`` those of an autoscaler,
    ``selector:path`` labels or a label selector, ``names:path`` and ``images:path`` those of containers. The other forms are for
    one column each. ``missing`` stands for a value that is not there. Priority 1 is shown with ``-o wide`` only.
    """

    name: str
    path: str
    type: str = "string"
    priority: int = 0
    description: str = ""
    missing: str = ""


@dataclass(frozen=True, slots=True, kw_only=True)
class Kind:
    """Describes one served kind. ``stored`` is the kind under which the object store has it."""

    resource: Resource
    stored: str
    columns: tuple[Column, ...] = ()
    anchored: bool = False
    """True if the chain holds it: users' writes go through :mod:`veil.secrecy.objects.writer`."""
    controllers_create: bool = False
    """True if only this node's controllers create, delete and write it."""
    view: bool = False
    """True if it is derived from another kind, and so is read-only for everybody."""
    controllers_note: bool = False
    """True if controllers may add objects to this view."""
    logs: bool = False
    audits: bool = False
    """True if it can be audited, and has transcripts."""
    previews: bool = False
    """True if it has a preview of what it would change."""
    has_credentials: bool = False
    """True if its spec can hold credentials, which users see masked."""
    cordons: bool = False
    """True if users may change ``spec.unschedulable``, and nothing else."""
    drains: bool = False
    evicts: bool = False
    """True if a user can end it on the node that receives the request."""
    restarts: bool = False
    """True if deleting it restarts it."""
    why_no_effect: str = ""
    """Why objects of this kind have no effect in Veil.

    Charts create them and look for them later, so the node that receives one keeps it, and sends it to no other node.
    """
    refusal: str = ""
    """The message that refuses each write. Discovery lists the kind, because kubectl and Helm would otherwise send no request."""
    grants: bool = False
    """True for roles and bindings, which the organisation's nodes share."""
    scales: bool = False
    """True if it has a number of replicas."""
    categories: tuple[str, ...] = ("veil",)

    @property
    def schema_name(self) -> str:
        return self.resource.kind


_AGE = Column("Age", "metadata.creationTimestamp", "date", description="time since this node first saw the object")

_CREATED = Column("Created At", "metadata.creationTimestamp")


def _template_columns(spec: str = "spec") -> tuple[Column, Column, Column]:
    """Returns the wide columns of a kind that has a template of pods and a selector below ``spec``."""
    return (
        Column("Containers", f"names:{spec}.template.spec.containers", priority=1),
        Column("Images", f"images:{spec}.template.spec.containers", priority=1),
        Column("Selector", f"selector:{spec}.selector", priority=1),
    )


WORKLOAD = Kind(
    resource=names.WORKLOADS,
    stored="Workload",
    anchored=True,
    scales=True,
    categories=("veil", "all"),
    columns=(
        Column(
            "Ready", "ratio:status.readyReplicas,spec.replicas", description="running and ready replicas, out of those wanted"
        ),
        Column("Placed", "condition:Placed", description="whether every replica has a node"),
        Column("Reason", "reason:Placed", description="why, in one word"),
        Column("Updated", "status.updatedReplicas", "integer", 1, "replicas of the newest template"),
        Column("Confidential", "spec.confidential", "boolean", 1, "whether the template is sealed"),
        _AGE,
    ),
)
DEPLOYMENT = Kind(
    resource=names.DEPLOYMENTS,
    stored="Workload",
    anchored=True,
    scales=True,
    columns=(
        Column(
            "Ready", "ratio:status.readyReplicas,spec.replicas", description="running and ready replicas, out of those wanted"
        ),
        Column("Up-to-date", "status.updatedReplicas", "integer", description="replicas of the newest template"),
        Column("Available", "status.availableReplicas", "integer", description="replicas that serve"),
        _AGE,
        *_template_columns(),
    ),
    categories=(),
)
JOB = Kind(
    resource=names.JOBS,
    stored="Workload",
    anchored=True,
    columns=(
        Column("Status", "status.veilStatus", description="Running, Suspended, Complete or Failed"),
        Column(
            "Completions", "ratio:status.succeeded,spec.completions", description="replicas that succeeded, out of those wanted"
        ),
        Column(
            "Duration", "took:status.startTime,status.completionTime", description="time from its start to its end, or until now"
        ),
        _AGE,
        *_template_columns(),
    ),
    categories=(),
)
TASKPOOL = Kind(
    resource=names.TASKPOOLS,
    stored="Workload",
    anchored=True,
    columns=(
        Column("Slots", "ratio:status.readySlots,status.slots", description="slots that are ready, out of those wanted"),
        Column("Min", "spec.minSlots", "integer"),
        Column("Max", "spec.maxSlots", "integer"),
        Column("Selector", "spec.selector", description="the labels of its tasks; empty for all"),
        _AGE,
    ),
    categories=(),
)
STATEFULSET = Kind(
    resource=names.STATEFULSETS,
    stored="Workload",
    anchored=True,
    scales=True,
    columns=(
        Column(
            "Ready", "ratio:status.readyReplicas,spec.replicas", description="running and ready replicas, out of those wanted"
        ),
        _AGE,
        *_template_columns()[:2],
    ),
    categories=(),
)
DAEMONSET = Kind(
    resource=names.DAEMONSETS,
    stored="Workload",
    anchored=True,
    columns=(
        Column("Desired", "status.desiredNumberScheduled", "integer", description="nodes that may run it"),
        Column("Current", "status.currentNumberScheduled", "integer"),
        Column("Ready", "status.numberReady", "integer"),
        Column("Up-to-date", "status.updatedNumberScheduled", "integer", description="replicas of the newest template"),
        Column("Available", "status.numberAvailable", "integer"),
        Column("Node Selector", "selector:spec.template.spec.nodeSelector"),
        _AGE,
        *_template_columns(),
    ),
    categories=(),
)
_CRONJOB_COLUMNS = (
    Column("Schedule", "spec.schedule", description="when a run is due"),
    Column("Timezone", "spec.timeZone", description="the schedule's time zone; UTC if none is set", missing="<none>"),
    Column("Suspend", "flag:spec.suspend", description="whether new runs are suspended"),
    Column("Active", "count:status.active", "integer", description="runs that have not ended"),
    Column("Last Schedule", "status.lastScheduleTime", "date", description="time since the last run was due", missing="<none>"),
    _AGE,
)
CRONJOB = Kind(resource=names.CRONJOBS, stored="CronJob", anchored=True, columns=_CRONJOB_COLUMNS)
BATCH_CRONJOB = Kind(
    resource=names.BATCH_CRONJOBS,
    stored="CronJob",
    anchored=True,
    columns=(*_CRONJOB_COLUMNS, *_template_columns("spec.jobTemplate.spec")),
    categories=("all",),
)
REPLICASET = Kind(
    resource=names.REPLICASETS,
    stored="Revision",
    view=True,
    columns=(
        Column("Desired", "spec.replicas", "integer", description="pods that should have this template"),
        Column("Current", "status.replicas", "integer", description="pods that have it"),
        Column("Ready", "status.readyReplicas", "integer"),
        _AGE,
        *_template_columns(),
        Column("Revision", "status.veilRevision", "integer", 1, "the generation that introduced it"),
    ),
    categories=(),
)
CONTROLLERREVISION = Kind(
    resource=names.CONTROLLERREVISIONS,
    stored="Revision",
    view=True,
    columns=(Column("Revision", "revision", "integer", description="the generation that introduced it"), _AGE),
    categories=(),
)
_CLAIM_COLUMNS = (
    Column("Status", "lasting:status.phase", description="whether it is on a node yet, or is being deleted"),
    Column("Node", "status.veilNode", description="the node that has it; empty if that node has left"),
    Column("Capacity", "spec.resources.requests.storage", description="its capacity"),
    Column("StorageClass", "spec.storageClassName"),
    _AGE,
)
CLAIM = Kind(resource=names.CLAIMS, stored="PersistentVolumeClaim", anchored=True, columns=_CLAIM_COLUMNS)
CORE_CLAIM = Kind(
    resource=names.CORE_CLAIMS,
    stored="PersistentVolumeClaim",
    anchored=True,
    columns=(
        _CLAIM_COLUMNS[0],
        Column("Volume", "spec.volumeName"),
        Column("Capacity", "status.capacity.storage"),
        Column("Access Modes", "modes:status.accessModes"),
        Column("StorageClass", "spec.storageClassName"),
        Column("VolumeAttributesClass", "spec.volumeAttributesClassName", missing="<unset>"),
        _AGE,
        Column("VolumeMode", "spec.volumeMode", priority=1, missing="Filesystem"),
        replace(_CLAIM_COLUMNS[1], priority=1),
    ),
    categories=(),
)
GITSOURCE = Kind(
    resource=names.GITSOURCES,
    stored="GitSource",
    anchored=True,
    previews=True,
    has_credentials=True,
    columns=(
        Column("URL", "spec.url", description="the repository"),
        Column("Ref", "values:spec.ref", description="the branch, tag, range or commit that is followed"),
        Column("Ready", "condition:Ready", description="whether the cluster matches what is in Git"),
        Column("Reason", "reason:Ready", description="why, in one word"),
        Column("Applied", "commit:status.lastAppliedCommit", description="the commit that was last applied as a whole"),
        Column("Path", "spec.path", priority=1, description="the folder that is followed"),
        Column("Suspended", "spec.suspend", "boolean", 1, "whether syncing is suspended"),
        _AGE,
    ),
)
CONFIGMAP = Kind(
    resource=names.CONFIGMAPS,
    stored="ConfigMap",
    anchored=True,
    columns=(Column("Data", "count:spec.data", "integer", description="how many entries it has"), _AGE),
)
CORE_CONFIGMAP = Kind(
    resource=names.CORE_CONFIGMAPS,
    stored="ConfigMap",
    anchored=True,
    columns=(Column("Data", "count:data,binaryData", "integer"), _AGE),
    categories=(),
)
SECRET = Kind(
    resource=names.SECRETS,
    stored="Secret",
    anchored=True,
    columns=(
        Column("Type", "spec.type", description="the type that tools see"),
        Column("Data", "count:spec.data", "integer", description="how many entries it has"),
        _AGE,
    ),
)
CORE_SECRET = Kind(
    resource=names.CORE_SECRETS,
    stored="Secret",
    anchored=True,
    columns=(Column("Type", "type"), Column("Data", "count:data", "integer"), _AGE),
    categories=(),
)
SERVICE = Kind(
    resource=names.SERVICES,
    stored="Service",
    anchored=True,
    columns=(Column("Ports", "ports:spec.ports"), _AGE),
)
CORE_SERVICE = Kind(
    resource=names.CORE_SERVICES,
    stored="Service",
    anchored=True,
    columns=(
        Column("Type", "spec.type"),
        Column("Cluster-IP", "spec.clusterIP", description="the address at which Pods reach it, each on its own node"),
        Column(
            "External-IP",
            "addresses:status.loadBalancer.ingress",
            description="where clients from outside reach it",
            missing="<none>",
        ),
        Column("Port(s)", "ports:spec.ports", description="its ports; after a colon, the port on home nodes"),
        _AGE,
        Column("Selector", "selector:spec.selector", priority=1),
    ),
    categories=("all",),
)
ENDPOINTS = Kind(
    resource=names.ENDPOINTS,
    stored="Service",
    view=True,
    columns=(
        Column("Endpoints", "subsets:subsets", description="where this node's Pods reach the ready ones"),
        _AGE,
    ),
    categories=(),
)
ENDPOINTSLICE = Kind(
    resource=names.ENDPOINTSLICES,
    stored="Service",
    view=True,
    columns=(
        Column("AddressType", "addressType"),
        Column("Ports", "ports:ports"),
        Column("Endpoints", "endpoints:endpoints", description="where this node's Pods reach them"),
        _AGE,
    ),
    categories=(),
)
INGRESS = Kind(
    resource=names.INGRESSES,
    stored="Ingress",
    anchored=True,
    columns=(
        Column("Hosts", "hosts:spec.rules", description="the host names under which clients reach it"),
        Column("Ready", "condition:Ready", description="whether all of its rules are in effect"),
        Column("Reason", "reason:Ready", description="why, in one word"),
        _AGE,
    ),
)
NETWORKING_INGRESS = Kind(
    resource=names.NETWORKING_INGRESSES,
    stored="Ingress",
    anchored=True,
    columns=(
        Column("Class", "spec.ingressClassName", missing="<none>"),
        INGRESS.columns[0],
        Column("Address", "addresses:status.loadBalancer.ingress", description="where this node is reached"),
        Column("Ports", "web:spec.tls"),
        _AGE,
        *(replace(column, priority=1) for column in INGRESS.columns[1:3]),
    ),
    categories=(),
)
HTTPROUTE = Kind(
    resource=names.HTTPROUTES,
    stored="Ingress",
    anchored=True,
    columns=(Column("Hostnames", "hosts:spec.rules"), _AGE),
    categories=(),
)
_POLICY_COLUMNS = (
    Column("Ingress", "count:spec.ingress", "integer", description="rules for incoming connections"),
    Column("Egress", "count:spec.egress", "integer", description="rules for outgoing connections"),
    _AGE,
)
NETWORKPOLICY = Kind(resource=names.NETWORKPOLICIES, stored="NetworkPolicy", anchored=True, columns=_POLICY_COLUMNS)
KUBERNETES_POLICY = Kind(
    resource=names.KUBERNETES_POLICIES,
    stored="NetworkPolicy",
    anchored=True,
    columns=(Column("Pod-Selector", "selector:spec.podSelector"), _AGE),
    categories=(),
)
_AUTOSCALER_COLUMNS = (
    Column("Reference", "reference:spec.scaleTargetRef", description="the workload that it scales"),
    Column("Targets", "targets:spec", description="what a replica uses on average, and what it should use"),
    Column("MinPods", "spec.minReplicas"),
    Column("MaxPods", "spec.maxReplicas"),
    Column("Replicas", "status.currentReplicas", "integer", description="the workload's replicas at the last look"),
    _AGE,
    Column("Active", "reason:ScalingActive", priority=1, description="whether it has figures, in one word"),
    Column("Limited", "reason:ScalingLimited", priority=1, description="what holds the number back, in one word"),
)
AUTOSCALER = Kind(resource=names.AUTOSCALERS, stored="HorizontalPodAutoscaler", anchored=True, columns=_AUTOSCALER_COLUMNS)
AUTOSCALER_V2 = replace(AUTOSCALER, resource=names.AUTOSCALERS_V2, categories=("all",))
AUTOSCALER_V1 = replace(AUTOSCALER, resource=names.AUTOSCALERS_V1, categories=())
DISRUPTION_BUDGET = Kind(
    resource=names.DISRUPTION_BUDGETS,
    stored="PodDisruptionBudget",
    anchored=True,
    columns=(
        Column("Min Available", "spec.minAvailable", missing="N/A"),
        Column("Max Unavailable", "spec.maxUnavailable", missing="N/A"),
        Column("Allowed Disruptions", "status.disruptionsAllowed", description="how many more pods a drain may stop now"),
        _AGE,
    ),
)
KUBERNETES_BUDGET = replace(DISRUPTION_BUDGET, resource=names.POD_DISRUPTION_BUDGETS, categories=())
INSTANCE = Kind(
    resource=names.INSTANCES,
    stored="Instance",
    controllers_create=True,
    logs=True,
    evicts=True,
    categories=("veil", "all"),
    columns=(
        Column("Phase", "status.phase", description="what the replica is doing"),
        Column("Ready", "status.ready", "boolean"),
        Column("Restarts", "status.restarts", "integer"),
        Column("Node", "status.node", description="where it runs"),
        Column("Reason", "status.reason", priority=1),
        Column("Shard", "status.placement.shard", "integer", 1, "the placement log's shard"),
        Column("Leaf", "short:status.placement.leaf", priority=1, description="its leaf in the placement log"),
        _AGE,
    ),
)
NODE = Kind(
    resource=names.NODES,
    stored="Node",
    cordons=True,
    drains=True,
    columns=(
        Column("Status", "status.phase", description="what the registry says"),
        Column("Reachable", "condition:Reachable", description="what SWIM says, seen from this node"),
        Column("Eligible", "condition:Eligible", description="whether rounds may choose it, by the registry"),
        Column("Peer", "short:status.peerID", description="the libp2p peer ID"),
        Column("Version", "status.version", description="the version of Veil that the node reports"),
        Column("Dialled", "condition:Dialled", priority=1, description="whether other members reach it at its published address"),
        Column("Organisation", "status.organisationName", priority=1),
        Column("Operator", "status.operator", priority=1),
        _AGE,
    ),
)
CORE_NODE = Kind(
    resource=names.CORE_NODES,
    stored="Node",
    view=True,
    cordons=True,
    columns=(
        Column("Status", "status.veilStatus", description="whether it answers and accepts new replicas"),
        _AGE,
        Column("Version", "status.nodeInfo.kubeletVersion"),
    ),
    categories=(),
)
NAMESPACE = Kind(
    resource=names.NAMESPACES,
    stored="Namespace",
    anchored=True,
    columns=(Column("Homes", "count:spec.homePeers", "integer", description="home nodes"), _AGE),
)
CORE_NAMESPACE = Kind(
    resource=names.CORE_NAMESPACES,
    stored="Namespace",
    anchored=True,
    columns=(Column("Status", "status.phase"), _AGE),
    categories=(),
)
PLACEMENT = Kind(
    resource=names.PLACEMENTS,
    stored="Placement",
    audits=True,
    columns=(
        Column("Shard", "spec.shard", "integer"),
        Column("Sequence", "spec.sequence", "integer"),
        Column("Leaf", "short:spec.leaf"),
        Column("Block", "spec.block", "integer"),
        Column("Sender", "spec.sender", priority=1),
        _AGE,
    ),
)
KEYEPOCH = Kind(
    resource=names.KEYEPOCHS,
    stored="KeyEpoch",
    columns=(
        Column("Phase", "status.phase", description="whether rounds use it"),
        Column("Mode", "spec.mode"),
        Column("Threshold", "spec.threshold", "integer", description="members needed to decrypt a decision"),
        Column("Committee", "count:spec.committee", "integer", description="members that hold a share"),
        _AGE,
    ),
)
CLUSTERPOLICY = Kind(
    resource=names.CLUSTERPOLICIES,
    stored="ClusterPolicy",
    columns=(
        Column("Profile", "spec.profile", description="how finely rounds compare"),
        Column("Images", "spec.images.allowed", description="whether all images are allowed, or only those listed"),
        _AGE,
    ),
)
POD = Kind(
    resource=names.PODS,
    stored="Instance",
    view=True,
    logs=True,
    restarts=True,
    columns=(
        Column("Ready", "status.veilReady"),
        Column("Status", "pod:status"),
        Column("Restarts", "restarts:status.veilRestarts"),
        _AGE,
        Column("IP", "status.podIP", priority=1, missing="<none>"),
        Column("Node", "spec.nodeName", priority=1, missing="<none>"),
        Column("Nominated Node", "status.nominatedNodeName", priority=1, missing="<none>"),
        Column("Readiness Gates", "status.readinessGates", priority=1, missing="<none>"),
    ),
    categories=(),
)
BARE_POD = Kind(resource=names.PODS, stored="Workload", anchored=True, columns=POD.columns, categories=())
"""The kind of the Pods that people write, which have no owner. It is not in KINDS, because reads of pods go to Instances."""

EVENT = Kind(
    resource=names.EVENTS,
    stored="Event",
    view=True,
    controllers_note=True,
    columns=(
        Column("Last Seen", "lastTimestamp", "date"),
        Column("Type", "type"),
        Column("Reason", "reason", description="in one word"),
        Column("Object", "involvedObject.name", description="what it is about"),
        Column("Count", "count", "integer", 1),
        Column("Message", "message"),
    ),
    categories=(),
)

_NEEDLESS = tuple(
    Kind(
        resource=resource,
        stored=resource.kind,
        why_no_effect=NEEDLESS[resource.kind],
        columns=(Column("Secrets", "count:secrets", "integer"), _AGE),
        categories=(),
    )
    for resource in names.NEEDLESS
)
_REFUSED = tuple(
    Kind(resource=resource, stored=resource.kind, view=True, refusal=refusal_of(resource.kind), columns=(_AGE,), categories=())
    for resource in (
        Resource(
            kind="PersistentVolume", plural="persistentvolumes", group="", version="v1", namespaced=False, short_names=("pv",)
        ),
        Resource(kind="Lease", plural="leases", group="coordination.k8s.io", version="v1"),
        Resource(
            kind="CustomResourceDefinition",
            plural="customresourcedefinitions",
            group="apiextensions.k8s.io",
            version="v1",
            namespaced=False,
            short_names=("crd", "crds"),
        ),
    )
)
_BINDING_COLUMNS = (
    Column("Role", "reference:roleRef"),
    _AGE,
    *(Column(f"{kind}s", f"subjects:{kind}", priority=1) for kind in ("User", "Group", "ServiceAccount")),
)
_ROLES = tuple(
    Kind(
        resource=resource,
        stored=resource.kind,
        grants=True,
        columns=_BINDING_COLUMNS if resource.kind.endswith("Binding") else (_CREATED,),
        categories=(),
    )
    for resource in names.ROLES
)
KINDS = (
    *(CORE_NAMESPACE, POD, CORE_NODE, EVENT, CORE_CONFIGMAP, CORE_SECRET, CORE_SERVICE, CORE_CLAIM),
    ENDPOINTS,
    *(DEPLOYMENT, REPLICASET, CONTROLLERREVISION, DAEMONSET, STATEFULSET, JOB, BATCH_CRONJOB),
    *(AUTOSCALER_V2, AUTOSCALER_V1, KUBERNETES_BUDGET),
    *(WORKLOAD, INSTANCE, NODE, NAMESPACE, PLACEMENT, GITSOURCE, CRONJOB, CONFIGMAP, SECRET, SERVICE, CLAIM),
    *(NETWORKING_INGRESS, KUBERNETES_POLICY, INGRESS, NETWORKPOLICY, AUTOSCALER, DISRUPTION_BUDGET),
    *(KEYEPOCH, CLUSTERPOLICY, ENDPOINTSLICE, HTTPROUTE, TASKPOOL),
    *_ROLES,
    *_NEEDLESS,
    *_REFUSED,
)
"""Kubernetes' own kinds come before Veil's: of two kinds with one name, kubectl takes the first, and knows more about that one.
"""


def find_kind(group: str, version: str, plural: str) -> Kind | None:
    """Returns the kind served under a path, or None."""
    for kind in KINDS:
        resource = kind.resource
        if (resource.group, resource.version, resource.plural) == (group, version, plural):
            return kind
    return None
