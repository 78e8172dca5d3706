# No member announces an address: each learns the others' from their connections.
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: redis-lab}
spec:
  serviceName: redis
  replicas: 2
  selector: {matchLabels: {app: redis-lab}}
  template:
    metadata: {labels: {app: redis-lab}}
    spec:
      nodeSelector: {veil.dev/organisation: lab}
      containers:
        - name: redis
          image: veil.dev/guests:1
          workingDir: /data
          command: [bash, -ec, "chown redis .; exec gosu redis redis-server --cluster-enabled yes --protected-mode no"]
          volumeMounts: [{name: data, mountPath: /data}]
      volumes: [{name: data, emptyDir: {}}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: redis-city}
spec:
  serviceName: redis
  replicas: 1
  selector: {matchLabels: {app: redis-city}}
  template:
    metadata: {labels: {app: redis-city}}
    spec:
      nodeSelector: {veil.dev/organisation: city}
      containers:
        - name: redis
          image: veil.dev/guests:1
          workingDir: /data
          command: [bash, -ec, "chown redis .; exec gosu redis redis-server --cluster-enabled yes --protected-mode no"]
          volumeMounts: [{name: data, mountPath: /data}]
      volumes: [{name: data, emptyDir: {}}]
