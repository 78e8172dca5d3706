"""Names the parts of an ephemeral container, which `kubectl debug` adds to a pod and no template has."""

SUBRESOURCE = "ephemeralcontainers"
FIELD = "ephemeralContainers"
STATUSES = "ephemeralContainerStatuses"

TARGET = "targetContainerName"

OWN_FIELDS = {TARGET: str, "stdin": bool, "stdinOnce": bool, "tty": bool}
"""A template's container lacks these fields, which have these types."""

OF_CONTAINERS = (
    *("name", "image", "imagePullPolicy", "command", "args", "workingDir", "env", "volumeMounts"),
    *("securityContext", "readOnlyRootFilesystem"),
)
"""An ephemeral container has only these fields of a template's container."""
