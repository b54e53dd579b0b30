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
              description: "Next step: start a worker. If workers hang, end them, or give the queue a timeout that is longer than any job, as with `coordctl queue set --timeout 1h -- 'idle'`."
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
  # Three clusters, told apart by their job or by a label. Two of them are down.
  - interval: 1m
    input_series:
      - {series: 'up{job="coordfs",cluster="a",instance="a1"}', values: '1x9'}
      - {series: 'up{job="coordfs",cluster="a",instance="a2",zone="east"}', values: '0x9'}
      - {series: 'up{job="coordfs",cluster="b",instance="b1"}', values: '0x9'}
      - {series: 'up{job="coordfs-c",instance="c1"}', values: '0x9'}
    promql_expr_test:
      - expr: count by (job, cluster) (ALERTS{alertname="CoordfsAllNodesDown",alertstate="firing"})
        eval_time: 5m
        exp_samples:
          - {labels: '{job="coordfs",cluster="b"}', value: 1}
          - {labels: '{job="coordfs-c"}', value: 1}
      - expr: count(ALERTS{alertname="CoordfsNodeDown",alertstate="firing"})
        eval_time: 5m
        exp_samples: [{labels: '{}', value: 3}]
  # The targets have a label "node". Each problem raises one alert, which names what has the problem. n2 tells no host names.
  - interval: 1m
    input_series:
      - {series: 'coordfs_problem{instance="n1",node="k1",problem="member_dead",exported_node="3"}', values: '1x9'}
      - {series: 'coordfs_problem{instance="n2",node="k2",problem="member_dead",exported_node="3"}', values: '1x9'}
      - {series: 'coordfs_node_info{instance="n1",node="k1",exported_node="2",node_host="n2"}', values: '1x9'}
      - {series: 'coordfs_node_info{instance="n1",node="k1",exported_node="3",node_host="n3"}', values: '1x9'}
      - {series: 'coordfs_problem{instance="n1",node="k1",problem="dead_letters",queue="it''s"}', values: '1x9'}
      - {series: 'coordfs_problem{instance="n2",node="k2",problem="dead_letters",queue="it''s"}', values: '1x9'}
      - {series: 'coordfs_problem{instance="n1",node="k1",problem="cron_job",key="once-per-cron.shop/dump"}', values: '1x9'}
    alert_rule_test:
      - eval_time: 5m
        alertname: CoordfsMemberDead
        exp_alerts:
          - exp_labels: {severity: critical, problem: member_dead, node: "3", node_host: n3}
            exp_annotations:
              summary: "n3, node 3: it is down or cut off, and has no session"
              description: "Next step: start coordd there, or replace or remove the node."
      - eval_time: 5m
        alertname: CoordfsDeadLetters
        exp_alerts:
          - exp_labels: {severity: warning, problem: dead_letters, queue: "it's"}
            exp_annotations:
              summary: "queue it's: messages have failed too often"
              description: "Next step: see why with `coordctl queue dead -- 'it'\\''s'`, then requeue or remove them."
      - eval_time: 5m
        alertname: CoordfsCronJob
        exp_alerts:
          - exp_labels: {severity: warning, problem: cron_job, key: once-per-cron.shop/dump}
            exp_annotations:
              summary: "key once-per-cron.shop/dump: the job has failed, or has missed its time"
              description: "Next step: see its runs with `coordctl cron log -- 'shop/dump'`, and start it with `coordctl cron run -- 'shop/dump'`
                once a machine runs its crontab. If its machines are gone for good, use `coordctl cron forget -- 'shop/dump'`."
