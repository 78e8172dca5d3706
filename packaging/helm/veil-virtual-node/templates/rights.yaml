{{- $node := list .Values.nodeName | toJson -}}
apiVersion: v1
kind: ServiceAccount
metadata: { name: veil-virtual-node }
---
# In the whole cluster, because the scheduler can bind any Pod to the Node. It reads no Secret, and creates no Pod.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: { name: veil-virtual-node }
rules:
  - { apiGroups: [""], resources: [nodes, events], verbs: [create] }
  - { apiGroups: [""], resources: [nodes, nodes/status], verbs: [get, update, patch, delete], resourceNames: {{ $node }} }
  - { apiGroups: [coordination.k8s.io], resources: [leases], verbs: [create, patch], resourceNames: {{ $node }} }
  - { apiGroups: [""], resources: [pods], verbs: [get, list, watch, delete] }
  - { apiGroups: [""], resources: [pods/status], verbs: [update] }
  - { apiGroups: [""], resources: [persistentvolumeclaims], verbs: [get, list, watch] }
  - { apiGroups: [""], resources: [persistentvolumes], verbs: [get, list, watch, create, delete] }
  - { apiGroups: [""], resources: [namespaces], verbs: [get], resourceNames: [kube-system] }
  - { apiGroups: [""], resources: [services], verbs: [get], resourceNames: [kubernetes, veil-virtual-node] }
  - { apiGroups: [""], resources: [configmaps], verbs: [get], resourceNames: [extension-apiserver-authentication] }
  - { apiGroups: [""], resources: [services], verbs: [list, watch], resourceNames: [kubernetes] }
  - { apiGroups: [""], resources: [nodes], verbs: [list, watch] }
  - { apiGroups: [networking.k8s.io], resources: [networkpolicies], verbs: [list, watch] }
  - { apiGroups: [apps], resources: [deployments/scale], verbs: [patch], resourceNames: [veil-virtual-node] }
  - { apiGroups: [authentication.k8s.io], resources: [tokenreviews], verbs: [create] }
  - { apiGroups: [authorization.k8s.io], resources: [subjectaccessreviews], verbs: [create] }
  - { apiGroups: [certificates.k8s.io], resources: [certificatesigningrequests], verbs: [create] }
  - { apiGroups: [certificates.k8s.io], resources: [certificatesigningrequests], verbs: [get, delete], resourceNames: [veil-virtual-node] }
  {{- if .Values.certificate.approve }}
  - { apiGroups: [certificates.k8s.io], resources: [certificatesigningrequests/approval], verbs: [update], resourceNames: [veil-virtual-node] }
  - { apiGroups: [certificates.k8s.io], resources: [signers], verbs: [approve], resourceNames: [{{ .Values.certificate.signer | quote }}] }
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: { name: veil-virtual-node }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: veil-virtual-node }
{{ include "veil.subjects" . }}
---
# Only in opened namespaces.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: { name: veil-virtual-node-opened }
rules:
  - { apiGroups: [""], resources: [configmaps, secrets], verbs: [get] }
  - { apiGroups: [""], resources: [services], verbs: [list, watch] }
  - { apiGroups: [""], resources: [pods], verbs: [create, patch] }
  - { apiGroups: [""], resources: [pods/status], verbs: [patch] }
  - { apiGroups: [""], resources: [secrets], verbs: [create] }
  - { apiGroups: [networking.k8s.io], resources: [networkpolicies], verbs: [create, delete] }
{{- range $name, $_ := .Values.namespaces }}
---
apiVersion: rbac.authorization.k8s.io/v1
{{- if eq $name "*" }}
kind: ClusterRoleBinding
metadata: { name: veil-virtual-node-opened }
{{- else }}
kind: RoleBinding
metadata: { name: veil-virtual-node-opened, namespace: {{ $name | quote }} }
{{- end }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: veil-virtual-node-opened }
{{ include "veil.subjects" $ }}
{{- end }}
