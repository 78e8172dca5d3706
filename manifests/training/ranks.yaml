apiVersion: v1
kind: Service
metadata: {name: ranks}
spec:
  clusterIP: None
  selector: {job-name: train}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: train
  annotations: {veil.dev/together: "true"}
spec:
  completionMode: Indexed
  completions: 3
  parallelism: 3
  backoffLimit: 100
  template:
    spec:
      subdomain: ranks
      restartPolicy: OnFailure
      topologySpreadConstraints:
        - topologyKey: veil.dev/organisation
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: {matchLabels: {job-name: train}}
      containers:
        - name: rank
          image: trainer:1
          command:
            - torchrun
            - --nnodes=3
            - --rdzv-backend=c10d
            - --rdzv-endpoint=train-0.ranks:29400
            - --rdzv-id=first-run
            - /code/train.py
          env:
            - {name: STEPS, value: "600"}
            - {name: AWS_ENDPOINT_URL, value: "http://checkpoints:9000"}
            - {name: AWS_ACCESS_KEY_ID, value: trainer}
            - {name: AWS_SECRET_ACCESS_KEY, valueFrom: {secretKeyRef: {name: checkpoints, key: password}}}
          resources: {requests: {cpu: 100m, memory: 1Gi}}
          volumeMounts: [{name: code, mountPath: /code}]
      volumes: [{name: code, configMap: {name: train}}]
