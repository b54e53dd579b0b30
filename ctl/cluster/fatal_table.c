/*
 * fatal_table.c - the last lines of a coordd that cannot start, where the remedy does not fit in
 * the line.
 *
 * Such a line has no name, so a row is named by words of the line. The first row whose words are in
 * a line explains it. tests/lib/messages.py checks that the code has these words.
 */
#include <stddef.h>

#include "ctl/cluster/log_table.h"

const struct log_row fatal_rows[] = {
	{"cannot join through", "fatal",
		"the node of --join was not reached, or has refused this one. The rest of the line "
		"says which",
		"check that this machine reaches that address, that both have the same secret, and "
		"that `coordctl status` there shows a leader. Then start coordd again",
		.see = "guide/maintain.md#add-a-node"},
	{"cannot listen on", "fatal",
		"another program has this port or socket, the address is not one of this machine, "
		"or the user of coordd may not use it",
		"find the other program with `ss -lpn`, or give coordd another --listen, --http or "
		"--socket"},
	{"cannot find the address of", "fatal", "the name of this host does not resolve",
		"correct the name, or add it to the DNS or to `/etc/hosts`. `getent hosts NAME` "
		"shows what coordd gets"},
	{"cannot use the mount point", "fatal",
		"the directory of --mount is missing, is no directory, or is closed to the user of "
		"coordd",
		"make an empty directory that this user owns. Remove a stale mount with `umount "
		"-l`"},
	{"cannot mount", "fatal", "the kernel or fusermount3 has refused the mount",
		"install the package fuse3, and let the user of coordd use `/dev/fuse` and write "
		"to the mount point. For a user other than root, `-o allow_other` needs "
		"`user_allow_other` in `/etc/fuse.conf`",
		.see = "reference/machines.md#security-policies"},
	{"the kernel's FUSE", "fatal",
		"the kernel, or a sandbox that stands in for it, does not pass locks on to coordd, "
		"or has not completed the mount",
		"run coordd on a supported kernel. Without --mount, it still serves the HTTP API",
		.see = "reference/machines.md#the-kernel"},
	{"does not hand over", "fatal",
		"the running coordd has refused --take-over, and keeps the mount and its locks",
		"remove the cause that the line names, and start the new coordd again. If you stop "
		"the running one first, its locks are lost",
		.see = "internals/takeover.md#the-check-before-a-planned-restart"},
	{"the HTTP API cannot use TLS", "fatal",
		"GnuTLS has refused the certificate or the key, or this machine's policy forbids "
		"what they need",
		"check the files of --http-cert and --http-key, and let the policy allow TLS 1.3"},
	{"cannot be read", "fatal",
		"the file that the line names is missing, or closed to the user of coordd",
		"correct the path in the option, or give the file to that user. A file with a "
		"secret needs the mode 600"},
	{"cannot be written", "fatal",
		"the disk of --dir is full or read-only, or the directory belongs to another user",
		"make room on the disk, but not below --dir, or give that directory to the user of "
		"coordd",
		.see = "guide/troubleshoot.md#the-disk-is-full"},
	{"which this release does not know", "fatal", "a later release has written the log",
		"install that release again, or restore a backup from before the upgrade",
		.see = "reference/stability.md#going-back"},
	{"an entry of a newer release", "fatal", "a later release has written a command of the log",
		.remedy_of = "which this release does not know",
		.see = "reference/stability.md#going-back"},
	{"written by another release", "fatal", "a later release has written the snapshot",
		.remedy_of = "which this release does not know",
		.see = "reference/stability.md#going-back"},
	{": offset", "fatal",
		"the file of --dir that the line names is damaged or missing, so the node may lack "
		"what it has acknowledged",
		"check the disk, and replace the node. Do not repair the directory, and do not "
		"delete parts of it",
		.see = "guide/troubleshoot.md#the-log-is-damaged"},
	{"there is no log", "fatal", "parts of --dir were deleted, or were not copied",
		.remedy_of = ": offset", .see = "guide/maintain.md#replace-a-dead-node"},
	{"its content was refused", "fatal",
		"the snapshot is from a later release, or its content is damaged",
		"after a downgrade, install the later release again. Otherwise check the disk, and "
		"replace the node",
		.see = "guide/maintain.md#replace-a-dead-node"},
	{"the log or the snapshot in", "fatal",
		"the data in --dir is from a later release, contradicts itself, or does not fit "
		"into memory",
		"if the line names memory, give coordd more. After a downgrade, install the later "
		"release again. Otherwise check the disk, and replace the node",
		.see = "guide/maintain.md#replace-a-dead-node"},
	{"crash:", "fatal", "coordd has met a bug. The next lines are its backtrace",
		"report it, with these lines and the file that `coordctl debug` writes",
		.see = "reference/recovery.md#coordd-has-crashed"},
	{NULL},
};
