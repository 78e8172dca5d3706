# A study over several sites: each counts its own patients, and sends only two numbers to the collector.
# Build the image from the folder study/. Each site's operator names its own folder in the node's datasets.yaml:
#
#   datasets:
#     heart-2026:
#       path: /srv/heart-2026
#       contact: data-office@clinic.example
#       owners: [ACCOUNT]
#       connectTo: [NAMESPACE/collector]
#
# and approves the image with `veil dataset approve`. Until then, `veil why count` says whom to ask.
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: count
spec:
  selector:
    matchLabels:
      app: count
  template:
    metadata:
      labels:
        app: count
    spec:
      terminationGracePeriodSeconds: 0
      containers:
        - name: count
          image: registry.example/heart/count:1
          volumeMounts:
            - {name: patients, mountPath: /data}
          resources:
            requests: {cpu: 10m, memory: 8Mi}
      volumes:
        # One replica runs on each node that has the dataset. `dataset: {name: heart-2026}` means the same.
        - name: patients
          csi:
            driver: dataset.veil.dev
            readOnly: true
            volumeAttributes: {name: heart-2026}
---
apiVersion: v1
kind: Service
metadata:
  name: collector
spec:
  selector:
    app: collector
  ports:
    - port: 8080
---
# It prints each result: `veil logs` shows them.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: collector
spec:
  selector:
    matchLabels:
      app: collector
  template:
    metadata:
      labels:
        app: collector
    spec:
      terminationGracePeriodSeconds: 0
      containers:
        - name: collector
          image: docker.io/library/busybox:1.36
          command: [/bin/sh, -c]
          args:
            - |
              mkdir -p /tmp/www/cgi-bin && cd /tmp/www && touch /tmp/results
              printf '#!/bin/sh\necho "$QUERY_STRING" >> /tmp/results\nprintf "Content-Type: text/plain\\n\\n"\n' > cgi-bin/result
              chmod +x cgi-bin/result
              httpd -p 8080 -h /tmp/www && exec tail -n +1 -f /tmp/results
          ports:
            - containerPort: 8080
          resources:
            requests: {cpu: 10m, memory: 8Mi}
