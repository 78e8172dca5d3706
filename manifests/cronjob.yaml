# Prints the time every ten minutes. The last three runs are kept for their logs.
apiVersion: veil.dev/v1alpha1
kind: CronJob
metadata:
  name: clock
spec:
  schedule: "*/10 * * * *"
  concurrencyPolicy: Forbid
  workload:
    spec:
      template:
        network: none  # it needs no network
        restartPolicy: OnFailure
        backoffLimit: 3
        containers:
          - name: clock
            image: docker.io/library/busybox:1.36
            command: [date]
            resources:
              requests:
                cpu: 50m
                memory: 16Mi
