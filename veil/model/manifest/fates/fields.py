"""Lists the fields of Kubernetes that Veil does not honour, with what it does instead. A key is a message and a field.

A field that is missing here is honoured. tests/unit/model/manifest/fates/test_walk.py sets every field, and fails where that is
untrue. A Pod with ``once`` honours some more (:mod:`veil.model.manifest.kubernetes.once`).

To honour a further field of a pod, remove its line here. Add it to schemas/workload.json, translate it in
:mod:`veil.model.manifest.kubernetes.pods`, and carry it out in :mod:`veil.host.agent.plan` and, for Kubernetes members, in
:mod:`veil.features.kubernetes_member.objects`. :mod:`veil.model.manifest.features` lists what such a member may be unable to do.
"""

from collections.abc import Callable, Mapping
from enum import Enum, auto
from typing import Any, NamedTuple

from veil.base.types import Obj


class Treatment(Enum):
    """Says what becomes of a value that is not among its field's ``usual`` ones."""

    IGNORED = auto()
    """Veil keeps the value, and warns."""
    UNSUPPORTED = auto()
    """Veil refuses the value. If the client turns validation off, Veil drops it with a warning."""
    REFUSED = auto()
    """Veil always refuses the value: without it, a program gets more access or other data than its author wrote."""
    PARTLY = auto()
    """Veil honours the field in some places or shapes, and always refuses it in the others."""


class Fate(NamedTuple):
    """Holds why a field is not honoured and, where it is refused, what the author can do instead."""

    treatment: Treatment
    why: str
    usual: tuple[Any, ...] | Callable[[Any, Obj], bool] = ()
    """These values need no warning: Kubernetes' default, or what Veil does anyway. A function also gets the sibling fields."""

    def is_usual(self, value: Any, beside: Obj) -> bool:
        """True if the value asks for nothing, or for what Veil does anyway."""
        return value in (None, "", [], {}) or (self.usual(value, beside) if callable(self.usual) else value in self.usual)


def always(value: Any, beside: Obj) -> bool:
    """Returns True. It is the ``usual`` of a field for which no value needs a warning."""
    return True


def _is_set_by_kubernetes(value: Any, toleration: Obj) -> bool:
    return str(toleration.get("key")).startswith("node.kubernetes.io/")


def _names_a_value(operator: Any, toleration: Obj) -> bool:
    return operator == "Equal" or _is_set_by_kubernetes(operator, toleration)


def _is_without_host_network(policy: Any, pod: Obj) -> bool:
    return policy != "ClusterFirstWithHostNet" or not pod.get("hostNetwork")


NEEDS_KUBERNETES = (
    "run the program that needs it in your own Kubernetes, which can drive Veil by a kubeconfig, or have Veil as a node"
)
"""Messages give this advice for what needs the whole API of Kubernetes."""

_NO_API = "containers get no token for an API"
_NO_PRIORITY = "Veil stops no pod to make room"
_NO_INPUT = "a container's own program gets no input or terminal: use exec"
_OWN_PODS = "Veil counts the replicas of the workload, whatever their other labels"
_HISTORY = "a node keeps 10 revisions"

