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

      # An early warning that names the node. The finding pool_nearly_exhausted follows, for the pool "disk".
      - alert: ParleyDiskNearlyFull
        expr: parley_disk_free_bytes < 2 * parley_state_bytes + 128 * 1024 * 1024
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} has {{ $value | humanize1024 }}B of disk left. Writes are refused before it is full."

      # Unlike the finding redis_unreachable, it also covers a Redis that is connected but refuses writes.
      - alert: ParleyRedisBehind
        expr: parley_redis_copy_age_seconds > 300
        labels: {severity: ticket}
        annotations:
          summary: "The copy of the queues in Redis is {{ $value | humanizeDuration }} old."

      # A repair usually ends before its finding raises an alert, but the disk still needs attention.
      - alert: ParleyDamageRepaired
        expr: increase(parley_block_repairs_total[1h]) > 0 or increase(parley_image_repairs_total[1h]) > 0
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} has repaired damaged history, jobs or images. Check its disk."
