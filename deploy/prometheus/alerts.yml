# Alert rules for Signalbox, which Prometheus must scrape as the job "signalbox". See docs/monitoring.md.
#
# Some counters appear with their first value, and increase() does not see that step: their rules add "unless ... offset".
groups:
  - name: signalbox-server
    rules:
      - alert: SignalboxDown
        expr: up{job="signalbox"} == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "Signalbox at {{ $labels.instance }} does not answer."
          description: "Agents keep their events meanwhile; schedules do not fire. Read its log. See docs/troubleshooting.md."

      - alert: SignalboxNotScraped
        expr: absent(up{job="signalbox"})
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Prometheus has no target in the job signalbox."
          description: "Without one, nobody is notified when the server is down. See docs/monitoring.md#monitor-with-prometheus-and-grafana."

      - alert: SignalboxDiskLow
        expr: signalbox_disk_free_bytes < 1024 ^ 3 and signalbox_disk_free_bytes / signalbox_disk_size_bytes < 0.25
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "The data directory of {{ $labels.instance }} has {{ $value | humanize1024 }}B left."
          description: "On a full disk nothing is stored or acknowledged. Free space or keep fewer days. See docs/disk.md#when-the-disk-is-nearly-full."

      - alert: SignalboxDiskFilling
        expr: signalbox_disk_days_left < 7
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "At this rate the disk of {{ $labels.instance }} is full within a week."
          description: "`signalbox disk show` says what takes the space, and which retention would fit. See docs/disk.md#see-when-the-disk-will-fill."

      # "for" gives a server that was switched off the time to catch up.
      - alert: SignalboxBackupOld
        expr: time() - (signalbox_backup_last_success_timestamp_seconds > 0) > 2 * (signalbox_backup_interval_seconds > 0)
        for: 1h
        labels: {severity: critical}
        annotations:
          summary: "The last good backup of {{ $labels.instance }} is {{ $value | humanizeDuration }} old."
          description: "`signalbox status` says why later ones failed. See docs/reference/backups.md#alerts."

      - alert: SignalboxBackupMissing
        expr: signalbox_backup_last_success_timestamp_seconds == 0 and signalbox_backup_interval_seconds > 0
        for: 2h
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has no good scheduled backup."
          description: "`signalbox status` says why none succeeded. See docs/reference/backups.md#alerts."

      - alert: SignalboxOffsiteFailing
        expr: signalbox_offsite_failing == 1
        for: 1h
        labels: {severity: critical}
        annotations:
          summary: "The off-site backups of {{ $labels.instance }} are failing."
          description: "`signalbox status` says why. See docs/backups.md#send-backups-off-site."

      - alert: SignalboxReplaced
        expr: signalbox_server_replaced == 1
        labels: {severity: critical}
        annotations:
          summary: "Another server has taken over from {{ $labels.instance }}."
          description: "It runs no schedules, rules, policies or backups. See docs/backups.md#choose-between-two-servers."

      - alert: SignalboxDatabaseDamaged
        expr: signalbox_database_damaged == 1
        labels: {severity: critical}
        annotations:
          summary: "The database of {{ $labels.instance }} is damaged."
          description: "Run `signalbox db check`, and restore a backup if it fails. See docs/troubleshooting.md#check-a-damaged-database."

      - alert: SignalboxWrongMasterSecret
        expr: signalbox_master_secret_mismatch == 1
        labels: {severity: critical}
        annotations:
          summary: "The master secret of {{ $labels.instance }} does not match its database, or a previous one is missing."
          description: "Put the right secret back, or accept its loss. See docs/troubleshooting.md#fix-a-wrong-or-lost-master-secret."

      - alert: SignalboxAuditChainBroken
        expr: signalbox_audit_chain_broken == 1
        labels: {severity: critical}
        annotations:
          summary: "The audit chain of {{ $labels.instance }} is broken."
          description: "`signalbox status` names the row. See docs/reference/server.md#faults-that-the-server-detects."

      - alert: SignalboxCertificateExpires
        expr: ((signalbox_tls_certificate_expiry_timestamp_seconds{source!="authority"} > 0) - time()) / 86400 < clamp_max(signalbox_tls_certificate_lifetime_seconds / 86400 / 6, 14)
        for: 1h
        labels: {severity: critical}
        annotations:
          summary: 'The certificate of {{ $labels.name }} on {{ $labels.instance }} has {{ printf "%.1f" $value }} days left.'
          description: "It was not renewed. `signalbox tls` says why. See docs/tls.md#monitor-renewal."

      - alert: SignalboxCertificateMissing
        expr: signalbox_tls_certificate_expiry_timestamp_seconds == 0
        for: 30m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has no certificate for {{ $labels.name }}."
          description: "Clients of that name are refused. `signalbox tls` says why. See docs/tls.md#fix-a-failed-order."

      - alert: SignalboxAuthorityExpires
        expr: (signalbox_tls_certificate_expiry_timestamp_seconds{source="authority"} - time()) / 86400 < 180
        labels: {severity: warning}
        annotations:
          summary: 'The own authority of {{ $labels.instance }} has {{ printf "%.0f" $value }} days left.'
          description: "Every client needs the new one, so replace it in good time. See docs/tls.md#replace-the-ca."

      - alert: SignalboxWritesFail
        expr: |
          increase(signalbox_store_ops_total{result="failed"}[15m]) > 0
            or (signalbox_store_ops_total{result="failed"} > 0 unless signalbox_store_ops_total{result="failed"} offset 15m)
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} could not store: {{ $labels.op }}."
          description: "The disk is full or failing, or another program locks the database. Read the log. See docs/troubleshooting.md."

      - alert: SignalboxWritesWait
        expr: signalbox_store_queue_depth > 100
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} writes wait for the disk of {{ $labels.instance }}."
          description: "The disk is too slow for this load, and every acknowledgement waits for it. See docs/dev/benchmarks.md."

      - alert: SignalboxPanicked
        expr: |
          increase(signalbox_http_panics_total[15m]) > 0
            or increase(signalbox_store_panics_total[15m]) > 0
            or increase(signalbox_session_panics_total[15m]) > 0
            or (signalbox_session_panics_total > 0 unless signalbox_session_panics_total offset 15m)
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} contained a panic."
          description: "That is a defect in Signalbox. It goes on serving; the log has the stack to report. See docs/troubleshooting.md#read-the-logs."

      - alert: SignalboxNotificationsLost
        expr: |
          increase(signalbox_notification_attempts_total{outcome="dead"}[1h]) > 0
            or (signalbox_notification_attempts_total{outcome="dead"} > 0
              unless signalbox_notification_attempts_total{outcome="dead"} offset 1h)
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} gave up on a notification by {{ $labels.channel }}."
          description: "Somebody was not notified. The console's page Notifications says why. See docs/reference/notifications.md#delivery."

  - name: signalbox-task-queues
    rules:
      - alert: SignalboxCommandUnacknowledged
        expr: signalbox_command_oldest_unacked_seconds > 120
        labels: {severity: warning}
        annotations:
          summary: "An agent of {{ $labels.instance }} has not acknowledged a command for {{ $value | humanizeDuration }}."
          description: "`signalbox commands explain ID` says what it waits for. See docs/reference/task-queues.md#command-delivery."

      - alert: SignalboxFiresWait
        expr: signalbox_schedule_fires_pending > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Fires of schedules wait for an agent on {{ $labels.instance }}."
          description: "Scheduled tasks do not run. `signalbox fires explain FIRE` says why. See docs/schedules.md#find-out-why-a-run-is-waiting."

      - alert: SignalboxAgentFramesRefused
        expr: increase(signalbox_agent_verify_failures_total[15m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} refuses an agent's frames over {{ $labels.transport }}."
          description: "Its Z4J_HMAC_SECRET is wrong, or its clock is over 60 s off. See docs/agents.md#find-out-why-an-agent-is-refused."

  - name: signalbox-rooms
    rules:
      - alert: SignalboxRoomEventsMissed
        expr: increase(signalbox_room_gaps_total{reason="retention"}[15m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "A room agent of {{ $labels.instance }} missed events."
          description: "It was offline for longer than events are kept, and was notified of the gap. See docs/reference/rooms.md#gaps-and-retention."

      - alert: SignalboxStoodStill
        expr: increase(signalbox_room_stalls_total[15m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} stood still."
          description: "The machine was suspended or starved. Room connections were given that time. See docs/reference/metrics.md#rooms."

  - name: signalbox-archive
    rules:
      - alert: SignalboxArchiveJobManual
        expr: |
          increase(signalbox_archive_job_moves_total{state="manual"}[1h]) > 0
            or (signalbox_archive_job_moves_total{state="manual"} > 0
              unless signalbox_archive_job_moves_total{state="manual"} offset 1h)
        labels: {severity: warning}
        annotations:
          summary: "An archive job of {{ $labels.instance }} needs a person's decision."
          description: "The job waits even after this alert ends: run `signalbox status`. See docs/reference/archive-jobs.md#held-jobs."

      - alert: SignalboxArchiveTrouble
        expr: |
          increase(signalbox_archive_trouble_total[15m]) > 0
            or (signalbox_archive_trouble_total > 0 unless signalbox_archive_trouble_total offset 15m)
        labels: {severity: warning}
        annotations:
          summary: "Background work of the archive failed on {{ $labels.instance }}: {{ $labels.what }}."
          description: "It is tried again; the log has the cause. See docs/reference/archive-jobs.md#troubleshooting."
