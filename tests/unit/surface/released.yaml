# Manifests that use every field of the released schemas, within every rule that goes beyond them. Later versions take them too.
apiVersion: veil.dev/v1alpha1
kind: Namespace
metadata: {name: team}
spec:
  homePeers: [12D3KooWGEB1UYeJm7suaWyWkErRECWtp7P3m3mzW9Vau6SULaBR]
  editors: ["0x1111111111111111111111111111111111111111"]
  viewers: ["0x2222222222222222222222222222222222222222"]
  unlistedPorts: Closed
---
apiVersion: veil.dev/v1alpha1
kind: Workload
metadata: {name: least}
spec:
  template:
    containers:
      - {name: main, image: busybox}
---
apiVersion: veil.dev/v1alpha1
kind: Workload
metadata:
  name: most
  namespace: team
  labels: {app: most, example.org/tier: web}
  annotations: {note: text}
spec:
  replicas: 3
  confidential: true
  placement:
    policy: LowestLatency
    region: north
    antiAffinity: true
    nodeSelector: {zone: eu}
    vouchedLabels: true
    tolerations: {dedicated: db}
  strategy: {type: RollingUpdate, maxUnavailable: 1, maxSurge: 0}
  template:
    metadata: {annotations: {note: text}}
    restartPolicy: Always
    terminationGracePeriodSeconds: 3
    hostNetwork: false
    runtimeClass: gvisor
    runtimeClassName: gvisor
    network: bridge
    imagePullSecrets: [{name: logins}]
    volumes:
      - {name: scratch, emptyDir: {medium: Disk, sizeLimit: 1Mi}}
      - {name: settings, config: {files: {app.conf: "a = b"}}}
      - {name: logins, secret: {files: {config.json: '{"auths": {"registry.example": {"username": "a", "password": "b"}}}'}}}
      - {name: machine, hostPath: {path: /srv}}
    initContainers:
      - name: first
        image: registry.example/app:1
        command: [prepare]
        args: [all]
        env: [{name: A, value: b}]
        workingDir: /srv
        readOnlyRootFilesystem: true
        volumeMounts: [{name: scratch, mountPath: /scratch, readOnly: false}]
    containers:
      - name: main
        image: registry.example/app@sha256:1111111111111111111111111111111111111111111111111111111111111111
        command: [serve]
        args: [all]
        env: [{name: A, value: b}]
        workingDir: /srv
        readOnlyRootFilesystem: true
        volumeMounts: [{name: settings, mountPath: /etc/app, readOnly: true}, {name: machine, mountPath: /machine}]
        ports: [{name: web, containerPort: 80, hostPort: 8080, protocol: TCP}]
        resources:
          requests: {cpu: 250m, memory: 64Mi, ephemeral-storage: 1Gi, nvidia.com/gpu: 1}
          limits: {cpu: 250m, memory: 64Mi, ephemeral-storage: 1Gi, nvidia.com/gpu: 1}
        startupProbe:
          httpGet: {port: 80, path: /, scheme: HTTP, httpHeaders: [{name: Accept, value: text/plain}]}
          initialDelaySeconds: 1
          periodSeconds: 20
          timeoutSeconds: 2
          successThreshold: 1
          failureThreshold: 4
          terminationGracePeriodSeconds: 5
        readinessProbe: {tcpSocket: {port: 80}, successThreshold: 2}
        livenessProbe: {exec: {command: ["true"]}, terminationGracePeriodSeconds: 5}
---
apiVersion: veil.dev/v1alpha1
kind: GitSource
metadata:
  name: most
  namespace: team
spec:
  url: https://git.example.org/team/shop.git
  ref: {semver: ">=1.0.0 <2.0.0"}
  path: deploy/production
  interval: 1h30m
  timeout: 30s
  suspend: false
  ignore: [values.yaml]
  driftPolicy: Report
  deletionPolicy: Delete
  verify: {mode: Both, keys: [ssh-ed25519 AAAA]}
  credentials: {username: bot, password: "1", ca: PEM}
  request: {at: "2026-01-01T00:00:00Z", prune: 4f4f4f4f4f4f4f4f4f4f4f4f4f4f4f4f4f4f4f4f}
