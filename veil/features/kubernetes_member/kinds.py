"""Names the kinds of Kubernetes that a node uses in its namespace."""

from dataclasses import replace

from veil.client.kinds import Resource

PODS = Resource(kind="Pod", plural="pods", group="", version="v1")
SECRETS = Resource(kind="Secret", plural="secrets", group="", version="v1")
SERVICES = Resource(kind="Service", plural="services", group="", version="v1")
CLAIMS = Resource(kind="PersistentVolumeClaim", plural="persistentvolumeclaims", group="", version="v1")
QUOTAS = Resource(kind="ResourceQuota", plural="resourcequotas", group="", version="v1")
JOBS = Resource(kind="Job", plural="jobs", group="batch", version="v1")
DEPLOYMENTS = Resource(kind="Deployment", plural="deployments", group="apps", version="v1")
STATEFULSETS = Resource(kind="StatefulSet", plural="statefulsets", group="apps", version="v1")
NETWORK_POLICIES = Resource(kind="NetworkPolicy", plural="networkpolicies", group="networking.k8s.io", version="v1")
LEASES = Resource(kind="Lease", plural="leases", group="coordination.k8s.io", version="v1")
CONFIG_MAPS = Resource(kind="ConfigMap", plural="configmaps", group="", version="v1")
POD_METRICS = Resource(kind="PodMetrics", plural="pods", group="metrics.k8s.io", version="v1beta1")
RULES_REVIEWS = Resource(
    kind="SelfSubjectRulesReview", plural="selfsubjectrulesreviews", group="authorization.k8s.io", version="v1", namespaced=False
)
ACCESS_REVIEWS = replace(RULES_REVIEWS, kind="SelfSubjectAccessReview", plural="selfsubjectaccessreviews")

CONTROLLERS = {resource.kind: resource for resource in (JOBS, DEPLOYMENTS, STATEFULSETS)}
"""An Instance is one object of these kinds."""

NO_IMAGE = frozenset({"ErrImagePull", "ImagePullBackOff", "ErrImageNeverPull", "InvalidImageName", "ImageInspectError"})
"""A pod's container waits with one of these reasons while its kubelet cannot get the image."""
