# One manifest of each kind that users write, with many fields, and values in unusual spellings.
- apiVersion: v1
  kind: Namespace
  metadata: {name: shop, labels: {team: a}, annotations: {note: kept}}
- apiVersion: apps/v1
  kind: Deployment
  metadata:
    name: web
    labels: {app: web}
    annotations: {note: kept, veil.dev/policy: Spread}
  spec:
    replicas: 2
    revisionHistoryLimit: 3
    progressDeadlineSeconds: 300
    minReadySeconds: 5
    selector: {matchLabels: {app: web}, matchExpressions: [{key: tier, operator: In, values: [front]}]}
    strategy: {type: RollingUpdate, rollingUpdate: {maxSurge: 25%, maxUnavailable: 1}}
    template:
      metadata: &labelled {labels: {app: web, tier: front}, annotations: {checksum: abc}}
      spec: &pod
        restartPolicy: Always
        serviceAccountName: web
        automountServiceAccountToken: false
        enableServiceLinks: false
        dnsPolicy: ClusterFirst
        hostPID: false
        hostNetwork: false
        terminationGracePeriodSeconds: 30
        nodeSelector: {zone: a}
        tolerations:
          - {key: dedicated, operator: Equal, value: gpu, effect: NoSchedule}
          - {key: spot, operator: Exists, effect: NoExecute, tolerationSeconds: 60}
        affinity:
          nodeAffinity:
            requiredDuringSchedulingIgnoredDuringExecution:
              nodeSelectorTerms: [{matchExpressions: [{key: disk, operator: In, values: [ssd, nvme]}]}]
        hostAliases: [{ip: 192.0.2.1, hostnames: [old]}]
        dnsConfig: {options: [{name: ndots, value: "2"}]}
        imagePullSecrets: [{name: login}]
        securityContext: {runAsUser: 1000, runAsNonRoot: true, fsGroup: 1000, seccompProfile: {type: RuntimeDefault}}
        initContainers:
          - name: migrate
            image: busybox:1
            ports: [{containerPort: 81}]
            resources: {requests: {cpu: "0.05"}, limits: {memory: 0.0625Gi}}
          - name: proxy
            image: busybox:1
            restartPolicy: Always
            resources: {requests: {cpu: 5m, memory: 8M}, limits: {memory: 16M}}
        containers:
          - name: main
            image: busybox:1
            imagePullPolicy: IfNotPresent
            command: [sh, -c]
            args: [sleep 9]
            workingDir: /srv
            stdin: false
            terminationMessagePolicy: File
            ports: [{name: http, containerPort: 80, protocol: TCP}, {containerPort: 53, protocol: UDP}]
            env:
              - {name: EMPTY, value: ""}
              - {name: POD, valueFrom: {fieldRef: {apiVersion: v1, fieldPath: metadata.name}}}
              - {name: CPU, valueFrom: {resourceFieldRef: {resource: limits.cpu, divisor: 1m}}}
              - {name: KEY, valueFrom: {secretKeyRef: {name: keys, key: a, optional: false}}}
            envFrom: [{prefix: X_, configMapRef: {name: settings, optional: true}}]
            resources:
              requests: {cpu: 10m, memory: 16Mi, ephemeral-storage: 1e9}
              limits: {cpu: "0.2", memory: 1024Mi, nvidia.com/gpu: "0"}
            securityContext:
              readOnlyRootFilesystem: false
              allowPrivilegeEscalation: false
              privileged: false
              capabilities: {drop: [all], add: [NET_BIND_SERVICE]}
            readinessProbe: {httpGet: {path: /, port: http, scheme: HTTP}, initialDelaySeconds: 0, periodSeconds: 10}
            livenessProbe: {tcpSocket: {port: 80}, failureThreshold: 3, timeoutSeconds: 2}
            lifecycle: {preStop: {exec: {command: [sleep, "1"]}}}
            volumeMounts:
              - {name: tmp, mountPath: /tmp, readOnly: false}
              - {name: settings, mountPath: /etc/a, subPath: a, readOnly: true}
              - {name: keys, mountPath: /keys}
          - name: plain
            image: busybox:1
            resources: {}
            securityContext: {}
          - name: limited
            image: busybox:1
            resources: {limits: {cpu: 1000m}}
            securityContext: {readOnlyRootFilesystem: true}
        volumes:
          - {name: tmp, emptyDir: {medium: Memory, sizeLimit: 0.5Gi}}
          - {name: settings, configMap: {name: settings, defaultMode: 420, items: [{key: a, path: a, mode: 256}]}}
          - {name: keys, secret: {secretName: keys, defaultMode: 420, optional: false}}
