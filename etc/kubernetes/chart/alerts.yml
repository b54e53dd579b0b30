# Alert rules for Prometheus, made from core/reports/problem_table.c. Scrape GET /metrics of all nodes in a job whose name
# begins with "coordfs": see docs/guide/monitor.md. `coordctl status` says more about each alert.
groups:
  - name: coordfs
    rules:
      - alert: CoordfsNodeDown
        expr: up{job=~"coordfs.*"} == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not answer: start coordd there"
      - alert: CoordfsAllNodesDown
        expr: max by (job, cluster, namespace, release) (up{job=~"coordfs.*"}) == 0 or absent(up{job=~"coordfs.*"})
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "no node answers, or Prometheus finds none: start the servers"
      - alert: CoordfsNodeRemoved
        expr: label_replace(coordfs_problem{problem="node_removed"} * ignoring (problem, node_host) group_left (node_host) coordfs_node_info, "node", "$1", "exported_node", "(.+)")
          or ignoring (node_host) label_replace(coordfs_problem{problem="node_removed"}, "node", "$1", "exported_node", "(.+)")
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }}: {{ with $labels.node_host }}{{ . }}, {{ end }}node {{ $labels.node }}: this node was removed from the cluster while it was away"
          description: "Next step: stop its coordd. To use the machine again, empty its --dir, and let it join as a new node."
      - alert: CoordfsNoLeader
        expr: coordfs_problem{problem="no_majority"}
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }}: no majority of the nodes answers: locks, messages and changes wait until one does"
          description: "Next step: start the voters that are down, or repair the network between them. If most are lost for good, restore a backup."
      - alert: CoordfsNoSession
        expr: coordfs_problem{problem="no_session"}
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }}: the asked node has no session, so it grants no locks or jobs"
          description: "Next step: wait a moment. If it stays, look for session.lost and peer.down in its log."
      - alert: CoordfsNoServer
        expr: coordfs_problem{problem="no_server"}
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }}: this client reaches no server"
          description: "Next step: check that a server runs at an address of --connect, and that `coordctl token list` there shows the token."
      - alert: CoordfsRequestsHang
        expr: max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="requests_hang"} * ignoring (problem, node_host) group_left (node_host) coordfs_node_info, "node", "$1", "exported_node", "(.+)"))
          or ignoring (node_host) max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="requests_hang"}, "node", "$1", "exported_node", "(.+)"))
        for: 0s
        labels: {severity: critical}
        annotations:
          summary: "{{ with $labels.node_host }}{{ . }}, {{ end }}node {{ $labels.node }}: requests hang"
          description: "Next step: check the network, the disk and the load of that machine, and of the one for which it waits. If they are well, report a bug with the file of `coordctl debug`."
      - alert: CoordfsMemberDead
        expr: max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="member_dead"} * ignoring (problem, node_host) group_left (node_host) coordfs_node_info, "node", "$1", "exported_node", "(.+)"))
          or ignoring (node_host) max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="member_dead"}, "node", "$1", "exported_node", "(.+)"))
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ with $labels.node_host }}{{ . }}, {{ end }}node {{ $labels.node }}: it is down or cut off, and has no session"
          description: "Next step: start coordd there, or replace or remove the node."
      - alert: CoordfsMemberUnreachable
        expr: label_replace(coordfs_problem{problem="member_unreachable"} * ignoring (problem, node_host) group_left (node_host) coordfs_node_info, "node", "$1", "exported_node", "(.+)")
          or ignoring (node_host) label_replace(coordfs_problem{problem="member_unreachable"}, "node", "$1", "exported_node", "(.+)")
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }}: {{ with $labels.node_host }}{{ . }}, {{ end }}node {{ $labels.node }}: is not reached"
          description: "Next step: run `coordctl status` on the node that does not reach it."
      - alert: CoordfsMemberForwarded
        expr: max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="member_forwarded"} * ignoring (problem, node_host) group_left (node_host) coordfs_node_info, "node", "$1", "exported_node", "(.+)"))
          or ignoring (node_host) max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="member_forwarded"}, "node", "$1", "exported_node", "(.+)"))
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.node_host }}{{ . }}, {{ end }}node {{ $labels.node }}: is reached only through a third node"
          description: "Next step: open its port to all other nodes, or repair the network between them."
      - alert: CoordfsMemberUndialable
        expr: max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="member_undialable"} * ignoring (problem, node_host) group_left (node_host) coordfs_node_info, "node", "$1", "exported_node", "(.+)"))
          or ignoring (node_host) max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="member_undialable"}, "node", "$1", "exported_node", "(.+)"))
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.node_host }}{{ . }}, {{ end }}node {{ $labels.node }}: cannot be dialled at its address"
          description: "Next step: check its name in DNS, its firewall and its --listen. If the name has a new IP address, stop and start coordd there. If it has a new address, run `coordctl members move NODE HOST:PORT`, and stop and start coordd there. If it has none that all can reach, run `coordctl leave` there."
      - alert: CoordfsSingleServer
        expr: max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="single_server"} * ignoring (problem, node_host) group_left (node_host) coordfs_node_info, "node", "$1", "exported_node", "(.+)"))
          or ignoring (node_host) max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="single_server"}, "node", "$1", "exported_node", "(.+)"))
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.node_host }}{{ . }}, {{ end }}node {{ $labels.node }}: the client reaches only one server, and would lose the tree with it"
          description: "Next step: let that client resolve the names of all servers, and open their ports to it."
      - alert: CoordfsNodeBehind
        expr: max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="catching_up"} * ignoring (problem, node_host) group_left (node_host) coordfs_node_info, "node", "$1", "exported_node", "(.+)"))
          or ignoring (node_host) max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="catching_up"}, "node", "$1", "exported_node", "(.+)"))
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.node_host }}{{ . }}, {{ end }}node {{ $labels.node }}: is catching up"
          description: "Next step: wait. If it stays behind, check its disk and its link to the leader."
      - alert: CoordfsNotStoring
        expr: max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="not_storing"} * ignoring (problem, node_host) group_left (node_host) coordfs_node_info, "node", "$1", "exported_node", "(.+)"))
          or ignoring (node_host) max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="not_storing"}, "node", "$1", "exported_node", "(.+)"))
        for: 0s
        labels: {severity: critical}
        annotations:
          summary: "{{ with $labels.node_host }}{{ . }}, {{ end }}node {{ $labels.node }}: runs, but stores no entries of the log"
          description: "Next step: check its disk, its log, and its link to the leader, also with large packets. Stop no other server meanwhile."
      - alert: CoordfsClockWrong
        expr: max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="clock"} * ignoring (problem, node_host) group_left (node_host) coordfs_node_info, "node", "$1", "exported_node", "(.+)"))
          or ignoring (node_host) max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="clock"}, "node", "$1", "exported_node", "(.+)"))
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.node_host }}{{ . }}, {{ end }}node {{ $labels.node }}: the clock is off the cluster's time"
          description: "Next step: run NTP on that machine."
      - alert: CoordfsDiskHangs
        expr: max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="disk_hangs"} * ignoring (problem, node_host) group_left (node_host) coordfs_node_info, "node", "$1", "exported_node", "(.+)"))
          or ignoring (node_host) max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="disk_hangs"}, "node", "$1", "exported_node", "(.+)"))
        for: 0s
        labels: {severity: critical}
        annotations:
          summary: "{{ with $labels.node_host }}{{ . }}, {{ end }}node {{ $labels.node }}: the disk with the data hangs: writes do not end"
          description: "Next step: look for errors of that disk in `dmesg`, and for a frozen file system. If that takes long, stop coordd there: others wait for its queues and values. Repair the disk or replace the node, and stop no other server meanwhile."
      - alert: CoordfsDiskLow
        expr: max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="disk_full"} * ignoring (problem, node_host) group_left (node_host) coordfs_node_info, "node", "$1", "exported_node", "(.+)"))
          or ignoring (node_host) max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="disk_full"}, "node", "$1", "exported_node", "(.+)"))
        for: 0s
        labels: {severity: critical}
        annotations:
          summary: "{{ with $labels.node_host }}{{ . }}, {{ end }}node {{ $labels.node }}: the disk with the data is full: changes may be refused"
          description: "Next step: make room on that disk, but delete nothing below --dir."
      - alert: CoordfsDiskFilling
        expr: max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="disk_filling"} * ignoring (problem, node_host) group_left (node_host) coordfs_node_info, "node", "$1", "exported_node", "(.+)"))
          or ignoring (node_host) max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="disk_filling"}, "node", "$1", "exported_node", "(.+)"))
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.node_host }}{{ . }}, {{ end }}node {{ $labels.node }}: the disk with the data is almost full"
          description: "Next step: make room on that disk, but delete nothing below --dir."
      - alert: CoordfsSnapshotFailed
        expr: max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="snapshot_failed"} * ignoring (problem, node_host) group_left (node_host) coordfs_node_info, "node", "$1", "exported_node", "(.+)"))
          or ignoring (node_host) max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="snapshot_failed"}, "node", "$1", "exported_node", "(.+)"))
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ with $labels.node_host }}{{ . }}, {{ end }}node {{ $labels.node }}: a snapshot does not fit on the disk"
          description: "Next step: make room on that disk: coordd tries again by itself."
      - alert: CoordfsWriteFailed
        expr: max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="write_failed"} * ignoring (problem, node_host) group_left (node_host) coordfs_node_info, "node", "$1", "exported_node", "(.+)"))
          or ignoring (node_host) max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="write_failed"}, "node", "$1", "exported_node", "(.+)"))
        for: 0s
        labels: {severity: critical}
        annotations:
          summary: "{{ with $labels.node_host }}{{ . }}, {{ end }}node {{ $labels.node }}: coordd cannot write below --dir"
          description: "Next step: check that disk for room, free inodes, permissions and errors: coordd tries again by itself."
      - alert: CoordfsDirRemoved
        expr: max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="dir_removed"} * ignoring (problem, node_host) group_left (node_host) coordfs_node_info, "node", "$1", "exported_node", "(.+)"))
          or ignoring (node_host) max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="dir_removed"}, "node", "$1", "exported_node", "(.+)"))
        for: 0s
        labels: {severity: critical}
        annotations:
          summary: "{{ with $labels.node_host }}{{ . }}, {{ end }}node {{ $labels.node }}: the data directory is gone or incomplete: coordd would not find its data at the next start"
          description: "Next step: move back what was moved within one file system. Otherwise run `coordctl backup FILE` before coordd stops, on another server if there is one, and replace this node, or restore if no other has the data. If no backup succeeds, copy values and jobs from the mount. A client needs only a stop and a start."
      - alert: CoordfsWritesLost
        expr: max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="writes_lost"} * ignoring (problem, node_host) group_left (node_host) coordfs_node_info, "node", "$1", "exported_node", "(.+)"))
          or ignoring (node_host) max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="writes_lost"}, "node", "$1", "exported_node", "(.+)"))
        for: 0s
        labels: {severity: critical}
        annotations:
          summary: "{{ with $labels.node_host }}{{ . }}, {{ end }}node {{ $labels.node }}: writes to values were lost"
          description: "Next step: find their keys under cache.write_lost in the log of that machine, and write them anew."
      - alert: CoordfsSnapshotRefused
        expr: max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="snapshot_refused"} * ignoring (problem, node_host) group_left (node_host) coordfs_node_info, "node", "$1", "exported_node", "(.+)"))
          or ignoring (node_host) max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="snapshot_refused"}, "node", "$1", "exported_node", "(.+)"))
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.node_host }}{{ . }}, {{ end }}node {{ $labels.node }}: a snapshot has arrived damaged"
          description: "Next step: wait, as coordd asks for it again. If the problem stays, check the disks of both nodes."
      - alert: CoordfsDamage
        expr: max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="damage"} * ignoring (problem, node_host) group_left (node_host) coordfs_node_info, "node", "$1", "exported_node", "(.+)"))
          or ignoring (node_host) max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="damage"}, "node", "$1", "exported_node", "(.+)"))
        for: 0s
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.node_host }}{{ . }}, {{ end }}node {{ $labels.node }}: data on the disk is damaged"
          description: "Next step: keep all nodes running, as coordd repairs it from the others. Then check that disk."
      - alert: CoordfsStalled
        expr: max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="stalled"} * ignoring (problem, node_host) group_left (node_host) coordfs_node_info, "node", "$1", "exported_node", "(.+)"))
          or ignoring (node_host) max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="stalled"}, "node", "$1", "exported_node", "(.+)"))
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ with $labels.node_host }}{{ . }}, {{ end }}node {{ $labels.node }}: the node applies nothing, as the log needs messages that are damaged on its disk"
          description: "Next step: start all members, put missing files of backlog/ back, and check that coordd may read them. If the files are gone for good, give the messages up with `coordctl salvage`."
      - alert: CoordfsStateDiffers
        expr: max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="state_differs"} * ignoring (problem, node_host) group_left (node_host) coordfs_node_info, "node", "$1", "exported_node", "(.+)"))
          or ignoring (node_host) max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="state_differs"}, "node", "$1", "exported_node", "(.+)"))
        for: 0s
        labels: {severity: critical}
        annotations:
          summary: "{{ with $labels.node_host }}{{ . }}, {{ end }}node {{ $labels.node }}: the data differs from that of other servers"
          description: "Next step: run `coordctl debug` on that server for a bug report, and replace the server. If the status says that no majority tells which server is right, replace none yet."
      - alert: CoordfsMessagesLost
        expr: max without (instance, pod, node) (coordfs_problem{problem="messages_lost"})
        for: 0s
        labels: {severity: critical}
        annotations:
          summary: "queue {{ $labels.queue }}: no node can read some of its messages"
          description: "Next step: put the files of backlog/ back, or give the messages up with `coordctl queue skip -- '{{ $labels.queue | reReplaceAll `@.*` `` | reReplaceAll `'` `'\\''` }}'`."
      - alert: CoordfsBackupFailed
        expr: max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="backup_failed"} * ignoring (problem, node_host) group_left (node_host) coordfs_node_info, "node", "$1", "exported_node", "(.+)"))
          or ignoring (node_host) max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="backup_failed"}, "node", "$1", "exported_node", "(.+)"))
        for: 0s
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.node_host }}{{ . }}, {{ end }}node {{ $labels.node }}: the last backup has failed"
          description: "Next step: remove the cause, and run `coordctl backup FILE` on that node again."
      - alert: CoordfsQuota
        expr: max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="quota",token=""} * ignoring (problem, node_host) group_left (node_host) coordfs_node_info, "node", "$1", "exported_node", "(.+)"))
          or ignoring (node_host) max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="quota",token=""}, "node", "$1", "exported_node", "(.+)"))
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ with $labels.node_host }}{{ . }}, {{ end }}node {{ $labels.node }}: messages and values are near their limit"
          description: "Next step: consume messages or remove values; or raise --store-quota, or give the node more disk space."
      - alert: CoordfsTokenQuota
        expr: max without (instance, pod, node) (coordfs_problem{problem="token_quota"})
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "token {{ $labels.token }}: its quota is nearly full"
          description: "Next step: consume messages or remove values that count for this token; or raise its quota: replace it by a token with a larger --quota, or change quota= in the file of HTTP tokens."
      - alert: CoordfsStoreFault
        expr: max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="store_fault"} * ignoring (problem, node_host) group_left (node_host) coordfs_node_info, "node", "$1", "exported_node", "(.+)"))
          or ignoring (node_host) max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="store_fault"}, "node", "$1", "exported_node", "(.+)"))
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ with $labels.node_host }}{{ . }}, {{ end }}node {{ $labels.node }}: Redis cannot be used"
          description: "Next step: check Redis, and the options of that node that begin with --store."
      - alert: CoordfsStoreUnsafe
        expr: max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="store_unsafe"} * ignoring (problem, node_host) group_left (node_host) coordfs_node_info, "node", "$1", "exported_node", "(.+)"))
          or ignoring (node_host) max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="store_unsafe"}, "node", "$1", "exported_node", "(.+)"))
        for: 0s
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.node_host }}{{ . }}, {{ end }}node {{ $labels.node }}: a crash of Redis would lose what was acknowledged"
          description: "Next step: on each running server of Redis, run `CONFIG SET appendonly yes`, `CONFIG SET appendfsync always` and `CONFIG SET no-appendfsync-on-rewrite no`. When INFO shows aof_rewrite_in_progress:0, aof_rewrite_scheduled:0 and aof_last_bgrewrite_status:ok, run `CONFIG REWRITE`. Do not restart Redis with these settings before that: it would start empty."
      - alert: CoordfsStoreUnreplicated
        expr: max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="store_unreplicated"} * ignoring (problem, node_host) group_left (node_host) coordfs_node_info, "node", "$1", "exported_node", "(.+)"))
          or ignoring (node_host) max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="store_unreplicated"}, "node", "$1", "exported_node", "(.+)"))
        for: 30s
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.node_host }}{{ . }}, {{ end }}node {{ $labels.node }}: new messages and values go into the log, because no replica confirms for Redis, or not each one that may take over"
          description: "Next step: bring the replica back, or finish the failover if it was promoted. With Sentinels, half of them must answer too. To do without the replica for good, first shut it down and make sure that it has not taken over. Then remove the file redis-replicated from the directory of each node, and run `coordctl restart` there."
      - alert: CoordfsStoreReplicaBehind
        expr: max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="store_replica_behind"} * ignoring (problem, node_host) group_left (node_host) coordfs_node_info, "node", "$1", "exported_node", "(.+)"))
          or ignoring (node_host) max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="store_replica_behind"}, "node", "$1", "exported_node", "(.+)"))
        for: 30s
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.node_host }}{{ . }}, {{ end }}node {{ $labels.node }}: a replica of Redis that may take over lacks acknowledged bytes"
          description: "Next step: let the replica catch up, or shut it down. Until then, keep it from taking over: run `CONFIG SET replica-priority 0` on it, or in a Redis Cluster `CONFIG SET cluster-replica-no-failover yes`, and then `CONFIG REWRITE`. Do not promote it by hand."
      - alert: CoordfsStoreReplicaEvicts
        expr: max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="store_replica_evicts"} * ignoring (problem, node_host) group_left (node_host) coordfs_node_info, "node", "$1", "exported_node", "(.+)"))
          or ignoring (node_host) max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="store_replica_evicts"}, "node", "$1", "exported_node", "(.+)"))
        for: 0s
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.node_host }}{{ . }}, {{ end }}node {{ $labels.node }}: a replica of Redis could not be used after a failover, because it may evict data"
          description: "Next step: run `CONFIG SET maxmemory-policy noeviction` on the replica, and then `CONFIG REWRITE`."
      - alert: CoordfsStoreReplicaSlow
        expr: max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="store_replica_slow"} * ignoring (problem, node_host) group_left (node_host) coordfs_node_info, "node", "$1", "exported_node", "(.+)"))
          or ignoring (node_host) max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="store_replica_slow"}, "node", "$1", "exported_node", "(.+)"))
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.node_host }}{{ . }}, {{ end }}node {{ $labels.node }}: large messages and values wait for a slow replica of Redis"
          description: "Next step: check the network and the disk of the replica, and what else writes to that Redis."
      - alert: CoordfsStoreBypassed
        expr: max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="store_bypassed"} * ignoring (problem, node_host) group_left (node_host) coordfs_node_info, "node", "$1", "exported_node", "(.+)"))
          or ignoring (node_host) max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="store_bypassed"}, "node", "$1", "exported_node", "(.+)"))
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.node_host }}{{ . }}, {{ end }}node {{ $labels.node }}: bytes that belong in Redis take room on the nodes"
          description: "Next step: first solve the other problems of Redis, if any. The bytes leave the nodes when their messages are consumed, and their values are written anew or removed."
      - alert: CoordfsStoreMissing
        expr: max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="store_missing"} * ignoring (problem, node_host) group_left (node_host) coordfs_node_info, "node", "$1", "exported_node", "(.+)"))
          or ignoring (node_host) max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="store_missing"}, "node", "$1", "exported_node", "(.+)"))
        for: 0s
        labels: {severity: critical}
        annotations:
          summary: "{{ with $labels.node_host }}{{ . }}, {{ end }}node {{ $labels.node }}: a message or value was not found in Redis"
          description: "Next step: give all nodes the same --store. If Redis has lost data, copy the missing keys from its backup, and requeue the dead letters. Do not replace its data by the backup: that loses all newer bytes. After a failover, the former master has the keys until it becomes a replica. Remove what cannot be brought back: former values with `coordctl history --forget KEY`, for each store.former_missing in the log."
      - alert: CoordfsNoExitStatus
        expr: max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="no_exit_status"} * ignoring (problem, node_host) group_left (node_host) coordfs_node_info, "node", "$1", "exported_node", "(.+)"))
          or ignoring (node_host) max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="no_exit_status"}, "node", "$1", "exported_node", "(.+)"))
        for: 0s
        labels: {severity: critical}
        annotations:
          summary: "{{ with $labels.node_host }}{{ . }}, {{ end }}node {{ $labels.node }}: coordd cannot learn the exit status of a worker that closes its queue before it exits, as `while read ...; done < QUEUE` does: the job of such a worker may count as done although it has failed"
          description: "Next step: use Linux 6.15 or later, or remove the cause that `coordctl status` names. Until then, use `coordctl queue run`, or begin workers with `exec < QUEUE`."
      - alert: CoordfsNoDescendants
        expr: max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="no_descendants"} * ignoring (problem, node_host) group_left (node_host) coordfs_node_info, "node", "$1", "exported_node", "(.+)"))
          or ignoring (node_host) max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="no_descendants"}, "node", "$1", "exported_node", "(.+)"))
        for: 0s
        labels: {severity: critical}
        annotations:
          summary: "{{ with $labels.node_host }}{{ . }}, {{ end }}node {{ $labels.node }}: coordd cannot find the processes that have inherited a lock: when the lock is lost, the command of `flock NAME COMMAND` gets no signal"
          description: "Next step: use Linux 5.14 or later. Until then, use `coordctl lock run`."
      - alert: CoordfsUnseenCallers
        expr: max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="unseen_callers"} * ignoring (problem, node_host) group_left (node_host) coordfs_node_info, "node", "$1", "exported_node", "(.+)"))
          or ignoring (node_host) max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="unseen_callers"}, "node", "$1", "exported_node", "(.+)"))
        for: 0s
        labels: {severity: critical}
        annotations:
          summary: "{{ with $labels.node_host }}{{ . }}, {{ end }}node {{ $labels.node }}: coordd cannot see a program in /proc, as when it is in another pid namespace: the job of such a worker counts as done when it is killed, and such a holder gets no signal when its lock is lost"
          description: "Next step: run coordd as root in the pid namespace of the host (--pid=host, hostPID: true), with the /proc of that namespace. Until then, use `coordctl lock run` and `coordctl queue run`."
      - alert: CoordfsNoPageCache
        expr: max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="no_page_cache"} * ignoring (problem, node_host) group_left (node_host) coordfs_node_info, "node", "$1", "exported_node", "(.+)"))
          or ignoring (node_host) max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="no_page_cache"}, "node", "$1", "exported_node", "(.+)"))
        for: 0s
        labels: {severity: info}
        annotations:
          summary: "{{ with $labels.node_host }}{{ . }}, {{ end }}node {{ $labels.node }}: coordd may not trace programs, so values are read without the page cache, which is slower, and shared mappings of them fail"
          description: "Next step: remove the cause that `coordctl status` names, and restart coordd. Or accept this with `-o nokcache`."
      - alert: CoordfsNoInotify
        expr: max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="no_inotify"} * ignoring (problem, node_host) group_left (node_host) coordfs_node_info, "node", "$1", "exported_node", "(.+)"))
          or ignoring (node_host) max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="no_inotify"}, "node", "$1", "exported_node", "(.+)"))
        for: 0s
        labels: {severity: info}
        annotations:
          summary: "{{ with $labels.node_host }}{{ . }}, {{ end }}node {{ $labels.node }}: inotify does not report all changes from other machines"
          description: "Next step: remove the cause that `coordctl status` names: run coordd as root, and give programs a read-only bind mount in place of `-o ro`. Or accept this with `-o noinotify`."
      - alert: CoordfsInotifyLate
        expr: max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="inotify_late"} * ignoring (problem, node_host) group_left (node_host) coordfs_node_info, "node", "$1", "exported_node", "(.+)"))
          or ignoring (node_host) max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="inotify_late"}, "node", "$1", "exported_node", "(.+)"))
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.node_host }}{{ . }}, {{ end }}node {{ $labels.node }}: inotify events for changes from other machines are late"
          description: "Next step: mend `no_inotify` if the machine has that too. Otherwise change fewer names in cache/, give coordd more processor time, or use `-o noinotify` where nobody watches."
      - alert: CoordfsJournalFull
        expr: max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="journal_full"} * ignoring (problem, node_host) group_left (node_host) coordfs_node_info, "node", "$1", "exported_node", "(.+)"))
          or ignoring (node_host) max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="journal_full"}, "node", "$1", "exported_node", "(.+)"))
        for: 0s
        labels: {severity: critical}
        annotations:
          summary: "{{ with $labels.node_host }}{{ . }}, {{ end }}node {{ $labels.node }}: /dev/shm has no room for the journal"
          description: "Next step: make room in /dev/shm. If the problem stays, stop coordd and start it."
      - alert: CoordfsNoGuard
        expr: max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="no_guard"} * ignoring (problem, node_host) group_left (node_host) coordfs_node_info, "node", "$1", "exported_node", "(.+)"))
          or ignoring (node_host) max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="no_guard"}, "node", "$1", "exported_node", "(.+)"))
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ with $labels.node_host }}{{ . }}, {{ end }}node {{ $labels.node }}: the guard cannot be started: if coordd dies, nobody signals the holders of its locks"
          description: "Next step: raise the limits of coordd for processes and open files."
      - alert: CoordfsCrashing
        expr: max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="crashing"} * ignoring (problem, node_host) group_left (node_host) coordfs_node_info, "node", "$1", "exported_node", "(.+)"))
          or ignoring (node_host) max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="crashing"}, "node", "$1", "exported_node", "(.+)"))
        for: 0s
        labels: {severity: critical}
        annotations:
          summary: "{{ with $labels.node_host }}{{ . }}, {{ end }}node {{ $labels.node }}: coordd is killed or crashes again and again"
          description: "Next step: look for supervisor.restart in its log, and for the OOM killer in `dmesg`. Give coordd more memory if it was killed, and more processor time if it has hung. A backtrace in the log is a bug: report it with the file of `coordctl debug`."
      - alert: CoordfsCoorddHung
        expr: max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="coordd_hung"} * ignoring (problem, node_host) group_left (node_host) coordfs_node_info, "node", "$1", "exported_node", "(.+)"))
          or ignoring (node_host) max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="coordd_hung"}, "node", "$1", "exported_node", "(.+)"))
        for: 0s
        labels: {severity: critical}
        annotations:
          summary: "{{ with $labels.node_host }}{{ . }}, {{ end }}node {{ $labels.node }}: coordd hung where SIGKILL did not end it, and the machine has lost its locks"
          description: "Next step: look for supervisor.stuck in its log. If it waited for a disk, check that disk. If a debugger is attached to it, quit the debugger. If it was looking at a program, that is a bug: report it with the file of `coordctl debug`."
      - alert: CoordfsNoDescriptors
        expr: max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="no_descriptors"} * ignoring (problem, node_host) group_left (node_host) coordfs_node_info, "node", "$1", "exported_node", "(.+)"))
          or ignoring (node_host) max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="no_descriptors"}, "node", "$1", "exported_node", "(.+)"))
        for: 0s
        labels: {severity: critical}
        annotations:
          summary: "{{ with $labels.node_host }}{{ . }}, {{ end }}node {{ $labels.node }}: coordd has too many open files: new connections wait"
          description: "Next step: raise its limit for open files, such as LimitNOFILE=."
      - alert: CoordfsMountMoved
        expr: max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="mount_moved"} * ignoring (problem, node_host) group_left (node_host) coordfs_node_info, "node", "$1", "exported_node", "(.+)"))
          or ignoring (node_host) max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="mount_moved"}, "node", "$1", "exported_node", "(.+)"))
        for: 0s
        labels: {severity: critical}
        annotations:
          summary: "{{ with $labels.node_host }}{{ . }}, {{ end }}node {{ $labels.node }}: coordd cannot reach its own mount: programs may not find the tree, and some calls on values fail"
          description: "Next step: put the mount back at its mount point, uncovered, and let coordd start processes. After `umount -l`, stop coordd and start it."
      - alert: CoordfsOptionsChanged
        expr: max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="options_changed"} * ignoring (problem, node_host) group_left (node_host) coordfs_node_info, "node", "$1", "exported_node", "(.+)"))
          or ignoring (node_host) max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="options_changed"}, "node", "$1", "exported_node", "(.+)"))
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.node_host }}{{ . }}, {{ end }}node {{ $labels.node }}: an options file differs from the options in force"
          description: "Next step: stop coordd and start it, as with `systemctl restart coordd`: `coordctl restart` and a reload keep the old options. Or undo the change."
      - alert: CoordfsSettingsDiffer
        expr: max without (instance, pod, node) (coordfs_problem{problem="settings_differ"})
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "setting {{ $labels.setting }}: a setting differs between the servers"
          description: "Next step: give all servers the same value of this option, or the same content of its file."
      - alert: CoordfsSecretRefused
        expr: max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="secret_refused"} * ignoring (problem, node_host) group_left (node_host) coordfs_node_info, "node", "$1", "exported_node", "(.+)"))
          or ignoring (node_host) max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="secret_refused"}, "node", "$1", "exported_node", "(.+)"))
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.node_host }}{{ . }}, {{ end }}node {{ $labels.node }}: the file with the secret is refused, so the node would not return after a restart"
          description: "Next step: correct the file of --secret-file."
      - alert: CoordfsCredentialsRefused
        expr: max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="credentials_refused"} * ignoring (problem, node_host) group_left (node_host) coordfs_node_info, "node", "$1", "exported_node", "(.+)"))
          or ignoring (node_host) max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="credentials_refused"}, "node", "$1", "exported_node", "(.+)"))
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.node_host }}{{ . }}, {{ end }}node {{ $labels.node }}: the tokens or the certificate of the HTTP API are refused: the former ones stay valid, but coordd would not start again"
          description: "Next step: correct the files of --http-token, --http-cert and --http-key."
      - alert: CoordfsStoreCredentialsRefused
        expr: max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="store_credentials_refused"} * ignoring (problem, node_host) group_left (node_host) coordfs_node_info, "node", "$1", "exported_node", "(.+)"))
          or ignoring (node_host) max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="store_credentials_refused"}, "node", "$1", "exported_node", "(.+)"))
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.node_host }}{{ . }}, {{ end }}node {{ $labels.node }}: the password or the certificates for the store are refused: the former ones stay valid, but coordd would not start again"
          description: "Next step: correct the files of --store-password, --store-ca, --store-cert and --store-key."
      - alert: CoordfsCertificateExpires
        expr: max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="certificate_expires"} * ignoring (problem, node_host) group_left (node_host) coordfs_node_info, "node", "$1", "exported_node", "(.+)"))
          or ignoring (node_host) max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="certificate_expires"}, "node", "$1", "exported_node", "(.+)"))
        for: 0s
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.node_host }}{{ . }}, {{ end }}node {{ $labels.node }}: a certificate is at the end of its validity"
          description: "Next step: put a new certificate and its key into the files."
      - alert: CoordfsTokenExpires
        expr: max without (instance, pod, node) (coordfs_problem{problem="token_expires"})
        for: 0s
        labels: {severity: warning}
        annotations:
          summary: "token {{ $labels.token }}: expires soon, or has expired"
          description: "Next step: on a server, make a new token with `coordctl token --client --replace --name '{{ $labels.token | reReplaceAll `'` `'\\''` }}'` (--http for an HTTP token), hand it out, and run `coordctl token revoke --old -- '{{ $labels.token | reReplaceAll `'` `'\\''` }}'`."
      - alert: CoordfsShareInFlight
        expr: max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="share_in_flight"} * ignoring (problem, node_host) group_left (node_host) coordfs_node_info, "node", "$1", "exported_node", "(.+)"))
          or ignoring (node_host) max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="share_in_flight"}, "node", "$1", "exported_node", "(.+)"))
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.node_host }}{{ . }}, {{ end }}node {{ $labels.node }}: a caller is near its share of the messages in flight"
          description: "Next step: find its workers with `coordctl queue workers`, and make them acknowledge their messages; or purge the queue, or spread the workers over more nodes."
      - alert: CoordfsShareWaiting
        expr: max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="share_waiting"} * ignoring (problem, node_host) group_left (node_host) coordfs_node_info, "node", "$1", "exported_node", "(.+)"))
          or ignoring (node_host) max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="share_waiting"}, "node", "$1", "exported_node", "(.+)"))
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.node_host }}{{ . }}, {{ end }}node {{ $labels.node }}: a caller is near its share of the requests that may wait"
          description: "Next step: end its programs that leave requests open, or spread them over more nodes."
      - alert: CoordfsShareObjects
        expr: max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="share_objects",token=""} * ignoring (problem, node_host) group_left (node_host) coordfs_node_info, "node", "$1", "exported_node", "(.+)"))
          or ignoring (node_host) max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="share_objects",token=""}, "node", "$1", "exported_node", "(.+)"))
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.node_host }}{{ . }}, {{ end }}node {{ $labels.node }}: a token is near its share of the queues, locks or names"
          description: "Next step: remove the queues or values that it no longer needs, or end the programs that keep its locks. If its quota is the limit, replace it by a token with a larger one."
      - alert: CoordfsValueBlocked
        expr: max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="value_blocked"} * ignoring (problem, node_host) group_left (node_host) coordfs_node_info, "node", "$1", "exported_node", "(.+)"))
          or ignoring (node_host) max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="value_blocked"}, "node", "$1", "exported_node", "(.+)"))
        for: 0s
        labels: {severity: critical}
        annotations:
          summary: "{{ with $labels.node_host }}{{ . }}, {{ end }}node {{ $labels.node }}: programs wait until this machine gives up a cached value"
          description: "Next step: wait if that machine is still sending the value. If it hangs, resume it, or stop its coordd. If its process `coordd-notifier` is stopped, as by a debugger, resume that process."
      - alert: CoordfsHistoryShort
        expr: max without (instance, pod, node) (coordfs_problem{problem="history_short"})
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "directory {{ $labels.directory }}: it is shorter than its --keep"
          description: "Next step: set the history again, with a larger --max-bytes or a shorter --keep. Or move counters and large values out of the directory."
      - alert: CoordfsQueueStuck
        expr: max without (instance, pod, node) (coordfs_problem{problem="queue_stuck"})
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "queue {{ $labels.queue }}: nobody finishes its messages"
          description: "Next step: start a worker. If workers hang, end them, or give the queue a timeout that is longer than any job, as with `coordctl queue set --timeout 1h -- '{{ $labels.queue | reReplaceAll `'` `'\\''` }}'`."
      - alert: CoordfsQueueFailing
        expr: max without (instance, pod, node) (coordfs_problem{problem="queue_failing"})
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "queue {{ $labels.queue }}: its jobs fail, and none succeeds"
          description: "Next step: repair the workers, or what they need. To save the attempts of the jobs meanwhile, run `coordctl queue pause -- '{{ $labels.queue | reReplaceAll `'` `'\\''` }}'`."
      - alert: CoordfsQueuePaused
        expr: max without (instance, pod, node) (coordfs_problem{problem="queue_paused"})
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "queue {{ $labels.queue }}: is paused, and messages wait"
          description: "Next step: run `coordctl queue resume -- '{{ $labels.queue | reReplaceAll `'` `'\\''` }}'`."
      - alert: CoordfsDeadLetters
        expr: max without (instance, pod, node) (coordfs_problem{problem="dead_letters"})
        for: 0s
        labels: {severity: warning}
        annotations:
          summary: "queue {{ $labels.queue }}: messages have failed too often"
          description: "Next step: see why with `coordctl queue dead -- '{{ $labels.queue | reReplaceAll `'` `'\\''` }}'`, then requeue or remove them."
      - alert: CoordfsPeriodicJob
        expr: max without (instance, pod, node) (coordfs_problem{problem="periodic_job"})
        for: 0s
        labels: {severity: warning}
        annotations:
          summary: "key {{ $labels.key }}: the job has failed, or is overdue"
          description: "Next step: see its last run with `coordctl lock runs`, and run it again. If the job is retired, forget it with `coordctl rm -- '{{ $labels.key | reReplaceAll `'` `'\\''` }}'`."
      - alert: CoordfsCronJob
        expr: max without (instance, pod, node) (coordfs_problem{problem="cron_job"})
        for: 0s
        labels: {severity: warning}
        annotations:
          summary: "key {{ $labels.key }}: the job has failed, or has missed its time"
          description: "Next step: see its runs with `coordctl cron log -- '{{ $labels.key | reReplaceAll `^once-per-cron.|@unsent$` `` | reReplaceAll `'` `'\\''` }}'`, and start it with `coordctl cron run -- '{{ $labels.key | reReplaceAll `^once-per-cron.|@unsent$` `` | reReplaceAll `'` `'\\''` }}'` once a machine runs its crontab. If its machines are gone for good, use `coordctl cron forget -- '{{ $labels.key | reReplaceAll `^once-per-cron.|@unsent$` `` | reReplaceAll `'` `'\\''` }}'`."
      - alert: CoordfsCronSchedule
        expr: max without (instance, pod, node) (coordfs_problem{problem="cron_schedule"})
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "key {{ $labels.key }}: machines disagree about a job or a crontab"
          description: "Next step: give them the same line, and set CRON_TZ in it: `coordctl cron list` names one that differs."
      - alert: CoordfsResultsDropped
        expr: max without (instance, pod, node) (coordfs_problem{problem="results_dropped"})
        for: 1m
        labels: {severity: info}
        annotations:
          summary: "queue {{ $labels.queue }}: finished jobs were dropped early"
          description: "Next step: lower keep_results of the queue, or raise --store-quota."
      - alert: CoordfsLongJob
        expr: max without (instance, pod, node) (coordfs_problem{problem="long_job"})
        for: 1h
        labels: {severity: info}
        annotations:
          summary: "queue {{ $labels.queue }}: a worker has had a message for long"
          description: "Next step: if the job hangs, give the queue a timeout, so that the job fails. If the worker is idle, it polls before it reads, as BusyBox does, and so never finishes its last job: use `coordctl queue run`."
      - alert: CoordfsLockWait
        expr: max without (instance, pod, node) (coordfs_problem{problem="lock_wait"})
        for: 1h
        labels: {severity: info}
        annotations:
          summary: "lock {{ $labels.lock }}: programs have waited for long"
          description: "Next step: if the holder hangs, end it: `coordctl lock list` names it. If it has ended and left the lock behind, run `coordctl lock break -- '{{ $labels.lock | reReplaceAll `'` `'\\''` }}'`."
      - alert: CoordfsClientGone
        expr: max without (instance, pod, node) (coordfs_problem{problem="client_gone"})
        for: 1m
        labels: {severity: info}
        annotations:
          summary: "host {{ $labels.host }}: a machine has no client any more"
          description: "Next step: if that machine is still in use, start coordd there: its programs have no tree."
      - alert: CoordfsLockTableFull
        expr: max without (instance, pod, node) (coordfs_problem{problem="lock_table"})
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "the table of locks is almost full: new locks will be refused"
          description: "Next step: find the programs that keep so many locks with `coordctl lock list`."
      - alert: CoordfsUnknownProblem
        expr: max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="unknown"} * ignoring (problem, node_host) group_left (node_host) coordfs_node_info, "node", "$1", "exported_node", "(.+)"))
          or ignoring (node_host) max without (instance, pod, exported_node) (label_replace(coordfs_problem{problem="unknown"}, "node", "$1", "exported_node", "(.+)"))
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.node_host }}{{ . }}, {{ end }}node {{ $labels.node }}: a newer release reports a problem"
          description: "Next step: run `coordctl status` on that machine."
      - alert: CoordfsBackupOld
        expr: time() - (max without (instance, pod, node) (coordfs_backup_last_success_timestamp_seconds) > 0) > 26 * 3600
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "the last backup was saved {{ $value | humanizeDuration }} ago"
          description: "Next step: run `coordctl backup FILE`, and find out why the nightly one does not run."
      - alert: CoordfsNoBackup
        expr: max without (instance, pod, node) (coordfs_backup_last_success_timestamp_seconds) == 0
        for: 26h
        labels: {severity: warning}
        annotations:
          summary: "no backup was ever saved"
          description: "Next step: set up a nightly backup as in docs/guide/maintain.md, or silence this alert."
