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

  - name: a full image disk raises a ticket, pages once uploads fail, and then clears
    interval: 1m
    input_series:
      - {series: 'parley_finding{instance="a", name="image_disk_full", severity="warning", subject="node1"}', values: "1x11 stale"}
      - {series: 'parley_finding{instance="a", name="image_disk_full", severity="critical", subject="node1"}', values: "_x12 1x2 stale"}
    alert_rule_test:
      - eval_time: 11m
        alertname: ParleyWarning
        exp_alerts:
          - exp_labels: {severity: ticket, name: image_disk_full, subject: node1}
            exp_annotations: {summary: "A node has found image_disk_full node1. Run parley doctor."}
      - eval_time: 14m
        alertname: ParleyCritical
        exp_alerts:
          - exp_labels: {severity: page, name: image_disk_full, subject: node1}
            exp_annotations: {summary: "Users are affected: image_disk_full node1. Run parley doctor."}
      - {eval_time: 16m, alertname: ParleyCritical}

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
      - eval_time: 4m
        alertname: ParleyUnavailable
        exp_alerts:
          - exp_labels: {severity: page}
            exp_annotations: {summary: "Most nodes do not serve, so nothing can be written."}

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

  - name: the copy in Redis is behind
    interval: 15s
    input_series:
      - {series: 'parley_redis_copy_age_seconds{instance="a"}', values: "600x60"}
    alert_rule_test:
      - eval_time: 5m
        alertname: ParleyRedisBehind
        exp_alerts:
          - exp_labels: {severity: ticket, instance: a}
            exp_annotations: {summary: The copy of the queues in Redis is 10m 0s old.}

  - name: one node repairs a block at once, another an image, and the third nothing
    interval: 1m
    input_series:
      - {series: 'parley_block_repairs_total{instance="a"}', values: "0 1x70"}
      - {series: 'parley_image_repairs_total{instance="a"}', values: "0x71"}
      - {series: 'parley_block_repairs_total{instance="b"}', values: "0x71"}
      - {series: 'parley_image_repairs_total{instance="b"}', values: "0 1x70"}
      - {series: 'parley_block_repairs_total{instance="c"}', values: "0x71"}
    alert_rule_test:
      - eval_time: 4m
        alertname: ParleyDamageRepaired
        exp_alerts:
          - exp_labels: {severity: ticket, instance: a}
            exp_annotations: {summary: "a has repaired damaged history, jobs or images. Check its disk."}
          - exp_labels: {severity: ticket, instance: b}
            exp_annotations: {summary: "b has repaired damaged history, jobs or images. Check its disk."}
      - {eval_time: 65m, alertname: ParleyDamageRepaired}
