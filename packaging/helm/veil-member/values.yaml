# The node's name in the Veil cluster. Other members see it.
name: ""

# Veil's image in your own registry, as `make image` builds it.
image: ""
# Secrets of this namespace with logins for that registry.
imagePullSecrets: []
# Other operators' pods get none of these logins. If `image` needs one, name an image with python3 (3.11 or later) that needs
# none, such as docker.io/library/python:3.13-alpine. It runs the gate that starts before their containers.
gateImage: ""

# The file node.env from the registry's administrator: --set-file registry=node.env
registry: ""

# More settings of the node (docs/reference/settings.md), such as VEIL_NODE_LABELS. They override `registry`.
settings: {}

operator:
  # A Secret of this namespace with an existing account: `key` holds a keystore or a raw key, and `passphrase` the keystore's.
  # Without it the node makes an account at its first start.
  secret: ""

# The most that Instances reserve together. The node offers as much of it as its placeholders hold.
# A container without figures can use more, unless a LimitRange gives it a default limit (docs/reference/pods.md).
quota:
  cpu: 4
  memory: 8Gi
  ephemeralStorage: 20Gi
  gpus: 0
  # For the claims of all workloads, also of those that do not run.
  storage: 100Gi

network:
  # Private addresses that Instances of your own namespaces may reach: [10.0.0.5:5432, 10.0.1.0/24]
  allow: []
  # Public networks that no Instance may reach, such as those of the cluster's machines.
  closed: []
  # The most Kubernetes Services that the node makes.
  services: 200

# The administrators make these two.
priorityClasses:
  instance: veil-instance
  placeholder: veil-placeholder

# The storage classes for workloads' claims, the default first. Without any, the node accepts no claims.
storageClasses: []
# The runtime classes that workloads may ask for, the default first: [runc, confidential=kata-qemu-snp]
runtimeClasses: []
# The resource by which the cluster counts GPUs.
gpuResource: nvidia.com/gpu

node:
  # The node's directory: its keys, its journal and its copies. The claim outlives `helm uninstall`.
  storage:
    class: ""
    size: 20Gi
  resources:
    requests: { cpu: 100m, memory: 384Mi, ephemeral-storage: 64Mi }
    limits: { memory: 1Gi }

gateway:
  resources:
    requests: { cpu: 20m, memory: 64Mi }
    limits: { memory: 512Mi }

guard:
  resources:
    requests: { cpu: 10m, memory: 64Mi }
    limits: { memory: 128Mi }

# These apply to the chart's own pods.
nodeSelector: {}
tolerations: []
# How long they stay on a machine that Kubernetes has found dead. Its own default is 300.
deadMachineSeconds: 5
