# Instances begin closed. The node gives each a policy of its own, which opens what it may reach.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: veil-closed
  labels: { veil.dev/role: node }
spec:
  podSelector:
    matchExpressions:
      - {key: veil.dev/role, operator: In, values: [instance, trial, placeholder]}
  policyTypes: [Ingress, Egress]
---
# Instances reach the gateway's ports (veil/host/services/routes.py), and no pod reaches the node's API.
# The kubelet's probes and `kubectl port-forward` are not subject to policies.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: veil-node
  labels: { veil.dev/role: node }
spec:
  podSelector:
    matchLabels: {veil.dev/role: node}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchExpressions:
              # The gateway connects to itself through each new Service, to see when that works.
              - {key: veil.dev/role, operator: In, values: [instance, node]}
      ports:
        - {protocol: TCP, port: 10240, endPort: 32767}
        - {protocol: UDP, port: 10240, endPort: 32767}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: veil-guard
  labels: { veil.dev/role: node }
spec:
  podSelector:
    matchLabels: {veil.dev/role: guard}
  policyTypes: [Ingress]
