# Three replicas, each on a node of its own, the emptiest nodes first. Each node reports its free capacity encrypted.
apiVersion: veil.dev/v1alpha1
kind: Workload
metadata:
  name: spread
spec:
  replicas: 3
  placement:
    policy: Spread
    antiAffinity: true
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
            echo "one of three, on $VEIL_NODE"
            while true; do
              sleep 3 &
              wait $!
            done
        resources:
          requests:
            cpu: 50m
            memory: 32Mi
