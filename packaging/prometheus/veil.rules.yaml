# Alarms of docs/reference/metrics.md, for Prometheus' rule_files. They expect the job to be called veil.
groups:
  - name: veil
    rules:
      - alert: VeilNodeAway
        expr: up{job="veil"} == 0
        for: 5m
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.instance }} does not answer"}
      - alert: VeilNodeNotReady
        expr: veil_ready == 0
        for: 5m
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.instance }} cannot do its work: `veil doctor` says why"}
      - alert: VeilCondition
        expr: veil_node_condition{condition!~"BlocksCome|ChainSynced"} == 0
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.condition }} of {{ $labels.node }} is False: `veil describe node {{ $labels.node }}`"}
      - alert: VeilEventLoopLate
        expr: histogram_quantile(0.99, sum by (instance, le) (rate(veil_event_loop_lag_seconds_bucket[10m]))) > 0.5
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} has too little processor time"}
      - alert: VeilOpenFiles
        expr: process_open_fds{job="veil"} > 0.8 * process_max_fds{job="veil"}
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} soon has no files left to open"}

      - alert: VeilChainStands
        expr: veil_chain_silent or on (instance) (veil_node_condition{condition="BlocksCome"} == 0)
        for: 2m
        labels: {severity: critical}
        annotations: {summary: "The chain stands for {{ $labels.instance }}{{ with $labels.organisation }}, and {{ . }} is silent{{ end }}: `veil doctor` says what waits"}
      - alert: VeilChainBehind
        expr: veil_node_condition{condition="ChainSynced"} == 0
        for: 2m
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.instance }} reads no new blocks: is its RPC endpoint away?"}
      - alert: VeilTransactionsFail
        expr: sum by (instance, function, result) (increase(veil_chain_transactions_total{result=~"DeadlineExceeded|ChainUnavailable|Refused"}[15m])) > 3
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.function }} of {{ $labels.instance }} fails: {{ $labels.result }}"}
      - alert: VeilEtherEnds
        expr: predict_linear(veil_operator_balance_wei[1d], 7 * 86400) < 0
        for: 1h
        labels: {severity: warning}
        annotations: {summary: "the operator of {{ $labels.instance }} has no ether left within a week"}
      - alert: VeilChainDiskFills
        expr: veil_chain_disk_left_seconds < 42 * 86400
        for: 1h
        labels: {severity: warning}
        annotations: {summary: "the disk of the members' chain on {{ $labels.instance }} is full within six weeks"}

      - alert: VeilMembersAway
        expr: sum by (instance) (veil_mesh_members{state!="alive"}) > sum by (instance) (veil_mesh_members) / 3
        for: 5m
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.instance }} does not see a third of the members"}
      - alert: VeilNothingPlaced
        expr: >-
          sum by (instance) (veil_instances{phase="Pending"}) > 0
          and on (instance) sum by (instance) (increase(veil_rounds_total{role="coordinator"}[10m])) > 0
          unless on (instance) sum by (instance) (increase(veil_rounds_total{role="coordinator",outcome="Placed"}[10m])) > 0
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "instances wait for a node: `veil why INSTANCE` says what for"}
      - alert: VeilRoundsSlow
        expr: histogram_quantile(0.95, sum by (instance, le) (rate(veil_round_step_seconds_bucket{step="accepted"}[15m]))) > 1.5
        for: 15m
        labels: {severity: warning}
        annotations: {summary: "rounds of {{ $labels.instance }} take longer than 1.5 s"}
      - alert: VeilRoundDisputed
        expr: increase(veil_withheld_total{reason=~"EvaluationDiffers|CommitsWrong"}[15m]) > 0
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.reason }}: a member computes wrongly, or lies. `veil audit` says who"}
      - alert: VeilDecisionsEnd
        expr: predict_linear(veil_decisions_left[1d], 14 * 86400) < 0
        for: 1h
        labels: {severity: warning}
        annotations: {summary: "key epoch {{ $labels.epoch }} is used up within two weeks: rotate the keys"}

      - alert: VeilReplicasMissing
        expr: veil_workload_ready_replicas < veil_workload_replicas
        for: 15m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.namespace }}/{{ $labels.workload }} is not complete: `veil why workload/{{ $labels.workload }}`"}
      - alert: VeilInstanceRestarts
        expr: increase(veil_instance_restarts_total[15m]) > 3
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.namespace }}/{{ $labels.exported_instance }} keeps being started again"}
      - alert: VeilRepositoryHeldBack
        expr: veil_gitsource_ready == 0
        for: 15m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.namespace }}/{{ $labels.gitsource }} is not applied: `veil why gitsource/{{ $labels.gitsource }}`"}
      - alert: VeilBackupOld
        expr: veil_backup_age_seconds > 2 * veil_backup_period_seconds
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.namespace }}/{{ $labels.claim }} has missed two backups: `veil backup list pvc/{{ $labels.claim }}`"}
      - alert: VeilBackupStopped
        expr: veil_backup_stopped == 1 unless veil_backup_failing == 1
        for: 30m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.namespace }}/{{ $labels.claim }} gets no backups: `veil get pvc {{ $labels.claim }} -o yaml`"}
      - alert: VeilBackupFailing
        expr: veil_backup_failing == 1
        for: 30m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.namespace }}/{{ $labels.claim }} cannot be copied: `veil backup list pvc/{{ $labels.claim }}`"}
