apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: veil-node
  labels: {{- include "veil.labels" "node" | nindent 4 }}
  annotations:
    # It holds the keys of the node and of the account that has its stake.
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Delete=false
spec:
  accessModes: [ReadWriteOnce]
  {{- with .Values.node.storage.class }}
  storageClassName: {{ . | quote }}
  {{- end }}
  resources:
    requests: { storage: {{ .Values.node.storage.size | quote }} }
