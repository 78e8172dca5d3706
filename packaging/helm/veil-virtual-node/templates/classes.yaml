apiVersion: node.k8s.io/v1
kind: RuntimeClass
metadata: { name: veil }
handler: veil
scheduling:
  nodeSelector: { veil.dev/virtual-node: "true" }
  tolerations: [{ key: veil.dev/virtual-node, operator: Exists, effect: NoSchedule }]
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: { name: veil }
provisioner: virtual-node.veil.dev
volumeBindingMode: WaitForFirstConsumer
allowedTopologies:
  - matchLabelExpressions: [{ key: veil.dev/virtual-node, values: ["true"] }]
