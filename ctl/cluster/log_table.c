/*
 * log_table.c - each warning and error of the log of coordd, with its cause and remedy.
 *
 * `coordctl explain` prints the rows. tests/lib/messages.py compares them with the events that the
 * code logs, and makes docs/reference/problems.md from them. Keep them sorted by name.
 */
#include "ctl/cluster/log_table.h"

#include <stddef.h>

const struct log_row log_rows[] = {
	{"api.command_killed", "warning",
		"coordd has killed the command of a `coordctl lock run` or `coordctl queue run` "
		"just before its lease ended, because that coordctl and its helper were paused",
		"find out what has paused them, such as a paused container. If such pauses are "
		"normal, raise the --ttl of coordctl"},
	{"api.credentials", "warning",
		"the HTTP API cannot use changed tokens, or a changed certificate or key. The "
		"former ones stay valid",
		.remedy_of = "credentials_refused"},
	{"api.no_port", "warning",
		"another program uses the default port of the HTTP API, so the API is served only "
		"at the socket",
		"give coordd a free port with --http, or `--http off`"},
	{"api.no_socket", "warning",
		"the path of --dir is too long for a socket, so there is none. With file=, the "
		"link from DIR/http.sock to the socket of --socket could not be made",
		"give coordd a short path with --socket, and give coordctl the same path"},
	{"api.private_socket", "warning",
		"coordd could not open its socket, or the way through --dir, to other users. They "
		"cannot use coordctl without --url",
		"make the user of coordd the owner of --dir, and restart coordd"},
	{"api.pushes", "warning",
		"the file DIR/pushes, which remembers the ids of pushes, cannot be used. A push "
		"that is repeated after a restart of this node may be in its queue twice",
		"check the disk of --dir for room and permissions, and restart coordd"},
	{"api.token_expired", "warning",
		"by this node's file, a token of the HTTP API has expired while it had leases. "
		"They "
		"end on all nodes, also if another node's file has a later time",
		"check that their holders have stopped. Prolong a token in the files of all nodes"},
	{"api.token_renamed", "warning",
		"a token of the HTTP API has another name now. Leases belong to the name, so the "
		"token cannot renew or release those that it had",
		"if the token holds anything, give it its former name again with `name=`"},
	{"authority.not_stored", "warning",
		"the certificate that `coordctl ca` prints, or the one for browsers, could not be "
		"written to --dir. The file is missing or outdated",
		"check the disk of --dir for room and permissions, and restart coordd"},
	{"backlog.damaged", "error",
		"messages in a file of backlog/ cannot be read, or are damaged. The node repairs "
		"them from the other nodes",
		.remedy_of = "damage", .see = "reference/recovery.md#messages-are-damaged-or-lost"},
	{"backlog.lost", "error",
		"every member has answered that it has no readable copy of some messages. Their "
		"queue stops before them",
		.remedy_of = "messages_lost",
		.see = "reference/recovery.md#messages-are-damaged-or-lost"},
	{"backlog.remove", "warning",
		"a file of backlog/ that is no longer needed could not be removed. It only takes "
		"room",
		"check the disk if this happens again. The next start removes the file"},
	{"backlog.rewrite", "warning",
		"repaired messages could not be written to their old place in backlog/, and go to "
		"another one",
		"check the disk of --dir"},
	{"backlog.salvaged", "warning",
		"this node has carried out `coordctl salvage`: the lost messages that had stalled "
		"the nodes are given up",
		"remove them from their queues with `coordctl queue skip NAME`, and push their "
		"jobs again",
		.see = "reference/recovery.md#the-nodes-are-stalled"},
	{"backlog.skipped", "warning",
		"`coordctl queue skip` has removed so many lost messages from a queue",
		"push their jobs again if they are still needed"},
	{"backlog.write", "error",
		"messages of a long queue cannot be written to backlog/, and stay in memory",
		.remedy_of = "write_failed"},
	{"backup.failed", "error",
		"a backup could not be made, delivered or saved: error= says why",
		.remedy_of = "backup_failed", .see = "reference/recovery.md#backups"},
	{"cache.write_lost", "warning",
		"a write to the value key= was not on disk yet, and is lost unless another machine "
		"has it. With why=session-lost, this machine has lost its session. With "
		"why=killed, coordd was killed. With why=forbidden, the token no longer allows the "
		"write. With why=creation-undone, the value was new and is gone, so key= is empty. "
		"left_out= counts earlier losses that have no line",
		"write the value anew: until then, its fsync and mv fail on this machine. Let "
		"programs call fsync for writes that must last. Do nothing for the records of cron "
		"and of `--once-per`",
		.see = "reference/contract.md#values"},
	{"client.cut_off", "warning",
		"this server has closed the connection of a client, which reads too slowly, speaks "
		"another format, or has a token that is revoked or expired: see reason=",
		"check the load and the link of a slow client, which connects again by itself. "
		"Upgrade a client of another format. Replace a token with `coordctl token "
		"--client`",
		.see = "reference/machines.md#clients"},
	{"clock.stepped", "warning",
		"the cluster's clock has jumped by by_ms=, because it follows the wall clocks of "
		"most voters, and these have changed",
		"do nothing if their clocks were corrected. Otherwise run NTP on all voters",
		.see = "reference/machines.md#clocks"},
	{"clock.wrong", "warning",
		"the wall clock of the machine node= is more than 2 seconds off the cluster's time",
		.remedy_of = "clock", .see = "reference/machines.md#clocks"},
	{"command.refused", "error",
		"the leader has dropped a command of the machine from=, because the command is "
		"malformed, of an unknown format, or names another sender",
		"install the same release on all machines. If they have it already, report a bug",
		.see = "reference/stability.md"},
	{"disk.space", "error",
		"the disk of --dir is full, and the log uses its reserve. The node hands "
		"leadership to one that has room, and stops when the reserve is used up",
		.remedy_of = "disk_full", .see = "guide/troubleshoot.md#the-disk-is-full"},
	{"frame.bad", "warning", "a message of the machine from= cannot be decoded, and is dropped",
		"install the same release on all machines. If they have it already, report a bug",
		.see = "reference/stability.md"},
	{"fs.lost", "warning",
		"a process on this machine has lost the lock that the line names, because the "
		"session has ended or somebody has forced a release",
		"look for session.lost before this line. Without one, `coordctl events` shows who "
		"has forced the release",
		.see = "guide/troubleshoot.md#programs-get-sigterm-or-eio-on-lock-files"},
	{"fs.lost_all", "warning",
		"more than 20 locks were lost, or processes signalled, at once. The line has the "
		"totals, as fs.lost and fs.signal name only the first 20",
		"look for session.lost before this line",
		.see = "guide/troubleshoot.md#programs-get-sigterm-or-eio-on-lock-files"},
	{"fs.no_kcmp", "warning",
		"the kernel refuses kcmp(2), so coordd cannot compare open files. The signal of a "
		"lost lock can miss a command that has opened the lock again, or reach the child "
		"of a waiter",
		"give the container SYS_PTRACE, or use a kernel with CONFIG_KCMP. Until then, use "
		"`coordctl lock run`"},
	{"fs.not_refreshed", "warning",
		"a process got a lock while it had a value open whose pages in the kernel could "
		"not be brought up to date. It may copy old bytes, or append at an old offset",
		"make the program open the value after it has taken the lock",
		.see = "reference/programs.md#programs-that-copy-or-map-values"},
	{"fs.not_searched", "warning",
		"a lock was lost, and the open files of some processes could not be read in time. "
		"If one of them has inherited the lock, it has got no signal. pid= is the last one",
		"check whether that process runs beside the next holder. Free the file system for "
		"which it waits, or raise the limit of coordd for processes",
		.see = "reference/limits.md#when-the-signal-for-a-lost-lock-is-late"},
	{"fs.not_signalled", "warning",
		"the signal for a lost lock could not be sent to some processes, which may run "
		"beside the next holder. pid= is the last one",
		"end that process. Run coordd as root, where it sees all programs in /proc",
		.see = "reference/limits.md#when-the-signal-for-a-lost-lock-is-late"},
	{"fs.queue_lost", "warning",
		"a file of a queue was closed with a last line that has no newline, and the push "
		"of that line has failed: see status=",
		"push that job again if it is missing. Make the program end each line with a "
		"newline, so that its write gets the error"},
	{"fs.read_failed", "warning",
		"reading a request from /dev/fuse has failed with an unexpected error. coordd goes "
		"on",
		"look at `dmesg`. If the line repeats, report a bug"},
	{"fs.request_timeout", "warning",
		"the kernel limits the time of a FUSE request, so a wait for a lock that is longer "
		"than wait_ms= ends with ETIMEDOUT",
		"set the sysctls fs.fuse.max_request_timeout and fs.fuse.default_request_timeout "
		"to 0, then stop coordd and start it"},
	{"fs.signal", "warning",
		"coordd has sent the signal of --lost-signal to a process that has lost a lock",
		"look for session.lost or fs.lost near this line, and start the program again",
		.see = "guide/troubleshoot.md#programs-get-sigterm-or-eio-on-lock-files"},
	{"fs.slow_search", "warning",
		"the search for the processes that have a lost lock took more than half of the "
		"lease's margin. If ms= is near margin_ms= or above it, one of them may have run "
		"beside the next holder",
		"raise --ttl on this machine, as the margin is a tenth of it",
		.see = "reference/limits.md#limits"},
	{"fs.stuck", "warning",
		"a child of a killed coordd has kept the mount open, and nobody has taken the "
		"mount over",
		"do nothing if next= says that the mount was aborted. Otherwise run `umount -f` on "
		"the mount point, as root",
		.see = "internals/takeover.md#what-is-left-of-a-killed-coordd"},
	{"fs.unmounted", "warning",
		"the kernel has ended the mount's connection: somebody has unmounted the tree, or "
		"aborted the mount. coordd stops",
		"start coordd again if that was not intended"},
	{"fs.unprotected", "warning",
		"coordd could not make the bare mount point refuse files. While no coordd runs, "
		"programs can create and lock local files there",
		"run coordd as root, or make sure that programs start only while the tree is "
		"mounted"},
	{"fs.unreachable", "warning",
		"coordd cannot start a process, or does not find its mount at the mount point. "
		"Calls on values that have become shorter fail",
		.remedy_of = "mount_moved"},
	{"guard.ended", "warning",
		"the guard, which signals the holders of locks if coordd hangs or dies, has ended. "
		"coordd starts another one",
		"find out who has killed it, for example the OOM killer in `dmesg`",
		.see = "internals/takeover.md#the-guard"},
	{"guard.no_journal", "warning",
		"a stand-by process cannot open the journal of the node, so it could not signal "
		"the holders of locks",
		"if coordd runs in that directory, give the stand-by the same user and the same "
		"/dev/shm",
		.see = "internals/takeover.md#the-supervisor"},
	{"guard.no_socket", "warning",
		"the socket DIR/guard.sock could not be made. After a kill, the next coordd may "
		"have to mount anew, and open files lose their locks",
		"check the disk of --dir for room, free inodes and permissions, and restart coordd",
		.see = "internals/takeover.md#the-guard"},
	{"guard.off", "warning",
		"the guard cannot be started. coordd tries again; until then, nobody signals the "
		"holders of locks if coordd dies",
		.remedy_of = "no_guard", .see = "internals/takeover.md#the-guard"},
	{"guard.stood_in", "warning",
		"a stand-by process has signalled holders of locks, because neither coordd nor its "
		"guard did so when their locks ended",
		"find out why both were killed or frozen, as with their whole container, and start "
		"the signalled programs again",
		.see = "internals/takeover.md#the-supervisor"},
	{"handover.declined", "warning",
		"a coordd with --take-over has found that it could not serve this mount: text= "
		"says why. The running coordd goes on",
		"remove the cause, and start the new coordd again",
		.see = "internals/takeover.md#the-check-before-a-planned-restart"},
	{"handover.no_socket", "warning",
		"the socket DIR/handover.sock could not be made, so a coordd with --take-over "
		"cannot ask this one for the mount",
		"check the disk of --dir for room, free inodes and permissions, and restart coordd",
		.see = "internals/takeover.md#the-supervisor"},
	{"http.denied", "warning",
		"a request at the port for nodes was refused, for example because it had a wrong "
		"secret, was not encrypted, or came from a node that is no member: see reason=",
		"if addr= is one of your machines, look for peer.not_reached or server.not_reached "
		"in its log. Otherwise close the port to that address",
		.see = "reference/access.md#ports"},
	{"http.watch", "warning",
		"the kernel has refused to watch the connection of a waiting HTTP request. If that "
		"client goes away, coordd notices it only later",
		"if the line repeats, check the machine's memory and the sysctl "
		"fs.epoll.max_user_watches"},
	{"identity.not_stored", "error",
		"the file DIR/identity could not be written. A node that was to be noted in it is "
		"not admitted",
		.remedy_of = "write_failed"},
	{"journal.full", "warning",
		"/dev/shm has no room for the journal: locks are refused, or no coordd can take "
		"over the mount, as effect= says",
		.remedy_of = "journal_full", .see = "internals/takeover.md#the-journal"},
	{"journal.not_linked", "warning",
		"the journal could be made neither in /dev/shm with a link in --dir, nor in --dir. "
		"It is only in memory, so after a kill the next coordd may have to mount anew",
		"check the disk of --dir for room, free inodes and permissions, then stop coordd "
		"and start it",
		.see = "internals/takeover.md#the-journal"},
	{"journal.not_shared", "warning",
		"the journal could not be made in /dev/shm, or not linked from --dir. coordd tries "
		"--dir, where a frozen disk would block it",
		"give coordd a /dev/shm that it may write and that has room, then stop coordd and "
		"start it",
		.see = "internals/takeover.md#the-journal"},
	{"kernel.lacks", "warning",
		"the kernel or a security policy denies coordd something that it needs: text= says "
		"what. The status has the problem no_exit_status or no_page_cache",
		"follow advice= in the line", .see = "reference/machines.md#security-policies"},
	{"lock.not_refreshed", "warning",
		"a lock on a range, or one that is taken by a rename, was granted before the "
		"values that its holder has open were up to date. The holder may copy or map old "
		"bytes",
		"make the program open values after it has taken the lock. Look for value_blocked "
		"in `coordctl status`",
		.see = "reference/programs.md#programs-that-copy-or-map-values"},
	{"lock.own_name", "warning",
		"a program has taken a lock by creating its file, as Java's createNewFile() does, "
		"and asks for it again through another descriptor. That request waits or fails "
		"until the file is removed",
		"remove the file, and give the program a name in cache/",
		.see = "reference/programs.md#lock-files-that-belong-in-cache"},
	{"mount.gone", "warning",
		"coordd stops, because its tree was unmounted or aborted. The line follows "
		"fs.unmounted",
		"start coordd again if that was not intended"},
	{"mount.not_recorded", "warning",
		"the file DIR/mount-point could not be written. If a later start fails, the bare "
		"mount point may take local files",
		"check the disk of --dir for room, free inodes and permissions"},
	{"node.not_listening", "warning",
		"this node cannot open its port at its new address: see `text=`",
		"free that port, or give the node another address with `coordctl members move`. "
		"coordd tries again by itself",
		.see = "guide/maintain.md#move-a-server"},
	{"node.not_member", "warning",
		"the node from= says that this one was removed from the cluster while it was away",
		"stop coordd. To use the machine again, empty its directory, and let it join as a "
		"new node",
		.see = "guide/maintain.md#add-a-node"},
	{"node.not_remembered", "error",
		"this node could not note the identity of the node id= on its disk, and does not "
		"admit that node until it can",
		.remedy_of = "write_failed"},
	{"node.one_family", "warning",
		"the node's name has both an IPv4 and an IPv6 address, and it listens only at the "
		"first. Machines that lack this family are refused",
		"if there are such machines, start coordd with `--listen [::]:PORT`, which opens "
		"the port at all addresses"},
	{"node.removed", "error", "this node was removed from the cluster, and stops",
		"do nothing if that was intended. To use the machine again, remove its directory, "
		"and let it join as a new node",
		.see = "guide/maintain.md#add-a-node"},
	{"node.unknown_name", "warning",
		"the name in this node's own address does not resolve, so its port for other "
		"nodes and clients is closed",
		"add the name to the DNS or to `/etc/hosts`, or give the node another address with "
		"`coordctl members move`. The port then opens by itself",
		.see = "guide/maintain.md#move-a-server"},
	{"options.ignored", "warning", "a line of the options file has no effect: text= names it",
		"put all options into one line COORDD_OPTIONS=, and restart coordd"},
	{"peer.copy", "warning",
		"a second process, at addr=, has the directory of the node id=, as on a cloned "
		"machine. It is refused",
		"stop the copy, remove its directory, and let its machine join as a new node",
		.see = "reference/machines.md#never-use-a-copy-of-a-directory"},
	{"peer.down", "info", "the connection to that node has ended: see reason=",
		"do nothing if the node was stopped or restarted. If it stays away, "
		"`peer.not_reached` follows and says what to check"},
	{"peer.not_reached", "warning",
		"this node has not reached the member id= for 3 seconds: reason= says why",
		"follow next= in the line", .see = "reference/recovery.md#a-node-is-not-reached"},
	{"peer.other_list", "warning",
		"the node id= was started with another list of nodes in --peers than this one",
		"give all nodes the same --peers: start a new cluster again with empty "
		"directories, or replace the node whose list was wrong",
		.see = "guide/maintain.md#replace-a-dead-node"},
	{"peer.overflow", "warning",
		"the node id= takes data more slowly than this one sends it. The buffer is full, "
		"and messages to it are dropped; those that are needed are sent again",
		"check the link to that node, and whether the node hangs or is overloaded",
		.see = "reference/limits.md#slow-links"},
	{"peers.local_address", "warning",
		"a new node has an address such as 127.0.0.1, which other machines cannot reach",
		"do nothing if all nodes are on one machine, or use tunnels. Otherwise start the "
		"new node again with an empty directory, and with the address that the others use "
		"for it"},
	{"pid.not_written", "warning",
		"the file DIR/coordd.pid could not be written, so scripts do not find coordd by it",
		"check the disk of --dir for room, free inodes and permissions"},
	{"queue.exit_status_lost", "warning",
		"coordd could not learn the exit status of a worker that had closed its queue. The "
		"job counts as done, although it may have failed",
		.remedy_of = "no_exit_status", .see = "reference/machines.md#the-kernel"},
	{"queue.line_dropped", "warning",
		"text after the last newline was not pushed, as it may be half a job: its writer "
		"has failed or was killed, a write has failed, or the queue has the setting "
		"whole_lines",
		"push that job again, and make the program end each line with a newline"},
	{"queue.line_unterminated", "warning",
		"a last line without a newline was pushed after whole lines. It may be half a job",
		"make the program end each line with a newline. To drop such lines, run `coordctl "
		"queue set --whole-lines yes NAME`"},
	{"queue.not_acknowledged", "warning",
		"a program has read from NAME@ack while its last job was not acknowledged. The "
		"read has failed with EBUSY, and has taken nothing",
		"call fsync on the descriptor when a job is done, or set user.coordfs.nack. Open "
		"the queue once for each job that runs at a time, and do not read it with a "
		"library that reads ahead",
		.see = "reference/programs.md#examples-in-five-languages"},
	{"queue.reader_failed", "warning",
		"a program has failed or was killed after it took several messages in quick "
		"succession. They count as done, but if it reads ahead into a buffer, some jobs "
		"were not",
		"push the missing jobs again: for ten minutes, this machine has copies in the file "
		"that copies= names, if it names one. Use `coordctl queue run`, or read one "
		"message at a time",
		.see = "reference/programs.md#programs-that-read-queues"},
	{"queue.reopened", "warning",
		"a reader has opened a queue through /dev/stdin or /dev/fd/N. The script's own "
		"descriptor does not hold the job, so a later failure does not give it back",
		"read from the descriptor, as `read <&3` does. Readers that share a bind mount of "
		"one queue also cause this line, and lose nothing",
		.see = "reference/programs.md#programs-that-read-queues"},
	{"raft.bad_message", "warning",
		"a message of Raft from the node from= breaks the rules of the protocol, as fault= "
		"says, and is dropped",
		"install the same release on all nodes. If they have it already, report a bug"},
	{"raft.contradiction", "error",
		"the leader has sent an entry that differs from one that this node knows to be "
		"committed, or has got from the same leader. The node refuses it. A node has lost "
		"synced data or runs from a copy of its directory, or coordd has a bug",
		.remedy_of = "raft.two_leaders",
		.see = "reference/machines.md#never-use-a-copy-of-a-directory"},
	{"raft.forgot", "error",
		"this node has lost entries that it had acknowledged, or its vote: its directory "
		"is an older copy, or its disk has lost synced data. The node stops, and does not "
		"start from this directory again",
		"check the disk. Remove the node from the cluster, empty its directory, and let it "
		"join as a new node",
		.see = "guide/maintain.md#replace-a-dead-node"},
	{"raft.impossible_ack", "error",
		"the node from= has acknowledged an entry or a heartbeat that this leader has "
		"never sent. The leader ignores that. A node has lost synced data or runs from a "
		"copy of its directory, or coordd has a bug",
		.remedy_of = "raft.two_leaders",
		.see = "reference/machines.md#never-use-a-copy-of-a-directory"},
	{"raft.out_full", "warning",
		"Raft had more messages to send at once than its buffer takes, and has dropped "
		"one. Raft repeats what is needed",
		"do nothing, unless the line repeats. Then report a bug"},
	{"raft.quorum_lost", "warning",
		"the leader has not heard from a majority of the voters in time, and steps down",
		"start the voters that are down, or repair the network. If machines or links are "
		"only slow, raise --election-timeout",
		.see = "guide/troubleshoot.md#there-is-no-leader"},
	{"raft.transfer_failed", "warning",
		"the leader wanted to hand leadership to the node to=, which has not taken it in "
		"time",
		"do nothing if a leader is known afterwards. If the line repeats, check the disk "
		"and the link of that node"},
	{"raft.two_leaders", "error",
		"two nodes claim to lead in the same term, and this node ignores the second. Locks "
		"may have been granted twice. A node has lost its vote or runs from a copy of its "
		"directory, or coordd has a bug",
		"keep the logs of all nodes, and run `coordctl backup`. Stop and replace any node "
		"that was cloned, or was started from a snapshot of its disk. If there is none, "
		"report a bug",
		.see = "reference/machines.md#never-use-a-copy-of-a-directory"},
	{"relay.crashed", "warning",
		"the previous coordd has crashed or was killed, and this one takes over its mount. "
		"The line session.relay has the result",
		"look for the cause in the log before this line, and for the OOM killer in `dmesg`",
		.see = "reference/limits.md#coordd-is-killed-and-is-back-in-time"},
	{"relay.failed", "warning",
		"a planned restart could not start the new program: error= says why. The running "
		"coordd goes on",
		"repair the installation of program=, or raise the limit that the error names, and "
		"run `coordctl restart` again"},
	{"relay.leases_lapsed", "warning",
		"a planned restart took so long that commands of `coordctl lock run`, `coordctl "
		"queue run` or `coordctl cron` have lost their locks or jobs",
		"start those commands again, with a longer --ttl",
		.see = "internals/takeover.md#a-slow-start"},
	{"relay.refused", "warning",
		"a planned restart or a handover was refused or given up: text= says why. The "
		"running coordd goes on",
		"remove the cause, and try again",
		.see = "internals/takeover.md#the-check-before-a-planned-restart"},
	{"secret.refused", "warning",
		"the changed file of --secret-file cannot be used: text= says why. The former "
		"secret stays valid",
		.remedy_of = "secret_refused", .see = "reference/access.md#change-the-secret"},
	{"server.not_reached", "warning",
		"this client has tried all servers that it knows, and none has admitted it. "
		"reason= is that of the last one. The client keeps trying",
		.remedy_of = "no_server", .see = "reference/machines.md#clients"},
	{"server.other_cluster", "warning",
		"for a TTL, this client has reached no server of its cluster, but one of another "
		"cluster that accepts its token, such as a restored one. The client now works "
		"there",
		"after a loss, do nothing. If the former cluster still runs, the two grant the "
		"same "
		"locks: revoke the token in the copy, and restart the client",
		.see = "reference/recovery.md#two-clusters-with-the-same-tokens"},
	{"session.lost", "warning",
		"this machine has lost its session, and with it all its locks and messages in "
		"flight. With why=lease-ran-out, no leader has answered for the TTL; "
		"why=clean-shutdown is a normal stop. round_trips_ms= has the last keep-alives "
		"that were answered, the newest last. loop_stall_ms= and disk_stall_ms= are the "
		"longest recent stalls of coordd and of a write to its log",
		"unless it was a stop, look before this line for peer.down, elections, and pauses "
		"of the machine. If such pauses are normal, raise --ttl",
		.see = "guide/troubleshoot.md#programs-get-sigterm-or-eio-on-lock-files"},
	{"session.older_member", "warning",
		"a member whose release is too old to work with this one still has a session. This "
		"node waits until "
		"that session has ended",
		"stop and upgrade that member. If it is stopped already, wait for its TTL",
		.see = "reference/stability.md"},
	{"session.relay", "info",
		"a takeover has ended. how= says whether the new coordd has kept the locks and "
		"jobs of the previous one, or why not",
		"do nothing if the session was taken over. Otherwise start the programs again that "
		"have lost their locks"},
	{"session.silent", "warning",
		"this leader has heard nothing from the node node= for its TTL, and ends its "
		"session. The node's locks go to others",
		"start coordd there, or repair the network. If the node has only paused, and that "
		"is normal, raise its --ttl"},
	{"snapshot.damaged", "error",
		"the snapshot on this node's disk is damaged. The node writes a new one from "
		"memory",
		"check the disk of --dir, and keep the node running until the problem damage has "
		"gone from `coordctl status`",
		.see = "reference/recovery.md#messages-are-damaged-or-lost"},
	{"snapshot.failed", "error",
		"writing or installing a snapshot has failed, for another reason than a full disk. "
		"coordd stops",
		"check the disk of --dir for errors and permissions, and start coordd again"},
	{"snapshot.fetch", "warning",
		"this node is stalled by damaged messages, and fetches a snapshot from a member "
		"that is ahead",
		"wait until the node has caught up. Then check its disk",
		.see = "reference/recovery.md#the-nodes-are-stalled"},
	{"snapshot.no_room", "error",
		"a snapshot does not fit on the disk, so the log cannot be shortened, or the node "
		"cannot catch up",
		.remedy_of = "snapshot_failed", .see = "guide/troubleshoot.md#the-disk-is-full"},
	{"snapshot.read", "warning",
		"a part of the snapshot, which another node needs, could not be read",
		"check the disk of --dir, and the limit of coordd for open files"},
	{"snapshot.reads", "warning",
		"256 reads of the snapshot are waiting for the disk, and a further one is dropped",
		"check whether the disk of --dir is slow or frozen"},
	{"snapshot.refused", "error", "a snapshot from the node from= has arrived damaged",
		.remedy_of = "snapshot_refused"},
	{"snapshot.remove", "warning",
		"an old or unfinished snapshot could not be removed. It only takes room",
		"check the disk if this happens again. The next start tries again"},
	{"snapshot.unusable", "error",
		"the snapshot on this node's disk cannot be loaded: text= says why. coordd stops",
		"if text= names a newer format, install the release that has written it. If it "
		"names damage, check the disk, and replace the node. Do not delete the file",
		.see = "guide/troubleshoot.md#the-log-is-damaged"},
	{"state.differs", "error",
		"at the entry index= of the log, this server had other data than other servers, "
		"in the part that part= names. With outvoted=0, no majority tells which server is "
		"right",
		.remedy_of = "state_differs",
		.see = "reference/recovery.md#a-server-has-other-data"},
	{"store.busy", "warning",
		"Redis has answered a request with an error, such as LOADING, READONLY or "
		"CLUSTERDOWN, or a server that may be a former master lacks bytes. coordd repeats "
		"the request",
		"do nothing during a start or a failover of Redis. Otherwise remove the cause that "
		"text= names",
		.see = "reference/redis.md#failures"},
	{"store.check_reads", "warning",
		"Redis refuses HSTRLEN, so coordd reads all bytes to check that Redis has them",
		"give the user of coordd the right `+hstrlen`",
		.see = "reference/redis.md#lost-bytes"},
	{"store.credentials", "warning",
		"the changed password or certificates for Redis cannot be used. The former ones "
		"stay valid",
		.remedy_of = "store_credentials_refused"},
	{"store.down", "warning",
		"Redis could not be used for 3 seconds. Calls that need it wait, and fail after "
		"--timeo. The line store.ok marks the end",
		.remedy_of = "store_fault", .see = "reference/redis.md#failures"},
	{"store.former_missing", "warning",
		"Redis lacks the bytes of a former value of this key. The next such key is named "
		"when this one is settled",
		"copy the missing keys from a backup of Redis, or erase all former values of the "
		"key with `coordctl history --forget KEY`",
		.see = "reference/redis.md#lost-bytes"},
	{"store.ignored", "warning",
		"this client ignores --store, because its server uses Redis for it",
		"remove the options that begin with --store, and the password, from this machine",
		.see = "reference/redis.md#clients"},
	{"store.lost", "warning",
		"the connection to a server of Redis has ended. coordd connects again",
		"do nothing if Redis was restarted. Otherwise check that server and the network",
		.see = "reference/redis.md#failures"},
	{"store.missing", "error",
		"Redis lacks the bytes of a message, so the message goes to the dead letters",
		.remedy_of = "store_missing", .see = "reference/redis.md#failures"},
	{"store.none", "error",
		"a message or a value is in Redis, but this node was started without --store",
		"give this node the same --store as the others", .see = "reference/redis.md"},
	{"store.ok", "info", "Redis can be used again, after `store.down`", "do nothing"},
	{"store.refused", "error",
		"a server of Redis cannot serve as the store: it refuses the password, may evict "
		"data, or is a replica, a Sentinel or a single server where another kind is "
		"expected",
		"correct what the line names, in Redis or in the options that begin with --store",
		.see = "reference/redis.md#the-server"},
	{"store.replica_dead", "warning",
		"a replica of Redis has failed for 15 seconds while another one confirms, so "
		"writes go on without it. If it took over, they would be lost",
		.remedy_of = "store_replica_behind",
		.see = "reference/redis.md#a-replica-that-is-behind"},
	{"store.unknown", "warning",
		"Redis does not tell its settings, or a replica cannot be asked for them, so "
		"coordd cannot check that it syncs what it "
		"acknowledges",
		.remedy_of = "store_unsafe", .see = "reference/redis.md#the-server"},
	{"store.unreached", "warning",
		"coordd cannot resolve or connect to a server of Redis, or a Redis Cluster does "
		"not name all its servers. coordd keeps trying",
		.remedy_of = "store_fault", .see = "reference/redis.md#failures"},
	{"store.unsafe", "error",
		"Redis does not sync what it acknowledges, so its crash would lose messages and "
		"values",
		.remedy_of = "store_unsafe", .see = "reference/redis.md#the-server"},
	{"supervisor.outdated", "warning",
		"the supervisor is still that of an earlier release, as a reload replaces only "
		"coordd. If coordd hangs, a program can hang that supervisor too, and the holders "
		"of lost locks then get no signal",
		"stop the service and start it once, when the machine can do without its locks",
		.see = "reference/stability.md#during-an-upgrade"},
	{"supervisor.restart", "warning",
		"the supervisor starts coordd again, because it has hung, was killed or has "
		"failed, or its successor has ended: see cause=",
		"look at the log before this line, and for the OOM killer in `dmesg`. Give coordd "
		"more memory if it was killed, and more processor time if it has hung. A backtrace "
		"in the log is a bug: report it with the file of `coordctl debug`",
		.see = "internals/takeover.md#the-supervisor"},
	{"supervisor.stuck", "error",
		"coordd hung and was killed, but had not ended when its lease was over. wchan= is "
		"the function of the kernel in which it waited, and looked_at= and command= name "
		"the program at which it was looking. The next coordd starts after its end",
		"do what next= says. If coordd still does not end, quit any debugger that is "
		"attached "
		"to it, or free the disk or the file system for which it waits",
		.see = "internals/takeover.md#the-last-resort"},
	{"wal.failed", "error",
		"a write or a sync of the log has failed: text= says why. coordd stops, so that it "
		"acknowledges nothing that may be lost",
		"make room on the disk of --dir, but not below that directory, or repair the disk. "
		"Then start coordd again",
		.see = "guide/troubleshoot.md#the-disk-is-full"},
	{"wal.open", "warning",
		"with torn_tail=1: the log ended with a half-written record, which was cut off. It "
		"was never acknowledged",
		"do nothing: this is normal after a crash or a power cut"},
	{"wal.slot_repaired", "warning",
		"one of the two copies in the file `vote` or `mark` was damaged or older, and was "
		"written again from the other",
		"do nothing after a crash or a power cut. Otherwise check the disk"},
	{"wal.space", "warning",
		"the disk of --dir is full, and the log uses its reserve. The line disk.space "
		"follows",
		.remedy_of = "disk_full", .see = "guide/troubleshoot.md#the-disk-is-full"},
	{NULL},
};
