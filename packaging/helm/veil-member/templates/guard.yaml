# It owns what the node makes, except claims. So Kubernetes removes the Instances' pods together with their guard.
apiVersion: v1
kind: ConfigMap
metadata:
  name: veil-owner
  labels: {{- include "veil.labels" "guard" | nindent 4 }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: veil-guard
  labels: {{- include "veil.labels" "guard" | nindent 4 }}
---
# The guard reads no Secret and makes no pod.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: veil-guard
  labels: {{- include "veil.labels" "guard" | nindent 4 }}
rules:
  - { apiGroups: [coordination.k8s.io], resources: [leases], verbs: [get, patch], resourceNames: [veil-node] }
  - { apiGroups: [apps], resources: [deployments, statefulsets], verbs: [list] }
  - { apiGroups: [apps], resources: [deployments/scale, statefulsets/scale], verbs: [patch] }
  - { apiGroups: [batch], resources: [jobs], verbs: [list, patch] }
  - { apiGroups: [""], resources: [pods], verbs: [deletecollection] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: veil-guard
  labels: {{- include "veil.labels" "guard" | nindent 4 }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: veil-guard }
subjects:
  - { kind: ServiceAccount, name: veil-guard, namespace: {{ .Release.Namespace | quote }} }
---
# It stops the Instances of a node that is silent for longer than its lease, because other members then run them.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: veil-guard
  labels: {{- include "veil.labels" "guard" | nindent 4 }}
spec:
  # The machine that takes the node along may take one guard along too.
  replicas: 2
  selector:
    matchLabels: {{- include "veil.labels" "guard" | nindent 6 }}
  template:
    metadata:
      labels: {{- include "veil.labels" "guard" | nindent 8 }}
    spec:
      {{- include "veil.pod" . | nindent 6 }}
      serviceAccountName: veil-guard
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {{- include "veil.labels" "guard" | nindent 20 }}
                # In an upgrade the old guards are on both machines, and would leave the new ones no preference.
                matchLabelKeys: [pod-template-hash]
      containers:
        - name: guard
          {{- include "veil.container" . | nindent 10 }}
          args: [python, -m, veil.pods.guard]
          resources: {{ toJson .Values.guard.resources }}
