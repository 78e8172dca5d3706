# Flower's SuperLink on the researcher's node, and a SuperNode at each site. See docs/how-to/run-a-study.md.
# No container names its cpu, which would also be its limit: Flower starts a new Python for each message.
apiVersion: v1
kind: Service
metadata:
  name: superlink
spec:
  selector: {app: superlink}
  ports:
    - port: 8000
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: superlink
spec:
  selector:
    matchLabels: {app: superlink}
  template:
    metadata:
      labels: {app: superlink}
    spec:
      nodeSelector: {veil.dev/organisation: clinic}    # its machine sees each site's weights
      containers:
        - name: superlink
          image: veil.dev/flower:1
          command: [flower-superlink, --insecure, --host, 0.0.0.0, --disable-runtime-dependency-installation]
          readinessProbe:
            tcpSocket: {port: 8000}
          resources:
            requests: {memory: 768Mi}
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: supernode
spec:
  selector:
    matchLabels: {app: supernode}
  template:
    metadata:
      labels: {app: supernode}
    spec:
      containers:
        - name: supernode
          image: veil.dev/flower:1
          command: [flower-supernode, --insecure, --superlink, "superlink:8000"]
          resources:
            requests: {memory: 512Mi}
          volumeMounts:
            - {name: patients, mountPath: /data}
      volumes:
        - {name: patients, dataset: {name: tumours}}
