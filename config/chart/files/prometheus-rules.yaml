# Alerts for Prometheus: `rule_files` of its configuration, or monitoring.enabled of the Helm chart. One `job` is one cluster.
# Only the leader exports cluster metrics, so each alert fires once. See docs/reference/warnings.md for the remedies.
groups:
  - name: hamgr
    rules:
      - alert: HamgrNobodyLeads
        expr: sum by (job) (hamgr_leader) == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: There is no leader in the hamgr cluster {{ $labels.job }}, so nothing fails over
          description: "`hamgr status` says why: etcd without quorum, or no hamgrd that sees the API server."
      - alert: HamgrAbsent
        expr: absent(hamgr_leader)
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: No hamgrd is scraped
          description: "Check the hamgrd pods (Helm) or `systemctl status hamgrd` (systemd), and `metrics.listen` in hamgrd.yaml."
      - alert: HamgrCritical
        expr: hamgr_verdict == 2
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: A resource is down, or a node has to be fenced ({{ $labels.job }})
          description: "`hamgr status` shows the cause and the next step under Warnings."
      - alert: HamgrWarning
        expr: hamgr_verdict == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: The cluster {{ $labels.job }} is serving, but its failover is degraded
          description: "`hamgr status` shows the cause and the next step under Warnings."
      - alert: HamgrWorkloadDown
        expr: hamgr_protected_ready == 0 and hamgr_protected_replicas > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.workload }} is down"
          description: "`hamgr why {{ $labels.workload }}` shows the cause, and whether hamgr moves it."
      - alert: HamgrCannotFailOver
        expr: hamgr_failover_obstacle{answer=~"no|only after a wait"} == 1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "Can {{ $labels.workload }} fail over: {{ $labels.answer }} ({{ $labels.code }})"
          description: "`hamgr why {{ $labels.workload }}` shows the cause and the remedy."
      - alert: HamgrProtectionLost
        expr: hamgr_findings{code=~"label-lost|label-invalid"} > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: A workload has lost the label hamgr.io/protect=true ({{ $labels.job }})
          description: "`hamgr status` names it, with the commands that protect it again or dismiss this warning."
      - alert: HamgrFailover
        expr: increase(hamgr_failovers_total[10m]) > 0
        labels: {severity: info}
        annotations:
          summary: A resource was lost and serves again on another node ({{ $labels.job }})
          description: "`hamgr incident` shows the cause and the downtime."
      - alert: HamgrFenceFailed
        expr: increase(hamgr_fences_total{outcome="failed"}[10m]) > 0
        labels: {severity: critical}
        annotations:
          summary: A fence by level {{ $labels.level }} has failed ({{ $labels.job }})
          description: "`hamgr fence history` shows the cause. The node's resources are not started elsewhere before a fence succeeds."
      - alert: HamgrMaintenance
        expr: hamgr_maintenance == 1
        for: 12h
        labels: {severity: warning}
        annotations:
          summary: The cluster {{ $labels.job }} has been in maintenance for half a day, and recovers nothing
          description: "`hamgr maintenance off` ends it."
      - alert: HamgrViewIsOld
        expr: hamgr_etcd_staleness_seconds > 10 or hamgr_kube_staleness_seconds > 10
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: The hamgrd at {{ $labels.instance }} does not see etcd or the API server
          description: It can neither lead nor fence. Check the network, etcd and the API server.
      - alert: HamgrEtcdMemberDown
        expr: hamgr_findings{code="etcd-member-down"} > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: A member of the etcd of the hamgr cluster {{ $labels.job }} is down
          description: The loss of another may end the quorum, and with it all failovers. `hamgr status` names the member.
      - alert: HamgrEtcdSlow
        expr: histogram_quantile(0.99, sum by (job, le) (rate(hamgr_etcd_request_duration_seconds_bucket[5m]))) > 0.5
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: etcd is slow for the hamgr cluster {{ $labels.job }}
          description: One request in a hundred takes half a second or more. Leases may expire; check etcd's disks.
      - alert: HamgrHeartbeatsBlocked
        expr: hamgr_heartbeat_silence_seconds > 10 and on (job, member) (hamgr_node_online == 1)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} receives no heartbeats from {{ $labels.member }}, which is online"
          description: Open port 9434 (UDP and TCP) between the nodes. Until then a crash is noticed after five seconds instead of two.
      - alert: HamgrAlertsUndelivered
        expr: increase(hamgr_alerts_total{outcome!="delivered"}[15m]) > 0
        labels: {severity: warning}
        annotations:
          summary: The alert {{ $labels.alert }} of {{ $labels.job }} does not reach its recipient
          description: "`hamgr status` says why; the log has it as alert_not_delivered."
      - alert: HamgrLogLinesDropped
        expr: increase(hamgr_log_lines_dropped_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: The hamgrd at {{ $labels.instance }} cannot write its log
          description: Standard error is blocked or too slow. hamgrd keeps running and drops log lines.
