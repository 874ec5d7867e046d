# Alerting rules. severity is page (users are affected) or ticket (investigate today).
# docs/Troubleshooting.md has a section for each.
groups:
  - name: parley
    rules:
      # These two cover everything that the nodes find themselves. parley doctor has the facts and the remedies.
      - alert: ParleyCritical
        expr: max by (name, subject) (parley_finding{severity="critical"})
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "Users are affected: {{ $labels.name }} {{ $labels.subject }}. Run parley doctor."

      - alert: ParleyWarning
        expr: max by (name, subject) (parley_finding{severity="warning"})
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "A node has found {{ $labels.name }} {{ $labels.subject }}. Run parley doctor."

      - alert: ParleyUnavailable
        expr: (sum(parley_ready) or vector(0)) * 2 <= count(up{job="parley"}) or absent(up{job="parley"})
        for: 30s
        labels: {severity: page}
        annotations:
          summary: Most nodes do not serve, so nothing can be written.

      - alert: ParleyNodeDown
        expr: up{job="parley"} == 0
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} does not answer. If one more goes, nothing can be written."

      - alert: ParleyNodeNotReady
        expr: parley_ready == 0
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} runs, but does not serve. Its /ready says why."

      # Unlike ParleyNodeDown, it also fires for a member that service discovery no longer lists.
      - alert: ParleyMemberMissing
        expr: max(parley_failures_tolerated) and max(parley_voters_connected) < max(parley_voters)
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "A member is missing. Further failures that the cluster can take: {{ $value }}."

      - alert: ParleyCertificateExpiring
        expr: parley_certificate_expiring == 1
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "The certificate of {{ $labels.instance }} expires soon, or has expired."

      # It also fires if there has never been a backup.
      - alert: ParleyBackupOld
        expr: time() - max(parley_backup_last_success_timestamp_seconds) > 26 * 3600
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: No backup has been completed for more than a day.

      - alert: ParleyNodeRestarts
        expr: resets(parley_steps_total[1h]) > 3
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} has started {{ $value }} times in an hour."

      # The nodes are scraped at different times, so compare with the commit index of a minute ago.
      - alert: ParleyNodeBehind
        expr: scalar(max(parley_raft_commit_index offset 1m)) - parley_raft_applied_index > 10000
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} is {{ $value }} entries behind and does not catch up."

      - alert: ParleyLeaderChanges
        expr: changes(parley_raft_term[10m]) > 4
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} saw {{ $value }} elections in ten minutes."

      - alert: ParleyDiskSlow
        expr: histogram_quantile(0.99, rate(parley_log_sync_seconds_bucket[5m])) > 0.25
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "The disk of {{ $labels.instance }} takes {{ $value | humanizeDuration }} for a write."

      # An early warning that names the node. ParleyPoolNearlyExhausted follows, for the pool "disk".
      - alert: ParleyDiskNearlyFull
        expr: parley_disk_free_bytes < 2 * parley_state_bytes + 128 * 1024 * 1024
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} has {{ $value | humanize1024 }}B of disk left. Writes are refused before it is full."

      - alert: ParleyStateLarge
        expr: parley_state_bytes > 0.8 * parley_state_limit_bytes
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "The state takes {{ $value | humanize1024 }}B. At STATE_LIMIT, writes are refused."

      # All nodes report the replicated pools: one alert is enough.
      - alert: ParleyPoolNearlyExhausted
        expr: max by (pool, caller) (parley_pool_nearly_exhausted) > 0
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: "The pool {{ $labels.pool }} is nearly exhausted. {{ $labels.caller }} holds the most."

      - alert: ParleyClientsRefused
        expr: increase(parley_connections_refused_total[5m]) > 0
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} refuses clients: it has no file descriptors left."

      - alert: ParleyRedisBehind
        expr: parley_redis_copy_age_seconds > 300
        labels: {severity: ticket}
        annotations:
          summary: "The copy of the queues in Redis is {{ $value | humanizeDuration }} old."

      # A repair usually ends between two scrapes, but the disk still needs attention.
      - alert: ParleyDamagedBlocks
        expr: parley_damaged_blocks > 0 or increase(parley_block_repairs_total[1h]) > 0
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} has found damaged history or jobs on its disk."

      - alert: ParleyUnrecoverableBlocks
        expr: max(parley_unrecoverable_blocks) > 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "No member has a good copy of {{ $value }} blocks of history or jobs."

      - alert: ParleyDamagedImages
        expr: parley_damaged_images > 0 or increase(parley_image_repairs_total[1h]) > 0
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} has found damaged or missing images on its disk."

      - alert: ParleyUnrecoverableImages
        expr: max(parley_unrecoverable_images) > 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "No member has a good copy of {{ $value }} images."

      # Every node reports the same dead letters. The second term covers queues that are omitted from the per-queue
      # metric because there are too many.
      - alert: ParleyDeadLetters
        expr: >-
          max by (queue) (parley_queue_dead_letters) > 0
          or (max(parley_dead_letters) > 0 unless on () max(parley_queue_dead_letters) > 0)
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: 'Workers gave up on {{ $value }} messages of {{ or $labels.queue "some queues" }}.'
