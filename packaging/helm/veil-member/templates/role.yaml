apiVersion: v1
kind: ServiceAccount
metadata:
  name: veil
  labels: {{- include "veil.labels" "node" | nindent 4 }}
---
# veil/features/kubernetes_member/rights.py says what each right is for. A Role gives none outside of its namespace.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: veil
  labels: {{- include "veil.labels" "node" | nindent 4 }}
rules:
  - { apiGroups: [""], resources: [pods], verbs: [get, list, watch, create, delete] }
  - { apiGroups: [""], resources: [pods/log], verbs: [get] }
  - { apiGroups: [""], resources: [pods/exec], verbs: [get, create] }
  - { apiGroups: [""], resources: [pods/portforward], verbs: [get, create] }
  - { apiGroups: [batch], resources: [jobs], verbs: [get, list, watch, create, patch, delete] }
  - { apiGroups: [apps], resources: [deployments], verbs: [get, list, watch, create, patch, delete] }
  - { apiGroups: [apps], resources: [statefulsets], verbs: [get, list, watch, create, patch, delete] }
  - { apiGroups: [""], resources: [secrets], verbs: [list, create, patch, delete] }
  - { apiGroups: [""], resources: [persistentvolumeclaims], verbs: [list, create, patch, delete] }
  - { apiGroups: [""], resources: [services], verbs: [list, create, patch, delete] }
  - { apiGroups: [networking.k8s.io], resources: [networkpolicies], verbs: [list, create, patch, delete] }
  - { apiGroups: [""], resources: [resourcequotas], verbs: [list, watch] }
  - { apiGroups: [coordination.k8s.io], resources: [leases], verbs: [create] }
  - { apiGroups: [coordination.k8s.io], resources: [leases], verbs: [patch], resourceNames: [veil-node] }
  - { apiGroups: [""], resources: [configmaps], verbs: [get], resourceNames: [veil-owner] }
  - { apiGroups: [metrics.k8s.io], resources: [pods], verbs: [list] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: veil
  labels: {{- include "veil.labels" "node" | nindent 4 }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: veil }
subjects:
  - { kind: ServiceAccount, name: veil, namespace: {{ .Release.Namespace | quote }} }
