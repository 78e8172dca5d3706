apiVersion: v1
kind: Pod
metadata: {name: above-request}
spec:
  nodeSelector: {veil.dev/organisation: city}
  restartPolicy: Never
  containers:
    - name: main
      image: veil.dev/guests:1
      resources: {requests: {cpu: 10m, memory: 16Mi}}
      command: [python3, -c]
      args:
        - |
          print(len(b"x" * 100 * 2**20))