_IGNORED: Mapping[str, tuple[Any, ...]] = {
    "ObjectMeta.ownerReferences": ("those of a template reach no object: write them into the object's own metadata",),
    "DeploymentSpec.revisionHistoryLimit": (_HISTORY, (10,)),
    "DeploymentSpec.progressDeadlineSeconds": ("a rollout waits as long as it takes", (600,)),
    "DaemonSetSpec.revisionHistoryLimit": (_HISTORY, (10,)),
    "StatefulSetSpec.revisionHistoryLimit": (_HISTORY, (10,)),
    "RollingUpdateStatefulSetStrategy.maxUnavailable": ("Veil replaces one replica after the other", (1, "1")),
    "JobSpec.manualSelector": ("a Job owns the pods of its template", (False,)),
    "JobSpec.podReplacementPolicy": ("a pod retries on its node, after it has ended", ("TerminatingOrFailed",)),
    "PodSpec.serviceAccountName": (_NO_API, ("default",)),
    "PodSpec.serviceAccount": (_NO_API, ("default",)),
    "PodSpec.automountServiceAccountToken": (_NO_API, always),
    "PodSpec.enableServiceLinks": ("containers get no variables for Services", always),
    "PodSpec.schedulerName": ("nodes are chosen by a decision on ciphertexts", ("default-scheduler",)),
    "PodSpec.priorityClassName": (_NO_PRIORITY,),
    "PodSpec.priority": (_NO_PRIORITY, (0,)),
    "PodSpec.preemptionPolicy": (_NO_PRIORITY, ("PreemptLowerPriority",)),
    "PodSpec.readinessGates": ("Veil sets no such conditions: a pod is ready when its containers are",),
    "PodSpec.os": ("all nodes run Linux", ({"name": "linux"},)),
    "PodSpec.overhead": ("a node reserves what the containers ask for",),
    "Toleration.operator": ("a pod tolerates a taint only by its key and value: write both", _names_a_value),
    "Toleration.tolerationSeconds": ("a pod tolerates a taint without a time limit", _is_set_by_kubernetes),
    "Toleration.effect": (
        "all taints have the effect NoSchedule",
        lambda effect, toleration: effect == "NoSchedule" or _is_set_by_kubernetes(effect, toleration),
    ),
    "WeightedPodAffinityTerm.weight": ("all preferences count the same", always),
    "PodAffinityTerm.matchLabelKeys": (_OWN_PODS, (["pod-template-hash"],)),
    "TopologySpreadConstraint.matchLabelKeys": (_OWN_PODS, (["pod-template-hash"],)),
    "Container.terminationMessagePath": ("Veil reads only /dev/termination-log", ("/dev/termination-log",)),
    "Container.terminationMessagePolicy": ("the status has only what is in /dev/termination-log: see the logs", ("File",)),
    "Container.stdin": (_NO_INPUT, (False,)),
    "Container.stdinOnce": (_NO_INPUT, (False,)),
    "Container.tty": (_NO_INPUT, (False,)),
    "Container.resizePolicy": ("a change of resources replaces the pod",),
    "SecurityContext.allowPrivilegeEscalation": ("no program gets more privileges than its container has", always),
    "VolumeResourceRequirements.limits": ("a claim's request is its limit",),
    "ServiceSpec.externalTrafficPolicy": ("home nodes forward to the replicas on all nodes", ("Cluster",)),
    "ServiceSpec.loadBalancerIP": ("the Service has the addresses of the home nodes",),
    "ServicePort.appProtocol": ("Veil forwards connections, whatever their protocol", always),
    "CrossVersionObjectReference.apiVersion": ("kind and name decide what is scaled", always),
    "IngressSpec.ingressClassName": ("home nodes serve each Ingress", always),
}

_ONE_VALUE_IGNORED: Mapping[str, tuple[Any, ...]] = {
    "JobSpec.completionMode": ("Kubernetes has only NonIndexed and Indexed", ("NonIndexed", "Indexed")),
    "PodSpec.dnsPolicy": ("with hostNetwork, programs resolve names as the machine does", _is_without_host_network),
}
"""Veil honours the other values of these fields."""

_NO_WINDOWS = "all nodes run Linux: remove it"
_NO_DEVICES = "nodes offer no devices by claim: remove it, and ask for nvidia.com/gpu in a container's resources"
_NO_GROUPS = 'remove it, and set the annotation veil.dev/together to "true" to start all pods or none'
_POD_RESTARTS = "all containers have the restartPolicy of their pod: set it there"

_UNSUPPORTED: Mapping[str, tuple[Any, ...]] = {
    "ObjectMeta.selfLink": ("Kubernetes does not read it either: remove it", always),
    "ObjectMeta.generateName": ("only `kubectl create` gets a name from it: write a name", lambda _, beside: "name" in beside),
    "JobSpec.backoffLimitPerIndex": ("write backoffLimit, which counts for each pod here",),
    "JobSpec.maxFailedIndexes": ("once a pod has failed permanently, the Job has failed and its other pods stop: remove it",),
    "JobSpec.scheduling": (_NO_GROUPS,),
    "PodSpec.schedulingGroup": (_NO_GROUPS,),
    "PodSpec.ephemeralContainers": ("`kubectl debug` adds them to a pod that runs: remove them",),
    "PodSpec.resourceClaims": (_NO_DEVICES,),
    "PodSpec.resources": ("write the resources into each container",),
    "PodSpec.hostnameOverride": ("remove it, and write hostname, subdomain and setHostnameAsFQDN",),
    "PodSecurityContext.windowsOptions": (_NO_WINDOWS,),
    "PodSecurityContext.seLinuxChangePolicy": ("Veil sets no SELinux labels: remove it",),
    "SecurityContext.windowsOptions": (_NO_WINDOWS,),
    "ResourceRequirements.claims": (_NO_DEVICES,),
    "Container.restartPolicyRules": (_POD_RESTARTS,),
    "HTTPGetAction.host": ("the node asks the pod itself: remove it, and set a Host header in httpHeaders",),
    "HTTPGetAction.protocol": ("the node asks by HTTP/1.1: remove it, or use exec", ("HTTP1",)),
    "TCPSocketAction.host": ("the node asks the pod itself: remove it, or use exec",),
    "GRPCAction.mode": ("the node asks without TLS: remove it, or use exec", ("Plaintext",)),
    "LifecycleHandler.tcpSocket": ("Kubernetes does not run it either: use exec, httpGet or sleep",),
    "PersistentVolumeClaimSpec.volumeAttributesClassName": ("a claim is a directory of its node: remove it",),
    "ServiceSpec.clusterIPs": (
        "the node chooses the address: remove it, and use the Service's name",
        lambda addresses, spec: addresses == [spec.get("clusterIP")],
    ),
    "ServiceSpec.externalIPs": ("remove it, and use the type LoadBalancer, which opens ports at the home nodes",),
    "ServiceSpec.healthCheckNodePort": ("no balancer checks the nodes: remove it", (0,)),
    "ServiceSpec.sessionAffinityConfig": ("each connection may go to another replica: remove it",),
    "ServiceSpec.allocateLoadBalancerNodePorts": ("a LoadBalancer has only the nodePorts that you write: remove it", always),
    "ServiceSpec.trafficDistribution": ("connections go to ready replicas on any node: remove it",),
}

