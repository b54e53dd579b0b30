# Figures of a day, and which alerts they raise. For `promtool test rules`, beside a copy of alerts.yml.
rule_files: [alerts.yml]
evaluation_interval: 1m
tests:
  - interval: 1m
    input_series:
      - {series: 'up{job="coordfs",instance="n1"}', values: '1x200'}
      - {series: 'up{job="coordfs",instance="n3"}', values: '1 0x200'}
      - {series: 'coordfs_raft_leader{job="coordfs",instance="n1"}', values: '1x200'}
      - {series: 'coordfs_raft_leader{job="coordfs",instance="n2"}', values: '1 0x200'}
      - {series: 'coordfs_session_lease_seconds{job="coordfs",instance="n1"}', values: '4x200'}
      - {series: 'coordfs_session_lease_seconds{job="coordfs",instance="n2"}', values: '4 0x200'}
      - {series: 'coordfs_member_live{job="coordfs",instance="n1",node="2"}', values: '1x200'}
      - {series: 'coordfs_member_live{job="coordfs",instance="n1",node="3"}', values: '1 0x200'}
      - {series: 'coordfs_member_live{job="coordfs",instance="n2",node="3"}', values: '1x200'}
      - {series: 'coordfs_member_reachable{job="coordfs",instance="n1",node="2"}', values: '1x200'}
      - {series: 'coordfs_member_reachable{job="coordfs",instance="n1",node="3"}', values: '1 0x200'}
      - {series: 'coordfs_disk_low{job="coordfs",instance="n1"}', values: '0x200'}
      - {series: 'coordfs_disk_low{job="coordfs",instance="n2"}', values: '0 1x200'}
      - {series: 'coordfs_disk_free_bytes{job="coordfs",instance="n1"}', values: '1e9x200'}
      - {series: 'coordfs_disk_free_bytes{job="coordfs",instance="n2"}', values: '1e8x200'}
      - {series: 'coordfs_store_fault{job="coordfs",instance="n1"}', values: '0x200'}
      - {series: 'coordfs_store_fault{job="coordfs",instance="n2"}', values: '0 1x200'}
      - {series: 'coordfs_raft_commit_index{job="coordfs",instance="n1"}', values: '50000x200'}
      - {series: 'coordfs_raft_applied_index{job="coordfs",instance="n1"}', values: '100x200'}
      - {series: 'coordfs_queue_depth{job="coordfs",instance="n1",queue="jobs@dead"}', values: '3x200'}
      - {series: 'coordfs_queue_depth{job="coordfs",instance="n1",queue="jobs"}', values: '3x200'}
      - {series: 'coordfs_queue_oldest_seconds{job="coordfs",instance="n1",queue="jobs@dead"}', values: '0+60x200'}
      - {series: 'coordfs_queue_completed_total{job="coordfs",instance="n1",queue="jobs@dead"}', values: '0x200'}
      - {series: 'coordfs_queue_oldest_seconds{job="coordfs",instance="n1",queue="idle"}', values: '0+60x200'}
      - {series: 'coordfs_queue_completed_total{job="coordfs",instance="n1",queue="idle"}', values: '7x200'}
      - {series: 'coordfs_queue_oldest_seconds{job="coordfs",instance="n1",queue="busy"}', values: '0+60x200'}
      - {series: 'coordfs_queue_completed_total{job="coordfs",instance="n1",queue="busy"}', values: '0+5x200'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 0m
        exp_samples:
          - {labels: '{alertname="CoordfsDeadLetters"}', value: 1}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 3h
        exp_samples:
          - {labels: '{alertname="CoordfsDeadLetters"}', value: 1}
          - {labels: '{alertname="CoordfsDiskFilling"}', value: 1}
          - {labels: '{alertname="CoordfsDiskLow"}', value: 1}
          - {labels: '{alertname="CoordfsMemberDead"}', value: 1}
          - {labels: '{alertname="CoordfsMemberUnreachable"}', value: 1}
          - {labels: '{alertname="CoordfsNoLeader"}', value: 1}
          - {labels: '{alertname="CoordfsNoSession"}', value: 1}
          - {labels: '{alertname="CoordfsNodeBehind"}', value: 1}
          - {labels: '{alertname="CoordfsNodeDown"}', value: 1}
          - {labels: '{alertname="CoordfsQueueStuck"}', value: 1}
          - {labels: '{alertname="CoordfsStoreFault"}', value: 1}
    alert_rule_test:
      - eval_time: 3h
        alertname: CoordfsQueueStuck
        exp_alerts:
          - exp_labels: {severity: warning, job: coordfs, queue: idle}
            exp_annotations: {summary: "nobody finishes the messages of queue idle"}
