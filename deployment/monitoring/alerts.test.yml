# promtool test rules alerts.test.yml
rule_files: [alerts.yml]
evaluation_interval: 15s

tests:
  - name: two nodes have the same critical finding, which pages once; a brief one does not
    interval: 15s
    input_series:
      - {series: 'parley_finding{instance="a", name="member_duplicated", severity="critical", subject="node3"}', values: "1x8 stale"}
      - {series: 'parley_finding{instance="b", name="member_duplicated", severity="critical", subject="node3"}', values: "1x8 stale"}
      - {series: 'parley_finding{instance="a", name="cluster_full", severity="critical"}', values: "_ _ 1 1 1 stale"}
    alert_rule_test:
      - {eval_time: 45s, alertname: ParleyCritical}
      - eval_time: 1m
        alertname: ParleyCritical
        exp_alerts:
          - exp_labels: {severity: page, name: member_duplicated, subject: node3}
            exp_annotations: {summary: "Users are affected: member_duplicated node3. Run parley doctor."}
      - {eval_time: 3m, alertname: ParleyCritical}

  - name: a warning raises a ticket, even if the node that reports it changes; a notice raises nothing
    interval: 1m
    input_series:
      - {series: 'parley_finding{instance="a", name="member_unreachable", severity="warning", subject="node3"}', values: "1x5 stale"}
      - {series: 'parley_finding{instance="b", name="member_unreachable", severity="warning", subject="node3"}', values: "_x5 1x10"}
      - {series: 'parley_finding{instance="a", name="disk_slow", severity="notice", subject="node1"}', values: "1x15"}
    alert_rule_test:
      - {eval_time: 9m, alertname: ParleyWarning}
      - eval_time: 11m
        alertname: ParleyWarning
        exp_alerts:
          - exp_labels: {severity: ticket, name: member_unreachable, subject: node3}
            exp_annotations: {summary: "A node has found member_unreachable node3. Run parley doctor."}
      - {eval_time: 11m, alertname: ParleyCritical}

  - name: two of three nodes do not serve, one of them for it is gone
    interval: 15s
    input_series:
      - {series: 'parley_ready{instance="a"}', values: "1 1 1 stale"}
      - {series: 'parley_ready{instance="b"}', values: "1 1 1 0x20"}
      - {series: 'parley_ready{instance="c"}', values: "1x20"}
      - {series: 'up{job="parley", instance="a"}', values: "1 1 1 0x20"}
      - {series: 'up{job="parley", instance="b"}', values: "1x20"}
      - {series: 'up{job="parley", instance="c"}', values: "1x20"}
    alert_rule_test:
      - {eval_time: 30s, alertname: ParleyUnavailable}
      - {eval_time: 1m, alertname: ParleyNodeNotReady}
      - eval_time: 4m
        alertname: ParleyUnavailable
        exp_alerts:
          - exp_labels: {severity: page}
            exp_annotations: {summary: "Most nodes do not serve, so nothing can be written."}
      - eval_time: 4m
        alertname: ParleyNodeNotReady
        exp_alerts:
          - exp_labels: {severity: ticket, instance: b}
            exp_annotations: {summary: "b runs, but does not serve. Its /ready says why."}

  - name: a member leaves service discovery, and a certificate gets old
    interval: 1m
    input_series:
      - {series: 'parley_voters{instance="a"}', values: "3x20"}
      - {series: 'parley_voters_connected{instance="a"}', values: "3x9 2x10"}
      - {series: 'parley_failures_tolerated{instance="a"}', values: "1x9 0x10"}
      - {series: 'parley_certificate_expiring{instance="a"}', values: "0x9 1x10"}
    alert_rule_test:
      - {eval_time: 12m, alertname: ParleyMemberMissing}
      - {eval_time: 12m, alertname: ParleyCertificateExpiring}
      - eval_time: 16m
        alertname: ParleyMemberMissing
        exp_alerts:
          - exp_labels: {severity: ticket}
            exp_annotations: {summary: "A member is missing. Further failures that the cluster can take: 0."}
      - eval_time: 16m
        alertname: ParleyCertificateExpiring
        exp_alerts:
          - exp_labels: {severity: ticket, instance: a}
            exp_annotations: {summary: "The certificate of a expires soon, or has expired."}

  - name: the last backup, of which only one node knows, gets old
    interval: 4m
    input_series:
      - {series: 'parley_backup_last_success_timestamp_seconds{instance="a"}', values: "0x500"}
      - {series: 'parley_backup_last_success_timestamp_seconds{instance="b"}', values: "0x30 7200x470"}
    alert_rule_test:
      - {eval_time: 28h, alertname: ParleyBackupOld}
      - eval_time: 30h
        alertname: ParleyBackupOld
        exp_alerts:
          - exp_labels: {severity: ticket}
            exp_annotations: {summary: "No backup has been completed for more than a day."}

  - name: a node starts again and again
    interval: 15s
    input_series:
      - {series: 'parley_steps_total{instance="a"}', values: "1 900 2 900 3 900 4 900 5 900"}
      - {series: 'parley_steps_total{instance="b"}', values: "1 900 2 900 1000x10"}
    alert_rule_test:
      - eval_time: 2m
        alertname: ParleyNodeRestarts
        exp_alerts:
          - exp_labels: {severity: ticket, instance: a}
            exp_annotations: {summary: a has started 4 times in an hour.}

  - name: one node is down, the others are not
    interval: 15s
    input_series:
      - {series: 'up{job="parley", instance="a"}', values: "1x20"}
      - {series: 'up{job="parley", instance="b"}', values: "1 0x20"}
    alert_rule_test:
      - eval_time: 4m
        alertname: ParleyNodeDown
        exp_alerts:
          - exp_labels: {severity: ticket, job: parley, instance: b}
            exp_annotations:
              summary: b does not answer. If one more goes, nothing can be written.

  - name: a node does not catch up
    interval: 15s
    input_series:
      - {series: 'parley_raft_commit_index{instance="a"}', values: "50000x40"}
      - {series: 'parley_raft_commit_index{instance="b"}', values: "100x40"}
      - {series: 'parley_raft_applied_index{instance="a"}', values: "50000x40"}
      - {series: 'parley_raft_applied_index{instance="b"}', values: "100x40"}
    alert_rule_test:
      - eval_time: 6m
        alertname: ParleyNodeBehind
        exp_alerts:
          - exp_labels: {severity: ticket, instance: b}
            exp_annotations: {summary: b is 49900 entries behind and does not catch up.}

  - name: leaders change all the time; one change is nothing
    interval: 15s
    input_series:
      - {series: 'parley_raft_term{instance="a"}', values: "1+1x40"}
      - {series: 'parley_raft_term{instance="b"}', values: "1x20 2x20"}
    alert_rule_test:
      - eval_time: 9m
        alertname: ParleyLeaderChanges
        exp_alerts:
          - exp_labels: {severity: ticket, instance: a}
            exp_annotations: {summary: a saw 36 elections in ten minutes.}

  - name: a disk is slow
    interval: 15s
    input_series:
      - {series: 'parley_log_sync_seconds_bucket{instance="a", le="0.25"}', values: "0x60"}
      - {series: 'parley_log_sync_seconds_bucket{instance="a", le="1"}', values: "0+100x60"}
      - {series: 'parley_log_sync_seconds_bucket{instance="a", le="+Inf"}', values: "0+100x60"}
      - {series: 'parley_log_sync_seconds_bucket{instance="b", le="0.25"}', values: "0+100x60"}
      - {series: 'parley_log_sync_seconds_bucket{instance="b", le="+Inf"}', values: "0+100x60"}
    alert_rule_test:
      - eval_time: 12m
        alertname: ParleyDiskSlow
        exp_alerts:
          - exp_labels: {severity: ticket, instance: a}
            exp_annotations: {summary: The disk of a takes 992.5ms for a write.}

  - name: a disk has too little room for the log and a snapshot
    interval: 15s
    input_series:
      - {series: 'parley_state_bytes{instance="a"}', values: "104857600x60"}
      - {series: 'parley_disk_free_bytes{instance="a"}', values: "314572800x60"}
      - {series: 'parley_state_bytes{instance="b"}', values: "104857600x60"}
      - {series: 'parley_disk_free_bytes{instance="b"}', values: "419430400x60"}
    alert_rule_test:
      - eval_time: 2m
        alertname: ParleyDiskNearlyFull
        exp_alerts:
          - exp_labels: {severity: ticket, instance: a}
            exp_annotations: {summary: a has 300MiB of disk left. Writes are refused before it is full.}

  - name: the state is large, clients are refused, Redis is behind
    interval: 15s
    input_series:
      - {series: 'parley_state_bytes{instance="a"}', values: "230686720x60"}
      - {series: 'parley_state_bytes{instance="b"}', values: "1000000x60"}
      - {series: 'parley_state_limit_bytes{instance="a"}', values: "268435456x60"}
      - {series: 'parley_state_limit_bytes{instance="b"}', values: "268435456x60"}
      - {series: 'parley_connections_refused_total{instance="a"}', values: "0x40 20x20"}
      - {series: 'parley_redis_copy_age_seconds{instance="a"}', values: "600x60"}
    alert_rule_test:
      - eval_time: 11m
        alertname: ParleyStateLarge
        exp_alerts:
          - exp_labels: {severity: ticket, instance: a}
            exp_annotations:
              summary: "The state takes 220MiB. At STATE_LIMIT, writes are refused."
      - {eval_time: 9m, alertname: ParleyClientsRefused}
      - eval_time: 11m
        alertname: ParleyClientsRefused
        exp_alerts:
          - exp_labels: {severity: ticket, instance: a}
            exp_annotations: {summary: "a refuses clients: it has no file descriptors left."}
      - eval_time: 5m
        alertname: ParleyRedisBehind
        exp_alerts:
          - exp_labels: {severity: ticket, instance: a}
            exp_annotations: {summary: The copy of the queues in Redis is 10m 0s old.}

  - name: one caller nearly fills the state, and then deletes its data
    interval: 1m
    input_series:
      - {series: 'parley_pool_nearly_exhausted{instance="a", pool="state", caller="web/ann"}', values: "1x4 stale"}
      - {series: 'parley_pool_nearly_exhausted{instance="b", pool="state", caller="web/ann"}', values: "1x4 stale"}
      - {series: 'parley_pool_nearly_exhausted{instance="a", pool="rooms"}', values: "0x9"}
    alert_rule_test:
      - eval_time: 3m
        alertname: ParleyPoolNearlyExhausted
        exp_alerts:
          - exp_labels: {severity: ticket, pool: state, caller: web/ann}
            exp_annotations: {summary: The pool state is nearly exhausted. web/ann holds the most.}
      - {eval_time: 7m, alertname: ParleyPoolNearlyExhausted}

  - name: one node repairs a block at once, and another has two that are later given up
    interval: 1m
    input_series:
      - {series: 'parley_block_repairs_total{instance="a"}', values: "0 1x70"}
      - {series: 'parley_damaged_blocks{instance="b"}', values: "2x5 0x65"}
      - {series: 'parley_unrecoverable_blocks{instance="b"}', values: "2x5 0x65"}
    alert_rule_test:
      - eval_time: 4m
        alertname: ParleyDamagedBlocks
        exp_alerts:
          - exp_labels: {severity: ticket, instance: a}
            exp_annotations: {summary: a has found damaged history or jobs on its disk.}
          - exp_labels: {severity: ticket, instance: b}
            exp_annotations: {summary: b has found damaged history or jobs on its disk.}
      - eval_time: 4m
        alertname: ParleyUnrecoverableBlocks
        exp_alerts:
          - exp_labels: {severity: page}
            exp_annotations: {summary: No member has a good copy of 2 blocks of history or jobs.}
      - {eval_time: 8m, alertname: ParleyUnrecoverableBlocks}
      - {eval_time: 65m, alertname: ParleyDamagedBlocks}

  - name: one node repairs an image at once, and another has two that are later given up
    interval: 1m
    input_series:
      - {series: 'parley_image_repairs_total{instance="a"}', values: "0 1x70"}
      - {series: 'parley_damaged_images{instance="b"}', values: "2x5 0x65"}
      - {series: 'parley_unrecoverable_images{instance="b"}', values: "2x5 0x65"}
    alert_rule_test:
      - eval_time: 4m
        alertname: ParleyDamagedImages
        exp_alerts:
          - exp_labels: {severity: ticket, instance: a}
            exp_annotations: {summary: a has found damaged or missing images on its disk.}
          - exp_labels: {severity: ticket, instance: b}
            exp_annotations: {summary: b has found damaged or missing images on its disk.}
      - eval_time: 4m
        alertname: ParleyUnrecoverableImages
        exp_alerts:
          - exp_labels: {severity: page}
            exp_annotations: {summary: No member has a good copy of 2 images.}
      - {eval_time: 8m, alertname: ParleyUnrecoverableImages}
      - {eval_time: 65m, alertname: ParleyDamagedImages}

  - name: dead letters in a queue that is shown, later in one that is not, then none
    interval: 1m
    input_series:
      - {series: 'parley_queue_dead_letters{instance="a", queue="jobs"}', values: "3x4 0x10"}
      - {series: 'parley_queue_dead_letters{instance="b", queue="jobs"}', values: "3x4 0x10"}
      - {series: 'parley_dead_letters{instance="a"}', values: "3x4 2x4 0x5"}
    alert_rule_test:
      - eval_time: 3m
        alertname: ParleyDeadLetters
        exp_alerts:
          - exp_labels: {severity: ticket, queue: jobs}
            exp_annotations: {summary: Workers gave up on 3 messages of jobs.}
      - eval_time: 8m
        alertname: ParleyDeadLetters
        exp_alerts:
          - exp_labels: {severity: ticket}
            exp_annotations: {summary: Workers gave up on 2 messages of some queues.}
      - {eval_time: 12m, alertname: ParleyDeadLetters}
