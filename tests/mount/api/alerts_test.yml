# Problems as two nodes report them, and which alerts they raise. For `promtool test rules`, beside a copy of alerts.yml.
rule_files: [alerts.yml]
evaluation_interval: 1m
tests:
  - interval: 1m
    input_series:
      - {series: 'up{job="coordfs",instance="n1"}', values: '1x20'}
      - {series: 'up{job="coordfs",instance="n3"}', values: '1 0x20'}
      - {series: 'coordfs_problem{job="coordfs",instance="n2",problem="no_majority"}', values: '1x20'}
      - {series: 'coordfs_problem{job="coordfs",instance="n1",problem="disk_full",node="2"}', values: '1x20'}
      - {series: 'coordfs_problem{job="coordfs",instance="n2",problem="disk_full",node="2"}', values: '1x20'}
      - {series: 'coordfs_problem{job="coordfs",instance="n1",problem="queue_stuck",queue="idle"}', values: '1x20'}
      - {series: 'coordfs_problem{job="coordfs",instance="n1",problem="queue_stuck",queue="mended"}', values: '1x2 stale'}
      - {series: 'coordfs_problem{job="coordfs",instance="n1",problem="periodic_job",key="once-per-day/dump"}', values: '_ 1x20'}
      - {series: 'coordfs_problem{job="coordfs",instance="n2",problem="periodic_job",key="once-per-day/dump"}', values: '_ 1x20'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 0m
        exp_samples:
          - {labels: '{alertname="CoordfsDiskLow"}', value: 1}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="CoordfsDiskLow"}', value: 1}
          - {labels: '{alertname="CoordfsNoLeader"}', value: 1}
          - {labels: '{alertname="CoordfsNodeDown"}', value: 1}
          - {labels: '{alertname="CoordfsPeriodicJob"}', value: 1}
          - {labels: '{alertname="CoordfsQueueStuck"}', value: 1}
    alert_rule_test:
      - eval_time: 15m
        alertname: CoordfsQueueStuck
        exp_alerts:
          - exp_labels: {severity: critical, job: coordfs, problem: queue_stuck, queue: idle}
            exp_annotations:
              summary: "queue idle: nobody finishes its messages"
              description: "Next step: start a worker. If workers hang, end them, or give the queue a timeout."
  # Pods of Kubernetes, whose series have more labels. All three report one problem, and then vanish.
  - interval: 1m
    input_series:
      - {series: 'up{job="coordfs",instance="c-1",pod="c-1"}', values: '1x9 stale'}
      - {series: 'up{job="coordfs",instance="c-2",pod="c-2"}', values: '1x9 stale'}
      - {series: 'up{job="coordfs",instance="c-3",pod="c-3"}', values: '1x9 stale'}
      - {series: 'coordfs_problem{job="coordfs",instance="c-1",pod="c-1",problem="dead_letters",queue="jobs"}', values: '1x9 stale'}
      - {series: 'coordfs_problem{job="coordfs",instance="c-2",pod="c-2",problem="dead_letters",queue="jobs"}', values: '1x9 stale'}
      - {series: 'coordfs_problem{job="coordfs",instance="c-3",pod="c-3",problem="dead_letters",queue="jobs"}', values: '1x9 stale'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples:
          - {labels: '{alertname="CoordfsDeadLetters"}', value: 1}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="CoordfsAllNodesDown"}', value: 1}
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
