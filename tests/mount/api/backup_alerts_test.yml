# As alerts_test.yml. These alerts take over a day, so the rules are evaluated less often.
rule_files: [alerts.yml]
evaluation_interval: 10m
tests:
  # Cluster a has its last backup after an hour, and one of its nodes is behind. Cluster b has none, and c a second one.
  - interval: 5m
    input_series:
      - {series: 'coordfs_backup_last_success_timestamp_seconds{job="a",instance="n1"}', values: '0x11 3600x400'}
      - {series: 'coordfs_backup_last_success_timestamp_seconds{job="a",instance="n2"}', values: '0x411'}
      - {series: 'coordfs_backup_last_success_timestamp_seconds{job="b",instance="n1"}', values: '0x411'}
      - {series: 'coordfs_backup_last_success_timestamp_seconds{job="c",instance="n1"}', values: '0x11 3600x287 90000x112'}
    promql_expr_test:
      - expr: ALERTS{alertname=~".*Backup.*",alertstate="firing"}
        eval_time: 25h
        exp_samples: []
      - expr: count by (alertname, job) (ALERTS{alertname=~".*Backup.*",alertstate="firing"})
        eval_time: 28h
        exp_samples:
          - {labels: '{alertname="CoordfsBackupOld",job="a"}', value: 1}
          - {labels: '{alertname="CoordfsNoBackup",job="b"}', value: 1}
