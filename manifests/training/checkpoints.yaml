# An S3 server that keeps checkpoints on the owner's node. Write your organisation into the nodeSelector.
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: checkpoints}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: checkpoints}
spec:
  strategy: {type: Recreate}
  selector: {matchLabels: {app: checkpoints}}
  template:
    metadata: {labels: {app: checkpoints}}
    spec:
      nodeSelector: {veil.dev/organisation: clinic}
      containers:
        - name: minio
          image: trainer:1
          command: [sh, -c, "mkdir -p /data/checkpoints && exec minio server /data"]
          env:
            - {name: MINIO_ROOT_USER, value: trainer}
            - {name: MINIO_ROOT_PASSWORD, valueFrom: {secretKeyRef: {name: checkpoints, key: password}}}
            - {name: MINIO_UPDATE, value: "off"}
          ports: [{containerPort: 9000}]
          readinessProbe: {httpGet: {path: /minio/health/cluster, port: 9000}, timeoutSeconds: 10}
          resources: {requests: {cpu: 50m, memory: 512Mi}}
          volumeMounts: [{name: data, mountPath: /data}]
      volumes: [{name: data, persistentVolumeClaim: {claimName: checkpoints}}]
