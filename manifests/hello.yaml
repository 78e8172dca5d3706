# Three replicas that print the node they run on.
apiVersion: veil.dev/v1alpha1
kind: Workload
metadata:
  name: hello
  labels:
    app: hello
spec:
  replicas: 3
  template:
    terminationGracePeriodSeconds: 5
    network: none  # it needs no network
    containers:
      - name: hello
        image: docker.io/library/busybox:1.36
        command: [/bin/sh, -c]
        args:
          - |
            # The shell waits for a signal and not for sleep, so that SIGTERM ends it at once.
            trap 'kill $! 2>/dev/null; exit 0' TERM INT
            while true; do
              echo "hello from $VEIL_NODE ($VEIL_INSTANCE)"
              sleep 3 &
              wait $!
            done
        resources:
          requests:
            cpu: 100m
            memory: 64Mi
