# The server reads its rules at its start, and when the reloader calls it.
apiVersion: v1
kind: ConfigMap
metadata: {name: rules}
data: {rules.yaml: "rule: first"}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: reloader}
spec:
  serviceName: reloader
  selector: {matchLabels: {app: reloader}}
  template:
    metadata: {labels: {app: reloader}}
    spec:
      nodeSelector: {veil.dev/organisation: lab}
      terminationGracePeriodSeconds: 0
      containers:
        - name: reloader
          image: veil.dev/guests:1
          command: [configmap-reload, --volume-dir=/rules, "--webhook-url=http://127.0.0.1:8080/-/reload"]
          volumeMounts: [{name: rules, mountPath: /rules}]
        - name: server
          image: veil.dev/guests:1
          command: [node, -e]
          args:
            - |
              const read = () => require("fs").readFileSync("/rules/rules.yaml");
              let rules = read();
              require("http").createServer((request, response) => response.end(request.method == "POST" ? (rules = read()) : rules)).listen(8080);
          volumeMounts: [{name: rules, mountPath: /rules}]
      volumes: [{name: rules, configMap: {name: rules}}]
