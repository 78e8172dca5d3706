# Veil's image in your own registry, as `make image` builds it. The stand-ins run it too.
image: ""
imagePullPolicy: IfNotPresent
# Secrets with logins for that registry. They have to exist in this namespace and in each opened one.
imagePullSecrets: []

veil:
  # A Secret of this namespace. Its key `kubeconfig` has what `veil token create -o kubeconfig` prints.
  kubeconfigSecret: veil-kubeconfig

nodeName: veil
# A cloud's controller deletes a silent Node that is none of its machines, and the Node's Pods with it. Labels or a providerID, such
# as veil://veil, can tell it to leave the Node alone. The Node has Azure's label already. A Node keeps what it once got.
nodeLabels: {}
providerID: ""
# Without the taint, any Pod of an opened namespace may leave the cluster, also without `runtimeClassName: veil`.
taint: true

# What the Node shows, and so the most that its Pods request together. Add nvidia.com/gpu for Pods with GPUs.
budget:
  cpu: 16
  memory: 64Gi
  ephemeral-storage: 200Gi
  pods: 110

# The namespaces whose Pods may run in Veil. They have to exist; "*" stands for all others.
#   research:
#     hosts: ["0x7099…79C8"]  # up to 4 organisations that may run them, and read their Secrets; or `any`
#     apiAccounts: [argo]     # the service accounts whose Pods may use this cluster's API; or ["*"]
namespaces: {}

# A new port opens within about 0.2 s. While the virtual node is away, new connections wait for 60 s. A Pod has at most 256 open
# ports, 1,024 connections and 64 requests to the API at a time. All your Pods on one host have 4,096 connections.
network:
  # The IPv4 ranges of this cluster's Pods and Services, and the address of its DNS Service.
  ranges: []
  dns: ""
  domain: cluster.local

# Pods that run to completion share slots, if one slot has room for them. They wait while all slots are full.
pool:
  enabled: true
  slot: { cpu: 1, memory: 1Gi }
  minSlots: 0
  maxSlots: 16

# The certificate for logs, exec and metrics. It matters only where callers verify kubelets.
certificate:
  # Lets the virtual node approve its request at each start. With this right it could get any node's serving certificate.
  approve: false
  # EKS signs only for its own machines with this one. Use beta.eks.amazonaws.com/app-serving there.
  signer: kubernetes.io/kubelet-serving

# Of the virtual node's own pod. All traffic between the cluster and its remote Pods passes there.
resources:
  requests: { cpu: 100m, memory: 128Mi }

# For that pod and for the stand-ins.
nodeSelector: {}
tolerations: []
extraEnv: []
extraVolumes: []
extraVolumeMounts: []
