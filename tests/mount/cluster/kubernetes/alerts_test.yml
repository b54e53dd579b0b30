# For `promtool test rules`, beside the rules of the release coordfs in the namespace "own". Its last server goes, and those of others stay.
rule_files: [alerts.yml]
evaluation_interval: 1m
tests:
  - interval: 1m
    input_series:
      - {series: 'up{job="coordfs",namespace="own",instance="coordfs-2",pod="coordfs-2"}', values: '1x9 stale'}
      - {series: 'up{job="coordfs",namespace="own",instance="coordfs-b-1",pod="coordfs-b-1"}', values: '1x20'}
      - {series: 'up{job="coordfs",namespace="other",instance="coordfs-1",pod="coordfs-1"}', values: '1x20'}
      - {series: 'coordfs_problem{job="coordfs",namespace="own",instance="coordfs-2",problem="dead_letters",queue="ours"}', values: '1x9 stale'}
      - {series: 'coordfs_problem{job="coordfs",namespace="own",instance="coordfs-b-1",problem="dead_letters",queue="theirs"}', values: '1x20'}
      - {series: 'coordfs_backup_last_success_timestamp_seconds{job="coordfs",namespace="own",instance="coordfs-2"}', values: '0x9 stale'}
      - {series: 'coordfs_backup_last_success_timestamp_seconds{job="coordfs",namespace="own",instance="coordfs-b-1"}', values: '1x20'}
    promql_expr_test:
      - expr: count by (alertname, queue) (ALERTS)
        eval_time: 5m
        exp_samples:
          - {labels: '{alertname="CoordfsDeadLetters",queue="ours"}', value: 1}
          - {labels: '{alertname="CoordfsNoBackup"}', value: 1}
      - expr: count(ALERTS{alertname="CoordfsAllNodesDown"})
        eval_time: 5m
        exp_samples: []
      - expr: count(ALERTS{alertname="CoordfsAllNodesDown",alertstate="firing"})
        eval_time: 15m
        exp_samples: [{labels: '{}', value: 1}]
