"""Names the kinds of Kubernetes that Veil's API lacks, and what the virtual node makes on both sides."""

from veil.client.kinds import Resource


def _cluster_scoped(kind: str, group: str) -> Resource:
    return Resource(kind=kind, plural=f"{kind.lower()}s", group=group, version="v1", namespaced=False)


LEASES = Resource(kind="Lease", plural="leases", group="coordination.k8s.io", version="v1")
POD_METRICS = Resource(kind="PodMetrics", plural="pods", group="metrics.k8s.io", version="v1beta1")
VOLUMES = _cluster_scoped("PersistentVolume", "")
SIGNING_REQUESTS = _cluster_scoped("CertificateSigningRequest", "certificates.k8s.io")
TOKEN_REVIEWS = _cluster_scoped("TokenReview", "authentication.k8s.io")
ACCESS_REVIEWS = _cluster_scoped("SubjectAccessReview", "authorization.k8s.io")

COMPONENT = "veil-virtual-node"
"""The name of the chart's Deployment and Service, and their label app.kubernetes.io/name."""

CLASS = "veil"
"""The name of the RuntimeClass and of the StorageClass."""

NODE_LABEL = "veil.dev/virtual-node"
"""The Node has this label, and a taint with this key."""

DRIVER = "virtual-node.veil.dev"
"""The provisioner of the StorageClass, and the driver of its PersistentVolumes."""

POOL_LABEL = "pool"
"""This label, the only one of a remote Pod, names the TaskPool that may run it."""

REMOTE_PREFIX = "k-"


def remote_name(uid: str) -> str:
    """Returns the name in Veil of the Pod or claim with this uid. It is public unless the namespace hides names."""
    return REMOTE_PREFIX + uid.replace("-", "")
