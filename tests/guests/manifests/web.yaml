apiVersion: v1
kind: ConfigMap
metadata: {name: web}
data:
  default: |
    server {
      listen 80;
      location /gunicorn { proxy_pass http://backends:8000; }
      location /node { proxy_pass http://backends:3000; }
    }
  app.py: |
    def app(environ, start_response):
        start_response("200 OK", [])
        return [f"gunicorn sees {environ['REMOTE_ADDR']}".encode()]
  app.js: |
    const cluster = require("cluster");
    if (cluster.isPrimary) require("os").cpus().forEach(() => cluster.fork());
    else require("http").createServer((request, response) => response.end(`node sees ${request.socket.remoteAddress}`)).listen(3000, "0.0.0.0");
---
apiVersion: v1
kind: Service
metadata: {name: backends}
spec: {selector: {app: backends}, ports: [{name: gunicorn, port: 8000}, {name: node, port: 3000}]}
---
apiVersion: v1
kind: Service
metadata: {name: nginx}
spec: {selector: {statefulset.kubernetes.io/pod-name: nginx-0}, ports: [{port: 80}]}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: backends}
spec:
  serviceName: backends
  selector: {matchLabels: {app: backends}}
  template:
    metadata: {labels: {app: backends}}
    spec:
      nodeSelector: {veil.dev/organisation: city}
      terminationGracePeriodSeconds: 1
      containers:
        - name: gunicorn
          image: veil.dev/guests:1
          command: [gunicorn, --chdir=/app, --workers=2, --bind=0.0.0.0:8000, "app:app"]
          resources: {requests: {memory: 16Mi}}
          volumeMounts: [{name: web, mountPath: /app}]
        - name: node
          image: veil.dev/guests:1
          command: [node, /app/app.js]
          resources: {requests: {memory: 16Mi}}
          volumeMounts: [{name: web, mountPath: /app}]
      volumes: [{name: web, configMap: {name: web}}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: nginx}
spec:
  serviceName: nginx
  selector: {matchLabels: {app: nginx}}
  template:
    metadata: {labels: {app: nginx}}
    spec:
      nodeSelector: {veil.dev/organisation: lab}
      containers:
        - name: nginx
          image: veil.dev/guests:1
          command: [bash, -ec]
          args: ['ln -sf /dev/stdout /var/log/nginx/access.log; ln -sf /dev/stderr /var/log/nginx/error.log; exec nginx -g "daemon off;"']
          volumeMounts: [{name: web, mountPath: /etc/nginx/sites-available/default, subPath: default}]
      volumes: [{name: web, configMap: {name: web}}]