---
apiVersion: veil.dev/v1alpha1
kind: GitSource
metadata: {name: branch, namespace: team}
spec: {url: "https://git.example.org/shop.git", ref: {branch: main}, credentials: {token: "1", ageKey: AGE-SECRET-KEY-1}}
---
apiVersion: veil.dev/v1alpha1
kind: GitSource
metadata: {name: tag, namespace: team}
spec: {url: "ssh://git@git.example.org/shop.git", ref: {tag: v1.0.0}, credentials: {privateKey: PEM, knownHosts: keys}}
---
apiVersion: veil.dev/v1alpha1
kind: GitSource
metadata: {name: commit, namespace: team}
spec: {url: "file:///srv/shop.git", ref: {commit: 4f4f4f4f4f4f4f4f4f4f4f4f4f4f4f4f4f4f4f4f}}
---
# From here on: what came with 0.2.0.
apiVersion: veil.dev/v1alpha1
kind: Workload
metadata: {name: service, namespace: team, annotations: {note: text}}
spec:
  replicas: 3
  confidential: true
  paused: false
  minReadySeconds: 5
  strategy: {type: RollingUpdate, maxUnavailable: 25%, maxSurge: 1}
  template:
    metadata: {labels: {app: service}, annotations: {note: text}}
    fencing: none
    network: bridge
    identity: Instance
    hostPID: false
    hostIPC: false
    hostAliases: [{ip: 192.0.2.7, hostnames: [db.example]}]
    dnsPolicy: None
    dnsConfig: {nameservers: [192.0.2.53], searches: [example], options: [{name: ndots, value: "1"}]}
    securityContext:
      runAsUser: 1000
      runAsGroup: 1000
      runAsNonRoot: true
      supplementalGroups: [2000]
      fsGroup: 3000
      fsGroupChangePolicy: OnRootMismatch
      seccompProfile: {type: RuntimeDefault}
    volumes:
      - {name: settings, configMap: {name: settings, items: [{key: a, path: a}], defaultMode: 420, optional: true}}
      - {name: logins, secret: {secretName: logins, items: [{key: a, path: a}], defaultMode: 256, optional: true}}
      - {name: about, downwardAPI: {items: [{path: labels, fieldRef: {fieldPath: metadata.labels}}], defaultMode: 420}}
      - name: together
        projected:
          defaultMode: 420
          sources:
            - configMap: {name: settings, items: [{key: b, path: b}], optional: true}
            - secret: {name: logins, items: [{key: c, path: c}], optional: true}
            - downwardAPI: {items: [{path: notes, fieldRef: {fieldPath: metadata.annotations}}]}
      - {name: shared, nfs: {server: nfs.example, path: /srv, readOnly: true}}
      - {name: kept, persistentVolumeClaim: {claimName: kept}}
    containers:
      - name: main
        image: registry.example/app:1
        imagePullPolicy: IfNotPresent
        envFrom: [{prefix: A_, configMapRef: {name: settings, optional: true}}, {secretRef: {name: logins, optional: true}}]
        env:
          - {name: A, valueFrom: {configMapKeyRef: {name: settings, key: a, optional: true}}}
          - {name: B, valueFrom: {secretKeyRef: {name: logins, key: a, optional: true}}}
          - {name: C, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
          - {name: D, valueFrom: {resourceFieldRef: {containerName: main, resource: limits.cpu, divisor: 1m}}}
        resources: {limits: {cpu: 250m, memory: 64Mi}}
        securityContext:
          runAsUser: 1000
          runAsGroup: 1000
          runAsNonRoot: true
          allowPrivilegeEscalation: false
          privileged: false
          procMount: Default
          capabilities: {drop: [ALL], add: [NET_BIND_SERVICE]}
          seccompProfile: {type: RuntimeDefault}
        volumeMounts:
          - {name: settings, mountPath: /settings, subPath: a, mountPropagation: None}
          - {name: logins, mountPath: /logins}
          - {name: about, mountPath: /about}
          - {name: together, mountPath: /together}
          - {name: shared, mountPath: /shared}
          - {name: kept, mountPath: /kept}
        lifecycle: {postStart: {exec: {command: ["true"]}}, preStop: {sleep: {seconds: 1}}}
        readinessProbe: {grpc: {port: 9000, service: health}}
---
apiVersion: veil.dev/v1alpha1
kind: Workload
metadata: {name: numbered, namespace: team}
spec:
  replicas: 2
  ordered: true
  parallel: true
  partition: 1
  template:
    identity: Number
    volumes: [{name: data, claim: {size: 1Gi}}]
    containers: [{name: main, image: busybox, volumeMounts: [{name: data, mountPath: /data}]}]
---
apiVersion: veil.dev/v1alpha1
kind: Workload
metadata: {name: everywhere, namespace: team}
spec:
  everyNode: true
  template: {containers: [{name: main, image: busybox}]}
---
apiVersion: veil.dev/v1alpha1
kind: Workload
metadata: {name: work, namespace: team}
spec:
  replicas: 4
  parallelism: 2
  ttlSecondsAfterFinished: 3600
  template:
    restartPolicy: Never
    identity: Number
    backoffLimit: 3
    activeDeadlineSeconds: 600
    podFailurePolicy:
      rules:
        - {action: FailJob, onExitCodes: {containerName: main, operator: In, values: [3]}}
        - {action: Ignore, onPodConditions: [{type: DisruptionTarget, status: "True"}]}
    successPolicy: {rules: [{succeededIndexes: 0-1, succeededCount: 1}]}
    containers: [{name: main, image: busybox}]
---
apiVersion: veil.dev/v1alpha1
kind: CronJob
metadata: {name: nightly, namespace: team}
spec:
  schedule: 0 3 * * *
  timeZone: Europe/Berlin
  suspend: false
  concurrencyPolicy: Forbid
  startingDeadlineSeconds: 600
  successfulJobsHistoryLimit: 1
  failedJobsHistoryLimit: 1
  workload:
    metadata: {labels: {app: nightly}}
    spec: {replicas: 1, parallelism: 1, template: {restartPolicy: Never, containers: [{name: main, image: busybox}]}}
---
apiVersion: veil.dev/v1alpha1
kind: ConfigMap
metadata: {name: settings, namespace: team}
spec: {data: {a: b}, binaryData: {b: Yg==}, immutable: true}
---
apiVersion: veil.dev/v1alpha1
kind: Secret
metadata: {name: logins, namespace: team}
spec: {type: Opaque, data: {a: Yg==}, immutable: true}
---
apiVersion: veil.dev/v1alpha1
kind: PersistentVolumeClaim
metadata: {name: kept, namespace: team}
spec:
  accessModes: [ReadWriteOnce]
  resources: {requests: {storage: 1Gi}, limits: {storage: 1Gi}}
  storageClassName: ""
  volumeMode: Filesystem
  volumeName: ""
---
apiVersion: veil.dev/v1alpha1
kind: Service
metadata: {name: web, namespace: team}
spec:
  type: LoadBalancer
  selector: {app: service}
  ports: [{name: web, port: 80, targetPort: 8080, nodePort: 30080, protocol: TCP, appProtocol: http}]
  externalTrafficPolicy: Cluster
  internalTrafficPolicy: Cluster
  ipFamilies: [IPv4]
  ipFamilyPolicy: SingleStack
  loadBalancerIP: ""
  publishNotReadyAddresses: false
  sessionAffinity: None
---
apiVersion: veil.dev/v1alpha1
kind: Service
metadata: {name: db, namespace: team}
spec: {clusterIP: None, selector: {app: service}, ports: [{port: 5432}]}
---
apiVersion: veil.dev/v1alpha1
kind: Ingress
metadata: {name: web, namespace: team}
spec:
  ingressClassName: veil
  issuer: letsencrypt
  redirect: true
  defaultBackend: {service: {name: web, port: {name: web}}}
  rules: [{host: shop.example, http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: web, port: {number: 80}}}}]}}]
  tls: [{hosts: [shop.example], secretName: logins}]
