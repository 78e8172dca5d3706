# The template is sealed: the chain and other nodes hold only digests.
apiVersion: veil.dev/v1alpha1
kind: Workload
metadata:
  name: confidential
spec:
  replicas: 1
  confidential: true
  template:
    terminationGracePeriodSeconds: 5
    network: none  # it needs no network
    containers:
      - name: worker
        image: docker.io/library/busybox:1.36
        command: [/bin/sh, -c]
        args:
          - |
            trap 'kill $! 2>/dev/null; exit 0' TERM INT
            echo "started with a token of ${#TOKEN} characters"
            while true; do
              sleep 3 &
              wait $!
            done
        env:
          - name: TOKEN
            value: only-the-winner-reads-this
        resources:
          requests:
            cpu: 50m
            memory: 32Mi
