# The server starts as the official image does: as root, with chown and gosu.
apiVersion: v1
kind: Service
metadata: {name: postgres}
spec: {selector: {app: postgres}, ports: [{port: 5432}]}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: postgres}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 256Mi}}}
---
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
      containers:
        - name: postgres
          image: veil.dev/guests:1
          command: [bash, -ec]
          args:
            - |
              usermod -o -u 999 postgres
              mkdir -p "$PGDATA" /var/run/postgresql; chmod 700 "$PGDATA"; chown -R postgres "$PGDATA" /var/run/postgresql
              if [ ! -s "$PGDATA/PG_VERSION" ]; then
                gosu postgres bash -c 'initdb --no-sync --pwfile=<(echo secret)'
                echo "host all all all scram-sha-256" >> "$PGDATA/pg_hba.conf"
              fi
              exec gosu postgres postgres -c listen_addresses='*'
          env: [{name: PGDATA, value: /data/pg}]
          resources: {requests: {memory: 32Mi}}
          readinessProbe: {exec: {command: [pg_isready, -U, postgres]}, periodSeconds: 2, timeoutSeconds: 5}
          volumeMounts: [{name: data, mountPath: /data}]
      volumes: [{name: data, persistentVolumeClaim: {claimName: postgres}}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: psql}
spec:
  serviceName: psql
  selector: {matchLabels: {app: psql}}
  template:
    metadata: {labels: {app: psql}}
    spec:
      nodeSelector: {veil.dev/organisation: city}
      terminationGracePeriodSeconds: 0
      containers: [{name: psql, image: "veil.dev/guests:1", command: [sleep, infinity]}]