---
apiVersion: veil.dev/v1alpha1
kind: NetworkPolicy
metadata: {name: web, namespace: team}
spec:
  podSelector: {matchLabels: {app: service}, matchExpressions: [{key: tier, operator: In, values: [web]}]}
  policyTypes: [Ingress, Egress]
  ingress:
    - from: [{podSelector: {matchLabels: {app: shop}}}, {ipBlock: {cidr: 192.0.2.0/24, except: [192.0.2.128/25]}}]
      ports: [{port: 8000, endPort: 8080, protocol: TCP}]
  egress:
    - to: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: team}}}]
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: {name: web}
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: web}
  minReplicas: 2
  maxReplicas: 9
  metrics:
    - {type: Resource, resource: {name: cpu, target: {type: Utilization, averageUtilization: 60}}}
    - {type: ContainerResource, containerResource: {name: memory, container: main, target: {type: AverageValue, averageValue: 1Gi}}}
    - {type: Pods, pods: {metric: {name: requests}}}
    - {type: Object, object: {metric: {name: requests}}}
    - {type: External, external: {metric: {name: queue}}}
  behavior:
    scaleUp: {selectPolicy: Min, tolerance: 0.05, policies: [{type: Pods, value: 2, periodSeconds: 60}]}
    scaleDown: {stabilizationWindowSeconds: 600}