- apiVersion: apps/v1
  kind: StatefulSet
  metadata: {name: db}
  spec:
    replicas: 1
    serviceName: db
    minReadySeconds: 0
    podManagementPolicy: OrderedReady
    updateStrategy: {type: RollingUpdate, rollingUpdate: {partition: 0}}
    selector: {matchLabels: {app: web}}
    template: {metadata: *labelled, spec: *pod}
- apiVersion: apps/v1
  kind: DaemonSet
  metadata: {name: agent, annotations: {veil.dev/confidential: "true", veil.dev/policy: BinPack}}
  spec:
    updateStrategy: {type: RollingUpdate, rollingUpdate: {maxUnavailable: 1, maxSurge: 0}}
    selector: {matchLabels: {app: web}}
    template: {metadata: *labelled, spec: *pod}
- apiVersion: v1
  kind: PersistentVolumeClaim
  metadata: {name: data}
  spec: {accessModes: [ReadWriteOnce], storageClassName: fast, resources: {requests: {storage: 1Gi}}}
- apiVersion: batch/v1
  kind: Job
  metadata: {name: import}
  spec: &job
    completions: 3
    parallelism: 2
    completionMode: Indexed
    backoffLimit: 6
    activeDeadlineSeconds: 600
    ttlSecondsAfterFinished: 0
    suspend: false
    podFailurePolicy: {rules: [{action: FailJob, onExitCodes: {containerName: main, operator: In, values: [3]}}]}
    template: {metadata: *labelled, spec: {<<: *pod, restartPolicy: Never}}
- apiVersion: batch/v1
  kind: CronJob
  metadata: {name: nightly}
  spec:
    schedule: "@daily"
    timeZone: Etc/UTC
    concurrencyPolicy: Forbid
    startingDeadlineSeconds: 60
    successfulJobsHistoryLimit: 3
    failedJobsHistoryLimit: 0
    suspend: false
    jobTemplate: {metadata: {labels: {run: nightly}}, spec: *job}
- apiVersion: v1
  kind: Pod
  metadata: {name: single, labels: {app: single}, annotations: {note: kept}}
  spec: *pod
- apiVersion: v1
  kind: ConfigMap
  metadata: {name: settings}
  immutable: false
  data: {a: "1", empty: ""}
  binaryData: {b: AAE=}
- apiVersion: v1
  kind: Secret
  metadata: {name: keys}
  type: Opaque
  data: {a: YQ==}
- apiVersion: v1
  kind: Service
  metadata: {name: web}
  spec:
    type: NodePort
    selector: {app: web}
    sessionAffinity: None
    externalTrafficPolicy: Cluster
    publishNotReadyAddresses: false
    ports:
      - {name: http, port: 80, targetPort: 80, protocol: TCP, appProtocol: http, nodePort: 30080}
      - {name: dns, port: 53, targetPort: dns, protocol: UDP}
- apiVersion: networking.k8s.io/v1
  kind: Ingress
  metadata: {name: web, annotations: {cert-manager.io/cluster-issuer: letsencrypt}}
  spec:
    ingressClassName: nginx
    tls: [{hosts: [shop.example.org], secretName: shop}]
    defaultBackend: {service: {name: web, port: {number: 80}}}
    rules:
      - host: shop.example.org
        http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: web, port: {name: http}}}}]}
- apiVersion: gateway.networking.k8s.io/v1
  kind: HTTPRoute
  metadata: {name: web}
  spec:
    parentRefs: [{name: public, sectionName: https, port: 443}]
    hostnames: [shop.example.org]
    rules: [{matches: [{path: {type: Exact, value: /cart}}], backendRefs: [{name: web, port: 80}]}]
