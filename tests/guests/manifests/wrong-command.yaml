apiVersion: batch/v1
kind: Job
metadata: {name: wrong-command}
spec:
  backoffLimit: 0
  template:
    spec:
      nodeSelector: {veil.dev/organisation: lab}
      restartPolicy: Never
      containers: [{name: main, image: "veil.dev/guests:1", command: [no-such-program]}]
