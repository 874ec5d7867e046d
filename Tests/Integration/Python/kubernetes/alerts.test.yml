# Healthy releases must not hide an outage of this one. steps.py writes the installed rules to rules.json.
rule_files: [rules.json]
tests:
  - interval: 1m
    input_series:
      - {series: 'up{job="parley",namespace="default",service="parley"}', values: 1+0x9}
      - {series: 'parley_ready{namespace="default",service="parley"}', values: 1+0x4 0+0x4}
      - {series: 'parley_ready{namespace="default",service="other"}', values: 1+0x9}
      - {series: 'parley_ready{namespace="other",service="parley"}', values: 1+0x9}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="ParleyUnavailable"}', eval_time: 4m, exp_samples: []}
      - expr: count by (namespace, service) (ALERTS{alertname="ParleyUnavailable"})
        eval_time: 8m
        exp_samples: [{labels: '{namespace="default",service="parley"}', value: 1}]
