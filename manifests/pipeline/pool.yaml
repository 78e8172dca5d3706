# Every Pod and Job of the namespace that runs to completion gets one of these slots. Nextflow asks for a core for each task.
apiVersion: veil.dev/v1alpha1
kind: TaskPool
metadata:
  name: pipeline
spec:
  maxSlots: 2
  slot: {cpu: 1, memory: 1Gi, ephemeral-storage: 1Gi}
  volumes: [{name: shared, hostPath: {path: /srv/pipelines}}]
