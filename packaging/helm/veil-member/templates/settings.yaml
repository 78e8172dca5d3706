{{- $settings := dict }}
{{- range $index, $raw := splitList "\n" .Values.registry }}
  {{- $line := trim $raw }}
  {{- $place := printf "registry, line %d" (add1 $index) }}
  {{- if hasPrefix "#" $line }}
  {{- else if contains "=" $line }}
    {{- $parts := splitn "=" 2 $line }}
    {{- if and (get $settings $parts._0) (not $parts._1) }}
      {{- fail (printf "%s empties %s, which an earlier line sets: keep one line" $place $parts._0) }}
    {{- end }}
    {{- $_ := set $settings $parts._0 $parts._1 }}
  {{- else if not (regexMatch (include "veil.remark" $) $line) }}
    {{- /* The message does not repeat the line: it may be a key. */}}
    {{- fail (printf "%s has no =, and may be meant as a setting: write NAME=VALUE, or begin a comment with #" $place) }}
  {{- end }}
{{- end }}
{{- range $name, $value := .Values.settings }}
  {{- /* Helm reads numbers as floats, and would write a large one with an exponent. */}}
  {{- $_ := set $settings $name (ternary $value (int64 $value | toString) (kindIs "string" $value)) }}
{{- end -}}
# A Secret, because the address of a chain's endpoint often holds a key.
apiVersion: v1
kind: Secret
metadata:
  name: veil-settings
  labels: {{- include "veil.labels" "node" | nindent 4 }}
data:
  {{- range $name, $value := $settings }}
  {{ $name | quote }}: {{ b64enc $value | quote }}
  {{- end }}
