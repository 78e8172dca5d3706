{{- /* A quantity as a plain number: 250m is 0.25, and 1Ki is 1024. */}}
{{- define "veil.amount" }}
{{- $text := toString (default 0 .) }}
{{- $suffix := regexFind "[A-Za-z]*$" $text }}
{{- $factors := dict "" 1 "m" 0.001 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "Ki" 1024 "Mi" 1048576 "Gi" 1073741824 "Ti" 1099511627776 }}
{{- if not (hasKey $factors $suffix) }}{{ fail (printf "%s: write it with one of m, k, M, G, T, Ki, Mi, Gi, Ti" $text) }}{{ end }}
{{- mulf (trimSuffix $suffix $text) (get $factors $suffix) }}
{{- end }}

{{- /* What the chart's pods ask for of one resource, twice: a pod on a dead machine still counts beside its successor. */}}
{{- define "veil.twice" }}
{{- $sum := 0.0 }}
{{- range list .values.node .values.gateway .values.guard .values.guard }}
{{- $asked := coalesce (dig "resources" "requests" $.name "" .) (dig "resources" "limits" $.name "" .) }}
{{- $sum = addf $sum (include "veil.amount" $asked) }}
{{- end }}
{{- mulf $sum 2 }}
{{- end }}

{{- range $role, $class := .Values.priorityClasses }}
---
# Each class has the whole quota, because an Instance's pod exists for a moment beside the placeholders that it replaces.
# The node keeps both together within it.
apiVersion: v1
kind: ResourceQuota
metadata:
  name: veil-{{ $role }}s
  labels: {{- include "veil.labels" "node" | nindent 4 }}
  annotations:
    # Kubernetes allows no ephemeral storage in a quota with a scope. The node keeps to this figure, and veil-objects bounds it.
    veil.dev/ephemeral-storage: {{ include "veil.amount" $.Values.quota.ephemeralStorage | float64 | printf "%.0f" | quote }}
spec:
  scopeSelector:
    matchExpressions:
      - { scopeName: PriorityClass, operator: In, values: [{{ $class | quote }}] }
  hard:
    requests.cpu: {{ $.Values.quota.cpu | quote }}
    requests.memory: {{ $.Values.quota.memory | quote }}
    requests.{{ $.Values.gpuResource }}: {{ $.Values.quota.gpus | quote }}
{{- end }}
---
# For the node, its guard, and the pods that try the network, which get 1 core and 1 GiB. No Instance can take their share.
apiVersion: v1
kind: ResourceQuota
metadata:
  name: veil-own
  labels: {{- include "veil.labels" "node" | nindent 4 }}
spec:
  scopeSelector:
    matchExpressions:
      - scopeName: PriorityClass
        operator: NotIn
        values: [{{ .Values.priorityClasses.instance | quote }}, {{ .Values.priorityClasses.placeholder | quote }}]
  hard:
    pods: "16"
    requests.cpu: {{ include "veil.twice" (dict "values" .Values "name" "cpu") | addf 1 | mulf 1000 | printf "%.0fm" | quote }}
    requests.memory: {{ include "veil.twice" (dict "values" .Values "name" "memory") | addf 1073741824 | printf "%.0f" | quote }}
    requests.{{ .Values.gpuResource }}: "0"
---
apiVersion: v1
kind: ResourceQuota
metadata:
  name: veil-objects
  labels: {{- include "veil.labels" "node" | nindent 4 }}
spec:
  hard:
    {{- $claims := addf (include "veil.amount" .Values.quota.storage) (include "veil.amount" .Values.node.storage.size) }}
    requests.storage: {{ printf "%.0f" $claims | quote }}
    # The quota once for each class, and what the chart's own pods ask for.
    {{- $own := include "veil.twice" (dict "values" .Values "name" "ephemeral-storage") | addf 1073741824 }}
    requests.ephemeral-storage: {{ include "veil.amount" .Values.quota.ephemeralStorage | mulf 2 | addf $own | printf "%.0f" | quote }}
    services: {{ .Values.network.services | quote }}
    services.nodeports: "0"
    services.loadbalancers: "0"
---
# A quota refuses a container that names no CPU or memory. With 0 it counts for what it asks, as in the node's offer.
apiVersion: v1
kind: LimitRange
metadata:
  name: veil
  labels: {{- include "veil.labels" "node" | nindent 4 }}
spec:
  limits:
    - { type: Container, defaultRequest: { cpu: "0", memory: "0" } }
