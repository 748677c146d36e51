# For 'promtool test rules'. tests/e2e/dashboard_browser_test.py runs it.
rule_files: [../../../../docs/monitoring/alerts.yml]
evaluation_interval: 10s
tests:
- name: a failover wakes nobody, a lasting outage does
  interval: 10s
  input_series: [{series: 'syntropy_serving{instance="a"}', values: '1 0 0 1 1 1 0x10'}]
  alert_rule_test:
  - {eval_time: 80s, alertname: SyntropyNotServing}
  - eval_time: 150s
    alertname: SyntropyNotServing
    exp_alerts:
    - exp_labels: {severity: page, instance: a}
      exp_annotations: {summary: a reports keys that are not served. Run syntropy status.}
- name: a problem that all nodes report gives one alert
  interval: 1m
  input_series:
  - {series: 'syntropy_problem{kind="last-copy", node="c", instance="a"}', values: 1x20}
  - {series: 'syntropy_problem{kind="last-copy", node="c", instance="b"}', values: 1x20}
  alert_rule_test:
  - {eval_time: 9m, alertname: SyntropyLastCopy}
  - eval_time: 11m
    alertname: SyntropyLastCopy
    exp_alerts:
    - exp_labels: {severity: page, node: c}
      exp_annotations: {summary: One copy of the data is left. Start c.}
- name: one repaired row is reported
  interval: 1m
  input_series: [{series: 'syntropy_rows_repaired_total{instance="a"}', values: '0 0 0 1 1 1'}]
  alert_rule_test:
  - {eval_time: 2m, alertname: SyntropyRowsRepaired}
  - eval_time: 5m
    alertname: SyntropyRowsRepaired
    exp_alerts:
    - exp_labels: {severity: ticket, instance: a}
      exp_annotations: {summary: a repaired rows. Check the disks of its shard.}
- name: a certificate that expires gives a ticket, and a notice gives none
  interval: 1m
  input_series:
  - {series: 'syntropy_problem{kind="certificate-expiry", level="warning", instance="a"}', values: 1x20}
  - {series: 'syntropy_problem{kind="set-aside", level="notice", instance="a"}', values: 1x20}
  alert_rule_test:
  - eval_time: 11m
    alertname: SyntropyNeedsAttention
    exp_alerts:
    - exp_labels: {severity: ticket, instance: a, kind: certificate-expiry, level: warning}
      exp_annotations: {summary: a reports certificate-expiry. Run syntropy status.}
