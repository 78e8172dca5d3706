# One replica on the small member `kiosk`. It keeps running there while the line is down, also after a power cut.
apiVersion: veil.dev/v1alpha1
kind: Workload
metadata: {name: display}
spec:
  placement:
    nodeSelector: {kubernetes.io/hostname: kiosk}
  template:
    fencing: none
    containers:
      - name: display
        image: docker.io/library/busybox:1.36
        command: [/bin/sh, -c, 'echo "timetable on $VEIL_NODE" | tee /tmp/index.html; exec httpd -f -p 8080 -h /tmp']
        ports: [{containerPort: 8080}]
        resources: {requests: {cpu: 50m, memory: 32Mi}}
