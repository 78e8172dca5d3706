# A web server, published on port 8080 of the node that runs it: your own, or one whose VEIL_HOST_PORTS has that port.
apiVersion: veil.dev/v1alpha1
kind: Workload
metadata:
  name: web
spec:
  replicas: 1
  template:
    terminationGracePeriodSeconds: 5
    containers:
      - name: web
        image: docker.io/library/busybox:1.36
        command: [/bin/sh, -c]
        args: ["mkdir -p /www; echo \"served by $VEIL_INSTANCE\" > /www/index.html; exec httpd -f -p 80 -h /www"]
        ports:
          - name: http
            containerPort: 80
            hostPort: 8080
        readinessProbe:
          httpGet: {port: 80}
        resources:
          requests: {cpu: 50m, memory: 32Mi}
