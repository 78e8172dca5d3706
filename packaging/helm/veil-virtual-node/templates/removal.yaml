# Ends the Node's Pods on their hosts, and deletes the Node, while the chart's rights still exist.
apiVersion: batch/v1
kind: Job
metadata:
  name: veil-virtual-node-removal
  annotations:
    helm.sh/hook: pre-delete
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 2
  template:
    spec:
      restartPolicy: Never
      {{- include "veil.pod" . | nindent 6 }}
          args: [python, -m, veil.virtual_node, remove]
