# Each organisation runs this all year. The last word of a command tells the test whose container it is.
apiVersion: v1
kind: Secret
metadata: { name: page }
stringData: { index.html: ORGANISATION }
---
apiVersion: v1
kind: Service
metadata: { name: shop }
spec: { selector: { app: web }, ports: [{ port: 80, targetPort: 8080 }] }
---
apiVersion: veil.dev/v1alpha1
kind: Workload
metadata: { name: web, labels: { app: web } }
spec:
  replicas: 2
  confidential: true
  placement: { antiAffinity: true }
  template:
    volumes: [{ name: page, secret: { secretName: page } }]
    containers:
      - name: main
        image: docker.io/library/busybox:1.36
        command: [sh, -c, 'trap "sleep 1; exit" TERM; httpd -f -p 8080 -h /page & wait', year/ORGANISATION/web]
        ports: [{ containerPort: 8080 }]
        volumeMounts: [{ name: page, mountPath: /page }]
        resources: { requests: { cpu: 20m, memory: 32Mi } }
---
apiVersion: veil.dev/v1alpha1
kind: Workload
metadata: { name: client }
spec:
  replicas: 2
  placement: { antiAffinity: true }
  template:
    network: bridge
    containers:
      - name: main
        image: docker.io/library/busybox:1.36
        command:
          - sh
          - -c
          - |
            trap exit TERM
            while sleep 1; do
              if timeout 15 wget -qO- http://shop/ | grep -q ORGANISATION; then echo -n +; else echo -n -; fi >> /tmp/results
            done
          - year/ORGANISATION/client
        resources: { requests: { cpu: 20m, memory: 32Mi } }
