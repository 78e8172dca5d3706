# A marked word (see words.py) in every text field of every kind. An object with the key POD or TEMPLATE is written once for each entry of that list.
parts:
  - &notes {labels: {§key: §value}, annotations: {§: §}}
  - &metadata
    name: §
    labels: {§: §}
    annotations: {§: §}
    finalizers: [example.org/§]
    ownerReferences: [{apiVersion: §, kind: §, name: §, uid: §}]
  - &own {matchLabels: {§key: §value}, matchExpressions: [{key: §key, operator: In, values: [§value]}]}
  - &selector {matchLabels: {§: §}, matchExpressions: [{key: §, operator: In, values: [§]}]}
  - &nodes {matchExpressions: [{key: §, operator: In, values: [§]}]}
  - &exec {exec: {command: [§]}}
  - &http {httpGet: {port: §port, path: /§, httpHeaders: [{name: §, value: §}]}}
  - &tcp {tcpSocket: {port: §port}}
  - &grpc {grpc: {port: 80, service: §}}
  - &label {fieldPath: "metadata.labels['§']"}
  - &limit {resource: limits.cpu, containerName: §main}
  - &files {name: §, items: [{key: §, path: §}]}
  - &downward {items: [{path: §, fieldRef: *label}, {path: §, resourceFieldRef: *limit}]}
  - &plain {name: §main, image: veil.dev/§, resources: {limits: {cpu: 10m}}}
  - &full
    <<: *plain
    image: veil.dev/§:§
    command: [§]
    args: [§]
    workingDir: /§
    env:
      - {name: §variable, value: §}
      - {name: §, valueFrom: {configMapKeyRef: {name: §, key: §}}}
      - {name: §, valueFrom: {secretKeyRef: {name: §, key: §}}}
      - {name: §, valueFrom: {resourceFieldRef: *limit}}
      - {name: §, valueFrom: {fieldRef: *label}}
    envFrom: [{prefix: §, configMapRef: {name: §}}, {secretRef: {name: §}}]
    volumeMounts: [{name: §volume, mountPath: /§, subPath: §}, {name: §volume, mountPath: /§, subPathExpr: §}]
    lifecycle: {postStart: *exec, preStop: *exec}
    startupProbe: *exec
    readinessProbe: *exec
    livenessProbe: *exec
  - &by-http
    name: §
    image: veil.dev/§
    ports: [{name: §port, containerPort: 80}]
    lifecycle: {postStart: *http, preStop: *http}
    startupProbe: *http
    readinessProbe: *http
    livenessProbe: *http
  - &by-tcp {name: §, image: veil.dev/§, ports: [{name: §port, containerPort: 81}], startupProbe: *tcp, readinessProbe: *tcp, livenessProbe: *tcp}
  - &by-grpc {name: §, image: veil.dev/§, startupProbe: *grpc, readinessProbe: *grpc, livenessProbe: *grpc}
  - &sidecar {name: §, restartPolicy: Always}
  - &common
    hostAliases: [{ip: 192.0.2.1, hostnames: [§]}]
    dnsConfig: {searches: [§], options: [{name: §}]}
    imagePullSecrets: [{name: §}]
    containers: [*full, *by-http, *by-tcp, *by-grpc]
    volumes: &volumes
      - {name: §volume, emptyDir: {}}
      - {name: §, config: {files: {§: §}}}
      - {name: §, secret: {files: {§file: §}, binary: {§: ¶}, modes: {§file: 256}}}
      - {name: §, secret: {secretName: §, items: [{key: §, path: §}]}}
      - {name: §, configMap: *files}
      - {name: §, downwardAPI: *downward}
      - {name: §, projected: {sources: [{configMap: *files}, {secret: *files}, {downwardAPI: *downward}]}}
      - &host-path {name: §, hostPath: {path: /§}}
      - &nfs {name: §, nfs: {server: §.invalid, path: /§}}
      - &dataset {name: §, dataset: {name: §}}
  - &claimed {name: §, persistentVolumeClaim: {claimName: §}}
  - &with-sidecars
    runtimeClassName: §
    containers: [*plain]
    initContainers: [{<<: [*sidecar, *full]}, {<<: [*sidecar, *by-http]}, {<<: [*sidecar, *by-tcp]}, {<<: [*sidecar, *by-grpc]}]
    volumes: [{name: §volume, emptyDir: {}}]
  - &with-claim {containers: [*plain], volumes: [*claimed]}
  - &failures {rules: [{action: FailJob, onExitCodes: {containerName: §main, operator: In, values: [3]}}]}
  - &placement {policy: LowestLatency, region: §, nodeSelector: {§: §}, tolerations: {§: §}, nodeAffinity: [*nodes]}
  - &owner {selector: *own, template: {metadata: *notes, spec: {POD: }}}
  - &job {completionMode: §, podReplacementPolicy: §, podFailurePolicy: *failures, selector: *own, template: {metadata: *notes, spec: {POD: , restartPolicy: Never}}}
  - &claim {resources: {requests: {storage: 1Mi}, limits: {§: §}}, storageClassName: §, volumeName: §}
  - &backup {veil.dev/backup: 24h, veil.dev/backup-secret: §, veil.dev/backup-hook: §, veil.dev/backup-hook-container: §main}
  - &backend {service: {name: §, port: {name: §}}}
  - &peers [{podSelector: *selector}]
  - &term {topologyKey: kubernetes.io/hostname, labelSelector: *own}
  - &veil {apiVersion: veil.dev/v1alpha1, metadata: *metadata}
  - &core {apiVersion: v1, metadata: *metadata}
  - &apps {apiVersion: apps/v1, metadata: *metadata}
  - &rbac {apiVersion: rbac.authorization.k8s.io/v1, metadata: *metadata}
  - &rule {verbs: [§], apiGroups: [§], resources: [§], resourceNames: [§]}
  - &binding
    roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: §}
    subjects: [{kind: User, name: §}, {kind: ServiceAccount, name: §, namespace: §}]

