# Alerts for Prometheus: `rule_files` of its configuration, or monitoring.enabled of the Helm chart. One `job` is one cluster.
# What concerns the cluster is told by its leader alone, so each of these says it once. docs/troubleshooting.md has what to do.
groups:
  - name: hamgr
    rules:
      - alert: HamgrNobodyLeads
        expr: sum by (job) (hamgr_leader) == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: Nobody leads the hamgr cluster {{ $labels.job }}, so nothing fails over
          description: "`hamgr status` says why: etcd without quorum, or no hamgrd that sees the API server."
      - alert: HamgrAbsent
        expr: absent(hamgr_leader)
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: No hamgrd is scraped
          description: "`systemctl status hamgrd` on a node, or the DaemonSet's pods; `metrics.listen` of hamgrd.yaml."
      - alert: HamgrCritical
        expr: hamgr_verdict == 2
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Something that should serve does not, or a node has to be fenced ({{ $labels.job }})
          description: "`hamgr status` has it under Warnings, with what to do."
      - alert: HamgrWarning
        expr: hamgr_verdict == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: The cluster {{ $labels.job }} serves, and could not fail over as it should
          description: "`hamgr status` has it under Warnings, with what to do."
      - alert: HamgrFailover
        expr: increase(hamgr_failovers_total[10m]) > 0
        labels: {severity: info}
        annotations:
          summary: A resource was lost and serves again on another node ({{ $labels.job }})
          description: "`hamgr incident` tells why, and for how long it was away."
      - alert: HamgrFenceFailed
        expr: increase(hamgr_fences_total{outcome="failed"}[10m]) > 0
        labels: {severity: critical}
        annotations:
          summary: A fence by level {{ $labels.level }} has failed ({{ $labels.job }})
          description: "`hamgr fence history` has the reason. What ran there is not started elsewhere before a fence succeeds."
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
          description: It can neither lead nor fence. The network between them, or the other side's health.
      - alert: HamgrEtcdSlow
        expr: histogram_quantile(0.99, sum by (job, le) (rate(hamgr_etcd_request_duration_seconds_bucket[5m]))) > 0.5
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: etcd is slow for the hamgr cluster {{ $labels.job }}
          description: One of a hundred requests takes half a second or more. Leases run out next; look at etcd's disks.
      - alert: HamgrHeartbeatsBlocked
        expr: hamgr_heartbeat_silence_seconds > 10 and on (job, member) (hamgr_node_online == 1)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} hears no heartbeats of {{ $labels.member }}, which lives"
          description: Open port 9434 (UDP and TCP) between the nodes. Until then a crash is noticed after five seconds instead of two.
      - alert: HamgrAlertsUndelivered
        expr: increase(hamgr_alerts_total{outcome!="delivered"}[15m]) > 0
        labels: {severity: warning}
        annotations:
          summary: The alert {{ $labels.alert }} of {{ $labels.job }} does not reach whom it is for
          description: "`hamgr status` says why; the log has it as alert_not_delivered."
      - alert: HamgrLogLinesDropped
        expr: increase(hamgr_log_lines_dropped_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: The hamgrd at {{ $labels.instance }} cannot write its log
          description: Standard error takes no lines, or too slowly. hamgrd goes on without them.