_MOUNT_IT = "ask the node's operator to mount it and to list the directory for hostPath (VEIL_HOST_PATHS)"
_NETWORK_VOLUMES = (
    *("awsElasticBlockStore", "azureDisk", "azureFile", "cephfs", "cinder", "fc", "flexVolume", "flocker", "gcePersistentDisk"),
    *("glusterfs", "iscsi", "photonPersistentDisk", "portworxVolume", "quobyte", "rbd", "scaleIO", "storageos", "vsphereVolume"),
)
_WITH_FILES = ("SecretVolumeSource", "ConfigMapVolumeSource", "DownwardAPIVolumeSource", "ProjectedVolumeSource")
_FILE_OWNER = "Veil sets no owner for these files: remove it, and mount the volume only where it may be read"
_SELINUX = "Veil sets no SELinux labels: remove it, and choose a sandbox with runtimeClassName if the pod needs one"
_NO_CATEGORIES = {"level": "s0"}
"""This is SELinux's lowest level. It isolates a pod from nothing, so Veil can accept it."""
_EMPTY_AT_FIRST = "a directory is empty at first: copy the data with a Job that names both claims"

APPARMOR = "a container gets its runtime's AppArmor profile only where the node has one: remove it if that is enough"

_REFUSED: Mapping[str, tuple[Any, ...]] = {
    "StatefulSetSpec.ordinals": ("replicas count from 0: remove it, and add the offset in the program", ({"start": 0},)),
    "JobSpec.managedBy": (
        "Veil itself runs each Job: remove it, and hold the Job with suspend",
        ("kubernetes.io/job-controller",),
    ),
    "PodSpec.hostUsers": (
        "a container gets a user namespace only where its node can give one: remove it if that is enough, "
        "or choose a sandbox with runtimeClassName",
        (True,),
    ),
    "PodSpec.nodeName": ("select the node by its label kubernetes.io/hostname (nodeSelector)",),
    "PodSpec.schedulingGates": ("Veil places each pod at once: remove them, and set replicas to 0 or suspend the Job",),
    "PodSpec.evictionResponders": ("Veil asks nobody before it stops a pod: remove them, and use a preStop hook",),
    "PodSecurityContext.sysctls": ("the kernel's settings are read-only for containers: remove them",),
    "PodSecurityContext.seLinuxOptions": (_SELINUX, (_NO_CATEGORIES,)),
    "PodSecurityContext.appArmorProfile": (APPARMOR, ({"type": "Unconfined"},)),
    "PodSecurityContext.supplementalGroupsPolicy": (
        "a user keeps the groups that the image gives it: remove this field, and change them in the image",
        ("Merge",),
    ),
    "SecurityContext.seLinuxOptions": (_SELINUX, (_NO_CATEGORIES,)),
    "SecurityContext.appArmorProfile": (APPARMOR, ({"type": "Unconfined"},)),
    "SeccompProfile.localhostProfile": ("all containers have the runtime's profile: write the type RuntimeDefault alone",),
    "Container.volumeDevices": ("data is in directories: name them in volumeMounts",),
    "ContainerPort.hostIP": (
        "a hostPort opens at every address of the node: remove both, and use `veil port-forward` for a private port",
        ("0.0.0.0",),  # noqa: S104
    ),
    "Lifecycle.stopSignal": ("remove it, and send the signal from a preStop hook",),
    "EnvVarSource.fileKeyRef": ("read the file in the container's command, or use a ConfigMap",),
    "VolumeMount.recursiveReadOnly": ("remove it, and mount each file system below by itself, with readOnly", ("Disabled",)),
    "VolumeMount.bindMountOptions": ("a mount has only the option readOnly: remove them if that is enough",),
    **{f"Volume.{name}": (_MOUNT_IT,) for name in _NETWORK_VOLUMES},
    "Volume.gitRepo": ("clone the repository into an emptyDir with an init container",),
    "Volume.ephemeral": ("use an emptyDir with a sizeLimit, or a persistentVolumeClaim",),
    "Volume.image": ("copy the files into an emptyDir with an init container of that image",),
    "EmptyDirVolumeSource.mode": ("remove it, and set the mode with an init container", (0o777,)),
    **{f"{message}.defaultUser": (_FILE_OWNER,) for message in _WITH_FILES},
    "KeyToPath.user": (_FILE_OWNER,),
    "DownwardAPIVolumeFile.user": (_FILE_OWNER,),
    "VolumeProjection.serviceAccountToken": (f"{_NO_API}: put a credential into a Secret, or {NEEDS_KUBERNETES}",),
    "VolumeProjection.clusterTrustBundle": ("put the certificates into a ConfigMap",),
    "VolumeProjection.podCertificate": ("put a certificate and its key into a Secret",),
    "PersistentVolumeClaimSpec.dataSource": (_EMPTY_AT_FIRST,),
    "PersistentVolumeClaimSpec.dataSourceRef": (_EMPTY_AT_FIRST,),
    "PersistentVolumeClaimSpec.selector": (
        "there are no volumes to choose from, each claim gets a directory of its own: remove it",
    ),
    "ServiceSpec.loadBalancerSourceRanges": (
        "a LoadBalancer answers every client: use the type ClusterIP, or remove them and check clients in the program",
        lambda ranges, _: isinstance(ranges, list) and "0.0.0.0/0" in ranges,
    ),
    "ServiceSpec.loadBalancerClass": (
        "a class may keep the ports private, and a LoadBalancer answers every client: remove it, or use the type ClusterIP",
    ),
    "ServiceSpec.externalName": ("let the programs use that name themselves",),
    "IngressBackend.resource": ("only a Service can be a backend: write service",),
    "NamespaceSpec.finalizers": ("Veil deletes only a Namespace that is empty: remove them", (["kubernetes"],)),
}

