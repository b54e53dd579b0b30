# Alert rules for Prometheus. Scrape GET /metrics of all nodes in a job named "coordfs": see
# docs/operations/monitoring.md. `coordctl status` on the instance of an alert says more. The limits of queues and locks
# depend on what you use them for: change these two. The last rule is switched off.
groups:
  - name: coordfs
    rules:
      - alert: CoordfsNodeDown
        expr: up{job="coordfs"} == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not answer: start coordd there"
      - alert: CoordfsNoLeader
        expr: coordfs_raft_leader == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} sees no majority of the cluster"
      - alert: CoordfsNoSession
        expr: coordfs_session_lease_seconds == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has no session: it can hold no locks, and its programs wait"
      - alert: CoordfsMemberDead
        expr: min by (job, node) (coordfs_member_live) == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "node {{ $labels.node }} is dead: start it, replace it or remove it"
      - alert: CoordfsMemberUnreachable
        expr: coordfs_member_reachable == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not reach node {{ $labels.node }}: coordctl status there says why"
      - alert: CoordfsDiskLow
        expr: coordfs_disk_low == 1
        labels: {severity: critical}
        annotations:
          summary: "the disk of {{ $labels.instance }} is full, and the node uses its reserve: make room"
      - alert: CoordfsDiskFilling
        expr: coordfs_disk_free_bytes < 256 * 1024 * 1024
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "the disk of {{ $labels.instance }} has {{ $value | humanize1024 }}B left"
      - alert: CoordfsStoreFault
        expr: coordfs_store_fault == 1
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot use Redis: coordctl status there says why"
      - alert: CoordfsNodeBehind
        expr: coordfs_raft_commit_index - coordfs_raft_applied_index > 10000
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not keep up with the log"
      - alert: CoordfsDeadLetters
        expr: max by (job, queue) (coordfs_queue_depth{queue=~".+@dead"}) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} messages have failed too often: coordctl queue dead shows why"
      - alert: CoordfsQueueStuck
        expr: >-
          max by (job, queue) (coordfs_queue_oldest_seconds{queue!~".+@dead"}) > 3600
          and max by (job, queue) (increase(coordfs_queue_completed_total[15m])) == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "nobody finishes the messages of queue {{ $labels.queue }}"
      # Not for locks on which a standby waits: it does so for as long as the leader lives.
      # - alert: CoordfsLockWait
      #   expr: coordfs_lock_longest_wait_seconds > 3600
      #   labels: {severity: warning}
      #   annotations:
      #     summary: "a program on {{ $labels.instance }} waits for a lock: coordctl lock list shows the holder"
