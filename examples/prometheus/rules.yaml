# Alerts for the metrics of `kubewright status --metrics`.
groups:
- name: kubewright
  rules:
  # The metric counts every error of `kubewright doctor`, also while the API server is down.
  - alert: KubewrightBroken
    expr: kubewright_errors > 0
    for: 5m
    labels: {severity: critical}
    annotations:
      summary: "`kubewright doctor` reports an error on {{ $labels.instance }}."
      description: "Run there: kubewright doctor"

  - alert: KubewrightCertificateExpires
    expr: kubewright_certificate_expiration_seconds - time() < 14 * 86400
    for: 15m
    labels: {severity: critical}
    annotations:
      summary: A certificate on {{ $labels.instance }} has less than 14 days left.
      description: "Run there: kubewright certs check-expiration"

  - alert: KubewrightBackupOld
    expr: kubewright_status_seconds - kubewright_backup_seconds > 2 * kubewright_backup_interval_seconds
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: The newest backup that {{ $labels.instance }} knows is older than two intervals.
      description: "Run there: kubewright etcd snapshot send"

  - alert: KubewrightBackupNotSent
    expr: kubewright_backup_senders == 0
    for: 15m
    labels: {severity: critical}
    annotations:
      summary: The cluster wants backups, and no node sends them.
      description: "Run on {{ $labels.instance }}: kubewright doctor"

  - alert: KubewrightBackupUnusable
    expr: kubewright_backup_unusable == 1 or kubewright_backup_senders_with_other_key > 0
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: The cluster's key and its newest backup may not rebuild the cluster.
      description: "Run on {{ $labels.instance }}: kubewright doctor"

  - alert: KubewrightDataLost
    expr: kubewright_backup_data_lost == 1
    labels: {severity: critical}
    annotations:
      summary: etcd no longer holds the cluster that the backups are of.
      description: "Run on {{ $labels.instance }}: kubewright doctor. It names the last good backup."

  - alert: KubewrightDrillFailed
    expr: kubewright_drill_failed == 1
    labels: {severity: critical}
    annotations:
      summary: A backup has failed its drill, so a restore from it would fail too.
      description: "Run on {{ $labels.instance }}: kubewright doctor"

  # A rotation of CAs counts until it is finished. Silence this alert if you let one take days.
  - alert: KubewrightOperationUnfinished
    expr: kubewright_unfinished_operations > 0
    for: 1h
    labels: {severity: warning}
    annotations:
      summary: An operation on {{ $labels.instance }} has begun and not ended.
      description: "Run there: kubewright status"

  - alert: KubewrightEtcdMemberLost
    expr: kubewright_etcd_member_up == 0
    for: 15m
    labels: {severity: critical}
    annotations:
      summary: The etcd member {{ $labels.member }} does not respond.
      description: "Run on {{ $labels.instance }}: kubewright etcd status"

  - alert: KubewrightEtcdDown
    expr: kubewright_etcd_up == 0
    for: 5m
    labels: {severity: critical}
    annotations:
      summary: "{{ $labels.instance }} reaches no etcd that has a quorum."
      description: "Run there: kubewright doctor"

  # The exporter goes on serving a file that nobody writes any more.
  - alert: KubewrightMetricsStale
    expr: time() - kubewright_status_seconds > 600
    labels: {severity: warning}
    annotations:
      summary: The metrics of {{ $labels.instance }} are older than ten minutes, so the other alerts are blind.
      description: "Run there: systemctl status kubewright-metrics.timer kubewright-metrics.service"

  # A node that has left the cluster counts for another day.
  - alert: KubewrightMetricsMissing
    expr: (max_over_time(kubewright_status_seconds[1d]) unless kubewright_status_seconds) or absent(kubewright_status_seconds)
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: No metrics arrive from {{ or $labels.instance "any node" }}, so the other alerts are blind.
      description: Check the node, its exporter, and kubewright-metrics.timer.
