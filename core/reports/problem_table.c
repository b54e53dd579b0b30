/*
 * problem_table.c - the table of problems.
 *
 * tests/unit/node/problem_table_test.c makes etc/kubernetes/chart/alerts.yml from it, and
 * tests/lib/messages.py makes docs/reference/problems.md.
 */
#include "include/coordfs/problem_table.h"

#include <string.h>

static const struct problem_row rows[PROBLEMS_] = {
	[PROBLEM_NODE_REMOVED] = {"node_removed", "cluster", "node", PROBLEM_CRITICAL,
		SEEN_DIFFERENTLY, "CoordfsNodeRemoved", "30s",
		"this node was removed from the cluster while it was away",
		"stop its coordd. To use the machine again, empty its --dir, and let it join as a "
		"new node",
		.cause = "the asked node knows no leader, and a member has told it of its removal",
		.see = "guide/maintain.md#add-a-node"},
	[PROBLEM_NO_MAJORITY] = {"no_majority", "cluster", NULL, PROBLEM_CRITICAL, SEEN_DIFFERENTLY,
		"CoordfsNoLeader", "30s",
		"no majority of the nodes answers: locks, messages and changes wait until one does",
		"start the voters that are down, or repair the network between them. If most are "
		"lost for good, restore a backup",
		.cause = "the asked node knows no leader",
		.see = "guide/troubleshoot.md#there-is-no-leader"},
	[PROBLEM_NO_SESSION] = {"no_session", "cluster", NULL, PROBLEM_CRITICAL, SEEN_DIFFERENTLY,
		"CoordfsNoSession", "30s",
		"the asked node has no session, so it grants no locks or jobs",
		"wait a moment. If it stays, look for session.lost and peer.down in its log",
		.cause = "the asked node has no session"},
	[PROBLEM_NO_SERVER] = {"no_server", "cluster", NULL, PROBLEM_CRITICAL, SEEN_DIFFERENTLY,
		"CoordfsNoServer", "30s", "this client reaches no server",
		"check that a server runs at an address of --connect, and that `coordctl token "
		"list` there shows the token",
		.cause = "the asked client reaches no server, or is refused"},
	[PROBLEM_REQUESTS_HANG] = {"requests_hang", "cluster", "node", PROBLEM_CRITICAL,
		SEEN_BY_MACHINE, "CoordfsRequestsHang", "0s", "requests hang",
		"check the network, the disk and the load of that machine, and of the one for "
		"which it waits. If they are well, report a bug with the file of `coordctl debug`",
		.cause = "a request has waited for the cluster or Redis for 10 s (or half of "
			 "`--timeo`, if that is less), and no other problem explains it",
		.see = "reference/monitoring.md#requests-that-hang"},
	[PROBLEM_MEMBER_DEAD] = {"member_dead", "node", "node", PROBLEM_CRITICAL, SEEN_BY_ALL,
		"CoordfsMemberDead", "1m", "it is down or cut off, and has no session",
		"start coordd there, or replace or remove the node",
		.cause = "a member has no session; with the reason, if it is not reached",
		.see = "guide/maintain.md#replace-a-dead-node"},
	[PROBLEM_MEMBER_UNREACHABLE] = {"member_unreachable", "node", "node", PROBLEM_CRITICAL,
		SEEN_DIFFERENTLY, "CoordfsMemberUnreachable", "1m", "is not reached",
		"run `coordctl status` on the node that does not reach it",
		.cause = "some node does not reach a member that has a session, or that was "
			 "started with other `--peers`",
		.see = "reference/recovery.md#a-node-is-not-reached"},
	[PROBLEM_MEMBER_FORWARDED] = {"member_forwarded", "node", "node", PROBLEM_WARNING,
		SEEN_BY_ALL, "CoordfsMemberForwarded", "5m", "is reached only through a third node",
		"open its port to all other nodes, or repair the network between them",
		.cause = "two nodes have not reached each other for 3 seconds. A third one "
			 "forwards their channel, so work goes on while that node runs",
		.see = "reference/recovery.md#a-node-is-not-reached"},
	[PROBLEM_MEMBER_UNDIALABLE] = {"member_undialable", "node", "node", PROBLEM_WARNING,
		SEEN_BY_ALL, "CoordfsMemberUndialable", "5m", "cannot be dialled at its address",
		"check its name in DNS, its firewall and its --listen. If the name has a new IP "
		"address, stop and start coordd there. If it has a new address, run "
		"`coordctl members move NODE HOST:PORT`, and stop and start coordd there. If it "
		"has none "
		"that all can reach, run `coordctl leave` there",
		.cause = "a node has a channel to a voter, but has failed three times in a row to "
			 "open another one. Clients may not reach that voter either, and two such "
			 "voters cannot reach each other",
		.see = "reference/recovery.md#a-node-is-not-reached"},
	[PROBLEM_SINGLE_SERVER] = {"single_server", "cluster", "node", PROBLEM_WARNING,
		SEEN_BY_MACHINE, "CoordfsSingleServer", "5m",
		"the client reaches only one server, and would lose the tree with it",
		"let that client resolve the names of all servers, and open their ports to it",
		.cause = "a client has failed three times in a row to connect to any other live "
			 "server than its own",
		.see = "reference/machines.md#a-client-must-reach-several-servers"},
	[PROBLEM_CATCHING_UP] = {"catching_up", "node", "node", PROBLEM_WARNING, SEEN_BY_ALL,
		"CoordfsNodeBehind", "5m", "is catching up",
		"wait. If it stays behind, check its disk and its link to the leader",
		.cause = "a member receives a snapshot, or is 3 seconds behind, as with a slow "
			 "link or a slow disk"},
	[PROBLEM_NOT_STORING] = {"not_storing", "node", "node", PROBLEM_CRITICAL, SEEN_BY_ALL,
		"CoordfsNotStoring", "0s", "runs, but stores no entries of the log",
		"check its disk, its log, and its link to the leader, also with large packets. "
		"Stop no other server meanwhile",
		.cause = "a member runs and lacks entries, but has confirmed nothing for 10 "
			 "seconds, or no part of a snapshot for a minute. `disk_hangs` replaces it",
		.see = "reference/monitoring.md#how-many-servers-may-fail"},
	[PROBLEM_CLOCK] = {"clock", "clock", "node", PROBLEM_WARNING, SEEN_BY_ALL,
		"CoordfsClockWrong", "5m", "the clock is off the cluster's time",
		"run NTP on that machine",
		.cause = "the wall clock of a server or client is more than 2 seconds off the "
			 "cluster's time"},
	[PROBLEM_DISK_HANGS] = {"disk_hangs", "disk", "node", PROBLEM_CRITICAL, SEEN_BY_MACHINE,
		"CoordfsDiskHangs", "0s", "the disk with the data hangs: writes do not end",
		"look for errors of that disk in `dmesg`, and for a frozen file system. If that "
		"takes long, stop coordd there: others wait for its queues and values. Repair "
		"the disk or replace the node, and stop no other server meanwhile",
		.cause = "a server has waited for 5 seconds for a write of its log, although its "
			 "disk has room",
		.see = "reference/monitoring.md#how-many-servers-may-fail"},
	[PROBLEM_DISK_FULL] = {"disk_full", "disk", "node", PROBLEM_CRITICAL, SEEN_BY_MACHINE,
		"CoordfsDiskLow", "0s", "the disk with the data is full: changes may be refused",
		"make room on that disk, but delete nothing below --dir",
		.cause = "a node uses its reserve, or has less than 1 MiB or no inode free",
		.see = "guide/troubleshoot.md#the-disk-is-full"},
	[PROBLEM_DISK_FILLING] = {"disk_filling", "disk", "node", PROBLEM_WARNING, SEEN_BY_MACHINE,
		"CoordfsDiskFilling", "5m", "the disk with the data is almost full",
		"make room on that disk, but delete nothing below --dir",
		.cause = "less than 256 MiB, and less than a quarter of the disk, are free"},
	[PROBLEM_SNAPSHOT_FAILED] = {"snapshot_failed", "disk", "node", PROBLEM_CRITICAL,
		SEEN_BY_MACHINE, "CoordfsSnapshotFailed", "1m",
		"a snapshot does not fit on the disk",
		"make room on that disk: coordd tries again by itself",
		.cause = "the last snapshot did not fit on the disk"},
	[PROBLEM_WRITE_FAILED] = {"write_failed", "disk", "node", PROBLEM_CRITICAL, SEEN_BY_MACHINE,
		"CoordfsWriteFailed", "0s", "coordd cannot write below --dir",
		"check that disk for room, free inodes, permissions and errors: coordd tries again "
		"by itself",
		.cause = "within `--worry-after`, a write below `--dir` failed"},
	[PROBLEM_DIR_REMOVED] = {"dir_removed", "disk", "node", PROBLEM_CRITICAL, SEEN_BY_MACHINE,
		"CoordfsDirRemoved", "0s",
		"the data directory is gone or incomplete: coordd would not find its data at the "
		"next start",
		"move back what was moved within one file system. Otherwise run `coordctl backup "
		"FILE` before coordd stops, on another server if there is one, and replace this "
		"node, or restore if no other has the data. If no backup succeeds, copy values and "
		"jobs from the mount. A client needs only a stop and a start",
		.cause = "`--dir`, or a file of the log in it, was removed, moved or replaced "
			 "while coordd runs, or `identity` is missing",
		.see = "guide/maintain.md#replace-a-dead-node"},
	[PROBLEM_WRITES_LOST] = {"writes_lost", "value", "node", PROBLEM_CRITICAL, SEEN_BY_MACHINE,
		"CoordfsWritesLost", "0s", "writes to values were lost",
		"find their keys under cache.write_lost in the log of that machine, and write them "
		"anew",
		.cause = "within `--worry-after`, a machine has lost a write that was not synced "
			 "yet, as when it was cut off or coordd was killed. The records of cron "
			 "and of `--once-per` do not count"},
	[PROBLEM_SNAPSHOT_REFUSED] = {"snapshot_refused", "damage", "node", PROBLEM_WARNING,
		SEEN_BY_MACHINE, "CoordfsSnapshotRefused", "5m", "a snapshot has arrived damaged",
		"wait, as coordd asks for it again. If the problem stays, check the disks of both "
		"nodes",
		.cause = "within `--worry-after`, a snapshot arrived damaged"},
	[PROBLEM_DAMAGE] = {"damage", "damage", "node", PROBLEM_WARNING, SEEN_BY_MACHINE,
		"CoordfsDamage", "0s", "data on the disk is damaged",
		"keep all nodes running, as coordd repairs it from the others. Then check that "
		"disk",
		.cause = "a node has found damage in its backlog or snapshot, and has not repaired "
			 "it yet",
		.see = "reference/recovery.md#messages-are-damaged-or-lost"},
	[PROBLEM_STALLED] = {"stalled", "damage", "node", PROBLEM_CRITICAL, SEEN_BY_MACHINE,
		"CoordfsStalled", "30s",
		"the node applies nothing, as the log needs messages that are damaged on its disk",
		"start all members, put missing files of backlog/ back, and check that coordd may "
		"read them. If the files are gone for good, give the messages up with `coordctl "
		"salvage`",
		.cause = "damage has kept a node from applying the log for a second",
		.see = "reference/recovery.md#the-nodes-are-stalled"},
	[PROBLEM_STATE_DIFFERS] = {"state_differs", "damage", "node", PROBLEM_CRITICAL,
		SEEN_BY_MACHINE, "CoordfsStateDiffers", "0s",
		"the data differs from that of other servers",
		"run `coordctl debug` on that server for a bug report, and replace the server. If "
		"the status says that no majority tells which server is right, replace none yet",
		.cause = "at the same place in the log, a server has had other data than the "
			 "others",
		.see = "reference/recovery.md#a-server-has-other-data"},
	[PROBLEM_MESSAGES_LOST] = {"messages_lost", "lost messages", "queue", PROBLEM_CRITICAL,
		SEEN_BY_ALL, "CoordfsMessagesLost", "0s", "no node can read some of its messages",
		"put the files of backlog/ back, or give the messages up with `coordctl queue skip "
		"NAME`",
		.cause = "no member can read some messages of a queue. Clients show only `damage`",
		.see = "reference/recovery.md#messages-are-damaged-or-lost"},
	[PROBLEM_BACKUP_FAILED] = {"backup_failed", "backup", "node", PROBLEM_WARNING,
		SEEN_BY_MACHINE, "CoordfsBackupFailed", "0s", "the last backup has failed",
		"remove the cause, and run `coordctl backup FILE` on that node again",
		.cause = "the node's last backup since its start could not be made, delivered or "
			 "saved"},
	[PROBLEM_QUOTA] = {"quota", "store", "node", PROBLEM_CRITICAL, SEEN_BY_MACHINE,
		"CoordfsQuota", "1m", "messages and values are near their limit",
		"consume messages or remove values; or raise --store-quota, or give the node more "
		"disk space",
		.cause = "messages and values take 90 % of the quota",
		.see = "reference/limits.md#limits"},
	[PROBLEM_TOKEN_QUOTA] = {"token_quota", "token", "token", PROBLEM_CRITICAL, SEEN_BY_ALL,
		"CoordfsTokenQuota", "1m", "its quota is nearly full",
		"consume messages or remove values that count for this token; or raise its quota: "
		"replace it by a token with a larger --quota, or change quota= in the file of "
		"HTTP tokens",
		.cause = "90 % of the quota of a token are used. Each node reports the tokens of "
			 "the cluster and of its own file, and a client its own token",
		.see = "reference/access.md#rules-for-tokens"},
	[PROBLEM_STORE_FAULT] = {"store_fault", "store", "node", PROBLEM_CRITICAL, SEEN_BY_MACHINE,
		"CoordfsStoreFault", "30s", "Redis cannot be used",
		"check Redis, and the options of that node that begin with --store",
		.cause = "Redis cannot be used, or is full", .see = "reference/redis.md#failures"},
	[PROBLEM_STORE_UNSAFE] = {"store_unsafe", "store", "node", PROBLEM_WARNING, SEEN_BY_MACHINE,
		"CoordfsStoreUnsafe", "0s", "a crash of Redis would lose what was acknowledged",
		"on each running server of Redis, run `CONFIG SET appendonly yes`, "
		"`CONFIG SET appendfsync always` and `CONFIG SET no-appendfsync-on-rewrite no`. "
		"When "
		"INFO shows aof_rewrite_in_progress:0, aof_rewrite_scheduled:0 and "
		"aof_last_bgrewrite_status:ok, run `CONFIG REWRITE`. Do not restart Redis with "
		"these "
		"settings before that: it would start empty",
		.cause = "Redis, or a replica that may take over, does not sync what it "
			 "acknowledges",
		.see = "reference/redis.md#the-server"},
	[PROBLEM_STORE_UNREPLICATED] = {"store_unreplicated", "store", "node", PROBLEM_WARNING,
		SEEN_BY_MACHINE, "CoordfsStoreUnreplicated", "30s",
		"new messages and values go into the log, because no replica confirms for Redis, "
		"or "
		"not each one that may take over",
		"bring the replica back, or finish the failover if it was promoted. With "
		"Sentinels, half of them must answer too. To do without the replica for good, "
		"first shut it down and make sure that it has not taken over. Then "
		"remove the file redis-replicated from the directory of each node, and run "
		"`coordctl restart` there",
		.cause = "a replica of Redis that may take over does not confirm",
		.see = "reference/redis.md#failover"},
	[PROBLEM_STORE_REPLICA_BEHIND] = {"store_replica_behind", "store", "node", PROBLEM_WARNING,
		SEEN_BY_MACHINE, "CoordfsStoreReplicaBehind", "30s",
		"a replica of Redis that may take over lacks acknowledged bytes",
		"let the replica catch up, or shut it down. Until then, keep it from taking over: "
		"run `CONFIG SET replica-priority 0` on it, or in a Redis Cluster `CONFIG SET "
		"cluster-replica-no-failover yes`, and then `CONFIG REWRITE`. Do not promote it by "
		"hand",
		.cause = "writes have gone on without a replica of Redis, and a failover to it "
			 "would lose them",
		.see = "reference/redis.md#a-replica-that-is-behind"},
	[PROBLEM_STORE_REPLICA_EVICTS] = {"store_replica_evicts", "store", "node", PROBLEM_WARNING,
		SEEN_BY_MACHINE, "CoordfsStoreReplicaEvicts", "0s",
		"a replica of Redis could not be used after a failover, because it may evict data",
		"run `CONFIG SET maxmemory-policy noeviction` on the replica, and then `CONFIG "
		"REWRITE`",
		.cause = "a replica of Redis that may take over has a `maxmemory-policy` that "
			 "evicts any key",
		.see = "reference/redis.md#the-server"},
	[PROBLEM_STORE_REPLICA_SLOW] = {"store_replica_slow", "store", "node", PROBLEM_WARNING,
		SEEN_BY_MACHINE, "CoordfsStoreReplicaSlow", "5m",
		"large messages and values wait for a slow replica of Redis",
		"check the network and the disk of the replica, and what else writes to that Redis",
		.cause = "a write has waited 3 seconds for a replica of Redis that makes progress",
		.see = "reference/redis.md#a-slow-replica"},
	[PROBLEM_STORE_BYPASSED] = {"store_bypassed", "store", "node", PROBLEM_WARNING,
		SEEN_BY_MACHINE, "CoordfsStoreBypassed", "5m",
		"bytes that belong in Redis take room on the nodes",
		"first solve the other problems of Redis, if any. The bytes leave the nodes when "
		"their messages are consumed, and their values are written anew or removed",
		.cause = "32 MiB of large messages and values are on the nodes, because Redis did "
			 "not get them when they were written",
		.see = "reference/redis.md#bytes-that-stay-on-the-nodes"},
	[PROBLEM_STORE_MISSING] = {"store_missing", "store", "node", PROBLEM_CRITICAL,
		SEEN_BY_MACHINE, "CoordfsStoreMissing", "0s",
		"a message or value was not found in Redis",
		"give all nodes the same --store. If Redis has lost data, copy the missing keys "
		"from its backup, and requeue the dead letters. Do not replace its data by the "
		"backup: that loses all newer bytes. After a failover, the former master has the "
		"keys until it becomes a replica. Remove what cannot be brought back: "
		"former values with `coordctl history --forget KEY`, for each "
		"store.former_missing in the log",
		.see = "reference/redis.md#lost-bytes",
		.cause = "Redis lacks the bytes of jobs, values or former values. Or within "
			 "`--worry-after`, a client or a node without `--store` could not get such "
			 "bytes"},
	[PROBLEM_NO_EXIT_STATUS] = {"no_exit_status", "kernel", "node", PROBLEM_CRITICAL,
		SEEN_BY_MACHINE, "CoordfsNoExitStatus", "0s",
		"coordd cannot learn the exit status of a worker that closes its queue before it "
		"exits, as `while read ...; done < QUEUE` does: the job of such a worker may count "
		"as done although it has failed",
		"use Linux 6.15 or later, or remove the cause that `coordctl status` names. Until "
		"then, use `coordctl queue run`, or begin workers with `exec < QUEUE`",
		.cause = "the kernel hides the exit statuses of workers",
		.see = "reference/machines.md#the-kernel"},
	[PROBLEM_NO_DESCENDANTS] = {"no_descendants", "kernel", "node", PROBLEM_CRITICAL,
		SEEN_BY_MACHINE, "CoordfsNoDescendants", "0s",
		"coordd cannot find the processes that have inherited a lock: when the lock is "
		"lost, the command of `flock NAME COMMAND` gets no signal",
		"use Linux 5.14 or later. Until then, use "
		"`coordctl lock run`",
		.cause = "the kernel hides which processes have inherited a lock"},
	[PROBLEM_UNSEEN_CALLERS] = {"unseen_callers", "kernel", "node", PROBLEM_CRITICAL,
		SEEN_BY_MACHINE, "CoordfsUnseenCallers", "0s",
		"coordd cannot see a program in /proc, as when it is in another pid namespace: the "
		"job of such a worker counts as done when it is killed, and such a holder gets no "
		"signal when its lock is lost",
		"run coordd as root in the pid namespace of the host (--pid=host, hostPID: true), "
		"with the /proc of that namespace. Until then, use `coordctl lock run` and "
		"`coordctl queue run`",
		.cause = "a program that `/proc` does not show to coordd has used a lock or a "
			 "queue"},
	[PROBLEM_NO_PAGE_CACHE] = {"no_page_cache", "kernel", "node", PROBLEM_NOTICE,
		SEEN_BY_MACHINE, "CoordfsNoPageCache", "0s",
		"coordd may not trace programs, so values are read without the page cache, which "
		"is slower, and shared mappings of them fail",
		"remove the cause that `coordctl status` names, and restart coordd. Or accept "
		"this with `-o nokcache`",
		.cause = "Yama does not let coordd trace programs",
		.see = "reference/machines.md#security-policies"},
	[PROBLEM_NO_INOTIFY] = {"no_inotify", "kernel", "node", PROBLEM_NOTICE, SEEN_BY_MACHINE,
		"CoordfsNoInotify", "0s", "inotify does not report all changes from other machines",
		"remove the cause that `coordctl status` names: run coordd as root, and give "
		"programs a read-only bind mount in place of `-o ro`. Or accept this with `-o "
		"noinotify`",
		.cause = "the mount is read-only; or within `--worry-after`, it or a name in it "
			 "was covered, coordd lacked the right or a process to raise an event, the "
			 "kernel refused an event, or watches ended because a directory was "
			 "renamed while the machine had no leader"},
	[PROBLEM_INOTIFY_LATE] = {"inotify_late", "machine", "node", PROBLEM_WARNING,
		SEEN_BY_MACHINE, "CoordfsInotifyLate", "1m",
		"inotify events for changes from other machines are late",
		"mend `no_inotify` if the machine has that too. Otherwise change fewer names in "
		"cache/, give coordd more processor time, or use `-o noinotify` where nobody "
		"watches",
		.cause = "a change has waited for 10 s for its inotify event"},
	[PROBLEM_JOURNAL_FULL] = {"journal_full", "machine", "node", PROBLEM_CRITICAL,
		SEEN_BY_MACHINE, "CoordfsJournalFull", "0s", "/dev/shm has no room for the journal",
		"make room in /dev/shm. If the problem stays, stop coordd and start it",
		.cause = "`/dev/shm` is full: locks were refused within `--worry-after`, or no "
			 "coordd can take over the mount"},
	[PROBLEM_NO_GUARD] = {"no_guard", "machine", "node", PROBLEM_CRITICAL, SEEN_BY_MACHINE,
		"CoordfsNoGuard", "1m",
		"the guard cannot be started: if coordd dies, nobody signals the holders of its "
		"locks",
		"raise the limits of coordd for processes and open files",
		.cause = "the guard cannot be started", .see = "internals/takeover.md#the-guard"},
	[PROBLEM_CRASHING] = {"crashing", "machine", "node", PROBLEM_CRITICAL, SEEN_BY_MACHINE,
		"CoordfsCrashing", "0s", "coordd is killed or crashes again and again",
		"look for supervisor.restart in its log, and for the OOM killer in `dmesg`. Give "
		"coordd more memory if it was killed, and more processor time if it has hung. A "
		"backtrace in the log is a bug: report it with the file of `coordctl debug`",
		.cause = "coordd was killed or has crashed three times, without a clean stop or "
			 "five times `--worry-after` in between"},
	[PROBLEM_COORDD_HUNG] = {"coordd_hung", "machine", "node", PROBLEM_CRITICAL,
		SEEN_BY_MACHINE, "CoordfsCoorddHung", "0s",
		"coordd hung where SIGKILL did not end it, and the machine has lost its locks",
		"look for supervisor.stuck in its log. If it waited for a disk, check that disk. "
		"If a debugger is attached to it, quit the debugger. "
		"If it was looking at a program, that is a bug: report it with the file of "
		"`coordctl debug`",
		.cause = "within `--worry-after`, a killed coordd had not ended when its lease was "
			 "over",
		.see = "internals/takeover.md#the-last-resort"},
	[PROBLEM_NO_DESCRIPTORS] = {"no_descriptors", "machine", "node", PROBLEM_CRITICAL,
		SEEN_BY_MACHINE, "CoordfsNoDescriptors", "0s",
		"coordd has too many open files: new connections wait",
		"raise its limit for open files, such as LimitNOFILE=",
		.cause = "within `--worry-after`, coordd had reached its limit for open files, "
			 "or the reserve below that limit"},
	[PROBLEM_MOUNT_MOVED] = {"mount_moved", "machine", "node", PROBLEM_CRITICAL,
		SEEN_BY_MACHINE, "CoordfsMountMoved", "0s",
		"coordd cannot reach its own mount: programs may not find the tree, and some calls "
		"on values fail",
		"put the mount back at its mount point, uncovered, and let coordd start processes. "
		"After `umount -l`, stop coordd and start it",
		.cause = "within `--worry-after`, the mount was moved, covered or unmounted while "
			 "in use, or coordd could not reach it"},
	[PROBLEM_OPTIONS_CHANGED] = {"options_changed", "machine", "node", PROBLEM_WARNING,
		SEEN_BY_MACHINE, "CoordfsOptionsChanged", "15m",
		"an options file differs from the options in force",
		"stop coordd and start it, as with `systemctl restart coordd`: `coordctl restart` "
		"and a reload keep the old options. Or undo the change",
		.cause = "a file of `--options-file` has other options than at the start, or "
			 "cannot be read any more"},
	[PROBLEM_SETTINGS_DIFFER] = {"settings_differ", "setting", "setting", PROBLEM_WARNING,
		SEEN_BY_ALL, "CoordfsSettingsDiffer", "5m", "a setting differs between the servers",
		"give all servers the same value of this option, or the same content of its file",
		.cause = "for 15 s, running servers have differed in the tokens of their files, "
			 "the secret, `--store` or `--store-quota`; only nodes report it"},
	[PROBLEM_SECRET_REFUSED] = {"secret_refused", "credentials", "node", PROBLEM_WARNING,
		SEEN_BY_MACHINE, "CoordfsSecretRefused", "1m",
		"the file with the secret is refused, so the node would not return after a restart",
		"correct the file of --secret-file",
		.cause = "the file with the secret was changed, and is wrong or does not match "
			 "that of another member"},
	[PROBLEM_CREDENTIALS_REFUSED] = {"credentials_refused", "credentials", "node",
		PROBLEM_WARNING, SEEN_BY_MACHINE, "CoordfsCredentialsRefused", "1m",
		"the tokens or the certificate of the HTTP API are refused: the former ones stay "
		"valid, but coordd would not start again",
		"correct the files of --http-token, --http-cert and --http-key",
		.cause = "a file with the tokens, the certificate or the key of the HTTP API was "
			 "changed, and is wrong"},
	[PROBLEM_STORE_CREDENTIALS_REFUSED] = {"store_credentials_refused", "credentials", "node",
		PROBLEM_WARNING, SEEN_BY_MACHINE, "CoordfsStoreCredentialsRefused", "1m",
		"the password or the certificates for the store are refused: the former ones stay "
		"valid, but coordd would not start again",
		"correct the files of --store-password, --store-ca, --store-cert and --store-key",
		.cause = "a file with the password or the certificates for Redis was changed, and "
			 "is wrong"},
	[PROBLEM_CERTIFICATE_EXPIRES] = {"certificate_expires", "credentials", "node",
		PROBLEM_WARNING, SEEN_BY_MACHINE, "CoordfsCertificateExpires", "0s",
		"a certificate is at the end of its validity",
		"put a new certificate and its key into the files",
		.cause = "`--http-cert` or `--store-cert` expires within 14 days, or has expired"},
	[PROBLEM_TOKEN_EXPIRES] = {"token_expires", "token", "token", PROBLEM_WARNING, SEEN_BY_ALL,
		"CoordfsTokenExpires", "0s", "expires soon, or has expired",
		"on a server, make a new token with `coordctl token --client --replace --name "
		"NAME` (--http for an HTTP token), hand it out, and run `coordctl token revoke "
		"--old NAME`",
		.cause =
			"a token expires within 14 days, or has expired and is still listed. Nodes "
			"report the tokens of the cluster, and each machine those of its own file"},
	[PROBLEM_SHARE_IN_FLIGHT] = {"share_in_flight", "share", "node", PROBLEM_WARNING,
		SEEN_BY_MACHINE, "CoordfsShareInFlight", "1m",
		"a caller is near its share of the messages in flight",
		"find its workers with `coordctl queue workers`, and make them acknowledge their "
		"messages; or purge the queue, or spread the workers over more nodes",
		.cause = "a token or user has three quarters of its share of a node's messages in "
			 "flight",
		.see = "reference/limits.md#the-share-of-a-token"},
	[PROBLEM_SHARE_WAITING] = {"share_waiting", "share", "node", PROBLEM_WARNING,
		SEEN_BY_MACHINE, "CoordfsShareWaiting", "1m",
		"a caller is near its share of the requests that may wait",
		"end its programs that leave requests open, or spread them over more nodes",
		.cause = "a token or user has three quarters of its share of a node's open "
			 "requests, or of its waiting pops",
		.see = "reference/limits.md#the-share-of-a-token"},
	[PROBLEM_SHARE_OBJECTS] = {"share_objects", "share", "node", PROBLEM_WARNING,
		SEEN_BY_MACHINE, "CoordfsShareObjects", "1m",
		"a token is near its share of the queues, locks or names",
		"remove the queues or values that it no longer needs, or end the programs that "
		"keep its locks. If its quota is the limit, replace it by a token with a larger "
		"one",
		.cause = "a token has three quarters of its share of the queues, locks, values of "
			 "locks, or names. The leader reports this",
		.see = "reference/limits.md#the-share-of-a-token"},
	[PROBLEM_VALUE_BLOCKED] = {"value_blocked", "value", "node", PROBLEM_CRITICAL, SEEN_BY_ALL,
		"CoordfsValueBlocked", "0s",
		"programs wait until this machine gives up a cached value",
		"wait if that machine is still sending the value. If it hangs, resume it, or stop "
		"its coordd. If its process `coordd-notifier` is stopped, as by a debugger, resume "
		"that process",
		.cause = "programs have waited for 10 s (or `--worry-after`, if that is less) for "
			 "a machine that has the value cached. Values in private directories are "
			 "not named"},
	[PROBLEM_HISTORY_SHORT] = {"history_short", "history", "directory", PROBLEM_WARNING,
		SEEN_BY_ALL, "CoordfsHistoryShort", "5m", "it is shorter than its --keep",
		"set the history again, with a larger --max-bytes or a shorter --keep. Or move "
		"counters and large values out of the directory",
		.cause = "a history has dropped entries for its size or their number since it was "
			 "last set, and does not reach back as far as its `--keep`. Only servers "
			 "report this",
		.see = "reference/recovery.md#limits-of-a-history"},
	[PROBLEM_QUEUE_STUCK] = {"queue_stuck", "queue", "queue", PROBLEM_CRITICAL, SEEN_BY_ALL,
		"CoordfsQueueStuck", "5m", "nobody finishes its messages",
		"start a worker. If workers hang, end them, or give the queue a timeout that is "
		"longer than any job, as with `coordctl queue set --timeout 1h NAME`",
		.cause =
			"jobs have waited for `--worry-after` (2 minutes), while none was done and "
			"none has been running all that time. Only a pause or a slow `rate` "
			"excuses that. Or the queue has no `timeout`, and every worker has been "
			"on one job for ten times that long",
		.see = "reference/monitoring.md#whether-jobs-get-done"},
	[PROBLEM_QUEUE_FAILING] = {"queue_failing", "queue", "queue", PROBLEM_WARNING, SEEN_BY_ALL,
		"CoordfsQueueFailing", "1m", "its jobs fail, and none succeeds",
		"repair the workers, or what they need. To save the attempts of the jobs "
		"meanwhile, run `coordctl queue pause NAME`",
		.cause =
			"no job was done for `--worry-after`, and jobs have failed or were put "
			"off in that time. A run that was lost with its coordd is no failure here. "
			"`coordctl status` shows the last reason",
		.see = "guide/jobs.md#jobs-that-keep-failing"},
	[PROBLEM_QUEUE_PAUSED] = {"queue_paused", "queue", "queue", PROBLEM_WARNING, SEEN_BY_ALL,
		"CoordfsQueuePaused", "1h", "is paused, and messages wait",
		"run `coordctl queue resume NAME`",
		.cause = "a message has waited for `--worry-after` in a paused queue"},
	[PROBLEM_DEAD_LETTERS] = {"dead_letters", "dead letters", "queue", PROBLEM_WARNING,
		SEEN_BY_ALL, "CoordfsDeadLetters", "0s", "messages have failed too often",
		"see why with `coordctl queue dead NAME`, then requeue or remove them",
		.cause = "`NAME@dead` has messages. If jobs time out although their work is done, "
			 "the worker may poll before it reads, as BusyBox does",
		.see = "guide/jobs.md"},
	[PROBLEM_PERIODIC_JOB] = {"periodic_job", "periodic job", "key", PROBLEM_WARNING,
		SEEN_BY_ALL, "CoordfsPeriodicJob", "0s", "the job has failed, or is overdue",
		"see its last run with `coordctl lock runs`, and run it again. If the job is "
		"retired, forget it with `coordctl rm once-per-PERIOD/NAME`",
		.cause = "a `--once-per` job has failed, lost its machine, or missed a whole "
			 "period, and has not succeeded since"},
	[PROBLEM_CRON_JOB] = {"cron_job", "cron job", "key", PROBLEM_WARNING, SEEN_BY_ALL,
		"CoordfsCronJob", "0s", "the job has failed, or has missed its time",
		"see its runs with `coordctl cron log NAME`, and start it with `coordctl cron run "
		"NAME` once a machine runs its crontab. If its machines are gone for good, use "
		"`coordctl cron forget NAME`",
		.cause = "a job of `coordctl cron` has failed, lost its machine, or missed a time "
			 "by more than its grace time, and has not succeeded since. Or its "
			 "notification fails"},
	[PROBLEM_CRON_SCHEDULE] = {"cron_schedule", "cron job", "key", PROBLEM_WARNING, SEEN_BY_ALL,
		"CoordfsCronSchedule", "15m", "machines disagree about a job or a crontab",
		"give them the same line, and set CRON_TZ in it: `coordctl cron list` names one "
		"that "
		"differs",
		.cause = "the machines of a job of `coordctl cron` have different schedules or "
			 "time zones for it. Or a machine's copy of a crontab is wrong, differs "
			 "from the others, or shares a name with another crontab"},
	[PROBLEM_RESULTS_DROPPED] = {"results_dropped", "queue", "queue", PROBLEM_NOTICE,
		SEEN_BY_ALL, "CoordfsResultsDropped", "1m", "finished jobs were dropped early",
		"lower keep_results of the queue, or raise --store-quota",
		.cause = "the oldest finished jobs of a queue were dropped to leave room in the "
			 "store",
		.see = "reference/limits.md#a-full-store"},
	[PROBLEM_LONG_JOB] = {"long_job", "job", "queue", PROBLEM_NOTICE, SEEN_BY_ALL,
		"CoordfsLongJob", "1h", "a worker has had a message for long",
		"if the job hangs, give the queue a timeout, so that the job fails. If the worker "
		"is "
		"idle, it polls before it reads, as BusyBox does, and so never finishes its last "
		"job: use `coordctl queue run`",
		.cause = "a worker has had a message for `--worry-after`, and for longer than the "
			 "`timeout` of the queue, if any"},
	[PROBLEM_LOCK_WAIT] = {"lock_wait", "lock", "lock", PROBLEM_NOTICE, SEEN_BY_ALL,
		"CoordfsLockWait", "1h", "programs have waited for long",
		"if the holder hangs, end it: `coordctl lock list` names it. If it has ended and "
		"left the lock behind, run `coordctl lock break NAME`",
		.cause = "a program has waited for `--worry-after` for a lock, unless that is "
			 "called `leader`, or ends in `-leader`, `.leader` or `_leader`"},
	[PROBLEM_CLIENT_GONE] = {"client_gone", "client", "host", PROBLEM_NOTICE, SEEN_BY_ALL,
		"CoordfsClientGone", "1m", "a machine has no client any more",
		"if that machine is still in use, start coordd there: its programs have no tree",
		.cause = "a host has had no client for `--worry-after`. Nodes report the last 16 "
			 "such hosts, for 30 times that time"},
	[PROBLEM_LOCK_TABLE] = {"lock_table", "cluster", NULL, PROBLEM_CRITICAL, SEEN_BY_ALL,
		"CoordfsLockTableFull", "1m",
		"the table of locks is almost full: new locks will be refused",
		"find the programs that keep so many locks with `coordctl lock list`",
		.cause = "there are 90 % of the locks that there can be"},
	[PROBLEM_UNKNOWN] = {"unknown", "machine", "node", PROBLEM_WARNING, SEEN_BY_MACHINE,
		"CoordfsUnknownProblem", "5m", "a newer release reports a problem",
		"run `coordctl status` on that machine",
		.cause = "a newer release reports a problem that the asked one does not know"},
};

const struct problem_row *problem_row(enum core_problem what)
{
	return &rows[what];
}

enum core_problem problem_named(const char *name)
{
	for (enum core_problem what = 0; what < PROBLEMS_; what++) {
		if (strcmp(rows[what].name, name) == 0) {
			return what;
		}
	}
	return PROBLEM_UNKNOWN;
}
