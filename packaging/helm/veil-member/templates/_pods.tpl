{{/* Names are fixed, because a namespace holds one node. */}}

{{/* The labels of an object; the argument is its role, as in veil/features/kubernetes_member/marks.py. */}}
{{- define "veil.labels" -}}
app.kubernetes.io/name: veil
veil.dev/role: {{ . }}
{{- end }}

{{/* What the spec of each of the chart's pods has. */}}
{{- define "veil.pod" -}}
enableServiceLinks: false
securityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: { type: RuntimeDefault }
{{- with .Values.imagePullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ . | quote }}
  {{- end }}
{{- end }}
{{- with .Values.nodeSelector }}
nodeSelector: {{ toJson . }}
{{- end }}
tolerations:
  {{- range list "not-ready" "unreachable" }}
  - { key: node.kubernetes.io/{{ . }}, operator: Exists, effect: NoExecute, tolerationSeconds: {{ $.Values.deadMachineSeconds }} }
  {{- end }}
  {{- range .Values.tolerations }}
  - {{ toJson . }}
  {{- end }}
{{- end }}

{{/* What each of their containers has. */}}
{{- define "veil.container" -}}
image: {{ .Values.image | quote }}
imagePullPolicy: IfNotPresent
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: { drop: [ALL] }
{{- end }}

{{- /* A line of the registry's file that cannot hold a setting: a comment of another format, a heading, or plain words. */}}
{{- define "veil.remark" -}}
^(;.*|//.*|\[[A-Za-z ]+\]|\W*|[A-Za-z][a-z']*,?( [A-Za-z][a-z']*,?)+[.:!]?)$
{{- end }}
