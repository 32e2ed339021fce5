# Rules about the cluster aggregate the label `instance` away, so that three managers raise one alert. Only the leader reports
# single services and nodes; keep_firing_for (Prometheus 2.42 or later) bridges the gap when the leader changes.
groups:
  - name: managers
    rules:
      - alert: SkepNoLeader
        expr: count(up{job="skep"} == 1) unless max(skep_raft_quorum) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The cluster has no leader, so failed tasks are not replaced. Run `ctl info` on a manager.

      - alert: SkepManagerUnreachable
        expr: up{job="skep"} == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: >-
            Manager {{ $labels.instance }} serves no metrics.
            Run `systemctl status skep-managerd skep-metrics.socket` on it.

      - alert: SkepNoManagersDiscovered
        expr: absent(up{job="skep"})
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: >-
            Prometheus finds no managers, so the other alerts cannot fire.
            Run `ctl info` and `systemctl status skep-api-read-only.socket` on its host.

      - alert: SkepManagerDiskFull
        expr: skep_log_short_of_space == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Manager {{ $labels.instance }} has no room for its log. Run `df -h /var/lib/skep/raft` on it.

      - alert: SkepManagerReserveUsedUp
        expr: skep_log_reserve_bytes == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Manager {{ $labels.instance }} cannot even record failures. Run `df -h /var/lib/skep/raft` on it.

  - name: nodes
    rules:
      # A drained node may be switched off on purpose.
      - alert: SkepNodeDown
        expr: max by (node, node_id) (skep_node_down unless skep_node_drained) == 1
        for: 2m
        keep_firing_for: 1m
        labels: {severity: warning}
        annotations:
          summary: Node {{ $labels.node }} is down. Run `ctl node inspect --pretty {{ $labels.node_id }}`.

      - alert: SkepNodeDiskFull
        expr: max by (node, node_id) (skep_node_disk_full) == 1
        for: 2m
        keep_firing_for: 1m
        labels: {severity: warning}
        annotations:
          summary: Node {{ $labels.node }} gets no new tasks because its disk is full. Run `docker system df` on it.

  - name: services
    rules:
      - record: service:skep_replicas_missing:bool
        expr: max by (service, stack) (skep_service_replicas_running < bool skep_service_replicas_desired)

      # The average also catches tasks that crash again and again, and run briefly in between. An update that is under way or
      # has failed can take replicas away too, and users notice that just the same.
      - alert: SkepReplicasMissing
        expr: avg_over_time(service:skep_replicas_missing:bool[2m]) > 0.5
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Service {{ $labels.service }} runs too few replicas. Run `ctl why {{ $labels.service }}`.

      - alert: SkepUpdatePaused
        expr: max by (service, stack) (skep_service_update{state=~"paused|rollback_paused"})
        for: 1m
        keep_firing_for: 1m
        labels: {severity: warning}
        annotations:
          summary: >-
            An update or rollback of service {{ $labels.service }} failed and is paused.
            Run `ctl service ps --no-trunc {{ $labels.service }}`.

  - name: certificates
    rules:
      # Nodes renew their certificates before 80 % of the lifetime has passed, whatever --cert-expiry is.
      - alert: SkepCertificateNotRenewed
        expr: >-
          max by (node, node_id) (
            (time() - skep_node_certificate_issued_timestamp_seconds)
            / (skep_node_certificate_expiry_timestamp_seconds - skep_node_certificate_issued_timestamp_seconds)
          ) > 0.85
        for: 2m
        keep_firing_for: 1m
        labels: {severity: warning}
        annotations:
          summary: >-
            Node {{ $labels.node }} has not renewed its certificate in time.
            Run `journalctl -u skep-agentd -u skep-managerd` on it.

      - alert: SkepRootCAExpiring
        expr: min(skep_root_ca_expiry_timestamp_seconds) - time() < 30 * 86400
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: The root CA expires in {{ $value | humanizeDuration }}. Run `ctl swarm ca --rotate`.

  - name: backups
    rules:
      # With a repository, the leader judges each backup by its own schedule. The next two rules are for backups by hand.
      - alert: SkepBackupMissed
        expr: >-
          max by (kind, name, id) (skep_problem{code=~"cluster-backup-old|volume-backup-old"})
          and on () skep_backup_configured == 1
        for: 5m
        keep_firing_for: 1m
        labels: {severity: warning}
        annotations:
          summary: The backup of the {{ $labels.kind }} {{ $labels.name }} has failed or is overdue. Run `ctl status`.

      # Only the manager that made a backup knows of it, and it may be down now. A cluster without any backup alerts too.
      - alert: SkepClusterBackupTooOld
        expr: >-
          time() - max(max_over_time(skep_backup_timestamp_seconds[2d])) > 2 * 86400
          unless on () skep_backup_configured == 1
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: The cluster's state has no recent backup. Run `ctl backup configure`.

      # A volume that was never backed up may be a cache. Remove "> 0" to demand a backup of every volume.
      - alert: SkepVolumeBackupTooOld
        expr: >-
          time() - (max by (id, volume) (skep_volume_backup_timestamp_seconds) > 0) > 2 * 86400
          unless on () skep_backup_configured == 1
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: >-
            The last backup of volume {{ $labels.volume }} is {{ $value | humanizeDuration }} old.
            Run `ctl backup export {{ $labels.volume }} FILE`.

      - alert: SkepStandbyTooOld
        expr: >-
          time() - max by (id, volume) (skep_volume_standby_timestamp_seconds)
          > 3 * max by (id, volume) (skep_volume_standby_interval_seconds)
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: >-
            The standby copy of volume {{ $labels.volume }} is missing or overdue.
            Run `ctl volume inspect {{ $labels.volume }}` and read StandbyError.

  - name: problems
    rules:
      - alert: SkepNeedsAttentionSoon
        expr: >-
          max by (code, kind, name, id) (skep_upcoming{
            code=~"node-disk-filling|mirror-full-soon|node-memory-short|node-reboot-pending|image-outdated"
          })
        for: 15m
        keep_firing_for: 1m
        labels: {severity: notice}
        annotations:
          summary: The {{ $labels.kind }} {{ $labels.name }} has the notice {{ $labels.code }}. Run `ctl status`.

      # This covers all else that `ctl status` lists, including the codes of later versions.
      - alert: SkepProblem
        expr: >-
          max by (code, severity, kind, name, id) (skep_problem{
            severity!="notice",
            code!~"manager-disk-full|manager-unreachable|node-down|node-disk-full|update-failed",
            code!~"certificate-expiring|root-ca-expiring|cluster-backup-old|volume-backup-old|standby-old"
          } unless on (kind, name) label_replace(
            label_replace(service:skep_replicas_missing:bool == 1, "name", "$1", "service", "(.*)"), "kind", "service", "", ""
          ))
        for: 5m
        keep_firing_for: 1m
        annotations:
          summary: The {{ $labels.kind }} {{ $labels.name }} has the problem {{ $labels.code }}. Run `ctl status`.
