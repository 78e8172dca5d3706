# Objects that run. tests/unit/secrecy/objects/marked/words.py explains the marks. The lender may read words only of `lent`.
parts:
  - &container
    name: §
    image: veil.dev/busybox:1
    command: [sh, -c, "trap 'exit 0' TERM; echo §; while true; do sleep 1 & wait; done"]
    env: [{name: §, value: §}]
    resources: {requests: {cpu: 10m, memory: 16Mi}}
  - &at-lab {nodeSelector: {kubernetes.io/hostname: lab}, terminationGracePeriodSeconds: 1}
  - &at-home {nodeSelector: {kubernetes.io/hostname: clinic}, terminationGracePeriodSeconds: 1}
  - &short {restartPolicy: Never, containers: [{<<: *container, command: [echo, §]}]}
  - &notes {labels: {§: §}, annotations: {§: §}}

lent:
  - apiVersion: batch/v1
    kind: CronJob
    metadata: {name: §cron}
    spec: {schedule: "* * * * *", jobTemplate: {spec: {template: {metadata: *notes, spec: {<<: [*at-lab, *short]}}}}}
  - {apiVersion: v1, kind: Secret, metadata: {name: §secret}, stringData: {§variable: §password}}
  - {apiVersion: v1, kind: ConfigMap, metadata: {name: §settings}, data: {§: §}}
  - {apiVersion: v1, kind: Service, metadata: {name: §service}, spec: {selector: {§key: §app}, ports: [{name: §, port: 8080}]}}
  - apiVersion: apps/v1
    kind: Deployment
    metadata: {name: §web}
    spec:
      selector: &web {matchLabels: {§key: §app}}
      template:
        metadata: {labels: {§key: §app}, annotations: {§: §}}
        spec:
          <<: *at-lab
          containers:
            - <<: *container
              command: [sh, -c, "echo §logged; exec httpd -f -p 8080 -h /§mount"]
              ports: [{containerPort: 8080}]
              envFrom: [{secretRef: {name: §secret}}]
              volumeMounts: [{name: §files, mountPath: /§mount}]
          volumes: [{name: §files, configMap: {name: §settings}}]
  - apiVersion: apps/v1
    kind: StatefulSet
    metadata: {name: §db}
    spec:
      serviceName: §
      selector: {matchLabels: {§key: §db}}
      template:
        metadata: {labels: {§key: §db}}
        spec: {<<: *at-lab, containers: [{<<: *container, volumeMounts: [{name: §data, mountPath: /§}]}]}
      volumeClaimTemplates: [{metadata: {name: §data}, spec: {resources: {requests: {storage: 1Mi}}}}]
  - apiVersion: batch/v1
    kind: Job
    metadata: {name: §failing}
    spec:
      backoffLimit: 0
      template:
        spec: {<<: [*at-lab, *short], containers: [{<<: *container, command: [sh, -c, "echo § >/dev/termination-log; exit 3"]}]}
  - {apiVersion: v1, kind: Pod, metadata: {name: §broken}, spec: {<<: [*at-lab, *short], containers: [{<<: *container, command: [/§]}]}}
  - apiVersion: veil.dev/v1alpha1
    kind: TaskPool
    metadata: {name: §pool}
    spec: {selector: §key=§task, maxSlots: 1, slot: {cpu: 10m, memory: 32Mi}, placement: {nodeSelector: {kubernetes.io/hostname: lab}}}
  - {apiVersion: v1, kind: Pod, metadata: {name: §task, labels: {§key: §task}}, spec: *short}

kept:
  - {apiVersion: v1, kind: Secret, metadata: {name: §}, stringData: {§: §}}
  - {apiVersion: batch/v1, kind: Job, metadata: {name: §job}, spec: {template: {metadata: *notes, spec: {<<: [*at-home, *short]}}}}
  - {apiVersion: v1, kind: Pod, metadata: {name: §pod}, spec: {<<: *at-home, containers: [*container]}}
  - {apiVersion: v1, kind: Pod, metadata: {name: §imageless}, spec: {<<: *at-home, containers: [{<<: *container, image: veil.dev/§}]}}
  - apiVersion: veil.dev/v1alpha1
    kind: Workload
    metadata: {name: §unplaced}
    spec: {placement: {nodeSelector: {§: §}, tolerations: {§: §}}, template: {containers: [*container]}}
  - apiVersion: networking.k8s.io/v1
    kind: NetworkPolicy
    metadata: {name: §}
    spec: {podSelector: *web, ingress: [{from: [{podSelector: {}}, {podSelector: {matchLabels: {§: §}}}]}]}
  - apiVersion: autoscaling/v2
    kind: HorizontalPodAutoscaler
    metadata: {name: §}
    spec: {scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: §web}, minReplicas: 2, maxReplicas: 2}
  - {apiVersion: policy/v1, kind: PodDisruptionBudget, metadata: {name: §}, spec: {selector: *web, maxUnavailable: 1}}

in_git:
  - {apiVersion: v1, kind: ConfigMap, metadata: {<<: *notes, name: §synced}, data: {§: §}}

asked:
  - {apiVersion: v1, kind: Pod, metadata: {<<: *notes, name: §}, spec: {<<: *at-lab, containers: [*container]}}

public:
  - apiVersion: veil.dev/v1alpha1
    kind: Workload
    metadata: {<<: *notes, name: §}
    spec: {replicas: 0, confidential: false, template: {containers: [*container]}}