_OF_OBJECTS = ("uid", "resourceVersion", "generation", "deletionTimestamp", "deletionGracePeriodSeconds", "managedFields")

_PARTLY: Mapping[str, tuple[Any, ...]] = {
    **{f"ObjectMeta.{name}": ("a template has only labels and annotations: remove it",) for name in _OF_OBJECTS},
    "ObjectMeta.finalizers": ("that of a template keeps nothing: remove it, and write it into the object's own metadata",),
    "PodSpec.affinity": (
        "a pod of Kubernetes' kinds can require a nodeAffinity with In, NotIn, Exists and DoesNotExist, and a podAntiAffinity "
        "whose labelSelector names labels of these pods, by veil.dev/organisation, topology.kubernetes.io/region, "
        "kubernetes.io/hostname: remove the rest, or choose nodes by nodeSelector",
    ),
    "Container.restartPolicy": (_POD_RESTARTS,),
    "MetricTarget.value": ("a resource is measured for each pod: write averageValue or averageUtilization",),
    "Probe.terminationGracePeriodSeconds": ("a readiness probe stops no container: remove it",),
    "Volume.csi": (
        "csi is only for a dataset in Kubernetes' kinds, as {driver: dataset.veil.dev, readOnly: true, volumeAttributes: "
        f"{{name: NAME}}}}. For another driver, {_MOUNT_IT}",
    ),
}

FATES: Mapping[str, Fate] = {
    key: Fate(treatment, *fate)
    for treatment, fates in (
        (Treatment.IGNORED, {**_IGNORED, **_ONE_VALUE_IGNORED}),
        (Treatment.UNSUPPORTED, _UNSUPPORTED),
        (Treatment.REFUSED, _REFUSED),
        (Treatment.PARTLY, _PARTLY),
    )
    for key, fate in fates.items()
}

OTHER_RESOURCE = Fate(
    Treatment.REFUSED,
    "nodes offer only cpu, memory, ephemeral-storage and GPUs: remove it, or write nvidia.com/gpu, amd.com/gpu or intel.com/gpu",
)
"""Huge pages and devices have this fate."""


def ignored_in(message: str) -> dict[str, str]:
    """Returns the fields of a message that have no effect with any value, each with the reason."""
    return {key.partition(".")[2]: fate[0] for key, fate in _IGNORED.items() if key.startswith(f"{message}.")}
