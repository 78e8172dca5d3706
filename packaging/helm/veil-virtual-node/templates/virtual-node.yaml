{{- range $name, $opened := .Values.namespaces }}
{{- if and (kindIs "string" $opened.hosts) $opened.apiAccounts }}
{{- fail (printf "namespaces.%s: Pods on any host get no way to the API: name the hosts, or remove apiAccounts" $name) }}
{{- end }}
{{- end }}
{{- if gt (int .Values.pool.minSlots) (int .Values.pool.maxSlots) }}
{{- fail "pool.minSlots is above pool.maxSlots" }}
{{- end }}
# Running stand-ins have keys that come from this one, so an upgrade keeps it.
apiVersion: v1
kind: Secret
metadata: { name: veil-virtual-node }
immutable: true
data:
  key: {{ lookup "v1" "Secret" .Release.Namespace "veil-virtual-node" | dig "data" "key" (randBytes 32) | quote }}
---
apiVersion: v1
kind: Service
metadata: { name: veil-virtual-node }
spec:
  selector: { app.kubernetes.io/name: veil-virtual-node }
  publishNotReadyAddresses: true
  ports: [{ name: links, port: 10260 }]
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: veil-virtual-node
  labels: { app.kubernetes.io/name: veil-virtual-node }
spec:
  replicas: 1
  strategy: { type: Recreate }
  selector:
    matchLabels: { app.kubernetes.io/name: veil-virtual-node }
  template:
    metadata:
      labels: { app.kubernetes.io/name: veil-virtual-node }
    spec:
      {{- include "veil.pod" . | nindent 6 }}
          args: [python, -m, veil.virtual_node]
          ports: [{ name: kubelet, containerPort: 10250 }, { name: links, containerPort: 10260 }]
          startupProbe: { tcpSocket: { port: kubelet }, periodSeconds: 1, failureThreshold: 300 }