- apiVersion: networking.k8s.io/v1
  kind: NetworkPolicy
  metadata: {name: web}
  spec:
    podSelector: {}
    policyTypes: [Egress, Ingress]
    ingress: [{from: [{podSelector: {matchLabels: {app: web}}}], ports: [{port: 80, protocol: TCP}]}]
    egress: [{to: [{ipBlock: {cidr: 192.0.2.0/24, except: [192.0.2.8/29]}}], ports: [{port: 1000, endPort: 2000}]}]
- apiVersion: autoscaling/v2
  kind: HorizontalPodAutoscaler
  metadata: {name: web}
  spec:
    scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: web}
    minReplicas: 1
    maxReplicas: 4
    metrics:
      - {type: Resource, resource: {name: cpu, target: {type: Utilization, averageUtilization: 80}}}
      - {type: ContainerResource, containerResource: {name: memory, container: main, target: {type: AverageValue, averageValue: 0.5Gi}}}
    behavior: {scaleDown: {stabilizationWindowSeconds: 300, selectPolicy: Max, policies: [{type: Pods, value: 1, periodSeconds: 60}]}}
- apiVersion: autoscaling/v1
  kind: HorizontalPodAutoscaler
  metadata: {name: db}
  spec: {scaleTargetRef: {apiVersion: apps/v1, kind: StatefulSet, name: db}, minReplicas: 1, maxReplicas: 2, targetCPUUtilizationPercentage: 80}
- apiVersion: veil.dev/v1alpha1
  kind: Workload
  metadata: {name: own, labels: {app: own}}
  spec:
    replicas: 2
    paused: false
    confidential: true
    placement: {policy: BinPack, antiAffinity: true, vouchedLabels: false, nodeSelector: {zone: a}, tolerations: {dedicated: gpu}}
    strategy: {type: RollingUpdate, maxSurge: 1, maxUnavailable: 0}
    template:
      network: bridge
      initContainers: [{name: first, image: "busybox:1", resources: {limits: {cpu: 50m}}}]
      containers:
        - name: main
          image: busybox:1
          ports: [{containerPort: 80, protocol: TCP}]
          resources: {requests: {cpu: "0.1"}, limits: {cpu: "0.5", memory: 1G}}
- apiVersion: veil.dev/v1alpha1
  kind: GitSource
  metadata: {name: shop}
  spec: {url: "https://git.example.org/team/shop.git", ref: {branch: main}, path: deploy, interval: 90s, suspend: false}
- apiVersion: apps/v1
  kind: Deployment
  metadata: {name: public, annotations: {veil.dev/confidential: "false", veil.dev/network: bridge}}
  spec:
    paused: false
    strategy: {type: Recreate}
    selector: {matchLabels: {app: web}}
    template:
      metadata: *labelled
      spec:
        securityContext: {}
        nodeSelector: {}
        tolerations: []
        affinity: {}
        containers: [{name: main, image: "busybox:1", env: [], resources: {limits: {memory: 64M}, requests: {}}}]
- apiVersion: veil.dev/v1alpha1
  kind: TaskPool
  metadata: {name: pool, labels: {team: a}}
  spec:
    selector: app in (a, b)
    minSlots: 1
    maxSlots: 4
    idleSeconds: 60
    slot: {cpu: "2", memory: 4Gi}
    image: "busybox:1"
    runtimeClassName: gvisor
    placement: {policy: Spread, nodeSelector: {site: a}}
    volumes: [{name: work, persistentVolumeClaim: {claimName: work}}]
- apiVersion: v1
  kind: ServiceAccount
  metadata: {name: web}
  automountServiceAccountToken: false
- apiVersion: rbac.authorization.k8s.io/v1
  kind: Role
  metadata: {name: web}
  rules: &rules [{apiGroups: [""], resources: [pods], verbs: [get]}]
- {apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRole, metadata: {name: web}, rules: *rules}
- apiVersion: rbac.authorization.k8s.io/v1
  kind: RoleBinding
  metadata: {name: web}
  roleRef: &role {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: web}
  subjects: [{kind: ServiceAccount, name: web}]
- {apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRoleBinding, metadata: {name: web}, roleRef: *role}
- apiVersion: policy/v1
  kind: PodDisruptionBudget
  metadata: {name: web}
  spec: {maxUnavailable: 0, selector: {matchLabels: {app: web}}}
