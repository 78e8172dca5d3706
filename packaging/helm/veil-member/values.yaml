# The node's name in the Veil cluster. Other members see it.
name: ""

# Veil's image in your own registry, as `make image` builds it.
image: ""
# Secrets of this namespace with logins for that registry.
imagePullSecrets: []
# Other operators' pods get none of these logins. If `image` needs one, name an image with python3 (3.11 or later) that needs
# none, such as docker.io/library/python:3.13-alpine. It runs the gate that starts before their containers.
# From Kubernetes 1.35 on, a kubelet wants the login also for an image that the machine has. The node tries the gate's image every
# hour (GateImageUnusable).
gateImage: ""

invitation:
  # To join a founded cluster: a Secret of this namespace whose key `line` has what `veil invite NAME --small` printed.
  # The node starts once `veil join` has been confirmed in its pod. You may then delete the Secret, but keep this value.
  secret: ""

# In place of an invitation, the file node.env from the registry's administrator: --set-file registry=node.env
registry: ""

# More settings of the node (docs/reference/settings.md), such as VEIL_NODE_LABELS. They override `registry`.
settings: {}

operator:
  # A Secret of this namespace with an existing account: `key` holds a keystore or a raw key, and `passphrase` the keystore's.
  #   kubectl -n veil-member create secret generic operator --from-file=key=KEYSTORE --from-file=passphrase=FILE
  # Without it the node makes an account at its first start. An invited node always does.
  secret: ""

# The most that Instances reserve together. An invited node lends all of it as its share, until `veil lend` chooses another.
# Beside a share, or without one, the node offers as much as its placeholders hold.
# A container without figures can use more, unless a LimitRange gives it a default limit (docs/reference/pods.md).
# A replica's claims count against quota.ephemeralStorage in the offer.
# Placeholders and Instances each have a ResourceQuota with the whole figure, and the node keeps their sum within it. The node,
# the guard and the trial have a small one besides. Under a further quota that counts all pods, the node offers half of its rest
# at a time.
#
# A LimitRange's default also limits the CPU of the chart's own pods. Its min may be up to 100m and 128 MiB, which the trial of
# NetworkPolicies requests; raise each `resources` to it. The node does not offer a rest of the quota below that min. Its max
# has to admit the chart's pods, 250m for the gate, and a placeholder: at most a quarter of the quota, 2 cores and 8 GiB.
# A quota on limits.cpu or limits.memory bounds the offer. Add a LimitRange with a default,
# or that quota refuses containers without such a limit, also the
# chart's. A pod with a gate counts at least 250m and 128 MiB.
quota:
  cpu: 4
  memory: 8Gi
  ephemeralStorage: 20Gi
  gpus: 0
  # For the claims of all workloads, also of those that do not run.
  storage: 100Gi

# Instances here cannot resolve a workload or Service that lists no port, and their status says so. It does not list refused
# connections. An Instance's own name (db-1-0) leads nowhere: use the workload's, or the replica's (db-0.db). An Ingress, a
# LoadBalancer and a NodePort need a home node that is a machine; their replicas may run here.
#
# The node serves 175 namespaces, each with 127 ports for TCP and 127 for UDP. The first question takes some seconds for a
# replica's name, and for all but a namespace's first 8 names.
#
# While the node's container restarts, the gateway leads connections to the pods' last known addresses for one minute. If another
# Instance's pod gets such an address meanwhile, they reach that pod. When the node's pod moves, connections end, and names do not
# resolve until it runs again.
network:
  # Private addresses that Instances of your own namespaces may reach: [10.0.0.5:5432, 10.0.1.0/24]
  allow: []
  # Public networks that no Instance may reach, such as those of the cluster's machines.
  closed: []
  # The most Kubernetes Services that the node makes. One namespace of another operator gets a quarter of them.
  services: 200

# The administrators make these two.
priorityClasses:
  instance: veil-instance
  # Placeholders tolerate no taints and have no runtime class, so they hold no room that is reserved in these ways. Give their
  # PriorityClass the lowest value in the cluster, or Instances evict other pods first. Below −10, autoscalers add no machines for
  # them.
  # A placeholder's limits equal its requests. So a kubelet with the CPU policy static sets cores aside for one that has whole
  # cores.
  placeholder: veil-placeholder

# The storage classes for workloads' claims, the default first. Without any, the node accepts no claims.
# Claims are ReadWriteOnce, and belong to the template's fsGroup or to the group 65533. Pods that share one run on one machine.
# Claims grow if the class allows it, and are deleted seven days after Veil's claim.
# A server with claims has its own host name from Kubernetes 1.35 on. Before that only HOSTNAME has it, and hostname prints the
# pod's name, which ends in the replica's number.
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