POD:
  - <<: *common
    hostname: §
    subdomain: §
    topologySpreadConstraints: [{<<: *term, maxSkew: 1, whenUnsatisfiable: ScheduleAnyway, matchLabelKeys: [§]}]
    serviceAccountName: §
    serviceAccount: §
    schedulerName: §
    priorityClassName: §
    preemptionPolicy: §
    readinessGates: [{conditionType: §}]
    os: {name: §}
    overhead: {§: "1"}
  - <<: *with-sidecars
    tolerations: [{key: §, value: §}]
    volumes: [{name: §volume, emptyDir: {}}, {name: §, csi: {driver: dataset.veil.dev, readOnly: true, volumeAttributes: {name: §}}}]
  - *with-claim
  - containers: [&ignored {<<: *plain, terminationMessagePath: /§, resizePolicy: [{resourceName: §, restartPolicy: §}]}]
    initContainers: [{<<: *ignored, name: §}]
    nodeSelector: {§: §}
    affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [*nodes]}}}

TEMPLATE:
  - {<<: *common, metadata: *notes}
  - *with-sidecars
  - {<<: *with-claim, runtimeClass: §, podRules: {hostname: §, subdomain: §}, podFailurePolicy: *failures, restartPolicy: Never}

objects:
  - {<<: *core, kind: Namespace}
  - {<<: *veil, kind: Namespace}
  - {<<: *core, kind: ConfigMap, data: {§: §}, binaryData: {§: ¶}}
  - {<<: *veil, kind: ConfigMap, spec: {data: {§: §}, binaryData: {§: ¶}}}
  - {<<: *core, kind: Secret, type: §, data: {§: ¶}, stringData: {§: §}}
  - {<<: *veil, kind: Secret, spec: {type: §, data: {§: ¶}}}
  - {<<: *core, kind: PersistentVolumeClaim, spec: *claim}
  - {<<: *veil, kind: PersistentVolumeClaim, spec: *claim}
  - {<<: *core, kind: PersistentVolumeClaim, metadata: {name: §, annotations: *backup}, spec: *claim}
  - &service {<<: *core, kind: Service, spec: {selector: {§: §}, ports: [{name: §, port: 80, targetPort: §, appProtocol: §}]}}
  - {<<: [*veil, *service]}
  - &ingress
    <<: *veil
    kind: Ingress
    spec:
      issuer: §
      defaultBackend: *backend
      tls: [{hosts: [§host.invalid], secretName: §}]
      rules: [{host: §host.invalid, http: {paths: [{path: /§, pathType: Prefix, backend: *backend}]}}]
  - {<<: *ingress, apiVersion: networking.k8s.io/v1}
  - apiVersion: gateway.networking.k8s.io/v1
    kind: HTTPRoute
    metadata: *metadata
    spec: &route
      parentRefs: [{name: veil, namespace: §}]
      hostnames: [§.invalid]
      rules: [{name: §, matches: [{path: {value: /§}}], backendRefs: [{name: §, port: 80}]}]
  - {<<: *veil, kind: Ingress, spec: {route: *route}}
  - &policy
    <<: *veil
    kind: NetworkPolicy
    spec: {podSelector: *selector, ingress: [{from: *peers, ports: [{port: §}]}], egress: [{to: *peers, ports: [{port: §}]}]}
  - {<<: *policy, apiVersion: networking.k8s.io/v1}
  - &autoscaler
    <<: *veil
    kind: HorizontalPodAutoscaler
    spec:
      scaleTargetRef: &scaled {apiVersion: §, kind: Deployment, name: §}
      maxReplicas: 2
      metrics: [{type: ContainerResource, containerResource: {name: cpu, container: §, target: {type: Utilization, averageUtilization: 50}}}]
  - {<<: *autoscaler, apiVersion: autoscaling/v2}
  - {<<: *autoscaler, apiVersion: autoscaling/v1, spec: {scaleTargetRef: *scaled, maxReplicas: 2}}
  - &budget {<<: *veil, kind: PodDisruptionBudget, spec: {selector: *selector, maxUnavailable: 1}}
  - {<<: *budget, apiVersion: policy/v1}
  - {<<: *core, kind: Pod, spec: {POD: }}
  - <<: *core
    kind: Pod
    spec:
      once: true
      hostname: §
      restartPolicy: Never
      containers: [{<<: *plain, terminationMessagePath: /§}]
  - {<<: *core, kind: Pod, spec: {containers: [*plain], restartPolicy: Never, podFailurePolicy: *failures}}
  - {<<: *apps, kind: Deployment, spec: *owner}
  - {<<: *apps, kind: DaemonSet, spec: *owner}
  - {<<: *apps, kind: StatefulSet, spec: *owner}
  - {apiVersion: batch/v1, kind: Job, metadata: *metadata, spec: *job}
  - {apiVersion: batch/v1, kind: CronJob, metadata: *metadata, spec: {schedule: "@daily", jobTemplate: {metadata: *notes, spec: *job}}}
  - <<: *apps
    kind: Deployment
    metadata: {name: §, annotations: {veil.dev/policy: LowestLatency, veil.dev/region: §}}
    spec:
      selector: *own
      strategy: {type: Recreate}
      template:
        metadata: *notes
        spec:
          containers: [*plain]
          affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [*term]}}
  - <<: *apps
    kind: StatefulSet
    spec:
      selector: *own
      serviceName: §
      template: {metadata: *notes, spec: {containers: [{<<: *plain, volumeMounts: [{name: §data, mountPath: /§}]}]}}
      volumeClaimTemplates: [{metadata: {name: §data, labels: {§: §}, annotations: {<<: *backup, §: §}}, spec: *claim}]
  - {<<: *veil, kind: Workload, spec: {template: {TEMPLATE: }}}
  - {<<: *veil, kind: Workload, spec: &placed {placement: *placement, template: {containers: [*plain], restartPolicy: Never}}}
  - {<<: *veil, kind: CronJob, spec: {schedule: "@daily", workload: {spec: {template: {TEMPLATE: , restartPolicy: Never}}}}}
  - {<<: *veil, kind: CronJob, spec: {schedule: "@daily", workload: {metadata: *notes, spec: *placed}}}
  - <<: *veil
    kind: Workload
    spec: &gpu {template: {gpuModel: §, restartPolicy: Never, containers: [{<<: *plain, resources: {limits: {amd.com/gpu: 1}}}]}}
  - {<<: *veil, kind: CronJob, spec: {schedule: "@daily", workload: {spec: *gpu}}}
  - {<<: *veil, kind: TaskPool, spec: {selector: §=§, maxSlots: 1, gpuModel: §, slot: {cpu: 10m, memory: 32Mi, amd.com/gpu: 1}}}
  - {<<: *veil, kind: TaskPool, spec: &pool {selector: §=§, maxSlots: 1, slot: {cpu: 10m, memory: 32Mi}, placement: {<<: *placement, tolerations: {}}}}
  - <<: *veil
    kind: TaskPool
    spec: {<<: *pool, placement: {tolerations: {§: §}}, image: veil.dev/§, runtimeClassName: §, volumes: [*claimed, *host-path, *nfs, *dataset]}
  - <<: *veil
    kind: GitSource
    spec: {suspend: true, url: "https://§.invalid/§", ref: {branch: §}, path: §, ignore: [§], request: {at: §}, credentials: {username: §, password: §}}
  - {<<: *veil, kind: GitSource, spec: {suspend: true, url: "https://§.invalid/§", ref: {tag: §}, credentials: {token: §, ca: §, ageKey: "# §\nAGE-SECRET-KEY-1"}}}
  - <<: *veil
    kind: GitSource
    spec: {suspend: true, url: "ssh://§@§.invalid/§", ref: {semver: 1.0.0-§}, verify: {keys: [§]}, credentials: {privateKey: §, knownHosts: §}}
  - {<<: *core, kind: ServiceAccount}
  - {<<: *rbac, kind: Role, rules: [*rule]}
  - {<<: *rbac, kind: ClusterRole, aggregationRule: {clusterRoleSelectors: [*selector]}, rules: [*rule, {verbs: [get], nonResourceURLs: [/§]}]}
  - {<<: [*rbac, *binding], kind: RoleBinding}
  - {<<: [*rbac, *binding], kind: ClusterRoleBinding}
