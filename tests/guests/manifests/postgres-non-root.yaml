# A later version of the chart runs without root. The image's entrypoint resets the mode that fsGroup has widened.
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: postgres}
spec:
  serviceName: postgres
  selector: {matchLabels: {app: postgres}}
  template:
    metadata: {labels: {app: postgres}}
    spec:
      nodeSelector: {veil.dev/organisation: lab}
      securityContext: {runAsUser: 999, runAsGroup: 999, fsGroup: 999}
      containers:
        - name: postgres
          image: veil.dev/guests:1
          command: [bash, -ec, 'chmod 00700 "$PGDATA"; exec postgres -c listen_addresses="*" -k /tmp']
          env: [{name: PGDATA, value: /data/pg}]
          resources: {requests: {memory: 32Mi}}
          readinessProbe: {exec: {command: [pg_isready, -h, /tmp, -U, postgres]}, periodSeconds: 2, timeoutSeconds: 5}
          volumeMounts: [{name: data, mountPath: /data}]
      volumes: [{name: data, persistentVolumeClaim: {claimName: postgres}}]