---
apiVersion: veil.dev/v1alpha1
kind: Workload
metadata: {name: group, namespace: team}
spec:
  replicas: 3
  together: true
  trial: false
  placement:
    apart: [{by: Organisation}, {by: Region, maxSkew: 1, preferred: true}]
    nodeAffinity: [{matchExpressions: [{key: zone, operator: In, values: [north, south]}]}]
  template:
    containers:
      - {name: main, image: busybox, volumeMounts: [{name: patients, mountPath: /data/patients}]}
    volumes: [{name: patients, dataset: {name: heart-2026}}]
---
apiVersion: veil.dev/v1alpha1
kind: Ingress
metadata: {name: route, namespace: team}
spec:
  route:
    hostnames: [shop.example.org]
    parentRefs: [{group: gateway.networking.k8s.io, kind: Gateway, name: veil, port: 80, sectionName: http}]
    rules:
      - matches: [{path: {type: Exact, value: /cart}, headers: [], queryParams: []}]
        filters: []
        timeouts: {request: 10s, backendRequest: 5s}
        backendRefs: [{name: web, port: 80, weight: 1}]
---
apiVersion: veil.dev/v1alpha1
kind: Workload
metadata: {name: single, namespace: team}
spec:
  confidential: true
  placement: {organisations: ["0x1111111111111111111111111111111111111111"]}
  parallelism: 1
  template:
    identity: Name
    once: true
    network: bridge
    restartPolicy: Never
    hostname: single
    uplink: {address: 10.244.9.2, networks: [10.96.0.0/12]}
    securityContext: {sysctls: [{name: kernel.shm_rmid_forced, value: "1"}]}
    containers:
      - {name: main, image: busybox, terminationMessagePath: /tmp/end, terminationMessagePolicy: FallbackToLogsOnError}
    volumes: [{name: keys, secret: {files: {word: a}, binary: {key: Yg==}, modes: {key: 256}}}]
---
apiVersion: veil.dev/v1alpha1
kind: Workload
metadata: {name: cache, namespace: team}
spec:
  ordered: true
  claimsEndWithReplica: true
  claimsEndWithWorkload: true
  template:
    identity: Number
    containers: [{name: main, image: busybox, volumeMounts: [{name: data, mountPath: /data}]}]
    volumes: [{name: data, claim: {size: 1Gi}}]
---
apiVersion: veil.dev/v1alpha1
kind: TaskPool
metadata: {name: slots, namespace: team}
spec:
  slot: {cpu: "1", memory: 1Gi}
---
apiVersion: veil.dev/v1alpha1
kind: Namespace
metadata: {name: open}
spec: {names: Public}
---
apiVersion: veil.dev/v1alpha1
kind: Workload
metadata: {name: trainer, namespace: team}
spec:
  template:
    gpuModel: A100
    gpuMemory: 40Gi
    shareProcessNamespace: true
    podRules: {hostname: trainer, subdomain: workers, setHostnameAsFQDN: true, indexed: false}
    containers:
      - name: main
        image: busybox
        env: [{name: RUN, value: first}]
        resources: {limits: {nvidia.com/gpu: 1}}
        volumeMounts: [{name: scratch, mountPath: /scratch, subPathExpr: $(RUN)}, {name: figures, mountPath: /figures}]
    volumes:
      - {name: scratch, emptyDir: {}}
      - name: figures
        downwardAPI: {items: [{path: cpu, resourceFieldRef: {containerName: main, resource: limits.cpu, divisor: 1m}}]}
---
apiVersion: veil.dev/v1alpha1
kind: PodDisruptionBudget
metadata: {name: web, namespace: team}
spec:
  minAvailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector: {matchLabels: {app: web}}
