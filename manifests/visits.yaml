# A web page that counts its visits in a database. Both run wherever there is room, at any organisation, and connect by name.
apiVersion: veil.dev/v1alpha1
kind: Workload
metadata:
  name: counter
spec:
  confidential: true
  template:
    containers:
      - name: redis
        image: docker.io/library/redis:8
        ports: [{containerPort: 6379}]
        readinessProbe: {tcpSocket: {port: 6379}}
        resources: {requests: {cpu: 50m, memory: 64Mi}}
---
apiVersion: veil.dev/v1alpha1
kind: Workload
metadata:
  name: page
spec:
  replicas: 2
  confidential: true
  placement: {antiAffinity: true}
  template:
    terminationGracePeriodSeconds: 0
    containers:
      - name: python
        image: docker.io/library/python:3.13
        command: [python3, -c]
        args:
          - |
            import http.server, os, socket

            class Page(http.server.BaseHTTPRequestHandler):
                def do_GET(self):
                    with socket.create_connection(("counter", 6379), 10) as counter:
                        counter.sendall(b"INCR visits\r\n")
                        visits = counter.recv(32)[1:].decode().strip()
                    self.send_response(200)
                    self.end_headers()
                    self.wfile.write(f"Visit {visits}, served by {os.environ['VEIL_NODE']}\n".encode())

            http.server.ThreadingHTTPServer(("", 8000), Page).serve_forever()
        ports: [{containerPort: 8000}]
        readinessProbe: {tcpSocket: {port: 8000}}
        resources: {requests: {cpu: 50m, memory: 64Mi}}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: visits
spec:
  rules:
    - host: visits.example.org
      http:
        paths:
          - path: /
            pathType: Prefix
            backend:
              service:
                name: page
                port:
                  number: 8000
