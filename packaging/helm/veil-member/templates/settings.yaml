{{- $settings := dict }}
{{- range splitList "\n" .Values.registry }}
  {{- $line := trim . }}
  {{- if and (contains "=" $line) (not (hasPrefix "#" $line)) }}
    {{- $parts := splitn "=" 2 $line }}
    {{- $_ := set $settings $parts._0 $parts._1 }}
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
