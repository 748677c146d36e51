# Alert rules for Prometheus. "page" should wake someone; "ticket" can wait for the morning.
# The lists of kinds are generated: the page Problems has the rule of each kind.
# They expect the scrape job to be named "syntropy".
groups:
- name: syntropy
  rules:
  - alert: SyntropyNotServing
    expr: syntropy_serving == 0 or redis_cluster_slots_fail{job="syntropy"} > 0
    for: 1m  # longer than a failover
    labels: {severity: page}
    annotations: {summary: "{{ $labels.instance }} reports keys that are not served. Run syntropy status."}
  - alert: SyntropyRequestsRefused
    expr: syntropy_problem{kind=~"shard-down|no-primary|no-quorum|too-few-replicas|slots-unassigned|disk-failed|sync-failed|disk-hung|disk-full|replica-disks-full|store-full|clients-at-limit"}
    for: 1m
    labels: {severity: page}
    annotations: {summary: "{{ $labels.instance }} refuses requests: {{ $labels.kind }}."}
  - alert: SyntropyWritesLost
    expr: max by (job, kind) (syntropy_problem{kind=~"writes-rolled-back"})
    labels: {severity: page}
    annotations: {summary: "Acknowledged writes are set aside. Run syntropy set-aside."}
  - alert: SyntropyLastCopy
    expr: max by (job, node) (syntropy_problem{kind=~"last-copy"})
    for: 10m  # longer than a restart
    labels: {severity: page}
    annotations: {summary: "One copy of the data is left. Start {{ $labels.node }}."}
  - alert: SyntropyAllNodesDown
    expr: max by (job) (up{job="syntropy"}) == 0
    for: 1m
    labels: {severity: page}
    annotations: {summary: "No node answers."}
  - alert: SyntropyNodeDown
    expr: up{job="syntropy"} == 0
    for: 5m
    labels: {severity: ticket}
    annotations: {summary: "{{ $labels.instance }} does not answer."}
  - alert: SyntropyNeedsAttention
    expr: syntropy_problem{kind=~"cut-off|loading|incomplete-copy|not-counted|not-formed|disk-unfit|snapshot-failed|node-down|no-margin|not-following|proof-old|set-aside|settings-differ|eviction-refused|bus-unguarded|certificate-expiry|backup-lost|backup-not-shared|backup-failing|backup-old|disk-low|log-damaged|write-stall|clients-near-limit|clock-drift|seed-unreachable|seed-mismatch|foreign-data|two-groups|removed|shard-in-one-zone|zone-holds-majority|majority-on-host|primaries-on-host|machine-silent|too-few-copies|no-room|step-fails|site-keys-returned", level!="notice"}
    for: 10m
    labels: {severity: ticket}
    annotations: {summary: "{{ $labels.instance }} reports {{ $labels.kind }}. Run syntropy status."}
  - alert: SyntropyBackupsLost
    expr: max by (job) (increase(syntropy_backup_losses_total[1h])) > 0
    labels: {severity: ticket}
    annotations: {summary: "Files of the backups were lost. Run syntropy backup list."}
  - alert: SyntropySiteApart
    expr: max by (job, kind) (syntropy_problem{kind=~"site-down|site-lagging|site-clock|site-retired"})
    for: 5m
    labels: {severity: ticket}
    annotations: {summary: "Sites drift apart: {{ $labels.kind }}. Run syntropy site status."}
  - alert: SyntropySiteHoldsPurge
    expr: max by (job) (syntropy_problem{kind=~"site-holds-purge"})
    for: 6h
    labels: {severity: ticket}
    annotations: {summary: "Deleted keys wait for a site. Bring it back, or retire it."}
  - alert: SyntropyDiskFillsUp
    expr: predict_linear(syntropy_storage_free_bytes[6h], 86400) < 0
    for: 1h
    labels: {severity: ticket}
    annotations: {summary: "At this rate the disk of {{ $labels.instance }} is full within a day."}
  - alert: SyntropyRowsRepaired
    expr: increase(syntropy_rows_repaired_total[1h]) > 0
    labels: {severity: ticket}
    annotations: {summary: "{{ $labels.instance }} repaired rows. Check the disks of its shard."}
  - alert: SyntropySnapshotOld
    expr: time() - redis_rdb_last_save_timestamp_seconds > 26 * 3600 and syntropy_snapshots > 0
    labels: {severity: ticket}
    annotations: {summary: "{{ $labels.instance }} has missed its daily snapshot."}
  - alert: SyntropyClockWrong
    expr: increase(syntropy_clock_refused_stamps_total[10m]) > 0
    labels: {severity: ticket}
    annotations: {summary: "{{ $labels.instance }} sees a clock that is far ahead. Check NTP."}
