# Fits on no node: stays Pending with the condition Placed=False, reason NoNodeFits.
apiVersion: veil.dev/v1alpha1
kind: Workload
metadata:
  name: too-big
spec:
  replicas: 1
  template:
    network: none
    containers:
      - name: giant
        image: docker.io/library/busybox:1.36
        command: [/bin/sh, -c, "sleep 3600"]
        resources:
          requests:
            cpu: 30
            memory: 200Gi
