# Counts the patients once at each site that has the dataset. See docs/how-to/run-a-study.md.
apiVersion: v1
kind: ConfigMap
metadata:
  name: census
data:
  census.py: |
    from rows import load

    measurements, diagnoses = load()
    print(len(diagnoses), "patients")
---
apiVersion: batch/v1
kind: Job
metadata:
  name: census
  annotations:
    veil.dev/every-node: "true"
spec:
  template:
    spec:
      restartPolicy: OnFailure
      containers:
        - name: census
          image: veil.dev/flower:1
          command: [python, /tmp/code/census.py]
          resources:
            requests: {memory: 128Mi}
          volumeMounts:
            - {name: patients, mountPath: /data}
            - {name: code, mountPath: /tmp/code}
      volumes:
        - {name: patients, dataset: {name: tumours}}
        - {name: code, configMap: {name: census}}
